"""The compaction daemon: compacts each etcd cluster once an interval, for as long as somebody asks for it.

API servers and other processes may compact the same etcd. So once an interval, all of them try a
compare-and-swap on the key `compact_rev_key`, and only the winner compacts. One such election is a round.

The operator and `etcdmaint protect` run one `Compactors`, and `join` it with a `Participant`: a connection and
an interval. It starts a `Compactor` for each cluster, which runs the rounds, and watches the key to learn of
other winners at once. Each Kubernetes object that asks has its own compactor, because two etcds can have the
same cluster ID. Where two objects lead to one etcd, the election coordinates them.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from typing import Protocol

from etcdmaint.clock import Clock, wait_for_event
from etcdmaint.compaction.election import (
    COMPACT_REV_KEY,
    ElectionState,
    Round,
    RoundResult,
    announced_revision,
    read_key,
    run_round_on_any_voter,
)
from etcdmaint.compaction.progress import Progress
from etcdmaint.errors import EtcdError, MemberUnreachable, PermissionDenied
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter, voter_clients
from etcdmaint.etcd.types import KeyValue, format_id
from etcdmaint.health.consistency import RECOUNT_AFTER_SECONDS, MembersDiffer, require_same_data
from etcdmaint.task_group import TaskGroup

log = logging.getLogger(__name__)

_FIRST_PAUSE_SECONDS = 1.0
_RESTART_SECONDS = 15.0
_COMPARISON_SECONDS = 2.0

# A compactor's owner and cluster ID.
_Key = tuple[tuple[str, ...], int]


class RoundCounter(Protocol):
    """Counts rounds for a metric."""

    def __call__(self, cluster: str, result: RoundResult, by: int, /, *owner: str) -> None:
        """Add to the rounds of a cluster (its ID in hexadecimal) with that result."""


@dataclass(slots=True, eq=False)
class Participant:
    """A request to compact a cluster every `interval` seconds. `user` is the etcd user, or "" for none.

    Participants with the same owner and cluster ID share a compactor, which takes the shortest interval.
    """

    cluster: ClusterClient
    interval: float
    user: str = ""
    owner: tuple[str, ...] = ()
    """The namespace, name and kind of the object that asks. Empty outside the operator."""
    has_room: Callable[[], Awaitable[bool]] | None = None
    """Asked of the participant in use. A round is skipped if the pages that it copies may exceed the quota."""
    is_wanted: Callable[[], Awaitable[bool]] | None = None
    """Asked of all participants before a round, which is skipped if any says no."""
    require_room: Callable[[MemberClient, int], Awaitable[None]] | None = None
    """Called only under NOSPACE, with the revision to compact to. Raises EtcdError if a disk could fill."""


class Compactor:
    """Takes part in the election of one cluster. `progress` has what it knows of that cluster's compaction.

    Two tasks run side by side. `_run_rounds` carries `state` from round to round: the key's expected version,
    and the revision to which the next round compacts if it wins. `_watch` only informs `progress`.

    Both use the connection of the last of the `participants`, and that list is reordered to choose another:

    - If the connection may be at fault for an error in either task, `_try_another` moves it to the front. No
      reordering awaits anything, so the tasks need no lock for it.
    - If etcd denies reading the key, `try_new_connection` moves each untried connection to the end as it joins,
      so that corrected credentials take effect without waiting for an interval.
    """

    def __init__(self, first: Participant, clock: Clock, count: RoundCounter) -> None:
        self.cluster_id = first.cluster.cluster_id
        self.owner = first.owner
        self.participants = [first]
        self.progress = Progress(clock, first.interval)
        self.state = ElectionState()
        self._clock = clock
        self._count = count
        self._first_voter = 0
        self._last_thorough_comparison = -math.inf
        self._restart_interval = asyncio.Event()
        """Set to begin the wait for the next round anew, without running one."""
        self._is_denied = False
        """Whether a connection may not read the key, and none has read it since."""
        self._denied: dict[Participant, ClusterClient] = {}
        """The connections that were tried since that denial."""
        # The watch can report our own write of the key before the round has its answer. It waits for this lock.
        self._in_round = asyncio.Lock()

    @property
    def in_use(self) -> Participant:
        """The participant whose connection is used: the newest, until an error makes another take over."""
        return self.participants[-1]

    def settle_interval(self) -> None:
        """Take the shortest interval of all participants. A change restarts the wait for a round."""
        interval = min(each.interval for each in self.participants)
        if interval != self.progress.interval:
            self.progress.change_interval(interval)
            self._restart_interval.set()

    def try_new_connection(self, participant: Participant) -> None:
        """If etcd has denied reading the key, use this participant's connection, unless it was tried."""
        if self._is_denied and self._denied.get(participant) is not participant.cluster:
            self._denied[participant] = participant.cluster
            self.participants.remove(participant)
            self.participants.append(participant)
            self._restart_interval.set()

    def _record_denial(self, participant: Participant, cluster: ClusterClient) -> None:
        """Remember that this connection may not read the key, so that `try_new_connection` skips it."""
        self._is_denied = True
        if participant in self.participants:  # It may have left during the request.
            self._denied[participant] = cluster

    def _end_denial(self) -> None:
        """Stop looking for another connection, because the present one has read the key."""
        self._is_denied = False
        self._denied.clear()

    def remove(self, participant: Participant) -> None:
        """Forget a participant and its connection."""
        self.participants.remove(participant)
        self._denied.pop(participant, None)

    async def run(self) -> None:
        """Run rounds, and watch the key, until cancelled."""
        # Show each series of the metric from the start, at 0.
        for result in RoundResult:
            self._count(format_id(self.cluster_id), result, 0, *self.owner)
        async with TaskGroup() as group:
            group.create_task(self._run_rounds())
            group.create_task(self._watch())

    async def _run_rounds(self) -> None:
        """Wait for one interval and run a round, for ever."""
        while True:
            # No revision is known yet, to which a round could compact.
            if not self.state.revision:
                await self._read_state()
            self._restart_interval.clear()
            if not await wait_for_event(
                self._clock, self.progress.interval, self._restart_interval
            ):
                async with self._in_round:
                    await self._run_round()

    async def _read_state(self) -> None:
        """Read the key and the revision, so that the first round can already compact.

        If that fails, the first round only learns them.
        """
        participant = self.in_use
        cluster = participant.cluster
        try:
            _, (kv, current_revision) = await ask_any_voter(cluster, read_key)
        except PermissionDenied as error:
            # The operator then reports the denial at once, and reads the Secrets again.
            self.progress.error = error
            self._record_denial(participant, cluster)
        except EtcdError:
            pass
        else:
            self.state = ElectionState(kv.version if kv else 0, current_revision)
            if self._is_denied:
                self._end_denial()
                self.progress.error = None

    async def _run_round(self) -> None:
        """Run one round unless it must be skipped, and log, count and record its result."""
        checks = [each.is_wanted() for each in self.participants if each.is_wanted]
        if not all(await asyncio.gather(*checks)):
            return
        try:
            if self.in_use.has_room and not await self.in_use.has_room():
                reason = "the pages that it copies may not fit into the quota"
                log.warning("leaving out a regular compaction", extra={"error": reason})
                return
            await self._compare_members()
            outcome = await run_round_on_any_voter(
                self._voters(), self.state, require_room=self.in_use.require_room
            )
        except MembersDiffer as error:
            cluster = format_id(self.cluster_id)
            log.warning("not compacting", extra={"cluster": cluster, "error": str(error)})
            self._count(cluster, RoundResult.ERROR, 1, *self.owner)
            self.progress.error = error
            return
        except EtcdError as error:
            outcome = Round(RoundResult.ERROR, self.state, error=error)
        self._record_outcome(outcome)

    def _record_outcome(self, outcome: Round) -> None:
        """Count and log a finished round, and keep its state for the next one."""
        self._count(format_id(self.cluster_id), outcome.result, 1, *self.owner)
        log_fields = {"cluster": format_id(self.cluster_id), "result": outcome.result.value}
        # etcd is at a lower revision than at the last round.
        if outcome.store_was_restored:
            log.warning(
                "etcd was restored from a snapshot: compaction starts again", extra=log_fields
            )
            self.progress = Progress(self._clock, self.progress.interval)
        if outcome.error is not None:
            log.warning(
                "a compaction round failed", extra={**log_fields, "error": str(outcome.error)}
            )
            self._try_another(outcome.error)
        # RAW is a compaction without the election, because etcd refuses the election's write under NOSPACE.
        elif outcome.result in (RoundResult.WON, RoundResult.RAW):
            # Two etcds can have the same cluster ID, so the line also names the object that asks.
            namespace_and_name = self.owner[:2]
            owner = {"object": "/".join(namespace_and_name)} if self.owner else {}
            log.info("compacted", extra={**owner, **log_fields, "revision": outcome.revision})
        self.state = outcome.state
        # The round has learned etcd's revision, so this connection may read the key.
        if outcome.state.revision:
            self._end_denial()
        self.progress.record_round(outcome)

    async def _compare_members(self) -> None:
        """Raise MembersDiffer if the members have different data. Raises EtcdError."""
        now = self._clock.monotonic()
        # A thorough comparison counts keys, which delays writes. So it is not made in every short interval.
        thorough = now - self._last_thorough_comparison > RECOUNT_AFTER_SECONDS
        # A member that is being defragmented does not answer, and must not delay the round for long.
        timeout = min(_COMPARISON_SECONDS, self.progress.interval / 2)
        await require_same_data(self.in_use.cluster, timeout=timeout, thorough=thorough)
        if thorough:
            self._last_thorough_comparison = now

    async def _watch(self) -> None:
        """Watch the key for ever. After each failure wait twice as long, up to one interval."""
        pause = _FIRST_PAUSE_SECONDS
        while True:
            await self._clock.sleep(pause)
            begun = self._clock.monotonic()
            try:
                await self._follow(self._voters()[0])
            except EtcdError as error:
                log.debug("cannot watch the key", extra={"error": str(error)})
                self._try_another(error)
                pause = min(2 * pause, max(_FIRST_PAUSE_SECONDS, self.progress.interval))
            # A watch that has lasted a whole interval ends the back-off.
            if self._clock.monotonic() - begun > self.progress.interval:
                pause = _FIRST_PAUSE_SECONDS

    async def _follow(self, voter: MemberClient) -> None:
        """Pass the key, and then every change of it, to `progress`, until the watch ends."""
        kv, current_revision = await read_key(voter)
        await self._key_read(kv, kv.mod_revision if kv else current_revision, current_revision)
        # The key's value is no valid revision.
        if announced_revision(kv, current_revision) is None:
            return
        async with voter.watch(COMPACT_REV_KEY, start_revision=current_revision) as changes:
            async for batch in changes:
                if batch.events:
                    last = batch.events[-1].kv
                    await self._key_read(last, last.mod_revision, batch.header.revision)

    async def _key_read(
        self, kv: KeyValue | None, key_revision: int, current_revision: int
    ) -> None:
        async with self._in_round:
            version = kv.version if kv else 0
            self.progress.record_key_read(
                version, key_revision, announced_revision(kv, current_revision) or 0
            )

    def _voters(self) -> list[MemberClient]:
        """Return the voters that can be asked. Each failure puts another one first. Raises EtcdError."""
        voters = list(voter_clients(self.in_use.cluster).values())
        first = self._first_voter % len(voters)
        return voters[first:] + voters[:first]

    def _try_another(self, error: EtcdError) -> None:
        """Ask another member next time. If the connection itself may be at fault, use another participant's."""
        self._first_voter += 1
        if not error.retryable or isinstance(error, MemberUnreachable):
            self.participants.insert(0, self.participants.pop())


