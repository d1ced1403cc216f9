"""Chooses the brake that the operator sets at the end of a rescue, if a flood of new objects has filled etcd.

A *rescue* frees space in a full etcd. A *brake* (an EtcdBrake) denies new objects of one resource, so that the
flood does not fill etcd again. It is *late* because no EtcdBrake can be created until etcd accepts writes.

Under NOSPACE no growth can be measured, and perhaps no replica leads. So any replica judges by the latest
revisions and by what is stored, and asks the same `decide` as the leader. `Protector` calls
`LateBraking.offer`.

A flood's *source* is the resource, namespace and writer of its objects. A brake's *scope* is what it denies.
`brakes.policy` is the admission policy that enforces brakes, and `policy.automatic_resources` has the resources
that the operator may brake. The user who floods has to be guessed. The leader can check its guess with
a short *test brake*, but a rescue cannot.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.api.protection import BrakeState
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import EtcdmaintError, KubeError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.protection.brakes import AutomaticBrakes
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.protection.brakes.decision import BrakeAction, BrakeInputs, decide
from etcdmaint.protection.brakes.flood import Flood, FloodOrigin
from etcdmaint.protection.brakes.flood_watch import fullest_member_sizes, read_changes
from etcdmaint.protection.brakes.late_brake import (
    BrakeOutcome,
    LateBrake,
    disarm_limit,
    latest_source,
    not_braked,
    read_flood_size,
)
from etcdmaint.storage.room.value_sizes import ValueSizeSampler

log = logging.getLogger(__name__)

# The rescue waits meanwhile, so both a single read and the whole search are limited.
_ANSWER_SECONDS: Final = 5.0
_SEARCH_SECONDS: Final = 40.0
_FIND_USER_SECONDS: Final = 10.0


class _NoLateBrake(EtcdmaintError):
    """A flood has filled etcd, but the rescue may not brake it."""


@dataclass(slots=True)
class _Outage:
    """Holds what is known of one period of NOSPACE.

    The flood's `source` is kept, because the rescue compacts away the revisions that show it. `scope` is the
    scope that was chosen for the brake.
    """

    began: float
    brakes: AutomaticBrakes
    sampler: ValueSizeSampler
    source: FloodOrigin | None = None
    scope: BrakeScope | None = None
    last_logged: str = ""

    async def find_source(self, member: MemberClient, keyspace: Keyspace) -> None:
        """Find out from the latest revisions which objects have flooded etcd, unless that is known."""
        if self.source is None:
            self.source = latest_source((await read_changes(member))[0], keyspace)


class LateBraking:
    """Offers the rescues of one object a brake. `offer` implements `protector.FindBrake`."""

    def __init__(self, deps: ControllerDependencies, ref: ObjectRef) -> None:
        self._deps = deps
        self._ref = ref
        self._outage: _Outage | None = None

    async def offer(
        self,
        cluster: ClusterClient,
        keyspace: Keyspace,
        sizes: Mapping[int, MemberSizes],
        began: float,
    ) -> LateBrake | None:
        """Return the brake that the rescue may set, or None. `began` is when this period of NOSPACE began."""
        deps = self._deps
        member_id, _, quota = fullest_member_sizes(sizes)
        if not quota:
            return None
        if self._outage is None or self._outage.began != began:
            self._outage = _Outage(
                began, AutomaticBrakes(deps, self._ref), ValueSizeSampler(deps.clock)
            )
        outage = self._outage
        try:
            async with asyncio.timeout(_ANSWER_SECONDS):
                await outage.brakes.read(cluster.client(member_id), keyspace)
            async with asyncio.timeout(_SEARCH_SECONDS):
                return await self._find(outage, cluster, keyspace, sizes)
        except (EtcdmaintError, TimeoutError) as error:
            if outage.brakes.is_installed:
                self._log_once(
                    outage, f"the rescue sets no brake: {str(error) or 'no answer came in time'}"
                )
                # Find the source now. The API may answer at a later call, when the history is compacted.
                with suppress(EtcdmaintError, TimeoutError):
                    async with asyncio.timeout(_ANSWER_SECONDS):
                        await outage.find_source(cluster.client(member_id), keyspace)
            return None

    async def _find(
        self,
        outage: _Outage,
        cluster: ClusterClient,
        keyspace: Keyspace,
        sizes: Mapping[int, MemberSizes],
    ) -> LateBrake | None:
        """Return a brake on the flood's source, or None if automatic brakes are off or no source is found.

        Raises _NoLateBrake with the reason if there is a source, but it may not be braked.
        """
        brakes = outage.brakes
        member_id, in_use, quota = fullest_member_sizes(sizes)
        if not (brakes.policy and brakes.policy.automatic_resources):
            return None
        brakes.records = brakes.review(needed=True).records
        await outage.find_source(cluster.client(member_id), keyspace)
        if (source := outage.source) is None:
            return None
        if obstacle := brakes.why_cannot_brake(source):
            raise _NoLateBrake(obstacle)
        if any(each.after_rescue for each in brakes.in_force):
            raise _NoLateBrake("etcd has filled up under the brake of an earlier rescue")
        size = await read_flood_size(cluster, member_id, keyspace, source.scope)
        await outage.sampler.read(cluster, keyspace)
        # The live data as a range of bytes, from a sample. `live.most` is its upper end.
        live = outage.sampler.live.size.capped_at(in_use)
        # No growth can be measured, so `decide` gets an infinite rate, and all stored bytes as `added`.
        flood = Flood(source, math.inf, live.most, quota, size.bytes)
        facts = BrakeInputs(quota, live, flood=flood, is_growing=True, nospace_armed=True)
        decision = decide(facts)
        if decision.action is BrakeAction.FIND_USER and decision.scope:
            # No test brake can check this guess. So the user must send nearly all requests, and the objects
            # must be of similar size (`has_even_sizes`).
            if outage.scope is None and source.has_even_sizes:
                outage.scope = await brakes.with_user(decision.scope, _FIND_USER_SECONDS)
            # Skip a user who has had a brake already: it has not stopped the flood.
            tried_scopes = (
                *brakes.scopes_in_state(BrakeState.WITHDRAWN),
                *brakes.scopes_in_state(BrakeState.IN_FORCE),
            )
            users = (
                {outage.scope.user} - {each.user for each in tried_scopes} if outage.scope else ()
            )
            decision = decide(replace(facts, users=tuple(users)))
        if decision.action is not BrakeAction.SET or decision.scope is None:
            raise _NoLateBrake(decision.reason)
        outage.scope = decision.scope
        await brakes.check_admission(outage.scope)
        metrics = await cluster.metrics(member_id, timeout=_ANSWER_SECONDS)
        # NOSPACE may be disarmed up to this share of the quota, if the flood is braked at once.
        limit = disarm_limit(size, metrics, quota, self._deps.clock.now().timestamp())
        self._log_once(
            outage,
            f"the rescue will brake {outage.scope}, if the file ends below {int(100 * limit)} % of the quota",
        )
        return LateBrake(limit, partial(_set_brake, brakes, outage.scope))

    def _log_once(self, outage: _Outage, message: str) -> None:
        if message != outage.last_logged:
            outage.last_logged = message
            log.info(message, extra={"object": str(self._ref)})


async def _set_brake(brakes: AutomaticBrakes, scope: BrakeScope) -> BrakeOutcome:
    """Set the brake, and return what became of it."""
    try:
        return BrakeOutcome(
            is_in_force=True, message=await brakes.set_brake(scope, after_rescue=True)
        )
    except KubeError as error:
        return not_braked(f"{error}.")
