"""Objects and statuses as the API server hands them out."""

from datetime import UTC, datetime
from typing import Any

from etcdmaint.api.custom_resources.connection import (
    CompactionStatus,
    ConnectionMember,
    EtcdConnectionStatus,
)
from etcdmaint.api.custom_resources.defrag import (
    EtcdDefrag,
    EtcdDefragSpec,
    EtcdDefragStatus,
    StatusRow,
)
from etcdmaint.api.vocabulary import MemberOutcome, MemberRole, RunPhase
from tests.unit.api.cases import ABSENT

METADATA = {
    "name": "etcd-now",
    "namespace": "team-a",
    "uid": "4b1f2a3c",
    "generation": 1,
    "creationTimestamp": "2026-11-29T10:00:00Z",
}


def stored(spec: Any, status: Any = None, **metadata: Any) -> dict[str, Any]:
    """An object as the API server hands it out."""
    body: dict[str, Any] = {"metadata": {**METADATA, **metadata}, "status": status}
    return body if spec is ABSENT else {**body, "spec": spec}


def spec_of(spec: Any) -> EtcdDefragSpec:
    return EtcdDefrag.parse(stored(spec)).spec


NOON = datetime(2026, 11, 29, 12, 0, 0, tzinfo=UTC)

ROW = StatusRow(
    name="etcd-0",
    member_id=0x8E9E05C52164694D,
    role=MemberRole.LEARNER,
    outcome=MemberOutcome.PENDING,
    reason="InFlight",
    message="120Mi reclaimable",
    db_size_before=2,
    db_size_in_use_before=1,
    quota_bytes=2**31,
    db_size_after=3,
    reclaimed_bytes=-1,
    started_at=NOON,
    finished_at=NOON,
    blocked_seconds=0.25,
)
FULL = EtcdDefragStatus(
    phase=RunPhase.RUNNING,
    started_at=NOON,
    completed_at=NOON,
    defragmented=2,
    reclaimed_bytes=5 << 20,
    reclaimed="5Mi",
    blocked_seconds=0.25,
    blocked="250ms",
    summary="Queued",
    members=(ROW,),
    conditions=({"type": "Progressing", "status": "True"},),
)
FULL_CONNECTION = EtcdConnectionStatus(
    cluster_id=0xCDF818194E3A8C32,
    measured_at=NOON,
    members=(
        ConnectionMember(
            member_id=1,
            name="etcd-0",
            endpoint="https://10.0.0.11:2379",
            role=MemberRole.LEADER,
            version="3.7.3",
            db_size=2,
            db_size_in_use=1,
            quota=2**31,
        ),
    ),
    compaction=CompactionStatus(revision=7, clock=3, last_won_at=NOON, last_seen_at=NOON),
    conditions=({"type": "Reachable", "status": "True"},),
)
