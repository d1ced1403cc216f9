"""Compacts history for a rescue: to one revision, also on members that come back later.

Meanwhile it renews the rescue's *ticket*, the key that serves as the lock under NOSPACE.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress
from typing import Protocol

from etcdmaint.clock import _accompanied, wait_for_event
from etcdmaint.defrag.cluster.view import ClusterConnection
from etcdmaint.defrag.locking.retry import Retry
from etcdmaint.defrag.locking.tickets import TicketLock
from etcdmaint.defrag.record import RunOutcome, RunOver
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import EtcdError, StopRequested
from etcdmaint.etcd.client import MemberClient
from etcdmaint.health.consistency import require_same_data
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_duration


class HistoryCompactor(Protocol):
    """Compacts the history of etcd: `compaction.manual.ManualCompaction`."""

    async def compacted(self, member: MemberClient) -> int:
        """Return the revision to which history is compacted now."""

    async def compact(self, members: Sequence[MemberClient], revision: int) -> None:
        """Compact to this revision, and return when every member has done it."""

    async def is_told(self, member: MemberClient, revision: int) -> bool:
        """Whether the other compactors know of this revision; also true where there are none."""

    async def publish(self, member: MemberClient, revision: int) -> bool:
        """Announce the revision to the other compactors, and return whether it was new to them.

        Call it once etcd accepts writes.
        """


class ProgressReporter(Protocol):
    """Reports to a person what happens between the defragmentation runs, and waits."""

    def say(self, text: str) -> None:
        """Report one step, in one sentence."""

    async def count_down(self, seconds: float, what: str) -> None:
        """Wait so many seconds, or until asked to stop."""


class RescueCompaction:
    """The compaction of one rescue: call `announce`, then `compact` until every voter has done it.

    `revision` is 0 until the members are asked to compact.
    `compacted_member_ids` has the IDs of those that have finished.
    """

    def __init__(
        self,
        deps: RunDependencies,
        history: HistoryCompactor,
        reporter: ProgressReporter,
        tickets: TicketLock,
    ) -> None:
        self.revision = 0
        self.compacted_member_ids: set[int] = set()
        self._deps = deps
        self._history = history
        self._reporter = reporter
        self._tickets = tickets
        self._timeout = deps.timing.rpc_timeout
        self._head = 0
        self._was_compacted = False

    async def announce(self, client: MemberClient, grace_seconds: float) -> None:
        """Choose the newest revision, once, and give its readers `grace_seconds` seconds."""
        if self._head:
            return
        head = (await client.range(b"\0", timeout=self._timeout)).header.revision
        self._was_compacted = await self._history.compacted(client) >= head
        if self._was_compacted:
            # It is asked for again: the members may still be freeing its pages.
            self._reporter.say(f"history is compacted to revision {head} already")
        elif grace_seconds:
            what = f"history up to revision {head}"
            self._reporter.say(f"{what} will be dropped in {format_duration(grace_seconds)}")
            await self.run_while_renewing_ticket(
                client, self._reporter.count_down(grace_seconds, f"{what} is dropped")
            )
        self._head = head

    async def compact(self, connection: ClusterConnection, counted_at: float) -> None:
        """Return when every voter has compacted, except those that the rescue goes on without.

        The members are compared first. Their keys are counted, unless that has just passed at `counted_at`.
        """
        client = connection.client()
        cluster = connection.cluster
        voters = (
            {m.id for m in cluster.members if not m.is_learner}
            - connection.down
            - self.compacted_member_ids
        )
        if not voters:
            return
        clients = [cluster.client(each) for each in sorted(voters)]
        if not self.revision:
            thorough = (
                self._deps.clock.monotonic() - counted_at > self._deps.timing.health_check_max_age
            )
            await require_same_data(
                cluster, timeout=self._timeout, skip=connection.down, thorough=thorough
            )
            if self._deps.stop.is_set():
                message = "stopped before any history was dropped"
                raise RunOver(RunOutcome.STOPPED, StopRequested.reason, message)
            if self._was_compacted:
                self._reporter.say("waiting until that compaction has finished on every member")
            else:
                self._reporter.say(f"compacting to revision {self._head}, on every member")
            await Retry(self._deps.clock, self._deps.timing)(lambda: self._tickets.renew(client))
        head = self.revision = self._head
        version = parse_version((await client.status(timeout=self._timeout)).version)
        # A full etcd 3.4 counts the pages that a compaction has freed only during the next one, or the
        # one after it if its last read was still open.
        for revision in range(max(1, head - 2) if version and version < (3, 5) else head, head + 1):
            await self.run_while_renewing_ticket(client, self._history.compact(clients, revision))
        self.compacted_member_ids |= voters

    async def run_while_renewing_ticket(self, client: MemberClient, work: Awaitable[None]) -> None:
        """Await `work`, and renew the ticket so that no other client takes over. Raises LockLost.

        An automatic rescue that is asked to stop raises RunOver, and leaves the rest to another.
        """
        clock = self._deps.clock
        timing = self._deps.timing
        stop = self._deps.stop if self._tickets.automatic else asyncio.Event()

        async def renew() -> None:
            while not await wait_for_event(clock, timing.lock_margin / 2, stop):
                with suppress(EtcdError):
                    await self._tickets.renew(client)
            raise RunOver(RunOutcome.STOPPED, StopRequested.reason, "stopped before defragmenting")

        await _accompanied(work, renew())
