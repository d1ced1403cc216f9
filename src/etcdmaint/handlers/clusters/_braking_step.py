"""One step of the leader for the brakes of one etcd: it observes, asks the decision, and carries that out."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.api.objects import part_of
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdError, KubeError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.clusters.brakes import AutomaticBrakes
from etcdmaint.handlers.runtime.controller import Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.health.room import _FILE_RESERVE
from etcdmaint.protection._floods.decision import INCIDENT, Action, Decision, Observation, decide
from etcdmaint.protection._floods.flood import STEP, Flood
from etcdmaint.protection._floods.flood_watch import FloodWatch, fullest
from etcdmaint.protection._floods.late_brake import read_flood_size
from etcdmaint.protection._floods.trial import Result, Trial, is_trial
from etcdmaint.protection.protector import Protector

READ_SECONDS, _SEEK_SECONDS = 10.0, 60.0
SHORT_SECONDS: Final = 2.0
"""Between two steps while a brake may be needed soon, and of a step for finding users."""
# An incident also ends when its resource has not flooded for this long.
_CALM_SECONDS: Final = 3600.0
# The age of a sample of live data that may renew a brake.
_RECENT_SECONDS: Final = 300.0
# For each byte of a flood, the file was measured to grow by up to so many more.
_MOST_STRANDED: Final = 0.26


@dataclass(slots=True, eq=False, kw_only=True)
class WatchedStore(Tracked):
    """An object with quota protection. `note` says what the operator does about its flood."""

    watch: FloodWatch
    brakes: AutomaticBrakes
    began_at: float
    note: str = ""
    reason: str = ""
    read_at: float = -math.inf
    flooded_at: dict[str, float] = field(default_factory=dict)
    """When each resource was last seen flooding, or braked."""
    told_at: dict[str, float] = field(default_factory=dict)
    braked: dict[BrakeScope, float] = field(default_factory=dict)
    """The automatic brakes in force, each with the rate of its flood, or 0 if another replica has set it."""
    flooding_since: float = math.inf
    """An earlier release offered it. The operator does not use it."""
    retry_at: float = -math.inf
    trials: dict[BrakeScope, Trial] = field(default_factory=dict)
    ending: dict[BrakeScope, int] = field(default_factory=dict)
    """The brakes that may be renewed now, with the bytes that their scope holds."""

    @property
    def has_records(self) -> bool:
        """Whether this process or the status remembers a brake."""
        return bool(self.brakes.records or part_of(self.obj, "status").get("brakes"))

    @property
    def is_trying(self) -> bool:
        """Whether a brake on a user is being tested."""
        running = any(each.result is Result.RUNNING for each in self.trials.values())
        return running or any(map(is_trial, self.brakes.brakes))


@dataclass(slots=True)
class BrakingStep:
    """It reads at the fullest member. `tell` reports the floods, which must come before their brake."""

    deps: Dependencies
    it: WatchedStore
    cluster: ClusterClient
    keyspace: Keyspace
    protector: Protector
    is_wanted: Callable[[], Awaitable[bool]]
    tell: Callable[[], None]
    member_id: int = 0
    quota: int = 0

    async def run(self) -> None:
        """Look after each resource that floods or is braked. Raises EtcdmaintError and TimeoutError."""
        it, watch, now = self.it, self.it.watch, self.deps.clock.monotonic()
        self.member_id, in_use, self.quota = fullest(self.protector.sampler.sizes)
        if not self.quota:
            return
        if not self.protector.sampler.alarms:
            # A rescue may have set a brake that it could not record.
            interval = _SEEK_SECONDS if in_use >= INCIDENT * self.quota else math.inf
            if watch.flood or it.brakes.in_force or it.braked or it.has_records:
                interval = READ_SECONDS
            if it.is_trying or (interval < math.inf and now >= it.read_at + interval):
                await self._read_brakes()
            await self._follow_trials()
        may_brake = bool(it.brakes.policy and it.brakes.policy.automatic)
        watch.is_close = may_brake and in_use >= INCIDENT * self.quota
        resources = dict.fromkeys([*watch.floods, *(each.resource for each in it.braked)], now)
        it.flooded_at |= resources
        for resource in resources:
            is_told = watch.flood is not None and watch.flood.source.resource == resource
            if is_told and now < it.retry_at:
                continue
            try:
                note = await self._settle(resource)
            except KubeError as error:
                if resource not in watch.floods:
                    raise
                note = f"The operator cannot set a brake: {error}."
                it.retry_at = now + READ_SECONDS if is_told else it.retry_at
            it.note = note if is_told else it.note

    async def _read_brakes(self) -> None:
        """Read the brakes, and what their renewal depends on. Bring the records up to date."""
        it, brakes, now = self.it, self.it.brakes, self.deps.clock.monotonic()
        it.read_at, it.ending = now, {}
        await brakes.read(
            self.cluster.client(self.member_id), self.keyspace, recorded=it.has_records
        )
        scopes = [brake.scope for brake in brakes.in_force if brake.automatic]
        for scope in scopes - it.braked.keys():
            it.watch.forget(scope.resource)
        it.braked = {scope: it.braked.get(scope, 0.0) for scope in scopes}
        if scopes and not await self.is_wanted():
            return
        if brakes.records or scopes:
            # An etcd that is too busy to be sampled is no reason to let the flood in.
            with suppress(EtcdError, TimeoutError):
                await it.watch.measure(self.cluster, self.keyspace, within=_RECENT_SECONDS)
        resources = (record.resource for record in brakes.records)
        calm = [r for r in resources if it.flooded_at.get(r, it.began_at) < now - _CALM_SECONDS]
        for brake in await brakes.tidy(needed=self._observe("").taken >= INCIDENT, calm=calm):
            size = await read_flood_size(self.cluster, self.member_id, self.keyspace, brake.scope)
            it.ending[brake.scope] = size.bytes

    async def _follow_trials(self) -> None:
        """Show each trial what was stored. Every automatic brake on a user has one while its scope floods."""
        it, watch, now = self.it, self.it.watch, self.deps.clock.monotonic()
        held = {b.scope: b for b in it.brakes.in_force if b.automatic and b.scope.user}
        for scope in dict.fromkeys([*it.trials, *held]):
            flood, trial = watch.floods.get(scope.resource), it.trials.pop(scope, None)
            gained, brake = watch.gained(scope), held.get(scope)
            if trial is None and flood and scope.namespace in ("", flood.source.namespace):
                # A smaller flood beside the braked one says nothing against its user.
                rate = max(flood.rate, it.braked.get(scope, 0))
                trial = Trial(replace(flood, rate=rate), now, gained)
            if trial is None or now > trial.at + _CALM_SECONDS:
                continue
            enforced = brake and trial.has_grown(now, gained) and await it.brakes.is_enforced(brake)
            trial.look(now, gained, braked=bool(brake), enforced=bool(enforced))
            is_untried = brake and not is_trial(brake) and trial.is_first
            if is_untried and trial.result is Result.STOPPED:
                watch.forget(scope.resource)
            elif brake or trial.result is not Result.RUNNING:
                it.trials[scope] = trial

    def _stranded(self, flood: Flood | None) -> int:
        """Return the free bytes that count as taken."""
        it, sizes = self.it, self.protector.sampler.sizes.get(self.member_id)
        unchanged = self.deps.clock.monotonic() - it.watch.file_grew_at - SHORT_SECONDS
        if flood and unchanged * flood.rate > STEP * self.quota and not it.ending:
            return 0  # the flood uses them
        # Of an earlier leader's brake, only what is stored is known.
        unseen = sum(size for scope, size in it.ending.items() if not it.braked.get(scope))
        free = sizes.db_size - sizes.db_size_in_use if sizes else 0
        return max(self.protector.stranded, min(free, round(_MOST_STRANDED * unseen)))

    def _observe(self, resource: str) -> Observation:
        it, is_full = self.it, bool(self.protector.sampler.alarms)
        # Under NOSPACE only a rescue can set a brake.
        flood = None if is_full else it.watch.floods.get(resource)
        return Observation(
            self.quota,
            it.watch.live,
            self._stranded(flood),
            flood,
            is_growing=it.watch.grows(resource),
            is_full=is_full,
            obstacle=it.brakes.obstacle(flood.source) if flood else "",
            brakes=[each for each in it.brakes.in_force if each.scope.resource == resource],
            ending={s: size for s, size in it.ending.items() if s.resource == resource},
            trials={s: trial.result for s, trial in it.trials.items() if s.resource == resource},
            takeover=self.deps.lease_timing.duration + self.deps.lease_timing.retry_period,
        )

    async def _gained(self, scope: BrakeScope) -> int:
        watch, sizes = self.it.watch, self.protector.sampler.sizes
        await watch.step(self.cluster, self.keyspace, sizes, at_once=True)
        return watch.gained(scope)

    async def _find_users(self, scope: BrakeScope) -> tuple[str, ...]:
        before = await self._gained(anywhere := BrakeScope(scope.resource))

        async def has_stored() -> bool:
            return await self._gained(anywhere) > before

        return await self.it.brakes.users(scope, SHORT_SECONDS, has_stored)

    async def _decide(self, resource: str) -> Decision:
        """What is costly to know is read only if the decision depends on it."""
        seen, brakes = self._observe(resource), self.it.brakes
        if (decision := decide(seen)).action is Action.FIND_USER and decision.scope:
            seen = replace(seen, users=await self._find_users(decision.scope))
            decision = decide(seen)
        if not (decision.action in (Action.SET, Action.TRY) and decision.scope and seen.flood):
            return decision
        # A sample loads etcd, so none is taken for a brake that would be refused.
        await brakes.check(decision.scope)
        with suppress(EtcdError, TimeoutError):
            async with asyncio.timeout(_FILE_RESERVE / 2 * self.quota / seen.flood.rate):
                await self.it.watch.confirm(self.cluster, self.keyspace, self.member_id)
        # A person may have lifted a brake since the last reading. The flood has not paused meanwhile.
        await self._read_brakes()
        return decide(replace(self._observe(resource), users=seen.users, is_growing=True))

    async def _settle(self, resource: str) -> str:
        """Return what the operator does about the flood of a resource."""
        it, decision = self.it, await self._decide(resource)
        if (scope := decision.scope) is None or decision.action is Action.FIND_USER:
            return decision.reason
        if not await self.is_wanted():
            return it.note
        self.deps.leadership.assert_held()
        if decision.action is Action.RENEW:
            del it.ending[scope]
            await it.brakes.renew(scope)
        elif decision.action is Action.WITHDRAW:
            trial = it.trials.pop(scope, None)
            if self.protector.sampler.alarms:
                it.watch.forget(resource)
            elif trial and trial.is_first:
                it.brakes.ruled_out.append(scope)
            await it.brakes.withdraw(scope, decision.reason)
            it.read_at = -math.inf
        else:
            await self._set(scope, trial=decision.action is Action.TRY)
            return decision.reason
        return it.note

    async def _set(self, scope: BrakeScope, *, trial: bool) -> None:
        it, watch, flood = self.it, self.it.watch, self.it.watch.floods[scope.resource]
        self.tell()
        await it.brakes.set(scope, trial=trial)
        if not trial:
            it.told_at.pop(scope.resource, None)  # the next flood is news
        # The pause of a trial has lowered the rate.
        tried = it.trials.pop(scope, None)
        it.braked[scope] = tried.flood.rate if tried else flood.rate
        # What was written before the brake is no proof that the flood goes on.
        gained = await self._gained(scope)
        if scope.user and not tried:
            it.trials[scope] = Trial(flood, self.deps.clock.monotonic(), gained, is_first=True)
        else:
            watch.forget(scope.resource)
