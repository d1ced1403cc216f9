"""The checks of one member: does it need a defragmentation, does the copy fit, and is this a good moment?

`checklist.py` has their order. A member is *due* while no check has skipped it, and its *turn* is its
defragmentation. The checks of the moment gather their inputs here, and `quota.py` decides.

A *policy's run* (`created_by_policy`) was created by an EtcdDefragPolicy, and waits or skips a member
where a *person's run* only warns. `inputs.nospace_armed` says that NOSPACE is armed. `deps.presence`
exists only in the rescue of a full etcd. `candidate.observation` has the members' answers in the last
health check.

The *candidate* is the context that the checks share. Its `row` is the record of the member being checked.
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

_NEVER_DUE = frozenset({"NotSelected", "Learner", "RestartCountTooHigh"})
"""The reasons for a skip that no compaction changes."""
# How long a person's run or a dry run watches whether leases are kept alive, before it warns of expiring keys.
_WATCH_LEASES_SECONDS = 5.0
# A disk must hold so many times the copy that a sample predicts.
_SAMPLE_MARGIN = 1.05


def selected_by_rule(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member unless it is a voter that the rule selects. Fills in its row."""
    # Hide the disk here. `room_on_disk` checks it, and knows whether the run is urgent.
    target = candidate.cluster_view.target.without_volumes()
    row = candidate.row = judge_member(
        candidate.deps.request.rule,
        target,
        candidate.observation,
        candidate.row,
        candidate.deps.clock.now(),
    )
    return GO if row.outcome is MemberOutcome.PENDING else candidate.skip(row.reason, row.message)


async def room_on_disk(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if its disk is known, and has no room for the copy."""
    return await _copy_fits(candidate)


async def room_in_quota(candidate: MemberCheckContext) -> RunCheckResult:
    """Skip the member if its copy would be larger than its file, and nearly fill the quota or exceed it.

    A full etcd has no writes to lose, and a rescue counts the live data itself.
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
    # A full etcd cannot store a restart, so a rescue remembers its own.
    unstored = candidate.deps.presence.restarts.values() if candidate.deps.presence else ()
    restart = last_restart_of(candidate.row.member_id, (*candidate.earlier_turns, *unstored))
    version = status and parse_version(status.version)
    if not restart or (version and version < (3, 7)):
        return GO
    disk = disk_of(candidate.cluster_view.target, status)
    if not (volume := disk.volume if disk else None):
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
    return await _copy_fits(candidate, restart.size, f"{leftover}. Beside it, ")


async def _copy_fits(
    candidate: MemberCheckContext, leftover: int = 0, preface: str = ""
) -> RunCheckResult:
    """Skip the member unless the copy fits on its disk, beside a `leftover`. `preface` begins the message."""
    target = candidate.cluster_view.target
    member_id = candidate.row.member_id
    urgent = candidate.deps.request.urgent
    status = candidate.observation.status(member_id)
    metrics = candidate.observation.metrics.get(member_id)
    sizes = member_sizes(target, candidate.observation, member_id)
    shortage = partial(
        why_copy_does_not_fit, target, status, metrics, sizes, urgent=urgent, leftover=leftover
    )
    lacking = shortage()
    is_in_doubt = not lacking and shortage(copy=largest_copy(sizes.db_size_in_use))
    if is_in_doubt and (copy := await candidate.sampled_copy()):
        lacking = shortage(copy=round(_SAMPLE_MARGIN * copy.likely))
    return candidate.skip(NoDiskSpace.reason, preface + lacking) if lacking else GO


def may_become_due(candidate: MemberCheckContext) -> bool:
    """Whether the member is due, or a compaction can make it so."""
    return candidate.deps.request.defragment and candidate.row.reason not in _NEVER_DUE


async def sizes_are_current(candidate: MemberCheckContext) -> RunCheckResult:
    """Set `candidate.inputs` for the next checks, or restart the checks if a compaction has just ended.

    The members are then made to update their sizes, so that the freed pages count.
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
    """Wait or warn if what clients write during the turn may not fit in the quota."""
    return quota.check_writes(candidate.quota_inputs)


def not_compacting(candidate: MemberCheckContext) -> RunCheckResult:
    """Wait until the member has finished its compaction, for a limited time."""
    if (result := quota.check_compaction(candidate.quota_inputs)).verdict is Verdict.GO:
        candidate.compactions.stop_waiting()
    return result


async def no_uncounted_backup(candidate: MemberCheckContext) -> RunCheckResult:
    """If the member's release can miss a backup: wait for a limited time while it has an open read."""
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
    # Without a write, the number of open reads may be old. A wait would also prolong an outage.
    return not (inputs.nospace_armed or candidate.deps.is_rescue)


async def leadership_may_move(candidate: MemberCheckContext) -> RunCheckResult:
    """For the leader: decide whether leadership moves first, stays, or the leader is skipped.

    A transfer delays the expiry of leased keys, which must then still fit in the quota.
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
    if (
        result := await _decide_transfer(candidate, candidate.quota_inputs, metrics)
    ).verdict is not Verdict.SKIP:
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

    `metrics` has the leader's open reads. Before a real turn they are fresh, and for a prediction they may be
    older.
    """
    deps = candidate.deps
    no_backup = (
        backup_state(metrics, after_commit=_can_check_open_reads(candidate, inputs))
        is BackupState.NO
    )
    why_stays = why_leadership_stays(
        deps.request.leader_transfer,
        candidate.observation,
        inputs.expected_defrag_seconds,
        no_backup=no_backup,
    )
    # With `Auto`, the leader stays only if every lease that clients keep alive outlasts its turn.
    if (
        why_stays
        and deps.request.leader_transfer is LeaderTransfer.AUTO
        and len(candidate.observation.voters) > 1
    ):
        leases = (await _observe_transfer(candidate, inputs, no_backup=no_backup)).leases
        why_stays = (
            why_stays if leases and leases.all_outlast_block(inputs.expected_defrag_seconds) else ""
        )
    # No transfer if the leader stays, or its transfer has an outcome already. Nor in a dry run on a full etcd:
    # the plan of a rescue is made before history is dropped, so the room is not known yet.
    if (
        why_stays
        or candidate.observation.leader in candidate.leadership.outcomes
        or (inputs.nospace_armed and inputs.dry_run)
    ):
        return replace(GO, message=why_stays)
    # Keys count as expiring until a renewal of their lease is seen, so watch briefly before a warning. A
    # policy's real run does not block here: `check_leader` makes it wait between steps.
    while True:
        transfer = await _observe_transfer(candidate, inputs, no_backup=no_backup)
        result = quota.check_leader(inputs, transfer)
        watch_seconds = min(
            _WATCH_LEASES_SECONDS, transfer.leases.seconds_to_see_renewals if transfer.leases else 0
        )
        must_not_block = inputs.nospace_armed or (inputs.created_by_policy and not inputs.dry_run)
        if (
            result.reason != quota.EXPIRING_KEYS
            or must_not_block
            or transfer.watched_seconds >= watch_seconds
            or await wait_for_event(deps.clock, deps.timing.queue_interval, deps.stop)
        ):
            return result
