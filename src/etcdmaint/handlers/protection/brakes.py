"""Reads, sets, renews and withdraws the automatic brakes for the etcd of one EtcdConnection.

A *brake* (an EtcdBrake) denies new objects in its *scope* for a while: a resource, perhaps narrowed to a
namespace, field manager or user. The chart's admission *policy* enforces brakes, and lists the resources that
the operator may brake. `status.brakes` has a *record* of each automatic brake, so that all replicas remember,
also after a restart, which ones a person has lifted.

`BrakingStep` and `LateBraking` call this to carry out what `protection/brakes/decision.py` has decided.

A *flood* is a stream of new objects that is filling etcd. A brake is *lifted* if a person deletes it, and
*withdrawn* if the operator gives it up. `policy.automatic` has the resources that the operator may brake.
The operator has to guess which user floods, and checks the guess with a short *test brake*. A *rescue* is quota
protection's work to free a full etcd.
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
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.diagnosis.remedies.brake import has_brake_policy
from etcdmaint.errors import KubeError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.client import Json, read_checking_uid
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability.protection import record_brake_set
from etcdmaint.protection.brakes import braking
from etcdmaint.protection.brakes.brake_testing import (
    TEST_BRAKE_REASON,
    TEST_BRAKE_SECONDS,
    is_test_brake,
)
from etcdmaint.protection.brakes.creators import CreatorSampler, _api_servers
from etcdmaint.protection.brakes.flood import FloodOrigin
from etcdmaint.protection.brakes.objects import (
    BrakePolicy,
    is_in_force,
    lift_brake,
    list_brakes,
    read_policy,
    set_after_rescue,
    set_brake,
)

log = logging.getLogger(__name__)

_CONFIRM_SECONDS: Final = 3.0


class AutomaticBrakes:
    """Manages the brakes of one object. Methods raise EtcdmaintError.

    `read` fills these attributes:

    - `is_installed`: whether the admission policy is stored in this etcd.
    - `is_own_etcd`: whether this etcd belongs to the cluster that the operator runs in.
    - `policy` and `brakes`: the admission policy and all EtcdBrakes, if both of those are true.
    - `records`: the records from the status, and those of this process.
    """

    def __init__(self, deps: ControllerDependencies, ref: ObjectRef) -> None:
        self.policy: BrakePolicy | None = None
        self.brakes: list[Brake] = []
        self.records: tuple[BrakeRecord, ...] = ()
        self.is_installed = self.is_own_etcd = False
        self._deps = deps
        self._ref = ref
        self._obj: Json = {}
        self._creators: dict[BrakeScope, CreatorSampler] = {}
        self.ruled_out_scopes: list[BrakeScope] = []
        """The scopes whose user is not guessed again: the flood went on under that user's first brake."""

    @property
    def in_force(self) -> list[Brake]:
        """The brakes that have not ended, including those of people, but not one that is being withdrawn."""
        now = self._deps.api.server_now()
        withdrawn = self.scopes_in_state(BrakeState.WITHDRAWN)
        unexpired = (brake for brake in self.brakes if now < brake.until)
        return [brake for brake in unexpired if not (brake.automatic and brake.scope in withdrawn)]

    def scopes_in_state(self, state: BrakeState) -> list[BrakeScope]:
        """Return the scopes whose record has this state."""
        return [record.scope for record in self.records if record.state is state]

    async def read(
        self, member: MemberClient, keyspace: Keyspace, *, recorded: bool = False
    ) -> None:
        """Read the policy and the brakes, if this is the etcd of the operator's own cluster.

        If etcd stores no policy, the Kubernetes API is asked only if brakes are `recorded` in the status.
        """
        api = self._deps.api
        policy = None
        brakes = list[Brake]()
        self.is_installed = await has_brake_policy(member, keyspace)
        self.is_own_etcd = (self.is_installed or recorded) and await self._stores_object(
            member, keyspace
        )
        if self.is_own_etcd and self.is_installed:
            policy = await read_policy(api)
            brakes = await list_brakes(api)
        stored = EtcdConnectionStatus.from_object(self._obj).brakes
        self.records = tuple({each.scope: each for each in (*stored, *self.records)}.values())
        self.policy = policy
        self.brakes = brakes

    async def _stores_object(self, member: MemberClient, keyspace: Keyspace) -> bool:
        """Return whether the etcd stores the current version of this very object. A restored copy does not.

        A tenant could build an etcd that fakes this. So only objects in the control plane's namespaces count.
        """
        ref = self._ref
        if ref.resource is not ETCD_CONNECTIONS or ref.namespace not in (
            self._deps.clusters.control_plane_namespaces or ()
        ):
            return False
        key = keyspace.key(
            Location(ref.resource.group, ref.resource.plural, ref.namespace, ref.name)
        )
        # Try three times, because the status may be written between the two reads.
        for _ in range(3):
            self._obj = await read_checking_uid(self._deps.api, ref)
            stored = (await member.range(key, keys_only=True)).kvs
            if (
                not stored
                or str(stored[0].mod_revision) == self._obj["metadata"]["resourceVersion"]
            ):
                return bool(stored)
        return False

    def why_cannot_brake(self, source: FloodOrigin) -> str:
        """Return a sentence on why this flood cannot be braked automatically, or "" if it can.

        "That command" is the `etcdmaint brake` command that the flood's message gives before this sentence.
        """
        if self.is_installed and not self.is_own_etcd:
            return "The operator sets no brake, because this is not its own cluster's etcd."
        if self.policy is None:
            return "That command needs the chart value brake.enabled."
        if not self.policy.covers(source.resource):
            return "That command needs them in the chart value brake.policyResources."
        if self.policy.exempts(source.scope):
            return f"No brake applies in namespace {source.namespace}."
        if source.resource not in self.policy.automatic_resources:
            return "The operator sets no brake, because the chart value brake.resources does not list them."
        for scope in (
            s for s in self.scopes_in_state(BrakeState.LIFTED) if s.resource == source.resource
        ):
            return f"A person has lifted the brake on {scope}, so no other is set in this flood episode."
        return ""

    async def _observed(self, scope: BrakeScope, seconds: float) -> CreatorSampler:
        """Watch the API server's requests for up to `seconds`, and return who creates such objects."""
        creators = self._creators.setdefault(scope, CreatorSampler(scope, self._deps.clock))
        await creators.observe(self._deps.api, seconds)
        return creators

    async def likely_users(
        self, scope: BrakeScope, seconds: float, has_stored: Callable[[], Awaitable[bool]]
    ) -> tuple[str, ...]:
        """Watch for up to `seconds`, and return who may be creating a scope's objects, the likeliest first.

        Users in `ruled_out_scopes` are left out. A user comes last if a brake on that user was
        withdrawn, or if the user's requests were seen while `has_stored` found no new object.
        """
        began = self._deps.clock.monotonic()
        creators = await self._observed(BrakeScope(scope.resource), seconds)
        if not await has_stored():
            creators.note_nothing_stored(began)
        ruled_out = (s for s in self.ruled_out_scopes if s.resource == scope.resource)
        excluded = {each.user for each in ruled_out if each.namespace in ("", scope.namespace)}
        unlikely = {each.user for each in self.scopes_in_state(BrakeState.WITHDRAWN)}.union(
            creators.users_seen_without_growth
        )
        # Rank twice: first without the unlikely users, and then with them, which puts them last.
        rankings = (
            creators.candidates(scope.namespace, s) for s in (excluded | unlikely, excluded)
        )
        return tuple(dict.fromkeys(chain(*rankings)))

    async def with_user(self, scope: BrakeScope, seconds: float) -> BrakeScope | None:
        """Return the scope, narrowed to the user who sends nearly all requests if it needs a user.

        Return None while no such user is known.
        """
        # A wide scope needs a user, or it would also deny clients that do not flood etcd.
        if not scope.lacks_user:
            return scope
        user = (await self._observed(scope, seconds)).dominant_user
        return replace(scope, user=user) if user else None

    async def is_enforced(self, brake: Brake) -> bool:
        """Whether every API server enforces a brake now."""
        try:
            async with asyncio.timeout(_CONFIRM_SECONDS), _api_servers(self._deps.api) as servers:
                asked = (is_in_force(each, brake, self._deps.clock, 0) for each in servers)
                return all(await asyncio.gather(*asked))
        except (KubeError, TimeoutError):
            return False

    async def check_admission(self, scope: BrakeScope) -> None:
        """Raise KubeError if the API server would not admit such a brake."""
        assert self.policy is not None
        api = self._deps.api
        brake = braking.automatic_brake(
            scope, api.server_now(), self.policy.automatic_brake_seconds
        )
        await set_brake(api, brake, dry_run=True)

    async def set_brake(
        self, scope: BrakeScope, *, after_rescue: bool = False, is_test: bool = False
    ) -> str:
        """Create a brake, record it, and check that it is enforced. Post an Event, and return its main text.

        With `is_test`, it is the short test brake on a user.
        """
        assert self.policy is not None
        api = self._deps.api
        clock = self._deps.clock
        seconds = TEST_BRAKE_SECONDS if is_test else self.policy.automatic_brake_seconds
        brake = braking.automatic_brake(scope, api.server_now(), seconds, after_rescue=after_rescue)
        brake = replace(brake, reason=TEST_BRAKE_REASON) if is_test else brake
        await (set_after_rescue(api, brake, clock) if after_rescue else set_brake(api, brake))
        record_brake_set(scope, clock.now(), *self._ref.key)
        self.brakes.append(brake)
        try:
            await self.store_records(
                (*self.records, BrakeRecord.from_scope(scope, BrakeState.IN_FORCE))
            )
        except KubeError as error:
            log.debug("cannot record a brake yet", extra={"error": str(error)})
        confirmed = await is_in_force(api, brake, clock, _CONFIRM_SECONDS)
        remarks = "" if confirmed else " The API server does not enforce it yet."
        remarks += f" It ends after {seconds} seconds. {TEST_BRAKE_REASON}" if is_test else ""
        message = f"EtcdBrake {brake.name} denies new {scope}.{remarks}"
        self._deps.events.post(
            self._ref, EventSeverity.WARNING, "Braked", f"{message} Nothing is deleted."
        )
        return message

    def review(self, *, needed: bool, calm: Collection[str] = ()) -> braking.BrakeReview:
        """Compare the records with the automatic brakes that exist, and return what to store, delete and renew.

        That a person has lifted a brake is forgotten once no brake is `needed`, or its resource is `calm`.
        """
        assert self.policy is not None
        return braking.review_brakes(
            self.records,
            [brake for brake in self.brakes if brake.automatic],
            self._deps.api.server_now(),
            brake_seconds=self.policy.automatic_brake_seconds,
            listed=self.policy.automatic_resources,
            needed=needed,
            calm=calm,
        )

    async def prune_and_find_renewable(self, *, needed: bool, calm: list[str]) -> list[Brake]:
        """Update the records, and delete the brakes that are over. Return the brakes that may be renewed now.

        `needed` and `calm` are as for `review`. A brake that a person has lifted gets an Event.
        """
        if self.policy is None:
            # Without the policy all brakes are void, and no person has lifted them.
            await self.store_records(())
            return []
        lifted_before = self.scopes_in_state(BrakeState.LIFTED)
        review = self.review(needed=needed, calm=calm)
        await self.store_records(review.records)
        self.ruled_out_scopes = [
            s for s in self.ruled_out_scopes if s in self.scopes_in_state(BrakeState.WITHDRAWN)
        ]
        for scope in (s for s in self.scopes_in_state(BrakeState.LIFTED) if s not in lifted_before):
            message = f"The brake on {scope} was lifted. It is not set again in this flood episode."
            self._deps.events.post(self._ref, EventSeverity.NORMAL, "BrakeLifted", message)
        # If the policy lists no resource for automatic brakes, the operator has no right to delete any.
        for brake in review.delete if self.policy.automatic_resources else ():
            await lift_brake(self._deps.api, brake.name)
            self.brakes.remove(brake)
        return [brake for brake in review.renew if not is_test_brake(brake)]

    async def renew(self, scope: BrakeScope) -> None:
        """Replace the automatic brake of a scope with one that lasts longer."""
        assert self.policy is not None
        api = self._deps.api
        old = next(b for b in self.brakes if b.automatic and b.scope == scope)
        new = braking.automatic_brake(
            scope,
            api.server_now(),
            self.policy.automatic_brake_seconds,
            after_rescue=old.after_rescue,
        )
        await set_brake(api, new)
        self.brakes.remove(old)
        if await lift_brake(api, old.name):
            self.brakes.append(new)
        else:
            await lift_brake(api, new.name)  # a person has lifted the old one just now

    async def withdraw(self, scope: BrakeScope, why: str) -> None:
        """Record a brake on a user as withdrawn, and post an Event. The user may be the wrong one.

        `prune_and_find_renewable` deletes the brake later, once the record can be stored.
        """
        message = f"The brake on {scope} is withdrawn. {why}"
        self._deps.events.post(self._ref, EventSeverity.WARNING, "BrakeWithdrawn", message)
        with suppress(KubeError):
            await self.store_records(
                (*self.records, BrakeRecord.from_scope(scope, BrakeState.WITHDRAWN))
            )

    async def store_records(self, records: tuple[BrakeRecord, ...]) -> None:
        """Keep these records, the last one for each scope, and write them to the status if they differ."""
        self.records = tuple({each.scope: each for each in records}.values())
        if self.is_own_etcd and set(self.records) != set(
            EtcdConnectionStatus.from_object(self._obj).brakes
        ):
            wire = [each.to_wire() for each in self.records] or None
            self._obj = await self._deps.api.merge(
                self._ref, {"status": {"brakes": wire}}, "status"
            )
