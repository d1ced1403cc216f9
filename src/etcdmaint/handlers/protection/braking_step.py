"""Sets, renews and withdraws the brakes that keep a flood of new objects from filling one etcd.

A client that keeps creating objects fills etcd with live data, which no compaction frees. The leading operator
then sets a brake: an EtcdBrake that makes the API server deny new objects for a while, within a scope such as
one user's ConfigMaps. Stored objects do not name their user, so the user is a guess. A test brake of 20 seconds
checks the guess first, and a brake under which the flood goes on is withdrawn.

In each pass, `FloodController` looks for floods, and then runs a new `BrakingStep`. The step observes the
brakes and the sizes, lets the pure function `decide` choose an action for each resource, and acts on it. The
file has these three parts in that order.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from etcdmaint.api.custom_resources.brake import BrakeScope
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdError, KubeError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.protection.watched_store import FloodAndBrakeState
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.health.room.fit import _FILE_RESERVE
from etcdmaint.protection.brakes.decision import (
    FLOOD_EPISODE_SHARE,
    BrakeAction,
    BrakeDecision,
    BrakeInputs,
    decide,
)
from etcdmaint.protection.brakes.flood import GROWTH_STEP_SHARE, Flood
from etcdmaint.protection.brakes.flood_watch import fullest_member_sizes
from etcdmaint.protection.brakes.late_brake import read_flood_size
from etcdmaint.protection.protector import Protector

BRAKE_READ_INTERVAL_SECONDS: Final = 10.0
"""How often the brakes are read while there is a flood or a brake."""
_IDLE_READ_SECONDS: Final = 60.0
"""How often they are read otherwise, once 70 % of the quota is in use."""
FAST_PASS_SECONDS: Final = 2.0
"""The time between passes while a brake may be needed soon, and the limit of one search for users."""
# After this long without a flood of a resource, the operator forgets that a person has deleted its brake, or
# that one was withdrawn.
_CALM_SECONDS: Final = 3600.0
# Renewing a brake depends on a sample of the live data. An older sample than this is taken again.
_MAX_SAMPLE_AGE_SECONDS: Final = 300.0
# As measured, 100 MB of a flood grow the file by up to 26 MB more, in free pages that the flood cannot use.
_MAX_FRAGMENTED_RATIO: Final = 0.26
# A new brake waits for exact counts only while the flood takes this share of the quota: half of the 5 % that
# are reserved for other clients. That is 5 s for 10 MiB/s and a quota of 2 GiB.
_MAX_GROWTH_WHILE_COUNTING: Final = _FILE_RESERVE / 2


@dataclass(slots=True)
class BrakingStep:
    """Makes one pass over the floods and brakes of one etcd. It reads from the member nearest its quota."""

    deps: ControllerDependencies
    tracked: FloodAndBrakeState
    """All that is remembered from one pass to the next."""
    cluster: ClusterClient
    keyspace: Keyspace
    protector: Protector
    """Quota protection for this etcd. Its `sampler` has the members' latest sizes and alarms."""
    is_wanted: Callable[[], Awaitable[bool]]
    """Returns whether the object still exists, is not paused, and has the same spec."""
    report_floods: Callable[[], None]
    """Posts the Events about the floods. A flood's Event must come before that of its brake."""
    member_id: int = 0
    quota: int = 0
    """The ID and the quota in bytes of the fullest member. `run` sets both first."""

    @property
    def _is_nospace_armed(self) -> bool:
        return bool(self.protector.sampler.alarms)

    async def run(self) -> None:
        """Decide and act for each resource that floods or is braked.

        Raises EtcdmaintError and TimeoutError.
        """
        tracked = self.tracked
        now = self.deps.clock.monotonic()
        self.member_id, in_use, self.quota = fullest_member_sizes(self.protector.sampler.sizes)
        if not self.quota:
            return
        is_nearly_full = in_use >= FLOOD_EPISODE_SHARE * self.quota
        if not self._is_nospace_armed:
            if self._is_read_due(now, is_nearly_full=is_nearly_full):
                await self._read_brakes()
            await tracked.brake_tests.update(
                tracked.flood_watch,
                tracked.brakes,
                tracked.braked_flood_rates,
                self.deps.clock.monotonic(),
            )
        may_brake = bool(tracked.brakes.policy and tracked.brakes.policy.automatic_resources)
        # From 70 % of the quota on, a brake may be needed soon: passes come faster, and read fresh sizes.
        tracked.flood_watch.reads_fresh_sizes = may_brake and is_nearly_full
        braked_resources = (scope.resource for scope in tracked.braked_flood_rates)
        resources = dict.fromkeys([*tracked.flood_watch.floods, *braked_resources], now)
        tracked.flooded_at |= resources
        for resource in resources:
            await self._handle_resource(resource, now)

    async def _handle_resource(self, resource: str, now: float) -> None:
        """Decide and act for one resource, and store what the condition Protected should say about that."""
        tracked = self.tracked
        # The condition describes only the fastest flood, so only that one's message is stored.
        fastest = tracked.flood_watch.flood
        is_fastest = fastest is not None and fastest.source.resource == resource
        if is_fastest and now < tracked.retry_at:
            return
        try:
            message = await self._act(resource, await self._decide(resource))
        except KubeError as error:
            if resource not in tracked.flood_watch.floods:
                raise
            message = f"The operator cannot set a brake: {error}."
            if is_fastest:
                tracked.retry_at = now + BRAKE_READ_INTERVAL_SECONDS
        if is_fastest:
            tracked.action_message = message

    # Observe

    def _is_read_due(self, now: float, *, is_nearly_full: bool) -> bool:
        """Return whether this pass must read the brakes."""
        tracked = self.tracked
        if tracked.is_testing_brake:
            return True
        has_flood_or_brake = (
            tracked.flood_watch.flood
            or tracked.brakes.in_force
            or tracked.braked_flood_rates
            or tracked.has_brake_records
        )
        if has_flood_or_brake:
            return now >= tracked.brakes_read_at + BRAKE_READ_INTERVAL_SECONDS
        # Look even if no brake is known: one that was set just after NOSPACE may not have been recorded.
        return is_nearly_full and now >= tracked.brakes_read_at + _IDLE_READ_SECONDS

    async def _read_brakes(self) -> None:
        """Read the brakes, update their records in the status, and find those that may be renewed."""
        tracked = self.tracked
        brakes = tracked.brakes
        now = self.deps.clock.monotonic()
        tracked.brakes_read_at = now
        tracked.renewable_scope_bytes = {}
        member = self.cluster.client(self.member_id)
        await brakes.read(member, self.keyspace, recorded=tracked.has_brake_records)
        braked_scopes = [brake.scope for brake in brakes.in_force if brake.automatic]
        self._update_braked_flood_rates(braked_scopes)
        if braked_scopes and not await self.is_wanted():
            return
        if brakes.records or braked_scopes:
            await self._refresh_live_data_estimate()
        await self._review_brakes(now)

    def _update_braked_flood_rates(self, braked_scopes: list[BrakeScope]) -> None:
        """Keep a flood's rate for exactly these brakes. It is 0 for one that this process has not set."""
        known_rates = self.tracked.braked_flood_rates
        for scope in braked_scopes - known_rates.keys():
            self._restart_flood_detection(scope.resource)
        self.tracked.braked_flood_rates = {
            scope: known_rates.get(scope, 0.0) for scope in braked_scopes
        }

    def _restart_flood_detection(self, resource: str) -> None:
        """Discard the resource's measured growth, so that only writes from now on can show a flood.

        A brake changes the writes. With the old rate, a flood that has stopped would seem to go on.
        """
        self.tracked.flood_watch.forget(resource)

    async def _refresh_live_data_estimate(self) -> None:
        """Sample etcd's live data again if the last sample is too old to base a renewal on."""
        # If etcd is too busy to be sampled, go on: the brake must not expire for that reason.
        with suppress(EtcdError, TimeoutError):
            await self.tracked.flood_watch.measure(
                self.cluster, self.keyspace, within=_MAX_SAMPLE_AGE_SECONDS
            )

    async def _review_brakes(self, now: float) -> None:
        """Delete the brakes that are over, and read how much is stored under those that will soon expire."""
        tracked = self.tracked
        calm_resources = [
            record.resource
            for record in tracked.brakes.records
            if tracked.flooded_at.get(record.resource, tracked.tracked_since) < now - _CALM_SECONDS
        ]
        # Brakes are needed while 70 % of the quota is used in a way that no compaction gives back.
        whole_etcd = self._decision_inputs(resource="")
        are_needed = whole_etcd.uncompactable_quota_share >= FLOOD_EPISODE_SHARE
        renewable = await tracked.brakes.prune_and_find_renewable(
            needed=are_needed, calm=calm_resources
        )
        for brake in renewable:
            size = await read_flood_size(self.cluster, self.member_id, self.keyspace, brake.scope)
            tracked.renewable_scope_bytes[brake.scope] = size.bytes

    def _decision_inputs(self, resource: str) -> BrakeInputs:
        """Collect the inputs of `decide` for one resource, or with "" only the sizes of the whole etcd."""
        tracked = self.tracked
        is_full = self._is_nospace_armed
        # Under NOSPACE no EtcdBrake can be created. `LateBraking` sets one when etcd is writable again.
        flood = None if is_full else tracked.flood_watch.floods.get(resource)
        return BrakeInputs(
            quota=self.quota,
            live=tracked.flood_watch.live,
            unusable_free_bytes=self._unusable_free_bytes(flood),
            flood=flood,
            is_growing=tracked.flood_watch.is_growing(resource),
            nospace_armed=is_full,
            obstacle=tracked.brakes.why_cannot_brake(flood.source) if flood else "",
            brakes=[brake for brake in tracked.brakes.in_force if brake.scope.resource == resource],
            bytes_by_expiring_scope={
                s: size
                for s, size in tracked.renewable_scope_bytes.items()
                if s.resource == resource
            },
            test_results=tracked.brake_tests.results(resource),
            takeover_seconds=self.deps.lease_timing.duration + self.deps.lease_timing.retry_period,
        )

    def _unusable_free_bytes(self, flood: Flood | None) -> int:
        """Return the bytes of free pages that count as used, because the flood's objects do not fit them.

        A large object needs adjacent pages, so the file can reach the quota while scattered ones are free.
        Quota protection measures how much is free while the file still grows. But under a brake that an
        earlier leader has set, this process has seen no growth, so it estimates from the bytes stored.
        """
        tracked = self.tracked
        if flood and self._fits_free_pages(flood) and not tracked.renewable_scope_bytes:
            return 0
        sizes = self.protector.sampler.sizes.get(self.member_id)
        inherited_bytes = sum(
            size
            for scope, size in tracked.renewable_scope_bytes.items()
            if not tracked.braked_flood_rates.get(scope)
        )
        free_bytes = sizes.db_size - sizes.db_size_in_use if sizes else 0
        estimate = min(free_bytes, round(_MAX_FRAGMENTED_RATIO * inherited_bytes))
        return max(self.protector.unusable_free_bytes, estimate)

    def _fits_free_pages(self, flood: Flood) -> bool:
        """Return whether the flood, at its rate, has added 1 % of the quota since the file last grew."""
        file_grew_at = self.tracked.flood_watch.file_grew_at
        # The file's size is read once in a pass, so growth during the last pass may not have been seen yet.
        seconds_without_growth = self.deps.clock.monotonic() - file_grew_at - FAST_PASS_SECONDS
        return seconds_without_growth * flood.bytes_per_second > GROWTH_STEP_SHARE * self.quota

    async def _read_gained_bytes(self, scope: BrakeScope) -> int:
        """Read the latest writes, and return the bytes that the scope has been seen to gain in total."""
        watch = self.tracked.flood_watch
        await watch.step(self.cluster, self.keyspace, self.protector.sampler.sizes, at_once=True)
        return watch.bytes_gained_in(scope)

    async def _find_users(self, scope: BrakeScope) -> tuple[str, ...]:
        """Return the users who may be creating the scope's objects, the likeliest first."""
        whole_resource = BrakeScope(scope.resource)
        gained_before = await self._read_gained_bytes(whole_resource)

        async def has_stored() -> bool:
            return await self._read_gained_bytes(whole_resource) > gained_before

        return await self.tracked.brakes.likely_users(scope, FAST_PASS_SECONDS, has_stored)

    # Decide

    async def _decide(self, resource: str) -> BrakeDecision:
        """Return the action for one resource.

        `decide` is asked up to three times, so that costly facts are read only if they matter: first with
        what is known, then with the users, and before a new brake with fresh counts.
        """
        inputs = self._decision_inputs(resource)
        decision = decide(inputs)
        if decision.action is BrakeAction.FIND_USER and decision.scope:
            inputs = replace(inputs, users=await self._find_users(decision.scope))
            decision = decide(inputs)
        # SET is a brake of full length, and TRY a test brake.
        is_new_brake = decision.action in (BrakeAction.SET, BrakeAction.TRY)
        if not (is_new_brake and decision.scope and inputs.flood):
            return decision
        # A brake refuses writes, so replace the estimates by key counts and a new sample before setting one.
        # That loads etcd, so first check by a dry run that the API server would accept the brake.
        await self.tracked.brakes.check_admission(decision.scope)
        max_seconds = _MAX_GROWTH_WHILE_COUNTING * self.quota / inputs.flood.bytes_per_second
        with suppress(EtcdError, TimeoutError):
            async with asyncio.timeout(max_seconds):
                await self.tracked.flood_watch.confirm(self.cluster, self.keyspace, self.member_id)
        # A person may have deleted a brake since the last read. The flood still counts as growing, however
        # long these reads took.
        await self._read_brakes()
        return decide(replace(self._decision_inputs(resource), users=inputs.users, is_growing=True))

    # Act

    async def _act(self, resource: str, decision: BrakeDecision) -> str:
        """Carry out a decision, and return the sentence about it for the condition Protected."""
        tracked = self.tracked
        scope = decision.scope
        if scope is None or decision.action is BrakeAction.FIND_USER:
            return decision.reason
        if not await self.is_wanted():
            return tracked.action_message
        self.deps.leadership.assert_held()
        if decision.action is BrakeAction.RENEW:
            del tracked.renewable_scope_bytes[scope]
            await tracked.brakes.renew(scope)
            return tracked.action_message
        if decision.action is BrakeAction.WITHDRAW:
            await self._withdraw_brake(resource, scope, decision.reason)
            return tracked.action_message
        await self._set_brake(scope, is_test=decision.action is BrakeAction.TRY)
        return decision.reason

    async def _withdraw_brake(self, resource: str, scope: BrakeScope, reason: str) -> None:
        """Give up a brake on a user, because the flood goes on or etcd has filled up under it."""
        tracked = self.tracked
        test = tracked.brake_tests.end(scope)
        if self._is_nospace_armed:
            self._restart_flood_detection(resource)
        elif test and test.is_user_unproven:
            # The flood went on under this user's first brake, so rule the user out.
            tracked.brakes.ruled_out_scopes.append(scope)
        await tracked.brakes.withdraw(scope, reason)
        # The next read deletes the brake, so make it due at once.
        tracked.brakes_read_at = -math.inf

    async def _set_brake(self, scope: BrakeScope, *, is_test: bool) -> None:
        """Set a short test brake or one of full length, and begin to watch its effect."""
        tracked = self.tracked
        flood = tracked.flood_watch.floods[scope.resource]
        self.report_floods()
        await tracked.brakes.set_brake(scope, is_test=is_test)
        if not is_test:
            # A flood that shows in spite of this brake is news, so it gets its Event at once.
            tracked.report_next_flood(scope.resource)
        # A test has paused the flood and lowered its measured rate, so keep the rate from before.
        earlier_test = tracked.brake_tests.end(scope)
        tracked.braked_flood_rates[scope] = (
            earlier_test.flood.bytes_per_second if earlier_test else flood.bytes_per_second
        )
        # Take the baseline now: what was written before the brake is no proof that the flood goes on.
        baseline_bytes = await self._read_gained_bytes(scope)
        # Only a guessed user needs a test, and only at that user's first brake.
        if scope.user and not earlier_test:
            tracked.brake_tests.begin(scope, flood, self.deps.clock.monotonic(), baseline_bytes)
        else:
            self._restart_flood_detection(scope.resource)
