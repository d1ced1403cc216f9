"""Sets, renews and gives up the automatic brakes for the etcd of one EtcdConnection.

`protection/braking.py` decides. The admission policy says which resources are listed, and enforces that too.
`status.brakes` remembers across replicas and restarts which brakes a person has lifted.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.api.brake import Brake, BrakeScope
from etcdmaint.api.connection import ETCD_CONNECTIONS, EtcdConnectionStatus
from etcdmaint.api.protection import BrakeRecord, BrakeState
from etcdmaint.api.vocabulary import Severity
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.diagnosis.brake import has_brake_policy
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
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
from etcdmaint.kube.creators import Creators
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.protection import braking
from etcdmaint.protection.flood import Source, source_of
from etcdmaint.protection.flood_watch import changes_by_prefix, fullest, read_changes
from etcdmaint.protection.late_brake import NOT_BRAKED, LateBrake, disarm_limit, read_flood_size
from etcdmaint.storage.value_sizes import ValueSizeSampler

log = logging.getLogger(__name__)

_CONFIRM_SECONDS: Final = 3.0
# A rescue waits for these: for the API to answer at all, and for the whole search.
_ANSWER_SECONDS, _SEARCH_SECONDS = 3.0, 40.0
_FIND_USER_SECONDS: Final = 10.0
# Under NOSPACE no growth can be counted. The cause must have this share of the new bytes, and of the quota.
_OF_NEW_BYTES, _OF_QUOTA = 0.8, 0.1


class _NoLateBrake(EtcdmaintError):
    """A flood has filled etcd, but the rescue may not brake it."""


class AutomaticBrakes:
    """The brakes of one object. `read` fills `policy`, `brakes` and `records`. Methods raise EtcdmaintError."""

    def __init__(self, deps: Dependencies, ref: ObjectRef) -> None:
        self.policy: BrakePolicy | None = None
        self.brakes: list[Brake] = []
        self.records: tuple[BrakeRecord, ...] = ()
        self.is_own_etcd = False
        self._deps = deps
        self._ref = ref
        self._obj: Json = {}
        self._creators: Creators | None = None

    @property
    def in_force(self) -> list[Brake]:
        """The brakes that have not ended, also those of people."""
        now = self._deps.api.server_now()
        return [brake for brake in self.brakes if now < brake.until]

    async def read(self, member: MemberClient, keyspace: Keyspace) -> None:
        """Read the policy and the brakes, if this is the etcd of the operator's own cluster."""
        api, ref = self._deps.api, self._ref
        policy, brakes = None, list[Brake]()
        self.is_own_etcd = ref.resource is ETCD_CONNECTIONS and await self._stores_object(
            member, keyspace
        )
        # Where the policy is not installed, the operator has no right to ask the API for it.
        if self.is_own_etcd and await has_brake_policy(member, keyspace):
            policy, brakes = await read_policy(api), await list_brakes(api)
        stored = EtcdConnectionStatus.of(self._obj).brakes
        self.records = tuple({each.scope: each for each in (*stored, *self.records)}.values())
        self.policy, self.brakes = policy, brakes

    async def _stores_object(self, member: MemberClient, keyspace: Keyspace) -> bool:
        """Whether the etcd holds the present version of this very object. A restored copy does not.

        A tenant could make an etcd that answers so. Only objects in the control plane's namespaces count.
        """
        ref = self._ref
        if ref.namespace not in (self._deps.clusters.control_plane_namespaces or ()):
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
        if self.policy is None:
            return "That command needs the chart value brake.enabled."
        if self.policy.exempts(source.scope):
            return f"No brake applies in namespace {source.namespace}."
        if source.resource not in self.policy.automatic:
            return "The operator sets no brake, because the chart value brake.resources does not list them."
        if record := braking.given_up(self.records, source.resource):
            why = (
                "A person has lifted"
                if record.state is BrakeState.LIFTED
                else "The flood went on under"
            )
            return f"{why} the brake on {record.scope}, so no other is set in this incident."
        return ""

    async def find_scope(self, source: Source, seconds: float) -> BrakeScope | None:
        """Return the scope of a brake for this flood; None while its user is needed and not known.

        It looks for the user for at most so many seconds, and remembers what it has seen.
        """
        scope = braking.scope_of(source, (each.scope for each in self.in_force if each.automatic))
        if not braking.needs_user(scope):
            return scope
        if self._creators is None or self._creators.scope != scope:
            self._creators = Creators(scope, self._deps.clock)
        await self._creators.observe(self._deps.api, seconds)
        user = self._creators.user
        return replace(scope, user=user) if user and source.even else None

    async def set(self, scope: BrakeScope, *, after_rescue: bool = False) -> str:
        """Set a brake, record it and confirm it. Return the sentences that tell of it."""
        assert self.policy is not None
        api, clock = self._deps.api, self._deps.clock
        brake = braking.automatic_brake(
            scope, api.server_now(), self.policy.seconds, after_rescue=after_rescue
        )
        await (set_after_rescue(api, brake, clock) if after_rescue else set_brake(api, brake))
        self.brakes.append(brake)
        self._creators = None
        try:
            await self.store((*self.records, BrakeRecord.of(scope, BrakeState.IN_FORCE)))
        except KubeError as error:
            log.debug("cannot record a brake yet", extra={"error": str(error)})
        confirmed = await is_in_force(api, brake, clock, _CONFIRM_SECONDS)
        doubt = "" if confirmed else " The API server does not enforce it yet."
        message = f"EtcdBrake {brake.name} denies new {scope}.{doubt}"
        self._deps.events.post(
            self._ref, Severity.WARNING, "Braked", f"{message} Nothing is deleted."
        )
        return message

    async def maintain(self, *, needed: bool, calm: list[str]) -> None:
        """Record what has become of the brakes, renew those that are `needed`, and delete ended ones."""
        if self.policy is None:
            # Without the policy all brakes are void, and no person has lifted them.
            await self.store(())
            return
        api, listed, before = self._deps.api, self.policy.automatic, self.records
        review = braking.review(
            before,
            [brake for brake in self.brakes if brake.automatic],
            api.server_now(),
            seconds=self.policy.seconds,
            listed=listed,
            needed=needed,
            calm=calm,
        )
        await self.store(review.records)
        for record in review.records:
            if record.state is BrakeState.LIFTED and record not in before:
                message = (
                    f"The brake on {record.scope} was lifted. It is not set again in this incident."
                )
                self._deps.events.post(self._ref, Severity.NORMAL, "BrakeLifted", message)
        for brake in review.renew:
            await self._renew(brake, self.policy.seconds)
        # With an empty list, the operator has no right to delete.
        for brake in review.delete if listed else ():
            await lift_brake(api, brake.name)
            self.brakes.remove(brake)

    async def _renew(self, old: Brake, seconds: int) -> None:
        api = self._deps.api
        new = braking.automatic_brake(
            old.scope, api.server_now(), seconds, after_rescue=old.after_rescue
        )
        await set_brake(api, new)
        self.brakes.remove(old)
        if await lift_brake(api, old.name):
            self.brakes.append(new)
        else:
            await lift_brake(api, new.name)  # a person has lifted the old one just now

    async def withdraw(self, scope: BrakeScope) -> None:
        """Give up a brake that does not slow the flood: it can only be refusing an innocent client."""
        await self.store((*self.records, BrakeRecord.of(scope, BrakeState.WITHDRAWN)))
        message = f"The brake on {scope} is withdrawn, because the flood goes on as before."
        self._deps.events.post(self._ref, Severity.WARNING, "BrakeWithdrawn", message)

    async def store(self, records: tuple[BrakeRecord, ...]) -> None:
        """Keep these records, the last of each scope, and write them to the status if they differ."""
        self.records = tuple({each.scope: each for each in records}.values())
        if self.is_own_etcd and set(self.records) != set(EtcdConnectionStatus.of(self._obj).brakes):
            wire = [each.to_wire() for each in self.records] or None
            self._obj = await self._deps.api.merge(
                self._ref, {"status": {"brakes": wire}}, "status"
            )

    async def offer_late(
        self,
        cluster: ClusterClient,
        keyspace: Keyspace,
        sizes: Mapping[int, MemberSizes],
    ) -> LateBrake | None:
        """Under NOSPACE: return the brake that a rescue is to set, if a listed resource is the cause."""
        member_id, _, quota = fullest(sizes)
        try:
            async with asyncio.timeout(_ANSWER_SECONDS):
                if quota:
                    await self.read(cluster.client(member_id), keyspace)
            if not (quota and self.policy and self.policy.automatic):
                return None
            async with asyncio.timeout(_SEARCH_SECONDS):
                return await self._find_late(cluster, member_id, keyspace, quota)
        except (EtcdmaintError, TimeoutError) as error:
            log.warning(
                "the rescue sets no brake", extra={"error": str(error) or "no answer in time"}
            )
            return None

    async def _find_late(
        self,
        cluster: ClusterClient,
        member_id: int,
        keyspace: Keyspace,
        quota: int,
    ) -> LateBrake | None:
        assert self.policy is not None
        api = self._deps.api
        automatic = [brake for brake in self.brakes if brake.automatic]
        self.records = braking.review(
            self.records, automatic, api.server_now(), seconds=0, listed=(), needed=True
        ).records
        source = await _latest_source(cluster.client(member_id), keyspace)
        if source is None:
            return None
        if why := self.obstacle(source):
            raise _NoLateBrake(why)
        if any(each.after_rescue for each in self.in_force):
            raise _NoLateBrake("etcd has filled up under the brake of an earlier rescue")
        size = await read_flood_size(cluster, member_id, keyspace, source.scope)
        if size.bytes < _OF_QUOTA * quota:
            return None
        live = await ValueSizeSampler(self._deps.clock).read(cluster, keyspace)
        if live.bytes < braking.BRAKE_FROM * quota:
            return None
        if (scope := await self.find_scope(source, _FIND_USER_SECONDS)) is None:
            raise _NoLateBrake(f"no single user is seen creating {source.resource}")
        brake = braking.automatic_brake(scope, api.server_now(), self.policy.seconds)
        await set_brake(api, brake, dry_run=True)
        metrics = await cluster.metrics(member_id, timeout=_ANSWER_SECONDS)
        limit = disarm_limit(size, metrics, quota, self._deps.clock.now().timestamp())
        told = f"the rescue will brake {scope}, if the file ends below {float(100 * limit):g} % of the quota"
        log.info(told, extra={"object": str(self._ref)})
        return LateBrake(limit, partial(self._set_late, scope))

    async def _set_late(self, scope: BrakeScope) -> str:
        try:
            return await self.set(scope, after_rescue=True)
        except KubeError as error:
            return f"{NOT_BRAKED}: {error}."


async def _latest_source(member: MemberClient, keyspace: Keyspace) -> Source | None:
    """Name the resource that has nearly all bytes of the last new objects, unless as many were deleted."""
    entries, _ = await read_changes(member)
    changes = changes_by_prefix(entries, keyspace).values()
    total = sum(new.size for each in changes for new in each.created)
    for each in changes:
        dominant = sum(new.size for new in each.created) > _OF_NEW_BYTES * total
        if dominant and each.is_object and len(each.created) > 2 * each.deleted:
            return source_of(each.resource, each.created)
    return None
