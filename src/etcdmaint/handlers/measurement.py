"""What was found of an etcd cluster: its members, and whether it is reachable and healthy. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime

from etcdmaint.api.conditions import Condition
from etcdmaint.api.connection import CompactionStatus, ConnectionMember
from etcdmaint.api.vocabulary import Role
from etcdmaint.errors import ClusterNotHealthy, EtcdError, EtcdmaintError, SpaceExceeded
from etcdmaint.etcd.types import AlarmKind, Member
from etcdmaint.health.observation import Observation, judge


@dataclass(slots=True)
class Measurement:
    """What was found of a cluster; `cluster_id` None where no member could be asked.

    `revision`: the newest that a member has, 0 for none. `alarms`: those that are armed, for whichever member.
    """

    reachable: Condition
    healthy: Condition
    cluster_id: int | None = None
    members: tuple[ConnectionMember, ...] = ()
    revision: int = 0
    alarms: frozenset[AlarmKind] = frozenset()
    certificate_expires: datetime | None = None
    compacting: Condition | None = None
    compaction: CompactionStatus | None = None

    @property
    def answered(self) -> bool:
        """Whether any member answered."""
        return any(member.role is not None for member in self.members)


def unreachable(error: EtcdmaintError) -> Measurement:
    """No member could be asked."""
    return Measurement(
        Condition(False, error.reason, str(error)),
        Condition(None, "NotMeasured", f"No member could be asked: {error}"),
    )


def measured(
    cluster_id: int,
    observation: Observation,
    *,
    quota_bytes: int | None,
    defragmenting: Collection[int] = (),
    probe_error: EtcdmaintError | None = None,
) -> Measurement:
    """Make sense of one Status a member; `quota_bytes` is used where a member does not say.

    `defragmenting`: members that do not answer because they defragment. `probe_error`: why no
    linearizable read was answered (H2).
    """
    answers = [observation.status(member.id) for member in observation.members]
    return Measurement(
        reachable=_reachable(observation, defragmenting, probe_error),
        healthy=_healthy(observation),
        cluster_id=cluster_id,
        members=tuple(_row(member, observation, quota_bytes) for member in observation.members),
        revision=max((answer.header.revision for answer in answers if answer), default=0),
        alarms=frozenset(alarm.kind for alarm in observation.alarms),
    )


def _reachable(
    observation: Observation, defragmenting: Collection[int], probe_error: EtcdmaintError | None
) -> Condition:
    silent = {
        member_id: fault
        for member_id, fault in observation.statuses.items()
        if isinstance(fault, EtcdError) and member_id not in defragmenting
    }
    if silent:
        told = []
        for member_id, fault in silent.items():
            name = observation.name(member_id)
            told.append(str(fault) if name in str(fault) else f"member {name}: {fault}")
        return Condition(False, next(iter(silent.values())).reason, "; ".join(told))
    if probe_error is not None:
        why = f"The cluster answers no linearizable read: {probe_error}"
        return Condition(False, probe_error.reason, why)
    return Condition(True, "AllMembersAnswer", f"{len(observation.members)} members answer.")


def _healthy(observation: Observation) -> Condition:
    try:
        judge(observation)
    except ClusterNotHealthy as error:
        return Condition(False, error.reason, str(error))
    full = [alarm for alarm in observation.alarms if alarm.kind is AlarmKind.NOSPACE]
    if full:
        whose = ", ".join(
            sorted(observation.name(a.member_id) if a.member_id else "the cluster" for a in full)
        )
        return Condition(False, SpaceExceeded.reason, f"The NOSPACE alarm is armed for {whose}.")
    leader = observation.name(observation.leader)
    return Condition(True, "Healthy", f"Member {leader} leads, and no alarm is armed.")


def _row(member: Member, observation: Observation, quota_bytes: int | None) -> ConnectionMember:
    status = observation.status(member.id)
    row = ConnectionMember(
        member_id=member.id,
        name=member.name or None,
        endpoint=member.client_urls[0] if member.client_urls else None,
    )
    if status is None:
        return row
    role = Role.LEADER if status.leader == member.id else Role.FOLLOWER
    quota = status.db_size_quota or quota_bytes or 0
    return row.model_copy(
        update={
            "role": Role.LEARNER if member.is_learner else role,
            "version": status.version,
            "db_size": status.db_size,
            "db_size_in_use": status.db_size_in_use,
            "quota": quota if quota > 0 else None,
        }
    )
