"""Compacts etcd's history for `etcdmaint compact`, and for purges and rewrites that need room.

kube-apiservers decide who compacts by an election: once an interval, each tries a compare-and-swap on the key
compact_rev_key, and the winner compacts. `compact_by_election` takes part in one such round, and
`rehearse_round` is its dry run. Purges and rewrites call `compact_until_now`.

A compaction copies pages before it frees any, so it can fill an etcd that is near its quota. In that case the
oldest history is first compacted in smaller steps. If not even a step fits, the command refuses.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from etcdmaint.cli.compaction.preconditions import state_before_round
from etcdmaint.cli.console import CommandResult, print_line, print_note
from etcdmaint.cli.exits import ExitCode, exit_code_for, message_with_advice
from etcdmaint.cli.progress import show_activity
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.errors import EtcdmaintError
from etcdmaint.quantities import format_count, format_duration
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND

if TYPE_CHECKING:
    from etcdmaint.compaction.election import ElectionState, Round
    from etcdmaint.etcd.cluster import ClusterClient
    from etcdmaint.etcd.types import Member

_NOTHING_COMPACTED = "nothing was compacted"
_NOTHING_MORE_COMPACTED = "nothing more was compacted"
# The reason of a round during whose wait etcd's revision has gone back, as after a restore from a snapshot.
_RESTORED = "restored"


@dataclass(frozen=True, slots=True)
class CompactResult(CommandResult):
    """How a round ended; `revision` is the one that history is compacted to, 0 where that is not known."""

    exit_code: ExitCode
    reason: str
    message: str
    revision: int

    def print_for_people(self, *, wide: bool) -> None:
        """Print the message, on standard error if the round has failed."""
        if self.exit_code == ExitCode.DONE:
            print_line(self.message)
        else:
            print_note(self.message)


async def compact_by_election(connection: ConnectionOptions, interval: float) -> CompactResult:
    """Run one round: wait `interval` seconds, and compact what is older, unless another client has.

    If the whole compaction would not fit into the quota, steps come before the round. If it could still fill
    the quota or a disk, the result is a refusal. Raises EtcdError.
    """
    from etcdmaint.cli.compaction.before_round import StepsBeforeRound
    from etcdmaint.cli.compaction.stepping import CompactionRefused
    from etcdmaint.compaction.election import run_round_on_any_voter
    from etcdmaint.etcd.cluster import voter_clients
    from etcdmaint.health.consistency import require_same_data

    timeout = connection.command_timeout
    async with await connection.open() as cluster:
        state = await state_before_round(cluster, timeout)
        steps = StepsBeforeRound(connection, cluster, state, interval)
        # If NOSPACE is armed, say that a compaction alone does not disarm it.
        await steps.tell_if_full()
        try:
            # Raises if no step has room, so that the user does not wait in vain. It changes nothing.
            await steps.rehearse()
            print_note(
                f"etcd is at revision {state.revision}; waiting {format_duration(interval)}, so that other "
                "clients can compact first and watchers can keep up. --interval shortens the wait"
            )
            # Use the wait to sample the sizes of values, which decide how much one step may compact.
            await asyncio.gather(asyncio.sleep(interval), steps.sample())
            # Members may have come and gone meanwhile.
            await cluster.refresh()
            await require_same_data(cluster, timeout=timeout)
            # Compact in steps until the rest fits into the round's one compaction. With room, there are none.
            await steps.take()
        except CompactionRefused as refusal:
            consequence = _NOTHING_MORE_COMPACTED if steps.compacted else _NOTHING_COMPACTED
            return _refused(consequence, refusal, steps.compacted)
        voters = list(voter_clients(cluster).values())
        # `once`: no round follows, so the election's key is not created in an etcd without Kubernetes.
        finished_round = await run_round_on_any_voter(voters, state, timeout=timeout, once=True)
        result = _with_steps_included(result_of(finished_round, state), steps.compacted)
        # Under NOSPACE, the round itself has waited until the pages are free.
        may_still_be_freeing = not (finished_round.error or finished_round.nospace)
        if finished_round.revision and may_still_be_freeing:
            with show_activity(f"compacting to revision {finished_round.revision}"):
                full_members = await _wait_until_freed(cluster, timeout)
            if full_members:
                defrag = f"etcdmaint defrag --all {connection.flags}".strip()
                message = (
                    f"history is compacted to revision {result.revision}, but writes are refused. "
                    f"The file of etcd member {full_members[0]} has reached its quota. Run `{defrag}`."
                )
                return CompactResult(ExitCode.FAILED, "QuotaReached", message, result.revision)
        return result


async def rehearse_round(connection: ConnectionOptions, interval: float) -> CompactResult:
    """Return what `compact_by_election` would do if etcd stayed as it is. It only reads, and does not wait.

    Raises as `compact_by_election` does.
    """
    from etcdmaint.cli.compaction.before_round import StepsBeforeRound
    from etcdmaint.cli.compaction.stepping import CompactionRefused
    from etcdmaint.compaction.steps.decision import LimitedBy
    from etcdmaint.compaction.steps.stepped import read_voter_history
    from etcdmaint.health.consistency import require_same_data

    timeout = connection.command_timeout
    async with await connection.open() as cluster:
        state = await state_before_round(cluster, timeout)
        await require_same_data(cluster, timeout=timeout)
        steps = StepsBeforeRound(connection, cluster, state, interval)
        await steps.tell_if_full()
        try:
            allowance = await steps.rehearse(always_scan=True)
        except CompactionRefused as refusal:
            return _refused("dry run: the command would refuse", refusal)
        compacted = (await read_voter_history(cluster, timeout)).compacted_revision
    if allowance and allowance.limited_by is LimitedBy.SNAPSHOT:
        consequence = "dry run: the command would wait for a backup, and refuse if that goes on"
        return _refused(consequence, steps.refusal(allowance))
    # Revision 1 is the empty store.
    revisions = state.revision - max(compacted, 1)
    if revisions <= 0:
        text = f"Dry run: there is nothing to compact at revision {state.revision}."
        return CompactResult(ExitCode.DONE, "dry_run", text, 0)
    in_steps = " It would take steps, because one compaction may not fit."
    text = (
        f"Dry run: the command would wait {format_duration(interval)}, and compact to revision "
        f"{state.revision}. That drops the history of {format_count(revisions, 'revision', 'revisions')}."
        f"{in_steps if allowance and not allowance.covers_all else ''} Nothing was changed."
    )
    return CompactResult(ExitCode.DONE, "dry_run", text, state.revision)


def _refused(consequence: str, refusal: EtcdmaintError, compacted: int = 0) -> CompactResult:
    """Return the result for a refusal, whose message begins with `consequence`.

    A running backup ends by itself, so its exit code says to try later. Any other refusal is a failure.
    """
    from etcdmaint.cli.compaction.stepping import BACKUP_RUNS

    code = ExitCode.NOT_NOW if refusal.reason == BACKUP_RUNS else ExitCode.FAILED
    return CompactResult(code, refusal.reason, f"{consequence}: {refusal}", compacted)


def _with_steps_included(result: CompactResult, stepped_to_revision: int) -> CompactResult:
    """Return the round's result, corrected if the steps before it have compacted further than the round.

    The round knows nothing of the steps, so it may claim that nothing was compacted. `stepped_to_revision` is 0
    if there were no steps.
    """
    from etcdmaint.compaction.election import RoundResult

    if stepped_to_revision <= result.revision:
        return result
    message = result.message.replace(_NOTHING_COMPACTED, _NOTHING_MORE_COMPACTED)
    if result.reason == RoundResult.LOST:
        # Another client has won the election, and may compact all the remaining history at once.
        message += " The rest may not fit into that client's next compaction. Run this again."
    if result.reason == _RESTORED:
        # The snapshot that etcd was restored from does not have the steps' compactions.
        return replace(result, message=message)
    return replace(result, message=message, revision=stepped_to_revision)


async def _wait_until_freed(cluster: ClusterClient, timeout: float) -> list[Member]:
    """Wait until each voter has freed the compacted pages, which etcd does in the background.

    Return those whose file has reached its quota. Warns of one that does not answer, or streams a snapshot.
    """
    from etcdmaint.compaction.election import PHYSICAL_TIMEOUT_SECONDS, wait_for_compaction
    from etcdmaint.health.backups import BackupState, backup_state

    full_members: list[Member] = []

    async def wait_for(member: Member) -> None:
        try:
            voter = cluster.client(member.id)
            await voter.status(timeout=timeout)
            await wait_for_compaction([voter], PHYSICAL_TIMEOUT_SECONDS)
        except EtcdmaintError as error:
            print_note(f"warning: etcd member {member} may not have freed the pages yet: {error}")
            return
        metrics = await cluster.metrics(member.id, timeout)
        if backup_state(metrics) is BackupState.YES:
            print_note(f"warning: etcd member {member} frees no page while its snapshot is read")
        if metrics and 0 < (metrics.quota or 0) <= (metrics.db_size or 0):
            full_members.append(member)

    await asyncio.gather(*(wait_for(each) for each in cluster.members if not each.is_learner))
    return full_members


async def compact_until_now(
    connection: ConnectionOptions,
    interval: float,
    *,
    bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
) -> None:
    """Wait `interval` seconds, and then compact up to the revision at which the wait began.

    It compacts in steps that fit into the quota. To find their size, it may read all of etcd, at
    `bytes_per_second`. None is no limit. It returns when members have freed the pages. Raises EtcdError, and
    ClusterNotHealthy if no step fits, or if a disk could fill.
    """
    from etcdmaint.cli.compaction.stepping import compact_after

    async with await connection.open() as cluster:
        await compact_after(connection, cluster, interval, bytes_per_second)


def result_of(outcome: Round, state: ElectionState) -> CompactResult:
    """Return the exit code and the message for a round that began in `state`."""
    from etcdmaint.compaction.election import RoundResult

    code = ExitCode.DONE
    reason = str(outcome.result)
    text = ""
    if outcome.error is not None:
        code = exit_code_for(outcome.error)
        reason = outcome.error.reason
        text = message_with_advice(outcome.error)
    elif outcome.store_was_restored:
        # etcd's revision is lower than when the round began.
        code = ExitCode.FAILED
        reason = _RESTORED
        text = (
            f"etcd was at revision {state.revision} before and is younger now, perhaps restored from a "
            f"snapshot: {_NOTHING_COMPACTED}. Run this again."
        )
    elif outcome.result is RoundResult.WON:
        text = f"Compacted to revision {outcome.revision}."
    elif outcome.result is RoundResult.RAW:
        text = f"NOSPACE is armed: compacted to revision {outcome.revision} without the election."
    elif outcome.result is RoundResult.ALREADY_COMPACTED:
        text = f"Won this interval, but another client had compacted revision {outcome.revision} already."
    elif outcome.result is RoundResult.BOOTSTRAP:
        # The round is won, but has no revision to compact to yet.
        text = f"Nothing to compact at revision {state.revision}."
    elif outcome.revision:
        # The round is lost, and this is the revision that the winner announces.
        text = f"Another compactor won this interval (revision {outcome.revision})."
    else:
        text = f"Another client changed or deleted the key compact_rev_key: {_NOTHING_COMPACTED}."
    return CompactResult(code, reason, text, outcome.revision)
