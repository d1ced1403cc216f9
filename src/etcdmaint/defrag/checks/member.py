"""Checks one member: does it need a defragmentation, is there space for one, and is this a good moment?

Defragmenting writes a new copy of the database file, and blocks the member meanwhile. The copy can fill the
disk, and etcd can reach its quota while the member is blocked, or after leadership has moved away from it.

`checklist.py` has the order of these checks, which share one context, `candidate`. They form two groups:

1. From `selected_by_rule` to `room_beside_leftover`, they skip a member that needs no defragmentation or has no
   space for it. The first writes the member's role and sizes into `candidate.row`, its entry in the run's
   record. A member that is not skipped is called due.
2. From `sizes_are_current` on, they wait for a good moment. The first gathers `candidate.quota_inputs`, and the
   others pass those to the rules in `quota.py`. The last, and longest, decides about moving leadership.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from functools import partial

from etcdmaint.api.vocabulary import LeaderTransfer, MemberOutcome, MemberRole, SizeSource
from etcdmaint.clock import wait_for_event
from etcdmaint.defrag.checks import quota
from etcdmaint.defrag.checks.context import MemberCheckContext
from etcdmaint.defrag.checks.result import GO, RunCheckResult, Verdict
from etcdmaint.defrag.cluster.inputs import QuotaCheckInputs, TransferInputs
from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.duration.turn_limit import RUNBOOK, last_restart_of
from etcdmaint.defrag.member.turns import TURNS_KEY
from etcdmaint.defrag.members import judge_member, member_sizes, why_leadership_stays
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.errors import NoDiskSpace
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.backups import BackupState, backup_state
from etcdmaint.health.room.disk import disk_of
from etcdmaint.health.room.fit import largest_copy
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_size

_LASTING_SKIP_REASONS = frozenset({"NotSelected", "Learner", "RestartCountTooHigh"})
"""The reasons for a skip that no compaction changes."""
# For how long, at most, one check watches whether clients renew their leases.
_WATCH_LEASES_SECONDS = 5.0
# A disk must hold so many times the copy that a sample predicts.
_SAMPLED_COPY_SAFETY_FACTOR = 1.05


def selected_by_rule(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member unless it is a voter that the rule selects. Fills in its row."""
    # Hide the disk here. `room_on_disk` checks it, and knows whether the run is urgent.
    target = candidate.cluster_view.target.without_volumes()
    row = judge_member(
        candidate.deps.request.rule,
        target,
        candidate.observation,
        candidate.row,
        candidate.deps.clock.now(),
    )
    candidate.row = row
    return GO if row.outcome is MemberOutcome.PENDING else candidate.skip(row.reason, row.message)


