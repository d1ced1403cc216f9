"""Finds what would keep an automatic rescue from healing a cluster. The protector asks three times.

- `find_before_outage`, before an outage: an obstacle makes the condition Protected false.
- `now`, under NOSPACE: an obstacle prevents the compaction.
- `find_before_defrag`, after the compaction: an obstacle prevents the defragmentation.

Each judges the members as they would be after a compaction. A *turn* is one member's defragmentation.

A turn's *budget* is the time that liveness probes or `maxTurn` allow it. Protection is *on hold* while the raft
log guard (`log_guard`) lets etcd fill, because more writes could exhaust a member's disk or memory.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE. An *early
compaction* is one that quota protection starts ahead of the regular one, because the quota is near.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

from etcdmaint.api.conditions import Condition
from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.duration.turn_limit import (
    DURATION_SAFETY_FACTOR,
    PastTurn,
    budget_of,
    counts_when_full,
    last_restart_of,
    predict,
    recent_turns,
    why_turn_is_refused,
)
from etcdmaint.defrag.member.turns import read_turns
from etcdmaint.defrag.members import RESTARTS_LIMIT, desired_member
from etcdmaint.defrag.rule import UNKNOWN_QUOTA, MemberSizes
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import ClusterNotHealthy, MemberUnreachable, NoDiskSpace, UnsafeEtcdVersion
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import AlarmKind, Member
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.health.observation import require_healthy
from etcdmaint.health.room.disk import disk_of
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.health.versions import refused_releases
from etcdmaint.protection.raft_log_guard import RaftLogGuard
from etcdmaint.protection.reasons import NotProtected
from etcdmaint.protection.rescue.copies import CountValues, why_disk_may_fill
from etcdmaint.protection.rescue.live_data import live_data_too_large
from etcdmaint.protection.sampler import ClusterSampler
from etcdmaint.protection.unknown_sizes import unknown_sizes

MeasureLiveBytes = Callable[[], Awaitable[int]]
"""Returns the size of a file with only the live data, or 0 if it is not known."""

# Seconds for which liveness probes, past turns and metrics are used again; fewer with an obstacle or an alarm.
_MAX_AGE = 300.0
_MAX_AGE_WHEN_BLOCKED = 30.0
# No liveness probe allows less, so a shorter defragmentation needs no request to the Kubernetes API.
_SHORTEST_PROBE = 1.0
# A size that was computed must be this far above the limit: a defragmentation may pack it a little better.
_UNCERTAINTY = 1.03
# What the health check refuses for longer than an election or a restart takes.
_LASTING_REASONS = frozenset({"MemberNotStarted", "MembersDisagree", "DowngradeEnabled"})


@dataclass(frozen=True, slots=True)
class _Limits:
    """What limits the defragmentation of one member."""

    turns: Sequence[PastTurn]
    probes: Probes
    metrics: MemberMetrics | None = None


class RescueObstacles:
    """Judges the cluster that the sampler has seen. Its methods raise EtcdError.

    `find_before_compaction` first requires a known volume, and then asks the raft log guard, which may record a
    hold in etcd.
    Obstacles that do not depend on sizes come next, and last those of each member's size. `_blocked` says that
    the last check of sizes found one, and makes the cached `_limits` expire sooner.
    """

    def __init__(
        self, deps: RunDependencies, sampler: ClusterSampler, log_guard: RaftLogGuard
    ) -> None:
        self._deps = deps
        self._log_guard = log_guard
        self._sampler = sampler
        self._limits: dict[int, _Limits] = {}
        self._read_for: tuple[Target, frozenset[AlarmKind]] | None = None
        self._read_at = -math.inf
        self._blocked = False

    async def find_before_outage(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        target: Target,
        estimate: MeasureLiveBytes,
    ) -> Condition | None:
        """Return why a rescue could not heal the cluster if it were full now, or None.

        The status is None if that depends on the live data, and there is no estimate.
        """
        if down := self._sampler.down_voters:
            why = f"A rescue would wait for the members that do not answer: {', '.join(down)}."
            return Condition(False, MemberUnreachable.reason, why)
        observation = self._sampler.observation
        has_estimate = True

        async def size() -> int:
            nonlocal has_estimate
            has_estimate = bool(live_bytes := await estimate())
            return max(live_bytes, 1)

        obstacle = self._cluster_obstacle(target, observation.members) or await self._size_obstacle(
            cluster, member, target, observation.voters, [size]
        )
        if not (obstacle or has_estimate):
            why = "It is not known whether a rescue could help: no sample of the live data has finished."
            return Condition(None, "LiveDataUnknown", why)
        return obstacle and replace(obstacle, message=f"A rescue cannot help: {obstacle.message}.")

    async def find_before_compaction(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        target: Target,
        *live: MeasureLiveBytes,
        max_quota_share: Fraction,
        counts: Sequence[CountValues],
    ) -> Condition | None:
        """Under NOSPACE: return why a rescue cannot heal the cluster, or None.

        `live` return the size of the live data, each better than the one before and at a higher cost.
        The next is asked only to confirm an obstacle.
        `max_quota_share`: how much of the quota the live data may take.
        `counts`: as for `why_disk_may_fill`. Without any, only the room for the defragmentation is checked.
        """
        if (unknown := unknown_sizes(target, self._sampler.observation)).volume:
            return Condition(
                False, NotProtected.SIZE_UNKNOWN, f"Not rescued: {unknown.advice_when_full}."
            )
        timeout = self._deps.timing.rpc_timeout
        obstacle = await self._log_guard.check_when_full(
            cluster,
            member,
            target,
            live,
            timeout=timeout,
            takes_over=True,
        )
        # If no member is full, the alarm only has to be disarmed.
        if obstacle is None and (full := self._full_members):
            obstacle = self._cluster_obstacle(target, full) or await self._rescue_obstacle(
                cluster, member, target, live, max_quota_share, counts
            )
        return obstacle and replace(obstacle, message=f"Not rescued: {obstacle.message}.")

    async def find_before_defrag(
        self,
        target: Target,
        max_quota_share: Fraction,
        cluster: ClusterClient,
        member: MemberClient,
        measure: MeasureLiveBytes,
    ) -> Condition | None:
        """During a rescue: sample the members again, and return why defragmenting them cannot help, or None."""
        await self._sampler.sample(cluster, target, everyone=True)
        target = self._sampler.without_disproved_settings(target)
        return await self._size_obstacle(
            cluster, member, target, self._full_members, [measure], max_quota_share
        )

    @property
    def _full_members(self) -> list[Member]:
        sizes = self._sampler.sizes
        members = self._sampler.observation.members
        return [each for each in members if each.id in sizes and _is_full(sizes[each.id])]

    async def _rescue_obstacle(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        target: Target,
        live: Sequence[MeasureLiveBytes],
        max_quota_share: Fraction,
        counts: Sequence[CountValues],
    ) -> Condition | None:
        """Return an obstacle to the compaction or to the defragmentation. Each must fit the disk by itself."""
        await self._read_limits(cluster, member, target, self._full_members)
        metrics = {member_id: each.metrics for member_id, each in self._limits.items()}
        observation = replace(self._sampler.observation, metrics=metrics)
        if await why_disk_may_fill(target, observation):
            live = live[-1:]  # the values have to be counted anyway
        if obstacle := await self._size_obstacle(
            cluster, member, target, self._full_members, live, max_quota_share
        ):
            return obstacle
        lacking = await why_disk_may_fill(target, observation, *counts) if counts else ""
        return Condition(False, NoDiskSpace.reason, lacking) if lacking else None

    def _cluster_obstacle(self, target: Target, members: Sequence[Member]) -> Condition | None:
        """Return an obstacle that does not depend on sizes, if these members have to be defragmented."""
        observation = self._sampler.observation
        if AlarmKind.CORRUPT in self._sampler.alarms:
            return Condition(False, NotProtected.CORRUPT, "the CORRUPT alarm is armed")
        # A voter that has answered (`voter_statuses`) runs a release that can lose data in a defragmentation.
        if unsafe := refused_releases(status.version for _, status in observation.voter_statuses()):
            why = f"it will not defragment {next(iter(unsafe.values()))}"
            return Condition(False, UnsafeEtcdVersion.reason, why)
        for member in members:
            if member.is_learner:
                why = f"etcd does not defragment the learner {member}. Remove it, or let it replace a voter"
                return Condition(False, NotProtected.LEARNER, why)
            desired = desired_member(target, member.id, member.name)
            # The operator that manages the cluster may delete such a member when it becomes unready.
            if desired is not None and desired.restarts >= RESTARTS_LIMIT:
                why = f"the container of member {member} has restarted {desired.restarts} times"
                return Condition(False, NotProtected.RESTARTS, why)
        try:
            require_healthy(replace(observation, metrics={}), desired=target.desired_members)
        except ClusterNotHealthy as refused:
            if refused.reason in _LASTING_REASONS:
                return Condition(False, refused.reason, str(refused))
        return None

    async def _size_obstacle(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        target: Target,
        members: Sequence[Member],
        live: Sequence[MeasureLiveBytes],
        max_quota_share: Fraction = HEADROOM_LIMIT,
    ) -> Condition | None:
        """Return an obstacle that remains after a compaction.

        The bytes in use include history and half-empty pages. Live data is measured only if they are too many.
        """
        members = [each for each in members if each.id in self._sampler.sizes]
        await self._read_limits(cluster, member, target, members)

        def first_obstacle(size: float) -> Condition | None:
            obstacles = (
                self._member_obstacle(target, each, size, max_quota_share) for each in members
            )
            return next(filter(None, obstacles), None)

        obstacle = first_obstacle(math.inf)
        for measure in live:
            if obstacle is not None and (size := await measure()):
                obstacle = first_obstacle(size)
        self._blocked = obstacle is not None
        return obstacle

    def _member_obstacle(
        self, target: Target, member: Member, live: float, max_quota_share: Fraction
    ) -> Condition | None:
        """Return why a full member with `live` bytes of live data could not be healed, or None.

        The data may exceed `max_quota_share` of the quota, its copy may not fit on the disk, or its
        turn may take too long.
        """
        sizes = self._sampler.sizes[member.id]
        limits = self._limits[member.id]
        quota = sizes.quota or 0
        in_use = int(min(sizes.db_size_in_use, live))
        # Under NOSPACE, a close case is worth an attempt. Before, it must not be reported as protected.
        tolerance = _UNCERTAINTY if self._sampler.alarms else 1.0
        if quota and in_use > tolerance * max_quota_share * quota:
            return live_data_too_large(in_use, quota, sampled=not self._sampler.alarms)
        status = self._sampler.observation.status(member.id)
        full = MemberSizes(max(sizes.db_size, quota), in_use, quota)
        if lacking := why_copy_does_not_fit(target, status, limits.metrics, full, urgent=True):
            return Condition(False, NoDiskSpace.reason, f"member {member}: {lacking}")
        field = target.setting_names.max_turn
        probes = limits.probes
        # Under NOSPACE, only the earlier restarts count that a liveness probe or a stated limit explains.
        turns = [
            each for each in limits.turns if counts_when_full(each, probes, target.controllers)
        ]
        prediction = predict(member.id, in_use, (), turns)
        stated = budget_of(probes, target.max_turn, field)
        # A stated time limit does not keep the kubelet from restarting the member.
        for budget, restart in (
            (stated, last_restart_of(member.id, turns)),
            (budget_of(probes, None, field), None),
        ):
            if refused := why_turn_is_refused(prediction, budget, restart, field):
                return Condition(False, refused[0], f"member {member}: {refused[1]}")
        return None

    async def _read_limits(
        self,
        cluster: ClusterClient,
        client: MemberClient,
        target: Target,
        members: Sequence[Member],
    ) -> None:
        """Read the past turns, and each member's liveness probes and metrics, unless they are recent."""
        clock = self._deps.clock
        timing = self._deps.timing
        max_age = _MAX_AGE_WHEN_BLOCKED if self._blocked or self._sampler.alarms else _MAX_AGE
        is_cached = (target, self._sampler.alarms) == self._read_for and all(
            each.id in self._limits for each in members
        )
        if is_cached and clock.monotonic() - self._read_at < max_age:
            return
        turns = recent_turns(await read_turns(client, timeout=timing.rpc_timeout), clock.now())

        async def read(member: Member) -> _Limits:
            limits = _Limits(turns, Probes())
            in_use = self._sampler.sizes[member.id].db_size_in_use
            # `DURATION_SAFETY_FACTOR` is the safety factor on a predicted duration.
            if (
                DURATION_SAFETY_FACTOR * predict(member.id, in_use, (), turns).seconds
                > _SHORTEST_PROBE
            ):
                probes = await self._deps.environment.probes(target, cluster, member)
                limits = replace(limits, probes=probes)
            if disk_of(target, self._sampler.observation.status(member.id)):
                metrics = await cluster.metrics(member.id, timeout=timing.metrics_timeout)
                limits = replace(limits, metrics=metrics)
            return limits

        limits = await asyncio.gather(*map(read, members))
        self._limits = {member.id: each for member, each in zip(members, limits, strict=True)}
        self._read_for = target, self._sampler.alarms
        self._read_at = clock.monotonic()


def _is_full(sizes: MemberSizes) -> bool:
    """Whether NOSPACE cannot be disarmed with this file, or that is not known."""
    quota = sizes.quota
    return quota == UNKNOWN_QUOTA or (quota is not None and sizes.db_size > HEADROOM_LIMIT * quota)
