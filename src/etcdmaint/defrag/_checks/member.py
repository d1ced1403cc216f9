"""The checks of one member: the rule, its disk, and what `quota` says of this moment."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

from etcdmaint.api.vocabulary import LeaderTransfer
from etcdmaint.clock import wait_for_event
from etcdmaint.defrag._checks import quota
from etcdmaint.defrag._checks.context import Candidate
from etcdmaint.defrag._checks.result import GO, RunCheckResult, Verdict
from etcdmaint.defrag._cluster.inputs import MemberInputs, TransferInputs
from etcdmaint.defrag._copy_room import why_copy_does_not_fit
from etcdmaint.defrag._duration.turn_limit import RUNBOOK, restart_of
from etcdmaint.defrag._member.turns import TURNS_KEY
from etcdmaint.defrag.members import judge_member, member_sizes, why_leadership_stays
from etcdmaint.defrag.record import Outcome, Role
from etcdmaint.errors import NoDiskSpace
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health._backups import BackupState, backup_of
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_size
from etcdmaint.target import Target

_NEVER_DUE = frozenset({"NotSelected", "Learner", "RestartCountTooHigh"})
# Seconds for which a person waits to see whether leases are kept alive, before a warning.
_WATCH_LEASES = 5.0


def selected_by_rule(it: Candidate) -> RunCheckResult:
    """The member is a voter with enough to give back (D18, D20)."""
    target = replace(it.view.target, volume_size=None, measure_disk=None)
    row = it.row = judge_member(it.deps.request.rule, target, it.seen, it.row, it.deps.clock.now())
    return GO if row.outcome is Outcome.PENDING else it.skip(row.reason, row.message)


def room_on_disk(it: Candidate) -> RunCheckResult:
    """Its volume has room for the copy, if it is stated or can be measured (D24)."""
    return _copy_fits(it, it.view.target)


def defragmentation_wanted(it: Candidate) -> RunCheckResult:
    """The run is not one that only disarms NOSPACE."""
    return GO if it.deps.request.defragment else it.skip("NotSelected", "only alarms are checked")


async def read_earlier_turns(it: Candidate) -> RunCheckResult:
    """Read the recorded defragmentations for the next checks."""
    it.earlier_turns = await it.turns.read_kept()
    return GO


def room_beside_leftover(it: Candidate) -> RunCheckResult:
    """The copy also fits beside the one that a restart leaves, from etcd 3.7 on."""
    volume_size, status = it.view.target.volume_size, it.seen.status(it.row.member_id)
    unstored = it.deps.presence.restarts.values() if it.deps.presence else ()
    restart = restart_of(it.row.member_id, (*it.earlier_turns, *unstored))
    version = status and parse_version(status.version)
    if not (restart and volume_size) or (version and version < (3, 7)):
        return GO
    size, key = format_size(restart.size), TURNS_KEY.decode()
    left = (
        f"its last restart may have left a file db.tmp.* of {size}. Delete that and the key {key}"
    )
    if restart.presumed:
        left = f"its last defragmentation gave no answer, and may have left a copy of {size} ({RUNBOOK})"
    smaller = replace(it.view.target, volume_size=max(1, volume_size - restart.size))
    return _copy_fits(it, smaller, f"{left}. Beside it, ")


def _copy_fits(it: Candidate, target: Target, preface: str = "") -> RunCheckResult:
    member_id, urgent = it.row.member_id, it.deps.request.urgent
    status, metrics = it.seen.status(member_id), it.seen.metrics.get(member_id)
    sizes = member_sizes(target, it.seen, member_id)
    lacking = why_copy_does_not_fit(target, status, metrics, sizes, urgent=urgent)
    return it.skip(NoDiskSpace.reason, preface + lacking) if lacking else GO


def may_become_due(it: Candidate) -> bool:
    """Whether the member is due, or a compaction can make it so."""
    return it.deps.request.defragment and it.row.reason not in _NEVER_DUE


async def sizes_are_current(it: Candidate) -> RunCheckResult:
    """Gather the inputs of the next checks. After an awaited compaction, have the freed pages counted."""
    it.inputs = replace(
        it.view.load.inputs(it.view.target, it.row.member_id, it.expected),
        due=it.row.outcome is Outcome.PENDING,
        compaction_wait=await it.compactions.wait_left(it.seen, it.row.member_id),
    )
    if not it.compactions.just_ended:
        return GO
    await it.lock.refresh_sizes(0.0)
    return RunCheckResult(Verdict.WAIT, "Compacted")


def room_for_writes(it: Candidate) -> RunCheckResult:
    """What clients write during the turn fits in the quota."""
    return quota.check_writes(it.inputs)


def not_compacting(it: Candidate) -> RunCheckResult:
    """The member has finished its compaction, or has been waited for long enough."""
    if (result := quota.check_compaction(it.inputs)).verdict is Verdict.GO:
        it.compactions.stop_waiting()
    return result


async def no_uncounted_backup(it: Candidate) -> RunCheckResult:
    """Where /metrics may miss a backup: the member has no open read, or has been waited for long enough."""
    inputs, member_id = it.inputs, it.row.member_id
    status, it.backups.fresh = it.seen.status(member_id), None
    if not (it.backups.may_be_uncounted(it.seen, member_id) and inputs.due and status):
        return GO
    looks = _looks_for_backups(it, inputs)
    advice = (
        "Upgrade to 3.6.6 or later, or schedule runs and backups apart"
        if looks
        else "End any backup first, or its member answers nothing until it ends. 3.6.6 counts them"
    )
    it.record.note_once(
        "The run cannot be sure that no backup runs",
        f"etcd {status.version} may not count one in its metrics. {advice}",
    )
    if inputs.dry_run or not looks:
        return GO
    wait_left = await it.backups.wait_left(it.seen, member_id)
    result = quota.check_open_read(inputs, wait_left, is_shown=it.backups.fresh is not None)
    if result.verdict is Verdict.GO:
        it.backups.stop_waiting()
    return result


def _looks_for_backups(it: Candidate, inputs: MemberInputs) -> bool:
    # Without a write, the number of open reads may be old. A wait would also prolong an outage.
    return not (inputs.full or it.deps.is_rescue)


async def leadership_may_move(it: Candidate) -> RunCheckResult:
    """The keys whose expiry a transfer delays fit in the quota (D31). GO says whether leadership moves."""
    if not it.inputs.due or it.row.role is not Role.LEADER:
        return GO
    page = it.seen.metrics.get(it.row.member_id) if it.inputs.dry_run else it.backups.fresh
    if (result := await _transfer(it, it.inputs, page)).verdict is not Verdict.SKIP:
        return result
    expiry = it.deps.clock.now() + timedelta(seconds=result.keys_expire_in)
    it.row = replace(it.row, keys_expire_at=expiry)
    warning = (result.reason, f"The leader {it.row.name} is skipped", result.message)
    return replace(it.skip(result.reason, result.message), warnings=(warning,))


async def warn_of_transfer(it: Candidate) -> None:
    """Warn a person of the leader's transfer before the first member begins."""
    request, target, row = it.deps.request, it.view.target, it.record.state.row(it.seen.leader)
    row = judge_member(request.rule, target, it.seen, row, it.deps.clock.now())
    if row.outcome is Outcome.PENDING and request.defragment:
        expected, _ = await it.turns.estimate(row.member_id, row.db_size_in_use_before or 0)
        inputs = it.view.load.inputs(target, row.member_id, expected)
        result = await _transfer(it, inputs, it.seen.metrics.get(row.member_id))
        for warning in result.warnings:
            it.record.warn(*warning)


