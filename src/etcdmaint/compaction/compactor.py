"""Compacts each etcd cluster once an interval, for as long as an object asks for it.

Each object has its own compactor, because two etcds can have the same cluster ID. Where two objects lead to one
etcd, the election coordinates them. A compactor holds a round after each interval and watches the key, by which
it learns of the others' rounds at once.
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
    KEY,
    Result,
    Round,
    State,
    advertised,
    ask_until_sent,
    read_key,
)
from etcdmaint.compaction.progress import Progress
from etcdmaint.errors import EtcdError, MemberUnreachable, PermissionDenied
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, ask_any, voters_of
from etcdmaint.etcd.types import KeyValue, format_id
from etcdmaint.health.consistency import RECOUNT_AFTER, MembersDiffer, require_same_data

log = logging.getLogger(__name__)

# Seconds.
_FIRST_PAUSE = 1.0
_AFTER_A_FAULT = 15.0
_COMPARISON = 2.0

_Key = tuple[tuple[str, ...], int]


class Count(Protocol):
    """Counts rounds."""

    def __call__(self, cluster: str, result: Result, by: int, /, *owner: str) -> None:
        """Add to the rounds of a cluster (its ID in hexadecimal) with that result."""


@dataclass(slots=True, eq=False)
class Participant:
    """A request for compaction, and its connection; `user` is etcd's, "" for none.

    `owner` names the object that asks. Only participants with the same owner and cluster ID share a compactor,
    whose interval is the shortest of theirs. A round is left out if `has_room`, or the `is_wanted` of
    any of them, returns False. `require_room` is as in `run_round`.
    """

    cluster: ClusterClient
    interval: float
    user: str = ""
    owner: tuple[str, ...] = ()
    has_room: Callable[[], Awaitable[bool]] | None = None
    is_wanted: Callable[[], Awaitable[bool]] | None = None
    require_room: Callable[[MemberClient, int], Awaitable[None]] | None = None


class Compactor:
    """Takes part in the election of one cluster."""

    def __init__(self, first: Participant, clock: Clock, count: Count) -> None:
        self.cluster_id = first.cluster.cluster_id
        self.owner = first.owner
        self.participants = [first]
        self.progress = Progress(clock, first.interval)
        self.state = State()
        self._clock = clock
        self._count = count
        self._turn = 0
        self._counted = -math.inf
        self._changed = asyncio.Event()
        self._is_denied = False
        """Whether a connection may not read the key, and none has read it since."""
        self._denied: dict[Participant, ClusterClient] = {}
        """The connections that were tried meanwhile."""
        # The watch may tell of our own round before its answer has come.
        self._in_round = asyncio.Lock()

    @property
    def in_use(self) -> Participant:
        """The participant whose connection is used: the newest, until its user is refused."""
        return self.participants[-1]

    def settle_interval(self) -> None:
        """The shortest interval asked for holds; the wait for the next round begins anew if it changes."""
        interval = min(each.interval for each in self.participants)
        if interval != self.progress.interval:
            self.progress.change_interval(interval)
            self._changed.set()

    def try_new_connection(self, participant: Participant) -> None:
        """If the key could not be read for lack of a right, begin anew with a connection not yet tried."""
        if self._is_denied and self._denied.get(participant) is not participant.cluster:
            self._denied[participant] = participant.cluster
            self.participants.remove(participant)
            self.participants.append(participant)
            self._changed.set()

    def remove(self, participant: Participant) -> None:
        """Forget a participant and its connection."""
        self.participants.remove(participant)
        self._denied.pop(participant, None)

    async def run(self) -> None:
        """Hold rounds, and watch the key, until cancelled."""
        for result in Result:
            self._count(format_id(self.cluster_id), result, 0, *self.owner)
        async with asyncio.TaskGroup() as group:
            group.create_task(self._hold_rounds())
            group.create_task(self._watch())

    async def _hold_rounds(self) -> None:
        while True:
            if not self.state.revision:
                await self._note_state()
            self._changed.clear()
            if not await wait_for_event(self._clock, self.progress.interval, self._changed):
                async with self._in_round:
                    await self._hold_round()

    async def _note_state(self) -> None:
        """Read the key and the revision, so that the next round can compact. Otherwise it only reads them."""
        participant = self.in_use
        cluster = participant.cluster
        try:
            _, (kv, head) = await ask_any(cluster, read_key)
        except PermissionDenied as error:
            # The error has the Secrets read again.
            self.progress.error = error
            self._is_denied = True
            if participant in self.participants:
                self._denied[participant] = cluster
        except EtcdError:
            pass
        else:
            self.state = State(kv.version if kv else 0, head)
            if self._is_denied:
                self._end_denial()
                self.progress.error = None

    def _end_denial(self) -> None:
        self._is_denied = False
        self._denied.clear()

    async def _hold_round(self) -> None:
        if not all(
            await asyncio.gather(*(p.is_wanted() for p in self.participants if p.is_wanted))
        ):
            return
        try:
            if self.in_use.has_room and not await self.in_use.has_room():
                why = "the pages that it copies may not fit into the quota"
                log.warning("leaving out a regular compaction", extra={"error": why})
                return
            await self._compare_members()
            held = await ask_until_sent(
                self._voters(), self.state, require_room=self.in_use.require_room
            )
        except MembersDiffer as error:
            cluster = format_id(self.cluster_id)
            log.warning("not compacting", extra={"cluster": cluster, "error": str(error)})
            self._count(cluster, Result.ERROR, 1, *self.owner)
            self.progress.error = error
            return
        except EtcdError as error:
            held = Round(Result.ERROR, self.state, error=error)
        self._count(format_id(self.cluster_id), held.result, 1, *self.owner)
        about = {"cluster": format_id(self.cluster_id), "result": held.result.value}
        if held.new_world:
            log.warning("etcd was restored from a snapshot: compaction starts again", extra=about)
            self.progress = Progress(self._clock, self.progress.interval)
        if held.error is not None:
            log.warning("a compaction round failed", extra={**about, "error": str(held.error)})
            self._try_another(held.error)
        elif held.result in (Result.WON, Result.RAW):
            # Two etcds can have the same cluster ID, so the line also names the object that asks.
            owner = {"object": "/".join(self.owner[:2])} if self.owner else {}
            log.info("compacted", extra={**owner, **about, "revision": held.revision})
        self.state = held.state
        if held.state.revision:
            self._end_denial()
        self.progress.round_over(held)

    async def _compare_members(self) -> None:
        now = self._clock.monotonic()
        thorough = now - self._counted > RECOUNT_AFTER
        # A member that is being defragmented is silent, and must not delay the round for long.
        timeout = min(_COMPARISON, self.progress.interval / 2)
        await require_same_data(self.in_use.cluster, timeout=timeout, thorough=thorough)
        if thorough:
            self._counted = now

    async def _watch(self) -> None:
        """Follow the key; after each failure wait twice as long, up to an interval."""
        pause = _FIRST_PAUSE
        while True:
            await self._clock.sleep(pause)
            begun = self._clock.monotonic()
            try:
                await self._follow(self._voters()[0])
            except EtcdError as error:
                log.debug("cannot watch the key", extra={"error": str(error)})
                self._try_another(error)
                pause = min(2 * pause, max(_FIRST_PAUSE, self.progress.interval))
            if self._clock.monotonic() - begun > self.progress.interval:
                pause = _FIRST_PAUSE

    async def _follow(self, voter: MemberClient) -> None:
        """Read the key, then every change of it, until the watch ends."""
        kv, head = await read_key(voter)
        await self._key_read(kv, kv.mod_revision if kv else head, head)
        if advertised(kv, head) is None:
            return
        async with voter.watch(KEY, start_revision=head) as changes:
            async for batch in changes:
                if batch.events:
                    last = batch.events[-1].kv
                    await self._key_read(last, last.mod_revision, batch.header.revision)

    async def _key_read(self, kv: KeyValue | None, key_revision: int, head: int) -> None:
        async with self._in_round:
            version = kv.version if kv else 0
            self.progress.key_read(version, key_revision, advertised(kv, head) or 0)

    def _voters(self) -> list[MemberClient]:
        """Every voter that can be asked, another one first after each failure. Raises EtcdError."""
        voters = list(voters_of(self.in_use.cluster).values())
        first = self._turn % len(voters)
        return voters[first:] + voters[:first]

    def _try_another(self, error: EtcdError) -> None:
        """Ask another member next time; and by another participant's connection, if this one's is of no use."""
        self._turn += 1
        if not error.retryable or isinstance(error, MemberUnreachable):
            self.participants.insert(0, self.participants.pop())


class Compactors:
    """Every compactor of this process; they work while `run` runs."""

    def __init__(self, clock: Clock, count: Count) -> None:
        self._clock = clock
        self._count = count
        self._compactors: dict[_Key, Compactor] = {}
        self._tasks: dict[_Key, asyncio.Task[None]] = {}
        self._group: asyncio.TaskGroup | None = None

    def __iter__(self) -> Iterator[Compactor]:
        return iter(tuple(self._compactors.values()))

    async def run(self) -> None:
        """For ever."""
        async with asyncio.TaskGroup() as self._group:
            for compactor in self:
                self._start(compactor)
            await asyncio.Event().wait()

    def join(self, participant: Participant) -> Compactor:
        """Have its cluster compacted; to be called again whenever its connection or interval has changed."""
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
        """It asks no more; when the last one leaves, the compactor ends."""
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
        while True:
            try:
                await compactor.run()
            except (
                Exception
            ):  # the outermost shell of one cluster: the others go on, and so does it
                log.exception(
                    "a fault while compacting", extra={"cluster": format_id(compactor.cluster_id)}
                )
                await self._clock.sleep(_AFTER_A_FAULT)