class Compactors:
    """All compactors of this process. They work only while `run` runs."""

    def __init__(self, clock: Clock, count: RoundCounter) -> None:
        self._clock = clock
        self._count = count
        self._compactors: dict[_Key, Compactor] = {}
        self._tasks: dict[_Key, asyncio.Task[None]] = {}
        self._group: TaskGroup | None = None

    def __iter__(self) -> Iterator[Compactor]:
        return iter(tuple(self._compactors.values()))

    async def run(self) -> None:
        """Run each compactor in a task, including those that join later, until cancelled."""
        async with TaskGroup() as self._group:
            for compactor in self:
                self._start(compactor)
            await asyncio.Event().wait()

    def join(self, participant: Participant) -> Compactor:
        """Add a participant, and return its compactor. Call it again if its connection or interval changes."""
        key = participant.owner, participant.cluster.cluster_id
        compactor = self._compactors.get(key)
        if compactor is None or participant not in compactor.participants:
            self.leave(participant)  # its address may lead to another cluster than before
        if compactor is None:
            compactor = Compactor(participant, self._clock, self._count)
            self._compactors[key] = compactor
            self._start(compactor)
        elif participant not in compactor.participants:
            compactor.participants.append(participant)
        compactor.settle_interval()
        compactor.try_new_connection(participant)
        return compactor

    def leave(self, participant: Participant) -> None:
        """Remove a participant. A compactor ends when its last participant leaves."""
        for compactor in self:
            if participant not in compactor.participants:
                continue
            compactor.remove(participant)
            if compactor.participants:
                compactor.settle_interval()
                continue
            key = compactor.owner, compactor.cluster_id
            del self._compactors[key]
            if task := self._tasks.pop(key, None):
                task.cancel()

    def _start(self, compactor: Compactor) -> None:
        if self._group is not None:
            task = self._group.create_task(self._keep_running(compactor))
            self._tasks[compactor.owner, compactor.cluster_id] = task

    async def _keep_running(self, compactor: Compactor) -> None:
        """Run a compactor, and start it again after an unexpected exception."""
        while True:
            try:
                await compactor.run()
            except Exception:  # A bug must not stop other clusters, nor this one for good.
                log.exception(
                    "a fault while compacting", extra={"cluster": format_id(compactor.cluster_id)}
                )
                await self._clock.sleep(_RESTART_SECONDS)
