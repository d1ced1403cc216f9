"""Sets, renews and withdraws the automatic brakes of one etcd, in one pass of the leading operator.

A *flood* is a stream of new objects of one resource that is filling etcd. A *brake* (an EtcdBrake) denies
new objects in its *scope* for a while: a resource, perhaps narrowed to a namespace, field manager or user.
Stored objects do not name their user, so the operator guesses the user, and tests the guess with a *test
brake* of 20 seconds (see `brake_tests.py`).

`FloodController` in `floods.py` looks for floods, and then runs one `BrakingStep`. The step collects the
facts, lets `decide` in `protection/brakes/decision.py` choose an action, and carries the action out.

`tracked` is what is remembered between passes. Its `flood_watch` finds the floods, `brakes` reads and writes
EtcdBrakes, and `brake_tests` follows the brake tests. `braked_flood_rates` has the automatic brakes in force,
each with its flood's bytes per second, or 0 if this process has not set it. `renewable_scope_bytes` has those
past half their time, with the bytes stored in their scope. `protector.sampler` has quota protection's latest
`sizes` and `alarms` of the members. A *rescue* is quota protection's work to free an etcd that is
full, and so has the alarm NOSPACE.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from etcdmaint.api.brake import BrakeScope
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
# After this long without a flood of a resource, the operator forgets that a person has lifted its brake, or
# that one was withdrawn.
_CALM_SECONDS: Final = 3600.0
# Renewing a brake depends on a sample of the live data. An older sample than this is taken again.
_MAX_SAMPLE_AGE_SECONDS: Final = 300.0
# As measured, 100 MB of a flood grow the file by up to 26 MB more, in free pages that the flood cannot use.
_MAX_FRAGMENTED_RATIO: Final = 0.26


@dataclass(slots=True)
class BrakingStep:
    """Makes one pass over the floods and brakes of one etcd. It reads from the member nearest its quota."""

    deps: ControllerDependencies
    tracked: FloodAndBrakeState
    cluster: ClusterClient
    keyspace: Keyspace
    protector: Protector
    is_wanted: Callable[[], Awaitable[bool]]
    """Returns whether the object still exists, is not paused, and has the same spec."""
    report_floods: Callable[[], None]
    """Posts the Events about the floods. A flood's Event must come before that of its brake."""
    member_id: int = 0
    quota: int = 0

    async def run(self) -> None:
        """Decide and act for each resource that floods or is braked.

        Raises EtcdmaintError and TimeoutError.
        """
        store = self.tracked
        now = self.deps.clock.monotonic()
        self.member_id, in_use, self.quota = fullest_member_sizes(self.protector.sampler.sizes)
        if not self.quota:
            return
        is_nearly_full = in_use >= FLOOD_EPISODE_SHARE * self.quota
        if not self.protector.sampler.alarms:
            if self._is_read_due(now, is_nearly_full=is_nearly_full):
                await self._read_brakes()
            await store.brake_tests.update(
                store.flood_watch,
                store.brakes,
                store.braked_flood_rates,
                self.deps.clock.monotonic(),
            )
        may_brake = bool(store.brakes.policy and store.brakes.policy.automatic_resources)
        # From 70 % of the quota on, a brake may be needed soon: passes come faster, and read fresh sizes.
        store.flood_watch.reads_fresh_sizes = may_brake and is_nearly_full
        braked_resources = (scope.resource for scope in store.braked_flood_rates)
        resources = dict.fromkeys([*store.flood_watch.floods, *braked_resources], now)
        store.flooded_at |= resources
        for resource in resources:
            await self._handle_resource(resource, now)

    async def _handle_resource(self, resource: str, now: float) -> None:
        """Decide and act for one resource, and update the note for the condition Protected."""
        store = self.tracked
        # The condition describes only the fastest flood, so only that one has a note.
        fastest = store.flood_watch.flood
        is_fastest = fastest is not None and fastest.source.resource == resource
        if is_fastest and now < store.retry_at:
            return
        try:
            note = await self._act(resource, await self._decide(resource))
        except KubeError as error:
            if resource not in store.flood_watch.floods:
                raise
            note = f"The operator cannot set a brake: {error}."
            if is_fastest:
                store.retry_at = now + BRAKE_READ_INTERVAL_SECONDS
        if is_fastest:
            store.action_message = note

    # Observe

    def _is_read_due(self, now: float, *, is_nearly_full: bool) -> bool:
        """Return whether this pass must read the brakes."""
        store = self.tracked
        # A brake test waits for its result, or a test brake still exists.
        if store.is_testing_brake:
            return True
        # `has_brake_records`: this process or `status.brakes` remembers a brake, perhaps one that has ended.
        if (
            store.flood_watch.flood
            or store.brakes.in_force
            or store.braked_flood_rates
            or store.has_brake_records
        ):
            return now >= store.brakes_read_at + BRAKE_READ_INTERVAL_SECONDS
        # Look for brakes even if none is known: a rescue may have set one that it could not record.
        return is_nearly_full and now >= store.brakes_read_at + _IDLE_READ_SECONDS

    async def _read_brakes(self) -> None:
        """Read the brakes, update their records in the status, and find those that may be renewed."""
        store = self.tracked
        brakes = store.brakes
        now = self.deps.clock.monotonic()
        store.brakes_read_at = now
        store.renewable_scope_bytes = {}
        member = self.cluster.client(self.member_id)
        await brakes.read(member, self.keyspace, recorded=store.has_brake_records)
        scopes = [brake.scope for brake in brakes.in_force if brake.automatic]
        for scope in scopes - store.braked_flood_rates.keys():
            # A brake that is new to this process has changed the writes. The flood must be proven anew.
            store.flood_watch.forget(scope.resource)
        store.braked_flood_rates = {
            scope: store.braked_flood_rates.get(scope, 0.0) for scope in scopes
        }
        if scopes and not await self.is_wanted():
            return
        if brakes.records or scopes:
            # If etcd is too busy to be sampled, go on: the brake must not expire for that reason.
            with suppress(EtcdError, TimeoutError):
                await store.flood_watch.measure(
                    self.cluster, self.keyspace, within=_MAX_SAMPLE_AGE_SECONDS
                )
        calm = [
            record.resource
            for record in brakes.records
            if store.flooded_at.get(record.resource, store.tracked_since) < now - _CALM_SECONDS
        ]
        # Brakes are needed while 70 % of the quota is `uncompactable_quota_share`: used in a way that no
        # compaction gives back.
        for brake in await brakes.prune_and_find_renewable(
            needed=self._observe("").uncompactable_quota_share >= FLOOD_EPISODE_SHARE, calm=calm
        ):
            size = await read_flood_size(self.cluster, self.member_id, self.keyspace, brake.scope)
            store.renewable_scope_bytes[brake.scope] = size.bytes

    def _observe(self, resource: str) -> BrakeInputs:
        """Collect the inputs of `decide` for one resource, or with "" only the sizes of the whole etcd."""
        store = self.tracked
        is_full = bool(self.protector.sampler.alarms)
        # Under NOSPACE only a rescue can set a brake.
        flood = None if is_full else store.flood_watch.floods.get(resource)
        return BrakeInputs(
            self.quota,
            store.flood_watch.live,
            self._fragmented_bytes(flood),
            flood,
            is_growing=store.flood_watch.is_growing(resource),
            nospace_armed=is_full,
            obstacle=store.brakes.why_cannot_brake(flood.source) if flood else "",
            brakes=[brake for brake in store.brakes.in_force if brake.scope.resource == resource],
            bytes_by_expiring_scope={
                s: size for s, size in store.renewable_scope_bytes.items() if s.resource == resource
            },
            test_results=store.brake_tests.results(resource),
            takeover_seconds=self.deps.lease_timing.duration + self.deps.lease_timing.retry_period,
        )

    def _fragmented_bytes(self, flood: Flood | None) -> int:
        """Return the bytes of free pages that count as used, because the flood's objects do not fit them."""
        store = self.tracked
        sizes = self.protector.sampler.sizes.get(self.member_id)
        since_growth = (
            self.deps.clock.monotonic() - store.flood_watch.file_grew_at - FAST_PASS_SECONDS
        )
        if (
            flood
            and since_growth * flood.bytes_per_second > GROWTH_STEP_SHARE * self.quota
            and not store.renewable_scope_bytes
        ):
            # At its rate, the flood has added 1 % of the quota since the file last grew. So it fits the
            # free pages.
            return 0
        # The flood behind an earlier leader's brake was not seen here. Estimate from the bytes stored.
        inherited_bytes = sum(
            size
            for scope, size in store.renewable_scope_bytes.items()
            if not store.braked_flood_rates.get(scope)
        )
        free_bytes = sizes.db_size - sizes.db_size_in_use if sizes else 0
        estimate = min(free_bytes, round(_MAX_FRAGMENTED_RATIO * inherited_bytes))
        # `unusable_free_bytes` is what quota protection has measured: free bytes in spite of which the
        # file grows.
        return max(self.protector.unusable_free_bytes, estimate)

    async def _read_gained(self, scope: BrakeScope) -> int:
        """Read the latest writes, and return the bytes that the scope has been seen to gain in total."""
        watch = self.tracked.flood_watch
        await watch.step(self.cluster, self.keyspace, self.protector.sampler.sizes, at_once=True)
        return watch.bytes_gained_in(scope)

    async def _find_users(self, scope: BrakeScope) -> tuple[str, ...]:
        """Return the users who may be creating the scope's objects, the likeliest first."""
        whole_resource = BrakeScope(scope.resource)
        gained_before = await self._read_gained(whole_resource)

        async def has_stored() -> bool:
            return await self._read_gained(whole_resource) > gained_before

        return await self.tracked.brakes.likely_users(scope, FAST_PASS_SECONDS, has_stored)

    # Decide

    async def _decide(self, resource: str) -> BrakeDecision:
        """Return the action for one resource.

        `decide` is asked up to three times, so that costly facts are read only if they matter: first with
        what is known, then with the users, and before a new brake with fresh counts.
        """
        facts = self._observe(resource)
        decision = decide(facts)
        if decision.action is BrakeAction.FIND_USER and decision.scope:
            facts = replace(facts, users=await self._find_users(decision.scope))
            decision = decide(facts)
        # Only a new brake needs the third call. SET is a brake of full length, and TRY a test brake.
        if not (
            decision.action in (BrakeAction.SET, BrakeAction.TRY) and decision.scope and facts.flood
        ):
            return decision
        # Dry-run the brake first: a sample loads etcd, and is wasted if the API server refuses the brake.
        await self.tracked.brakes.check_admission(decision.scope)
        with suppress(EtcdError, TimeoutError):
            # Wait only while the flood takes 2.5 % of the quota: 5 s for 10 MiB/s and a quota of 2 GiB.
            async with asyncio.timeout(
                _FILE_RESERVE / 2 * self.quota / facts.flood.bytes_per_second
            ):
                await self.tracked.flood_watch.confirm(self.cluster, self.keyspace, self.member_id)
        # A person may have lifted a brake since the last read. The flood still counts as growing, however
        # long these reads took.
        await self._read_brakes()
        return decide(replace(self._observe(resource), users=facts.users, is_growing=True))

    # Act

    async def _act(self, resource: str, decision: BrakeDecision) -> str:
        """Carry out a decision, and return the note for the condition Protected."""
        store = self.tracked
        scope = decision.scope
        if scope is None or decision.action is BrakeAction.FIND_USER:
            return decision.reason
        if not await self.is_wanted():
            return store.action_message
        self.deps.leadership.assert_held()
        if decision.action is BrakeAction.RENEW:
            del store.renewable_scope_bytes[scope]
            await store.brakes.renew(scope)
            return store.action_message
        if decision.action is BrakeAction.WITHDRAW:
            await self._withdraw_brake(resource, scope, decision.reason)
            return store.action_message
        await self._set_brake(scope, is_test=decision.action is BrakeAction.TRY)
        return decision.reason

    async def _withdraw_brake(self, resource: str, scope: BrakeScope, reason: str) -> None:
        """Give up a brake on a user, because the flood goes on or etcd has filled up under it."""
        store = self.tracked
        test = store.brake_tests.end(scope)
        if self.protector.sampler.alarms:
            store.flood_watch.forget(resource)
        elif test and test.is_user_unproven:
            # The flood went on under this user's first brake, so rule the user out.
            store.brakes.ruled_out_scopes.append(scope)
        await store.brakes.withdraw(scope, reason)
        # The next read deletes the brake, so make it due at once.
        store.brakes_read_at = -math.inf

    async def _set_brake(self, scope: BrakeScope, *, is_test: bool) -> None:
        """Set a short test brake or one of full length, and begin to watch its effect."""
        store = self.tracked
        flood = store.flood_watch.floods[scope.resource]
        self.report_floods()
        await store.brakes.set_brake(scope, is_test=is_test)
        if not is_test:
            store.report_next_flood(scope.resource)
        # A test has paused the flood and lowered its measured rate, so keep the rate from before.
        earlier_test = store.brake_tests.end(scope)
        store.braked_flood_rates[scope] = (
            earlier_test.flood.bytes_per_second if earlier_test else flood.bytes_per_second
        )
        # Take the baseline now: what was written before the brake is no proof that the flood goes on.
        gained = await self._read_gained(scope)
        if scope.user and not earlier_test:
            store.brake_tests.begin(scope, flood, self.deps.clock.monotonic(), gained)
        else:
            store.flood_watch.forget(scope.resource)
