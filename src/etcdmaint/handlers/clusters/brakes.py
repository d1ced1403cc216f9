"""Sets, renews and gives up the automatic brakes for the etcd of one EtcdConnection.

`protection/_floods/decision.py` decides. The admission policy lists the resources, and enforces that too.
`status.brakes` remembers across replicas and restarts which brakes a person has lifted.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import Final

from etcdmaint.api.brake import Brake, BrakeScope
from etcdmaint.api.connection import ETCD_CONNECTIONS, EtcdConnectionStatus
from etcdmaint.api.protection import BrakeRecord, BrakeState
from etcdmaint.api.vocabulary import Severity
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.diagnosis.brake import has_brake_policy
from etcdmaint.etcd.client import MemberClient
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.brakes import (
    BrakePolicy,
    is_in_force,
    lift_brake,
    list_brakes,
    read_policy,
    set_after_rescue,
    set_brake,
)
from etcdmaint.kube.client import Json, KubeError, read_exactly
from etcdmaint.kube.creators import Creators, _api_servers
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability.protection import mark_brake
from etcdmaint.protection._floods import braking
from etcdmaint.protection._floods.brake_testing import (
    TEST_BRAKE_REASON,
    TEST_BRAKE_SECONDS,
    is_test_brake,
)
from etcdmaint.protection._floods.flood import PROOF, Source

log = logging.getLogger(__name__)

_CONFIRM_SECONDS: Final = 3.0


class AutomaticBrakes:
    """The brakes of one object. `read` fills `policy`, `brakes` and `records`. Methods raise EtcdmaintError."""

    def __init__(self, deps: Dependencies, ref: ObjectRef) -> None:
        self.policy: BrakePolicy | None = None
        self.brakes: list[Brake] = []
        self.records: tuple[BrakeRecord, ...] = ()
        self.is_installed = self.is_own_etcd = False
        self._deps = deps
        self._ref = ref
        self._obj: Json = {}
        self._creators: dict[BrakeScope, Creators] = {}
        self.ruled_out: list[BrakeScope] = []
        """The first brakes under which this process has seen the flood go on."""

    @property
    def in_force(self) -> list[Brake]:
        """The brakes that have not ended, also those of people. One that is being withdrawn is left out."""
        now, gone = self._deps.api.server_now(), self.scopes(BrakeState.WITHDRAWN)
        held = (brake for brake in self.brakes if now < brake.until)
        return [brake for brake in held if not (brake.automatic and brake.scope in gone)]

    def scopes(self, state: BrakeState) -> list[BrakeScope]:
        """Return those that are recorded in this state."""
        return [record.scope for record in self.records if record.state is state]

    async def read(
        self, member: MemberClient, keyspace: Keyspace, *, recorded: bool = False
    ) -> None:
        """Read the policy and the brakes, if this is the etcd of the operator's own cluster.

        Where etcd holds no policy, the Kubernetes API is asked only if brakes are `recorded` in the status.
        """
        api, policy, brakes = self._deps.api, None, list[Brake]()
        self.is_installed = await has_brake_policy(member, keyspace)
        self.is_own_etcd = (self.is_installed or recorded) and await self._stores_object(
            member, keyspace
        )
        if self.is_own_etcd and self.is_installed:
            policy, brakes = await read_policy(api), await list_brakes(api)
        stored = EtcdConnectionStatus.of(self._obj).brakes
        self.records = tuple({each.scope: each for each in (*stored, *self.records)}.values())
        self.policy, self.brakes = policy, brakes

    async def _stores_object(self, member: MemberClient, keyspace: Keyspace) -> bool:
        """Whether the etcd holds the present version of this very object. A restored copy does not.

        A tenant could make an etcd that answers so. Only objects in the control plane's namespaces count.
        """
        ref = self._ref
        if ref.resource is not ETCD_CONNECTIONS or ref.namespace not in (
            self._deps.clusters.control_plane_namespaces or ()
        ):
            return False
        key = keyspace.key(
            Location(ref.resource.group, ref.resource.plural, ref.namespace, ref.name)
        )
        # The status may be written between the two reads.
        for _ in range(3):
            self._obj = await read_exactly(self._deps.api, ref)
            stored = (await member.range(key, keys_only=True)).kvs
            if (
                not stored
                or str(stored[0].mod_revision) == self._obj["metadata"]["resourceVersion"]
            ):
                return bool(stored)
        return False

    def obstacle(self, source: Source) -> str:
        """Say why this flood is not braked automatically, or return ""."""
        if self.is_installed and not self.is_own_etcd:
            return "The operator sets no brake, because this is not its own cluster's etcd."
        if self.policy is None:
            return "That command needs the chart value brake.enabled."
        if not self.policy.covers(source.resource):
            return "That command needs them in the chart value brake.policyResources."
        if self.policy.exempts(source.scope):
            return f"No brake applies in namespace {source.namespace}."
        if source.resource not in self.policy.automatic:
            return "The operator sets no brake, because the chart value brake.resources does not list them."
        for scope in (s for s in self.scopes(BrakeState.LIFTED) if s.resource == source.resource):
            return f"A person has lifted the brake on {scope}, so no other is set in this incident."
        return ""

    async def _observed(self, scope: BrakeScope, seconds: float) -> Creators:
        creators = self._creators.setdefault(scope, Creators(scope, self._deps.clock))
        await creators.observe(self._deps.api, seconds)
        return creators

    async def users(
        self, scope: BrakeScope, seconds: float, has_stored: Callable[[], Awaitable[bool]]
    ) -> tuple[str, ...]:
        """Look for so many seconds at most, and return who may be creating the objects of a scope.

        A user comes last who was seen while nobody `has_stored` any, or whose longer brake was withdrawn.
        """
        began = self._deps.clock.monotonic()
        creators = await self._observed(BrakeScope(scope.resource), seconds)
        if not await has_stored():
            creators.note_nothing_stored(began)
        wrong = (s for s in self.ruled_out if s.resource == scope.resource)
        without = {each.user for each in wrong if each.namespace in ("", scope.namespace)}
        last = {each.user for each in self.scopes(BrakeState.WITHDRAWN)}.union(creators.idle)
        lists = (creators.candidates(scope.namespace, s) for s in (without | last, without))
        return tuple(dict.fromkeys(chain(*lists)))

    async def with_user(self, scope: BrakeScope, seconds: float) -> BrakeScope | None:
        """Add the user who has nearly all requests to a scope that needs one; None while that is not known."""
        if not scope.lacks_user:
            return scope
        user = (await self._observed(scope, seconds)).user
        return replace(scope, user=user) if user else None

    async def is_enforced(self, brake: Brake) -> bool:
        """Whether every API server enforces a brake now."""
        try:
            async with asyncio.timeout(_CONFIRM_SECONDS), _api_servers(self._deps.api) as servers:
                asked = (is_in_force(each, brake, self._deps.clock, 0) for each in servers)
                return all(await asyncio.gather(*asked))
        except (KubeError, TimeoutError):
            return False

    async def check(self, scope: BrakeScope) -> None:
        """Raise KubeError if the API server would not admit such a brake."""
        assert self.policy is not None
        api = self._deps.api
        brake = braking.automatic_brake(scope, api.server_now(), self.policy.seconds)
        await set_brake(api, brake, dry_run=True)

    async def set(
        self, scope: BrakeScope, *, after_rescue: bool = False, trial: bool = False
    ) -> str:
        """Set a brake, record it and confirm it. Return the sentences that tell of it."""
        assert self.policy is not None
        api, clock = self._deps.api, self._deps.clock
        seconds = TEST_BRAKE_SECONDS if trial else self.policy.seconds
        brake = braking.automatic_brake(scope, api.server_now(), seconds, after_rescue=after_rescue)
        brake = replace(brake, reason=TEST_BRAKE_REASON) if trial else brake
        await (set_after_rescue(api, brake, clock) if after_rescue else set_brake(api, brake))
        mark_brake(scope, clock.now(), *self._ref.key)
        self.brakes.append(brake)
        try:
            await self.store((*self.records, BrakeRecord.of(scope, BrakeState.IN_FORCE)))
        except KubeError as error:
            log.debug("cannot record a brake yet", extra={"error": str(error)})
        confirmed = await is_in_force(api, brake, clock, _CONFIRM_SECONDS)
        doubt = "" if confirmed else " The API server does not enforce it yet."
        doubt += f" It ends after {seconds} seconds. {TEST_BRAKE_REASON}" if trial else ""
        message = f"EtcdBrake {brake.name} denies new {scope}.{doubt}"
        self._deps.events.post(
            self._ref, Severity.WARNING, "Braked", f"{message} Nothing is deleted."
        )
        return message

    def review(self, *, needed: bool, calm: Collection[str] = ()) -> braking.Review:
        """Compare the records with the automatic brakes that exist."""
        assert self.policy is not None
        return braking.review(
            self.records,
            [brake for brake in self.brakes if brake.automatic],
            self._deps.api.server_now(),
            seconds=self.policy.seconds,
            listed=self.policy.automatic,
            needed=needed,
            calm=calm,
        )

    async def maintain(
        self, share_of: Callable[[BrakeScope], Awaitable[float]], *, needed: bool, calm: list[str]
    ) -> None:
        """Do `tidy`, and renew the brakes that are `needed` and whose scope has a `share_of` the quota."""
        for brake in await self.tidy(needed=needed, calm=calm):
            if await share_of(brake.scope) >= PROOF:
                await self.renew(brake.scope)

    async def tidy(self, *, needed: bool, calm: list[str]) -> list[Brake]:
        """Record what has become of the brakes, and delete ended ones. Return those that may be renewed now."""
        if self.policy is None:
            # Without the policy all brakes are void, and no person has lifted them.
            await self.store(())
            return []
        before, review = self.scopes(BrakeState.LIFTED), self.review(needed=needed, calm=calm)
        await self.store(review.records)
        self.ruled_out = [s for s in self.ruled_out if s in self.scopes(BrakeState.WITHDRAWN)]
        for scope in (s for s in self.scopes(BrakeState.LIFTED) if s not in before):
            message = f"The brake on {scope} was lifted. It is not set again in this incident."
            self._deps.events.post(self._ref, Severity.NORMAL, "BrakeLifted", message)
        # With an empty list, the operator has no right to delete.
        for brake in review.delete if self.policy.automatic else ():
            await lift_brake(self._deps.api, brake.name)
            self.brakes.remove(brake)
        return [brake for brake in review.renew if not is_test_brake(brake)]

    async def renew(self, scope: BrakeScope) -> None:
        """Replace the automatic brake of a scope with one that lasts longer."""
        assert self.policy is not None
        api, old = self._deps.api, next(b for b in self.brakes if b.automatic and b.scope == scope)
        new = braking.automatic_brake(
            scope, api.server_now(), self.policy.seconds, after_rescue=old.after_rescue
        )
        await set_brake(api, new)
        self.brakes.remove(old)
        if await lift_brake(api, old.name):
            self.brakes.append(new)
        else:
            await lift_brake(api, new.name)  # a person has lifted the old one just now

    async def withdraw(self, scope: BrakeScope, why: str = "The flood goes on.") -> None:
        """Give up a brake on a user, who may be innocent. `tidy` deletes it once the record can be stored."""
        message = f"The brake on {scope} is withdrawn. {why}"
        self._deps.events.post(self._ref, Severity.WARNING, "BrakeWithdrawn", message)
        with suppress(KubeError):
            await self.store((*self.records, BrakeRecord.of(scope, BrakeState.WITHDRAWN)))

    async def store(self, records: tuple[BrakeRecord, ...]) -> None:
        """Keep these records, the last of each scope, and write them to the status if they differ."""
        self.records = tuple({each.scope: each for each in records}.values())
        if self.is_own_etcd and set(self.records) != set(EtcdConnectionStatus.of(self._obj).brakes):
            wire = [each.to_wire() for each in self.records] or None
            self._obj = await self._deps.api.merge(
                self._ref, {"status": {"brakes": wire}}, "status"
            )
