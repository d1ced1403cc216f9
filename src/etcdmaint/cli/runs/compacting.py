"""Compacts history for a command, by the election that kube-apiservers use."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from etcdmaint.cli.console import CommandResult, print_line, print_note
from etcdmaint.cli.exits import ExitCode, code_for, sentence
from etcdmaint.cli.progress import working
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.quantities import format_duration

if TYPE_CHECKING:
    from etcdmaint.compaction.election import Round, State


@dataclass(frozen=True, slots=True)
class CompactResult(CommandResult):
    """How a round ended; `revision` is the one that history is compacted to, 0 where that is not known."""

    exit_code: ExitCode
    reason: str
    message: str
    revision: int

    def tell(self, *, wide: bool) -> None:
        """One sentence, on standard error where nothing came of it."""
        (print_line if self.exit_code == ExitCode.DONE else print_note)(self.message)


async def hold_round(connection: ConnectionOptions, interval: float) -> CompactResult:
    """Wait for an interval (seconds) and compact what is older, unless another client has. Raises EtcdError."""
    from etcdmaint.compaction.election import KEY, State, ask_until_sent
    from etcdmaint.etcd.cluster import ask_any, voters_of
    from etcdmaint.health.consistency import require_same_data

    timeout = connection.command_timeout
    async with await connection.open() as cluster:
        await require_same_data(cluster, timeout=timeout, thorough=False)
        _, found = await ask_any(cluster, lambda client: client.range(KEY, timeout=timeout))
        state = State(found.kvs[0].version if found.kvs else 0, found.header.revision)
        print_note(
            f"etcd is at revision {state.revision}; waiting {format_duration(interval)}, so that other "
            "clients can compact first and watchers can keep up"
        )
        await asyncio.sleep(interval)
        # Members may have come and gone meanwhile.
        await cluster.refresh()
        await require_same_data(cluster, timeout=timeout)
        voters = list(voters_of(cluster).values())
        return result_of(await ask_until_sent(voters, state, timeout=timeout), state)


async def compact_until_now(connection: ConnectionOptions, interval: float) -> None:
    """Hold rounds until no old revision of now is left, and members have freed its pages. Raises EtcdError."""
    from etcdmaint.compaction.election import PHYSICAL_TIMEOUT, wait_for_compaction
    from etcdmaint.compaction.manual import read_compacted
    from etcdmaint.etcd.cluster import ask_any, voters_of
    from etcdmaint.health.consistency import require_same_data

    timeout = connection.command_timeout
    async with await connection.open() as cluster:
        member, found = await ask_any(cluster, lambda member: member.range(b"\0", timeout=timeout))
        async with asyncio.TaskGroup() as group:
            rounds = group.create_task(_hold_rounds(connection, interval))
            # An API server may get there in the middle of a round.
            with working(f"waiting until revision {found.header.revision} is compacted"):
                while True:
                    _, compacted = await ask_any(cluster, partial(read_compacted, timeout=timeout))
                    if compacted >= found.header.revision:
                        break
                    await asyncio.sleep(min(interval / 2, 2.0))
            rounds.cancel()
        await require_same_data(cluster, timeout=timeout)
        # A member counts the pages that it has freed when it writes again: a lease is the least to write.
        for _ in range(2):
            lease, _ = await member.lease_grant(60, timeout=PHYSICAL_TIMEOUT)
            await member.lease_revoke(lease, timeout=PHYSICAL_TIMEOUT)
            await wait_for_compaction(voters_of(cluster).values(), PHYSICAL_TIMEOUT)


async def _hold_rounds(connection: ConnectionOptions, interval: float) -> None:
    while True:
        result = await hold_round(connection, interval)
        if result.exit_code != ExitCode.DONE:
            result.tell(wide=False)
        # The caller sees the result before another round is announced.
        await asyncio.sleep(min(interval, 4.0))


def result_of(held: Round, state: State) -> CompactResult:
    """Say how a round of the election ended that began in this state."""
    from etcdmaint.compaction.election import Result as Outcome

    code, reason, text = ExitCode.DONE, str(held.result), ""
    if held.error is not None:
        code, reason, text = code_for(held.error), held.error.reason, sentence(held.error)
    elif held.new_world:
        code, reason = ExitCode.FAILED, "restored"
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
        text = f"Nothing to compact at revision {state.revision}."
    elif held.revision:
        text = f"Another compactor won this interval (revision {held.revision})."
    else:
        text = "Another client changed or deleted the key compact_rev_key: nothing was compacted."
    return CompactResult(code, reason, text, held.revision)