async def room_on_disk(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if its disk is known, and has no room for the copy."""
    return await _copy_fits(candidate)


async def room_in_quota(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if its copy would be larger than its file, and nearly fill the quota or exceed it.

    This does not apply to a full etcd, which refuses writes already, nor to its rescue, which counts the live
    data itself.
    """
    sizes = member_sizes(
        candidate.cluster_view.target, candidate.observation, candidate.row.member_id
    )
    if candidate.observation.is_full or candidate.deps.is_rescue or not sizes.quota:
        return GO
    if largest_copy(sizes.db_size_in_use) < sizes.quota:
        return GO
    copy = await candidate.sampled_copy()
    if not copy or copy.least <= sizes.db_size or copy.likely <= HEADROOM_LIMIT * sizes.quota:
        return GO
    return candidate.skip(
        "LiveDataTooLarge",
        f"a defragmentation packs its values less tightly, and would grow the file from "
        f"{format_size(sizes.db_size)} to about {format_size(copy.likely)}. The quota is "
        f"{format_size(sizes.quota)}, so etcd might refuse writes. Raise etcd's --quota-backend-bytes, or "
        "delete objects and compact",
    )


def defragmentation_wanted(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if the run is only meant to disarm NOSPACE."""
    return (
        GO
        if candidate.deps.request.defragment
        else candidate.skip("NotSelected", "only alarms are checked")
    )


async def read_earlier_turns(candidate: MemberCheckContext) -> RunCheckResult:
    """Read the recorded defragmentations for the next checks."""
    candidate.earlier_turns = await candidate.turns.read_recent_turns()
    return GO


async def room_beside_leftover(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if the copy does not fit next to one that its last restart may have left.

    That concerns etcd 3.7 and later, and a volume whose size is stated, or was recorded before that restart.
    """
    status = candidate.observation.status(candidate.row.member_id)
    # A full etcd cannot store a restart, so its rescue keeps them in memory.
    rescue_memory = candidate.deps.presence
    unstored = rescue_memory.restarts.values() if rescue_memory else ()
    restart = last_restart_of(candidate.row.member_id, (*candidate.earlier_turns, *unstored))
    version = parse_version(status.version) if status else None
    if not restart or (version and version < (3, 7)):
        return GO
    disk = disk_of(candidate.cluster_view.target, status)
    volume = disk.volume if disk else None
    if not volume:
        return GO
    measured_at = volume.measured_at if volume.source is SizeSource.MEASURED else None
    if measured_at and measured_at > restart.finished_at:
        return GO
    size = format_size(restart.size)
    key = TURNS_KEY.decode()
    leftover = (
        f"its last restart may have left a file db.tmp.* of {size}. Delete that and the key {key}"
    )
    # The restart was not seen, but could not be ruled out.
    if restart.restart_is_presumed:
        leftover = f"its last defragmentation gave no answer, and may have left a copy of {size} ({RUNBOOK})"
    return await _copy_fits(
        candidate, leftover_bytes=restart.size, preface=f"{leftover}. Beside it, "
    )


async def _copy_fits(
    candidate: MemberCheckContext, leftover_bytes: int = 0, preface: str = ""
) -> RunCheckResult:
    """Skip the member unless the copy fits on its disk, beside a leftover. `preface` begins the message."""
    target = candidate.cluster_view.target
    member_id = candidate.row.member_id
    urgent = candidate.deps.request.urgent
    status = candidate.observation.status(member_id)
    metrics = candidate.observation.metrics.get(member_id)
    sizes = member_sizes(target, candidate.observation, member_id)
    describe_shortage = partial(
        why_copy_does_not_fit,
        target,
        status,
        metrics,
        sizes,
        urgent=urgent,
        leftover=leftover_bytes,
    )
    shortage = describe_shortage()
    # Reading a sample of the values is worthwhile only if the usual estimate fits, and the worst case does not.
    is_in_doubt = not shortage and describe_shortage(copy=largest_copy(sizes.db_size_in_use))
    if is_in_doubt and (copy := await candidate.sampled_copy()):
        shortage = describe_shortage(copy=round(_SAMPLED_COPY_SAFETY_FACTOR * copy.likely))
    return candidate.skip(NoDiskSpace.reason, preface + shortage) if shortage else GO


def may_become_due(candidate: MemberCheckContext) -> bool:
    """Whether the member is due, or a compaction can make it so."""
    return candidate.deps.request.defragment and candidate.row.reason not in _LASTING_SKIP_REASONS


async def sizes_are_current(candidate: MemberCheckContext) -> RunCheckResult:
    """Set `candidate.quota_inputs` for the next checks, or start over if a compaction has just ended.

    In that case the members are first made to update their sizes, so that the freed pages count.
    """
    candidate.quota_inputs = replace(
        candidate.cluster_view.write_load.quota_check_inputs(
            candidate.cluster_view.target,
            candidate.row.member_id,
            candidate.expected_defrag_seconds,
        ),
        due=candidate.row.outcome is MemberOutcome.PENDING,
        compaction_wait_seconds=await candidate.compactions.poll(
            candidate.observation, candidate.row.member_id
        ),
    )
    if not candidate.compactions.just_ended:
        return GO
    await candidate.lock.refresh_sizes(0.0)
    return RunCheckResult(Verdict.WAIT, "Compacted")


def room_for_writes(candidate: MemberCheckContext) -> RunCheckResult:
    """Wait or warn if what clients write during the defragmentation may not fit in the quota."""
    return quota.check_writes(candidate.quota_inputs)


def not_compacting(candidate: MemberCheckContext) -> RunCheckResult:
    """Wait until the member has finished its compaction, for a limited time."""
    if (result := quota.check_compaction(candidate.quota_inputs)).verdict is Verdict.GO:
        candidate.compactions.stop_waiting()
    return result


async def no_uncounted_backup(candidate: MemberCheckContext) -> RunCheckResult:
    """Wait for a limited time while the member has an open read, if its release may not count backups.

    A defragmentation blocks the member until a running backup ends. Where /metrics may miss the backup itself,
    an open read transaction is the remaining sign of one. The metrics that are read for this stay in
    `candidate.backups.metrics_after_commit`, for `leadership_may_move`.
    """
    inputs = candidate.quota_inputs
    member_id = candidate.row.member_id
    status = candidate.observation.status(member_id)
    candidate.backups.metrics_after_commit = None
    if not (
        candidate.backups.may_be_uncounted(candidate.observation, member_id)
        and inputs.due
        and status
    ):
        return GO
    can_check = _can_check_open_reads(candidate, inputs)
    advice = (
        "Upgrade to 3.6.6 or later, or schedule runs and backups apart"
        if can_check
        else "End any backup first, or its member answers nothing until it ends. 3.6.6 counts them"
    )
    text = (
        "The run cannot be sure that no backup runs: "
        f"etcd {status.version} may not count one in its metrics. {advice}"
    )
    candidate.record_writer.note_once(RunNote(NoteReason.BACKUPS_UNCOUNTED, text))
    if inputs.dry_run or not can_check:
        return GO
    wait_left = await candidate.backups.wait_seconds_left(candidate.observation, member_id)
    result = quota.check_open_read(
        inputs, wait_left, is_shown=candidate.backups.metrics_after_commit is not None
    )
    if result.verdict is Verdict.GO:
        candidate.backups.stop_waiting()
    return result


def _can_check_open_reads(candidate: MemberCheckContext, inputs: QuotaCheckInputs) -> bool:
    """Return whether the run can use the member's count of open reads to rule out a backup."""
    # That count is only known to be current after a write, which a full etcd refuses.
    # A wait would also prolong the outage.
    return not (inputs.nospace_armed or candidate.deps.is_rescue)


async def leadership_may_move(candidate: MemberCheckContext) -> RunCheckResult:
    """For the leader: decide whether leadership moves first, stays, or the leader is skipped.

    A new leader gives every lease its whole TTL again. Keys such as Events then expire later, and must fit
    in the quota.
    """
    if not candidate.quota_inputs.due or candidate.row.role is not MemberRole.LEADER:
        return GO
    # `backups.metrics_after_commit` is the reading that `no_uncounted_backup` has just taken, if any.
    # A dry run takes none.
    metrics = (
        candidate.observation.metrics.get(candidate.row.member_id)
        if candidate.quota_inputs.dry_run
        else candidate.backups.metrics_after_commit
    )
    result = await _decide_transfer(candidate, candidate.quota_inputs, metrics)
    if result.verdict is not Verdict.SKIP:
        return result
    expiry = candidate.deps.clock.now() + timedelta(seconds=result.seconds_until_keys_expire)
    candidate.row = replace(candidate.row, keys_expire_at=expiry)
    name = candidate.row.name
    text = f"The leader {name} is skipped: {result.message}"
    warning = RunNote(NoteReason.LEADER_SKIPPED, text, subject=name)
    return replace(candidate.skip(result.reason, result.message), warnings=(warning,))


async def warn_of_transfer(candidate: MemberCheckContext) -> None:
    """Record the warnings about moving leadership ahead of time, before the first member begins."""
    request = candidate.deps.request
    target = candidate.cluster_view.target
    row = candidate.record_writer.state.row(candidate.observation.leader)
    row = judge_member(request.rule, target, candidate.observation, row, candidate.deps.clock.now())
    if row.outcome is MemberOutcome.PENDING and request.defragment:
        expected, _ = await candidate.turns.estimate(row.member_id, row.db_size_in_use_before or 0)
        inputs = candidate.cluster_view.write_load.quota_check_inputs(
            target, row.member_id, expected
        )
        result = await _decide_transfer(
            candidate, inputs, candidate.observation.metrics.get(row.member_id)
        )
        for warning in result.warnings:
            candidate.record_writer.warn(warning)


async def _observe_transfer(
    candidate: MemberCheckContext, inputs: QuotaCheckInputs, *, no_backup: bool
) -> TransferInputs:
    """Sample the leases, and return the inputs for `quota.check_leader`."""
    transfer = await candidate.leadership.observe(
        candidate.observation, inputs.expected_defrag_seconds
    )
    if no_backup and transfer.leases:
        return replace(transfer, leases=replace(transfer.leases, metrics_show_snapshots=True))
    return transfer


async def _decide_transfer(
    candidate: MemberCheckContext, inputs: QuotaCheckInputs, metrics: MemberMetrics | None
) -> RunCheckResult:
    """Return the result for the leader. Its `move_leader` says whether leadership moves.

    `metrics` has the leader's open reads. They are fresh before a real defragmentation, and may be older for a
    prediction.
    """
    backup = backup_state(metrics, after_commit=_can_check_open_reads(candidate, inputs))
    no_backup = backup is BackupState.NO
    if explanation := await _why_leader_keeps_role(candidate, inputs, no_backup=no_backup):
        return replace(GO, message=explanation)
    transfer_has_outcome = candidate.observation.leader in candidate.leadership.outcomes
    # The rescue of a full etcd is planned before its compaction, so the space for a transfer is not known yet.
    is_plan_for_full_etcd = inputs.nospace_armed and inputs.dry_run
    if transfer_has_outcome or is_plan_for_full_etcd:
        return replace(GO, message="")
    return await _check_cost_of_transfer(candidate, inputs, no_backup=no_backup)


async def _why_leader_keeps_role(
    candidate: MemberCheckContext, inputs: QuotaCheckInputs, *, no_backup: bool
) -> str:
    """Return why no transfer is wanted or possible, as a message for the user, or "" if one is wanted."""
    setting = candidate.deps.request.leader_transfer
    blocked_seconds = inputs.expected_defrag_seconds
    explanation = why_leadership_stays(
        setting, candidate.observation, blocked_seconds, no_backup=no_backup
    )
    has_choice = setting is LeaderTransfer.AUTO and len(candidate.observation.voters) > 1
    if explanation and has_choice:
        # A blocked leader renews no lease, so it stays only if those that clients keep alive outlast the block.
        transfer = await _observe_transfer(candidate, inputs, no_backup=no_backup)
        if not (transfer.leases and transfer.leases.all_outlast_block(blocked_seconds)):
            return ""
    return explanation


async def _check_cost_of_transfer(
    candidate: MemberCheckContext, inputs: QuotaCheckInputs, *, no_backup: bool
) -> RunCheckResult:
    """Return the result of `quota.check_leader`. If that objects to expiring keys, repeat it for a few seconds.

    Keys count as expiring until a renewal of their lease is seen, so watching can remove the objection.
    """
    deps = candidate.deps
    # A full etcd must not be kept waiting. A real run of an EtcdDefragPolicy watches too, but not in this loop:
    # `check_leader` tells it to wait, and it then repeats all its checks.
    must_not_block = inputs.nospace_armed or (inputs.created_by_policy and not inputs.dry_run)
    while True:
        transfer = await _observe_transfer(candidate, inputs, no_backup=no_backup)
        result = quota.check_leader(inputs, transfer)
        if result.reason != quota.EXPIRING_KEYS or must_not_block:
            return result
        seconds_to_see_renewals = transfer.leases.seconds_to_see_renewals if transfer.leases else 0
        if transfer.watched_seconds >= min(_WATCH_LEASES_SECONDS, seconds_to_see_renewals):
            return result
        is_stopping = await wait_for_event(deps.clock, deps.timing.queue_interval, deps.stop)
        if is_stopping:
            return result
