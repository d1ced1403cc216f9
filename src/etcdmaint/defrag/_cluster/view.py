"""The cluster as one run reaches and sees it.

Its address, its credentials and the annotation that pauses it are read again each time, so that a change counts
at once; the connection is made anew when one of the first two has changed (D51).
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Collection
from typing import Any, Self

from etcdmaint.defrag._cluster.metrics_retries import MetricsRetries
from etcdmaint.defrag._cluster.write_load import WriteLoad
from etcdmaint.defrag.record import Ending, RunOver
from etcdmaint.defrag.record_writer import RecordWriter
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import ClusterNotReady, EtcdmaintError, MemberUnreachable, WrongMember
from etcdmaint.etcd.client import MemberClient, RpcObserver
from etcdmaint.etcd.cluster import ClusterClient, voters_of
from etcdmaint.etcd.types import AlarmKind, format_id
from etcdmaint.health.consistency import require_same_data
from etcdmaint.health.observation import SETTLED_LAG, Observation, judge, observe
from etcdmaint.moved import with_moved_methods
from etcdmaint.target import Target

PAUSED = "Paused"
"""The reason of a run that an annotation holds back (D9)."""

Connect = Callable[..., Awaitable[ClusterClient]]
"""How a cluster is connected: as `ClusterClient.connect` does it."""


class ClusterConnection:
    """Holds at most one connected cluster; an async context manager that closes it at its end."""

    def __init__(
        self,
        timeout: float,
        observer: RpcObserver | None,
        connect: Connect = ClusterClient.connect,
    ) -> None:
        self._timeout = timeout
        self._observer = observer
        self._connect = connect
        self._route: tuple[Any, ...] = ()
        self._cluster: ClusterClient | None = None
        self._asked = 0
        self.down: frozenset[int] = frozenset()
        """Members that were silent when last seen, and that the run goes on without."""

    @property
    def cluster(self) -> ClusterClient:
        """The connected cluster."""
        if self._cluster is None:
            raise MemberUnreachable("the cluster is not connected")
        return self._cluster

    @property
    def connected(self) -> bool:
        """Whether there is one."""
        return self._cluster is not None

    def has_endpoints_of(self, target: Target) -> bool:
        """Return whether the connection was made with the endpoints of this target."""
        return self.connected and set(self._route[0]) == set(target.seeds)

    async def connect(self, target: Target, *, same_cluster: bool = False) -> ClusterClient:
        """Connect to the target, or keep the connection when the way there is still the same.

        With `same_cluster` the target must lead to the cluster that is connected already: raises WrongMember.
        """
        route = (target.seeds, target.access, target.metrics_port)
        if self._cluster is not None and self._route == route:
            return self._cluster
        # The old connection stays until there is a new one: credentials that have just been broken must
        # not take away the means to look after a member in flight.
        fresh = await self._connect(
            target.seeds,
            target.access,
            timeout=self._timeout,
            observer=self._observer,
            metrics_port=target.metrics_port,
        )
        known = self._cluster
        if same_cluster and known is not None and known.cluster_id != fresh.cluster_id:
            await fresh.close()
            raise WrongMember(
                f"the endpoints now lead to cluster {format_id(fresh.cluster_id)}, the run began on "
                f"{format_id(known.cluster_id)}"
            )
        self._cluster, self._route = fresh, route
        if known is not None:
            await known.close()
        return fresh

    def client(self, *, prefer: int = 0, avoid: Collection[int] = ()) -> MemberClient:
        """A voter to ask: the preferred one, else another one each time, those to avoid last."""
        voters = voters_of(self.cluster)
        self._asked += 1
        first = self._asked % len(voters)
        turned = [*voters][first:] + [*voters][:first]
        last = self.down.union(avoid)
        return voters[min(turned, key=lambda i: (i in last, i != prefer))]

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close the connection."""
        if self._cluster is not None:
            cluster, self._cluster = self._cluster, None
            await cluster.close()


