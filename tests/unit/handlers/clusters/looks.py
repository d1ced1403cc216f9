"""What the operator sees of an EtcdConnection."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from etcdmaint.errors import EtcdError
from etcdmaint.etcd.types import Header, Member, MemberStatus
from etcdmaint.handlers.clusters.connection import wanted_status
from etcdmaint.health.measurement import Measurement, measured
from etcdmaint.health.observation import Observation
from tests.unit.members import figures

NOW = datetime(2026, 1, 1, tzinfo=UTC)
MIB = 1 << 20
QUOTA = 2048 * MIB
MEMBERS = tuple(
    Member(id=n, name=f"m{n}", client_urls=(f"http://10.0.0.{n}:2379",)) for n in (1, 2, 3)
)


def status(number: int, **changes: Any) -> MemberStatus:
    base = MemberStatus(
        header=Header(cluster_id=9, member_id=number, raft_term=4),
        leader=1,
        raft_index=10,
        raft_applied_index=10,
        raft_term=4,
        **figures(number, 100 * MIB, 60 * MIB, QUOTA)._asdict(),
    )
    return replace(base, **changes)


def look(
    changes: dict[int, MemberStatus | EtcdError] | None = None,
    *,
    db_size: int = 100 * MIB,
    db_size_in_use: int = 60 * MIB,
    alike: bool = False,
    **all_: Any,
) -> Measurement:
    """The sizes are those of the tightest member."""
    statuses: dict[int, MemberStatus | EtcdError] = {
        n: status(n, **figures(n, db_size, db_size_in_use, QUOTA, alike=alike)._asdict() | all_)
        for n in (1, 2, 3)
    }
    observation = Observation(members=MEMBERS, statuses={**statuses, **(changes or {})})
    return measured(9, observation, quota_bytes=None)


def obj(measurement: Measurement, now: datetime = NOW) -> dict[str, Any]:
    bare = {"metadata": {"name": "etcd", "generation": 1}}
    return {**bare, "status": wanted_status(bare, measurement, now)}