async def _observe(it: Candidate, inputs: MemberInputs, *, no_backup: bool) -> TransferInputs:
    transfer = await it.leadership.observe(it.seen, inputs.expected)
    if no_backup and transfer.leases:
        return replace(transfer, leases=replace(transfer.leases, snapshots_seen=True))
    return transfer


async def _transfer(
    it: Candidate, inputs: MemberInputs, page: MemberMetrics | None
) -> RunCheckResult:
    """`page` has the leader's open reads. It is a fresh one before a turn, and any for a forecast."""
    deps = it.deps
    no_backup = backup_of(page, after_commit=_looks_for_backups(it, inputs)) is BackupState.NO
    stays = why_leadership_stays(
        deps.request.leader_transfer, it.seen, inputs.expected, no_backup=no_backup
    )
    if stays and deps.request.leader_transfer is LeaderTransfer.AUTO and len(it.seen.voters) > 1:
        leases = (await _observe(it, inputs, no_backup=no_backup)).leases
        stays = stays if leases and leases.outlast(inputs.expected) else ""
    # The plan of a rescue is made before history is dropped, so the room is not known yet.
    if stays or it.seen.leader in it.leadership.outcomes or (inputs.full and inputs.dry_run):
        return replace(GO, message=stays)
    while True:
        transfer = await _observe(it, inputs, no_backup=no_backup)
        result = quota.check_leader(inputs, transfer)
        watch = min(_WATCH_LEASES, transfer.leases.renewal_within if transfer.leases else 0)
        hurried = inputs.full or (inputs.of_policy and not inputs.dry_run)
        if (
            result.reason != quota.EXPIRING_KEYS
            or hurried
            or transfer.watched >= watch
            or await wait_for_event(deps.clock, deps.timing.queue_interval, deps.stop)
        ):
            return result
