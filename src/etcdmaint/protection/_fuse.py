"""The fuse of quota protection: it leaves a writer to NOSPACE if the members cannot bear its raft log.

Early compaction and the automatic rescue both ask it. It reads the members' logs, and `health/_next_fill.py`
decides.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable

from etcdmaint.api.conditions import Condition
from etcdmaint.api.protection import IncidentCause
from etcdmaint.clock import Clock
from etcdmaint.errors import NoDiskSpace
from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.etcd._raft_log import RaftLog
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health._disk import disk_of
from etcdmaint.health._next_fill import Overload, keeps_log_in_memory, overload_of
from etcdmaint.health.survey import METRICS_SECONDS
from etcdmaint.protection._reasons import NotProtected
from etcdmaint.protection.sampler import Sampler
from etcdmaint.target import Target

# Seconds between two readings, and after one has failed.
_INTERVAL, _RETRY = 1.0, 10.0
# Seconds. A busy member misses a reading now and then, and that must not let the writer in.
_READING_KEEPS = 600.0
# Seconds for which an answer stands while nobody asks, as between two early compactions.
# Under NOSPACE it stands until the next.
_HOLD_KEEPS = 60.0


class Fuse:
    """Follows the logs of the members that the sampler has seen.

    `cause` is who wrote most of late, if the caller knows.
    """

    def __init__(self, clock: Clock, sampler: Sampler) -> None:
        self.cause: IncidentCause | None = None
        self._clock = clock
        self._sampler = sampler
        self._due: dict[int, float] = {}
        self._readings: dict[int, tuple[float, MemberMetrics]] = {}
        # What each member had logged when protection first let the writer go on.
        self._marks: dict[int, int] = {}
        self._hold: tuple[str, Overload] | None = None
        self._asked_at = self._written = -math.inf

    @property
    def holds(self) -> bool:
        """Whether the last answer was no."""
        return self._hold is not None

    @property
    def hold(self) -> Condition | None:
        """Why the writer may not go on, and what a person does. The message continues a sentence."""
        if self._hold is None:
            return None
        member, overload = self._hold
        then = ". Then run `etcdmaint compact --interval=5s`, or `etcdmaint rescue` if etcd is full"
        if self._sampler.alarms:
            then = ", and run `etcdmaint rescue`"
        why = (
            f"with further writes, member {member} {overload.why}. Stop {_writer(self.cause)}{then}"
        )
        if overload.of_memory:
            return Condition(False, NotProtected.LOG_IN_MEMORY, why)
        return Condition(False, NoDiskSpace.reason, why)

    async def follow(self, cluster: ClusterClient, target: Target, written: float) -> None:
        """While etcd takes writes: read the logs each time the bytes `written` have grown by a segment.

        That places each raft snapshot closely enough, and costs a quiet cluster nothing.
        """
        if self._clock.monotonic() - self._asked_at >= _HOLD_KEEPS:
            self._hold = None
        if abs(written - self._written) >= SEGMENT:
            self._written = written
            await self._read(cluster, target)

    async def note_burst(self, cluster: ClusterClient, target: Target) -> None:
        """Note that this process or another one lets the writer go on."""
        await self._read(cluster, target)
        for member_id in self._sampler.sizes:
            if (log := self._log(member_id)) and self._let_in(member_id, log) is None:
                self._marks[member_id] = log.logged

    async def check(
        self,
        cluster: ClusterClient,
        target: Target,
        room: int,
        *live: Callable[[], Awaitable[int]],
        goes_on: bool,
    ) -> Condition | None:
        """Return the `hold` if a member cannot bear the writes that fill so many bytes of `room`.

        `live` tell how much of it is taken, each better than the one before. The next is asked only to
        confirm a hold, and only they raise. `goes_on` is as for `overload_of`.
        """
        await self.note_burst(cluster, target)
        found = self._overload(target, room, goes_on)
        for measure in live:
            found = found and self._overload(target, room - await measure(), goes_on)
        self._hold, self._asked_at = found, self._clock.monotonic()
        return self.hold

    def _overload(self, target: Target, writes: int, goes_on: bool) -> tuple[str, Overload] | None:
        target, seen = self._sampler.believed(target), self._sampler.observation
        for member_id, sizes in self._sampler.sizes.items():
            if not (sizes.quota and (status := seen.status(member_id))):
                continue
            disk, log = disk_of(target, status, self._metrics(member_id)), self._log(member_id)
            let_in = (log and self._let_in(member_id, log)) or 0
            piled = self._hold is not None and self._hold[1].piles_up and bool(disk and disk.wal)
            if found := overload_of(
                status,
                disk,
                sizes.quota,
                writes,
                let_in=let_in,
                goes_on=goes_on,
                has_piled_up=piled,
            ):
                return seen.name(member_id), found
        return None

    def _let_in(self, member_id: int, log: RaftLog) -> int | None:
        """Return what a member has logged since its mark; None if it has none since its last snapshot."""
        since = log.logged - self._marks.get(member_id, -1)
        return since if 0 <= since <= log.counted else None

    def _metrics(self, member_id: int) -> MemberMetrics | None:
        at, metrics = self._readings.get(member_id, (-math.inf, None))
        return metrics if self._clock.monotonic() - at < _READING_KEEPS else None

    def _log(self, member_id: int) -> RaftLog | None:
        metrics = self._metrics(member_id)
        return metrics.log if metrics else None

    async def _read(self, cluster: ClusterClient, target: Target) -> None:
        """Read, all at once, the members whose log can be an obstacle."""
        seen, now = self._sampler.observation, self._clock.monotonic()
        wanted = [
            member_id
            for member_id in self._sampler.sizes
            if now >= self._due.get(member_id, now)
            and (status := seen.status(member_id))
            and (keeps_log_in_memory(status.version) or disk_of(target, status))
        ]
        pages = await asyncio.gather(
            *(cluster.metrics(each, timeout=METRICS_SECONDS) for each in wanted)
        )
        now = self._clock.monotonic()
        for member_id, metrics in zip(wanted, pages, strict=True):
            self._due[member_id] = now + (_INTERVAL if metrics else _RETRY)
            if metrics:
                self._readings[member_id] = now, metrics


def _writer(cause: IncidentCause | None) -> str:
    """Name the writer, if one has written most of the latest bytes."""
    if cause is None or cause.percent <= 50:
        return "the client that fills etcd"
    where = f" in namespace {cause.namespace}" if cause.namespace else ""
    return cause.writer or f"the client that writes {cause.resource}{where}"
