"""Runs quota protection for one cluster without Kubernetes, for `etcdmaint protect`.

Next to the protector's loop, it warns of floods of new objects, and can compact regularly.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

import contextlib
import math
from functools import partial

from etcdmaint.api.conditions import Condition
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.clock import wait_for_event
from etcdmaint.compaction.compactor import Compactors, Participant
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.cluster.view import ClusterConnection, Connect
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient, voter_clients
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import Target
from etcdmaint.health.room.hosts import hosts_of
from etcdmaint.protection.brakes.flood_watch import FloodWatch
from etcdmaint.protection.protector import AllowedActions, FindCause, Protector
from etcdmaint.protection.rescue.copies import RoundDiskCheck
from etcdmaint.task_group import TaskGroup

# Seconds.
_RETRY = 5.0
_REFRESH = 60.0
_SCRAPE = 30.0


class ProtectionService:
    """Keeps the connection and the loops for one cluster, until `deps.stop` is set.

    An etcd that does not answer is waited for. `interval` is the seconds between two regular compactions, or 0
    for none. `metrics` has the members' latest /metrics if a volume size is stated: they show the size of the
    raft logs.
    """

    def __init__(
        self,
        deps: RunDependencies,
        allowed: AllowedActions,
        *,
        find_cause: FindCause,
        compactors: Compactors,
        interval: float,
        connect: Connect,
    ) -> None:
        self.protector = Protector(deps, find_cause, connect)
        self.watch = FloodWatch(deps.clock)
        self.metrics: dict[int, MemberMetrics | None] = {}
        self._deps = deps
        self._allowed = allowed
        self._compactors = compactors
        self._interval = interval
        self._connection = ClusterConnection(deps.timing.dial_timeout, None, connect)
        self._participant: Participant | None = None
        self._check = RoundDiskCheck(deps.clock, deps.timing.rpc_timeout)
        self._refreshed_at = -math.inf
        self._logged: set[int] = set()

    @property
    def cluster(self) -> ClusterClient | None:
        """The cluster, while it is connected."""
        return self._connection.cluster if self._connection.connected else None

    async def run(self) -> None:
        """Repeat the protector's step until stopped. A rescue first finishes its present member."""
        async with self._connection, TaskGroup() as group:
            compacting = group.create_task(self._compactors.run())
            recognizing = group.create_task(self._note_kube_system())
            watching = group.create_task(self._watch_for_floods())
            scraping = group.create_task(self._scrape())
            while not self._deps.stop.is_set():
                await wait_for_event(self._deps.clock, await self._step(), self._deps.stop)
            compacting.cancel()
            recognizing.cancel()
            watching.cancel()
            scraping.cancel()

    async def _scrape(self) -> None:
        """Read /metrics in a task of its own, so that a slow response delays no rescue."""
        while True:
            await self._deps.clock.sleep(_SCRAPE if self.metrics else _RETRY)
            with contextlib.suppress(EtcdmaintError):
                if (await self._deps.environment.look()).has_volume_size and (
                    cluster := self.cluster
                ):
                    self.metrics = {
                        each.id: await cluster.metrics(each.id) or self.metrics.get(each.id)
                        for each in cluster.members
                    }

    async def _note_kube_system(self) -> None:
        """Keep the cluster's fingerprint current, in a task of its own, so that the read delays no rescue."""
        while True:
            with contextlib.suppress(EtcdmaintError):
                if cluster := self.cluster:
                    known = self._connection.connected_access.memory.known_cluster
                    if known is None:
                        return
                    voters = voter_clients(cluster).values()
                    now = self._deps.clock.monotonic()
                    await known.refresh_kube_system_digest(cluster.cluster_id, voters, now)
            await self._deps.clock.sleep(_RETRY)

    async def _watch_for_floods(self) -> None:
        """Poll for a flood of new objects, and log a warning when one begins."""
        while True:
            await self._deps.clock.sleep(
                min(self.watch.seconds_until_next_step, self.protector.seconds_until_next_sample)
            )
            was_flooded = self.watch.flood is not None
            # The protector's own steps report an etcd that does not answer.
            with contextlib.suppress(EtcdmaintError, TimeoutError):
                if cluster := self.cluster:
                    prefix = (await self._deps.environment.look()).kubernetes_prefix
                    await self.watch.step(
                        cluster, Keyspace(prefix.encode()), self.protector.sampler.sizes
                    )
            if (flooded := self.watch.condition) and not was_flooded:
                self._deps.recorder.event(EventSeverity.WARNING, flooded.reason, flooded.message)

    async def _step(self) -> float:
        """Connect, take one step of the protector, and return the seconds until the next."""
        now = self._deps.clock.monotonic()
        try:
            target = await self._deps.environment.look()
            cluster = await self._connection.connect(target)
            # A member that was away is dialled again only by a refresh.
            is_member_missing = len(self.protector.sampler.sizes) < len(cluster.members)
            interval = _RETRY if is_member_missing else _REFRESH
            # `is_quota_near`: etcd is minutes from its quota, and a refresh must not delay the next sample.
            due = now - self._refreshed_at >= interval and not self.protector.is_quota_near
            if due or not self.protector.sampler.sizes:
                await cluster.refresh()
                self._refreshed_at = now
        except EtcdmaintError as error:
            # The next connection also finds a cluster that was restored under another ID.
            await self._connection.close()
            self.protector.note_unreachable(Condition(False, error.reason, str(error)))
            return _RETRY
        if self._interval:
            # Also compact at an interval, by the election among all compactors. Our rounds first check the room
            # in the quota and on the disk.
            self._participant = self._participant or Participant(cluster, self._interval)
            self._participant.cluster = cluster
            self._participant.has_room = partial(
                self.protector.has_room_to_compact, cluster, target
            )
            self._participant.require_room = partial(self._check.require_room, cluster, target)
            self._compactors.join(self._participant)
        pause = await self.protector.step(cluster, target, self._allowed)
        self._log_hosts(target)
        return pause

    def _log_hosts(self, target: Target) -> None:
        """Log the sizes that count for each member's host, once, after that member's first answer."""
        sampler = self.protector.sampler
        if not (new := sampler.sizes.keys() - self._logged):
            return
        self._logged |= new
        for member_id, host in hosts_of(
            sampler.without_disproved_settings(target), sampler.observation
        ).items():
            if member_id in new:
                message = (
                    f"The memory of member {sampler.observation.name(member_id)} is "
                    f"{host.memory or 'not known'}, and its volume is {host.volume or 'not known'}."
                )
                self._deps.recorder.event(EventSeverity.NORMAL, "HostSizes", message)
