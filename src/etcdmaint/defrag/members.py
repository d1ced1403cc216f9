"""Which members of a cluster are defragmented, and in which order (D18, D21, D23, D24, D30, D31, D39).

Pure: what was just observed goes in, a member's row or ID comes out. All is decided anew before every step,
since leaders move and sizes change while a sweep goes on.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from datetime import datetime

from etcdmaint.defrag._copy_room import why_copy_does_not_fit
from etcdmaint.defrag.record import MemberRow, Outcome, Role
from etcdmaint.defrag.rule import MemberSizes, Rule, effective_quota, evaluate
from etcdmaint.defrag.run import DesiredMember, LeaderTransfer
from etcdmaint.errors import ClusterNotHealthy, NoDiskSpace
from etcdmaint.health._backups import BackupState, backup_of
from etcdmaint.health._distance import delays_as_leader
from etcdmaint.health._member_room import quota_of, stated_quota
from etcdmaint.health.observation import Observation
from etcdmaint.target import Target

RESTARTS_LIMIT = 5
"""From so many restarts on, another operator's self-heal may delete a member that is not ready (D18)."""

AUTO_TRANSFER_SECONDS = 5.0
"""With `leaderTransfer: Auto`, leadership stays for a turn that is expected to be no longer, unless a lease
is at risk. A write that a transfer drops hangs for 7 s."""


def member_sizes(target: Target, observation: Observation, member_id: int) -> MemberSizes:
    """The member's own numbers and its quota (D21, D23). Raises ClusterNotHealthy without them."""
    status, name = observation.status(member_id), observation.name(member_id)
    if status is None:
        raise ClusterNotHealthy("MemberUnreachable", f"member {name} did not answer")
    stated = stated_quota(target, member_id, name)
    quota = effective_quota(quota_of(status, observation.metrics.get(member_id), stated))
    return MemberSizes(status.db_size, status.db_size_in_use, quota)


def judge_member(
    rule: Rule,
    target: Target,
    observation: Observation,
    row: MemberRow,
    now: datetime,
    *,
    urgent: bool = False,
) -> MemberRow:
    """The row with its sizes, and Skipped with the reason when the member is not to be touched."""
    if all(member.id != row.member_id for member in observation.voters):
        row = replace(row, role=Role.LEARNER)
        return row.ended(Outcome.SKIPPED, "Learner", "etcd does not defragment a learner", now)
    sizes = member_sizes(target, observation, row.member_id)
    due, message = evaluate(rule, sizes, setting=target.fields.fragmentation)
    row = replace(
        row,
        role=Role.LEADER if observation.leader == row.member_id else Role.FOLLOWER,
        db_size_before=sizes.db_size,
        db_size_in_use_before=sizes.db_size_in_use,
        quota_bytes=sizes.quota or None,
        message=message,
    )
    desired = desired_member(target, row.member_id, row.name)
    status, metrics = observation.status(row.member_id), observation.metrics.get(row.member_id)
    if rule.members and row.name not in rule.members:
        reason, message = "NotSelected", "the run names other members"
    elif not due:
        reason = "BelowThreshold"
    elif desired is not None and desired.restarts >= RESTARTS_LIMIT:
        reason = "RestartCountTooHigh"
        message = (
            f"its container has restarted {desired.restarts} times: if it became unready, the "
            "operator of this cluster would delete it"
        )
    elif lacking := why_copy_does_not_fit(target, status, metrics, sizes, urgent=urgent):
        reason, message = NoDiskSpace.reason, lacking
    else:
        return row
    return row.ended(Outcome.SKIPPED, reason, message, now)


def desired_member(target: Target, member_id: int, name: str) -> DesiredMember | None:
    """What whoever manages the members says of this one."""
    return next((d for d in target.desired or () if d.means(member_id, name)), None)


def next_member(waiting: Collection[int], observation: Observation) -> int | None:
    """The member that comes next: followers before the leader, most reclaimable first (D30).

    One that is down comes last, since it may be back by then.
    """
    down = {member.id for member in observation.down}

    def rank(member_id: int) -> tuple[bool, bool, int, int]:
        status = observation.status(member_id)
        reclaimable = status.db_size - status.db_size_in_use if status else 0
        return (member_id in down, member_id == observation.leader, -reclaimable, member_id)

    return min(waiting, key=rank, default=None)


def transferee(
    observation: Observation,
    defragmented: Collection[int],
    *,
    failed: Sequence[int] = (),
    earlier: Observation | None = None,
) -> int | None:
    """The voter that leadership moves to: one that slows no writes, then defragmented, then the least behind.

    `failed` names a voter each time that it did not take or keep leadership. After two, even a slow one is
    better. The observation has passed the gate, so that every voter in it is healthy and caught up (D31).
    An `earlier` one tells how fast the disks have been since.
    """
    others = [m.id for m in observation.voters if m.id != observation.leader]
    others = [each for each in others if failed.count(each) < 2] or others
    before = earlier.metrics if earlier else {}
    delays = delays_as_leader(observation.metrics, before, observation.leader, others)

    def rank(voter: int) -> tuple[float, float, bool, bool, int, int]:
        status = observation.status(voter)
        applied = status.raft_applied_index if status else 0
        return (*delays[voter], voter in failed, voter not in defragmented, -applied, voter)

    return min(others, key=rank, default=None)


def gone(rows: Iterable[int], observation: Observation) -> tuple[int, ...]:
    """Members that the run counts on and that the cluster has no more (D39)."""
    present = {member.id for member in (*observation.members, *observation.down)}
    return tuple(member_id for member_id in rows if member_id not in present)


def why_leadership_stays(
    wanted: LeaderTransfer, observation: Observation, expected: float, *, no_backup: bool = False
) -> str:
    """Why leadership is not moved before a turn of `expected` seconds if no lease is at risk, or "" (D31).

    `no_backup`: the leader's open reads have ruled one out.
    """
    if wanted is LeaderTransfer.NEVER:
        return "leadership stays: leaderTransfer is Never"
    if len(observation.voters) == 1:
        return "leadership stays: there is one voter"
    # A client may be reading a snapshot that /metrics does not show, and Defragment blocks until that ends.
    pages = observation.metrics.items()
    unseen = [each for each, page in pages if backup_of(page) is not BackupState.NO]
    short = expected <= AUTO_TRANSFER_SECONDS and (no_backup or observation.leader not in unseen)
    if wanted is LeaderTransfer.AUTO and short:
        return "leadership stays: the defragmentation is short"
    return ""
