"""Compacts etcd's history for a command.

`hold_round` is `etcdmaint compact`. It runs one *round* of the election by which kube-apiservers decide who
compacts. `compact_until_now` is for purges and rewrites that need room. A compaction can make etcd's file grow,
so both may compact in several smaller *steps*; see `before_round.py` and `stepping.py`.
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


@dataclass(frozen=True, slots=True)
class CompactResult(CommandResult):
    """How a round ended; `revision` is the one that history is compacted to, 0 where that is not known."""

    exit_code: ExitCode
    reason: str
    message: str
    revision: int

    def print_for_people(self, *, wide: bool) -> None:
        """Print the message, on standard error if the round has failed."""
        (print_line if self.exit_code == ExitCode.DONE else print_note)(self.message)


async def hold_round(connection: ConnectionOptions, interval: float) -> CompactResult:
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
        await steps.tell_if_full()
        try:
            await steps.rehearse()
            print_note(
                f"etcd is at revision {state.revision}; waiting {format_duration(interval)}, so that other "
                "clients can compact first and watchers can keep up. --interval shortens the wait"
            )
            await asyncio.gather(asyncio.sleep(interval), steps.sample())
            # Members may have come and gone meanwhile.
            await cluster.refresh()
            await require_same_data(cluster, timeout=timeout)
            await steps.take()
        except CompactionRefused as refusal:
            what = "nothing more was compacted" if steps.compacted else "nothing was compacted"
            return _refused(what, refusal, steps.compacted)
        voters = list(voter_clients(cluster).values())
        # `once`: no round follows, so the election's key is not created in an etcd without Kubernetes.
        finished_round = await run_round_on_any_voter(voters, state, timeout=timeout, once=True)
        result = _after_steps(result_of(finished_round, state), steps.compacted)
        # Under NOSPACE, the round itself has waited until the pages are free.
        if finished_round.revision and not (finished_round.error or finished_round.nospace):
            with show_activity(f"compacting to revision {finished_round.revision}"):
                full = await _wait_until_freed(cluster, timeout)
            if full:
                defrag = f"etcdmaint defrag --all {connection.flags}".strip()
                message = (
                    f"history is compacted to revision {result.revision}, but writes are refused. "
                    f"The file of etcd member {full[0]} has reached its quota. Run `{defrag}`."
                )
                return CompactResult(ExitCode.FAILED, "QuotaReached", message, result.revision)
        return result


async def rehearse_round(connection: ConnectionOptions, interval: float) -> CompactResult:
    """Return what `hold_round` would do if etcd stayed as it is. It only reads, and does not wait.

    Raises as `hold_round` does.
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
            verdict = await steps.rehearse(always_scan=True)
        except CompactionRefused as refusal:
            return _refused("dry run: the command would refuse", refusal)
        compacted = (await read_voter_history(cluster, timeout)).compacted_revision
    if verdict and verdict.limited_by is LimitedBy.SNAPSHOT:
        what = "dry run: the command would wait for a backup, and refuse if that goes on"
        return _refused(what, steps.refusal(verdict))
    # Revision 1 is the empty store.
    if (revisions := state.revision - max(compacted, 1)) <= 0:
        text = f"Dry run: there is nothing to compact at revision {state.revision}."
        return CompactResult(ExitCode.DONE, "dry_run", text, 0)
    in_steps = " It would take steps, because one compaction may not fit."
    text = (
        f"Dry run: the command would wait {format_duration(interval)}, and compact to revision "
        f"{state.revision}. That drops the history of {format_count(revisions, 'revision', 'revisions')}."
        f"{in_steps if verdict and not verdict.covers_all else ''} Nothing was changed."
    )
    return CompactResult(ExitCode.DONE, "dry_run", text, state.revision)


def _refused(what: str, refusal: EtcdmaintError, compacted: int = 0) -> CompactResult:
    """Return the result of a refusal. Only that for a backup passes by itself."""
    from etcdmaint.cli.compaction.stepping import BACKUP_RUNS

    code = ExitCode.NOT_NOW if refusal.reason == BACKUP_RUNS else ExitCode.FAILED
    return CompactResult(code, refusal.reason, f"{what}: {refusal}", compacted)


def _after_steps(result: CompactResult, compacted: int) -> CompactResult:
    """Return the result, corrected if the steps have compacted further than the round.

    `compacted` is the revision that the steps have reached, or 0 if there were none.
    """
    if compacted <= result.revision:
        return result
    message = result.message.replace("nothing was compacted", "nothing more was compacted")
    if result.reason == "lost":
        message += " The rest may not fit into that client's next compaction. Run this again."
    # A store that was restored meanwhile does not have the steps' compactions.
    revision = result.revision if result.reason == "restored" else compacted
    return replace(result, message=message, revision=revision)


async def _wait_until_freed(cluster: ClusterClient, timeout: float) -> list[Member]:
    """Wait until each voter has freed the compacted pages, which etcd does in the background.

    Return those whose file has reached its quota. Warns of one that does not answer, or streams a snapshot.
    """
    from etcdmaint.compaction.election import PHYSICAL_TIMEOUT_SECONDS, wait_for_compaction
    from etcdmaint.health.backups import BackupState, backup_state

    full: list[Member] = []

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
            full.append(member)

    await asyncio.gather(*(wait_for(each) for each in cluster.members if not each.is_learner))
    return full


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


def result_of(held: Round, state: ElectionState) -> CompactResult:
    """Return the exit code and the message for the finished round `held`, which began in `state`."""
    from etcdmaint.compaction.election import RoundResult as Outcome

    code = ExitCode.DONE
    reason = str(held.result)
    text = ""
    if held.error is not None:
        code = exit_code_for(held.error)
        reason = held.error.reason
        text = message_with_advice(held.error)
    elif held.store_was_restored:
        # etcd's revision is lower than when the round began.
        code = ExitCode.FAILED
        reason = "restored"
        text = (
            f"etcd was at revision {state.revision} before and is younger now, perhaps restored from a "
            "snapshot: nothing was compacted. Run this again."
        )
    elif held.result is Outcome.WON:
        text = f"Compacted to revision {held.revision}."
    elif held.result is Outcome.RAW:
        text = f"NOSPACE is armed: compacted to revision {held.revision} without the election."
    elif held.result is Outcome.ALREADY_COMPACTED:
        text = (
            f"Won this interval, but another client had compacted revision {held.revision} already."
        )
    elif held.result is Outcome.BOOTSTRAP:
        # The round is won, but has no revision to compact to yet.
        text = f"Nothing to compact at revision {state.revision}."
    elif held.revision:
        # The round is lost, and this is the revision that the winner announces.
        text = f"Another compactor won this interval (revision {held.revision})."
    else:
        text = "Another client changed or deleted the key compact_rev_key: nothing was compacted."
    return CompactResult(code, reason, text, held.revision)