@with_moved_methods
class ClusterView(ClusterConnection):
    """The connection of a run, and what the run knows of its cluster."""

    def __init__(
        self,
        deps: RunDependencies,
        record: RecordWriter,
        observer: RpcObserver | None,
        connect: Connect,
    ) -> None:
        super().__init__(deps.timing.dial_timeout, observer, connect)
        self._deps = deps
        self._record = record
        self._began = 0.0
        self.target = Target(seeds=())
        self.load = WriteLoad(deps)
        self.late_pages = MetricsRetries(deps)
        self.timeouts: dict[int, float] = {}
        """The longest that each voter's turn may take, as far as is known: the deadline follows from it."""
        self.refused = False
        """Whether the latest check of the cluster has not passed the gate."""
        self.observed: Observation | None = None
        """What the members said in that check, if it came so far."""
        self.alarms: frozenset[AlarmKind] = frozenset()
        """Those that were armed when a member last answered."""
        self.first: Observation | None = None
        """What they said in the first check that has passed."""
        self.is_redirected = False
        """Whether `reach_somehow` last found that the target has changed, and leads to another cluster."""
        self._looked = self._gated = self.counted_at = -math.inf
        self._waiting = 0
        """How many members had no outcome at the last look."""

    def start(self) -> None:
        """The run begins, or goes on, at this moment."""
        self._began = self._deps.clock.monotonic()
        for row in self._record.state.rows:
            self.allow(row.member_id, row.db_size_in_use_before or row.db_size_before or 0)

    def allow(self, member_id: int, size: int, expected: float = 0.0) -> float:
        """The timeout of a turn with so many bytes in use and expected seconds; the deadline allows for it."""
        timeout = self._deps.timing.member_timeout(size, expected)
        self.timeouts[member_id] = max(timeout, self.timeouts.get(member_id, 0.0))
        return timeout

    @property
    def age(self) -> float:
        """Seconds since the run was asked for."""
        return self._deps.request.age + self._deps.clock.monotonic() - self._began

    @property
    def remaining(self) -> float:
        """Seconds until the run's deadline (D4)."""
        return self._deps.timing.deadline(self.timeouts.values()) - self.age

    def check_time(self, needed: float, what: str) -> None:
        """End the run unless so many seconds are left until the deadline."""
        if self.remaining < needed:
            raise RunOver(
                Ending.FAILED,
                "DeadlineExceeded",
                f"{max(0.0, self.remaining):.0f} s are left until the deadline, {what} may need "
                f"{needed:.0f} s"
                if needed
                else f"the deadline is over, and {what} was not defragmented",
            )

    @property
    def outdated(self) -> bool:
        """Whether what the gate saw is not fresh enough any more to touch a member by it."""
        return self._deps.clock.monotonic() - self._gated > self._deps.timing.gate_keeps

    async def reach(self, *, heed_pause: bool = True) -> ClusterClient:
        """The cluster, by the way that is known now; one that is paused is not ready (D9).

        Looked up anew after each member, and else each second at most: it costs several requests.
        """
        # What the last check saw does not count any more, also if this one refuses.
        self.refused, self.observed, self._gated = True, None, -math.inf
        waiting, now = len(self._record.state.waiting_members), self._deps.clock.monotonic()
        keeps = self._deps.timing.queue_interval
        if waiting != self._waiting or now - self._looked >= keeps or not self.connected:
            self.target = await self._deps.environment.look()
            self._looked, self._waiting = now, waiting
        if self.target.paused and heed_pause:
            raise ClusterNotReady(PAUSED, self.target.paused)
        return await self.connect(self.target, same_cluster=self._record.state.begun)

    async def reach_somehow(self) -> ClusterClient:
        """The cluster, where it must be looked after: by the old way where there is no new one (D7)."""
        self.is_redirected = False
        try:
            return await self.reach(heed_pause=False)
        except EtcdmaintError as error:
            if not self.connected:
                raise
            self.is_redirected = isinstance(error, WrongMember)
            return self.cluster

    async def observe(self, *, activity: bool = True, patient: bool = False) -> Observation:
        """What the members say now, without judging it. `patient` gives late pages more time."""
        observation = await observe(
            self.cluster,
            timeout=self._deps.timing.rpc_timeout,
            metrics_timeout=self._deps.timing.metrics_timeout if activity else None,
            names=self.target.member_names,
            accept_down=self._deps.request.accept_down,
            also_down=self._deps.presence.left_out if self._deps.presence else None,
            late_pages=self.late_pages.timeouts if patient else None,
        )
        if presence := self._deps.presence:
            presence.note(observation.statuses)
            presence.note_backups(observation)
        self.down = frozenset(member.id for member in observation.down)
        self.observed = observation
        if any(observation.status(member.id) for member in observation.members):
            self.alarms = frozenset(alarm.kind for alarm in observation.alarms)
        return observation

    def note_passed(self, observation: Observation) -> None:
        """Take in what the members said in a health check that has passed."""
        for member in observation.voters:
            if (status := observation.status(member.id)) is not None:
                self.allow(member.id, status.db_size_in_use)
        self._gated, self.refused = self._deps.clock.monotonic(), False
        self.first = self.first or observation
        self.load.note(observation)

    async def compare(self, observation: Observation, *, thorough: bool = True) -> None:
        """Raise MembersDiffer if the members that answer are shown to differ."""
        members = (*observation.members, *observation.down)
        await require_same_data(
            self.cluster,
            timeout=self._deps.timing.rpc_timeout,
            skip={member.id for member in members if observation.status(member.id) is None},
            names=self.target.member_names,
            thorough=thorough,
        )
        if thorough:
            self.counted_at = self._deps.clock.monotonic()

    async def settled(self) -> None:
        """Raise unless every voter has caught up in several samples in a row (D14)."""
        await self.reach()
        clock, timing = self._deps.clock, self._deps.timing
        due = 0.0
        for sample in range(timing.settle_samples):
            if sample:
                await clock.sleep(max(0.0, due - clock.monotonic()))
            due = clock.monotonic() + timing.quick_interval
            judge(await self.observe(activity=False), lag=SETTLED_LAG)
