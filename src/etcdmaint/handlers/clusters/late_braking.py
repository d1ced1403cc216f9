"""Finds the brake with which the operator's rescue ends, if a listed resource has filled etcd.

Under NOSPACE no growth can be counted, and no replica may lead. So any replica judges by the latest revisions,
and by what is stored. It asks the same decision as the leader.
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
from etcdmaint.handlers.clusters.brakes import AutomaticBrakes
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.protection._floods.decision import BrakeAction, BrakeInputs, decide
from etcdmaint.protection._floods.flood import Flood, Source
from etcdmaint.protection._floods.flood_watch import fullest, read_changes
from etcdmaint.protection._floods.late_brake import (
    NOT_BRAKED,
    LateBrake,
    NotBraked,
    disarm_limit,
    latest_source,
    read_flood_size,
)
from etcdmaint.storage.value_sizes import ValueSizeSampler

log = logging.getLogger(__name__)

# A rescue waits for these: for the API to answer at all, and for the whole search.
_ANSWER_SECONDS, _SEARCH_SECONDS = 5.0, 40.0
_FIND_USER_SECONDS: Final = 10.0


class _NoLateBrake(EtcdmaintError):
    """A flood has filled etcd, but the rescue may not brake it."""


@dataclass(slots=True)
class _Outage:
    """What is known of one outage. A rescue drops the revisions that show its `source`."""

    began: float
    brakes: AutomaticBrakes
    sampler: ValueSizeSampler
    source: Source | None = None
    scope: BrakeScope | None = None
    told: str = ""

    async def find_source(self, member: MemberClient, keyspace: Keyspace) -> None:
        if self.source is None:
            self.source = latest_source((await read_changes(member))[0], keyspace)


class LateBraking:
    """Implements `protector.FindBrake` for one object."""

    def __init__(self, deps: Dependencies, ref: ObjectRef) -> None:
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
        """Return the brake that is allowed now, in the outage that `began` at this time."""
        deps, (member_id, _, quota) = self._deps, fullest(sizes)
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
                self._tell(
                    outage, f"the rescue sets no brake: {str(error) or 'no answer came in time'}"
                )
                # The API may answer at a later search, when the rescue has dropped the history.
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
        brakes, (member_id, in_use, quota) = outage.brakes, fullest(sizes)
        if not (brakes.policy and brakes.policy.automatic):
            return None
        brakes.records = brakes.review(needed=True).records
        await outage.find_source(cluster.client(member_id), keyspace)
        if (source := outage.source) is None:
            return None
        if why := brakes.obstacle(source):
            raise _NoLateBrake(why)
        if any(each.after_rescue for each in brakes.in_force):
            raise _NoLateBrake("etcd has filled up under the brake of an earlier rescue")
        size = await read_flood_size(cluster, member_id, keyspace, source.scope)
        await outage.sampler.read(cluster, keyspace)
        live = outage.sampler.live.size.within(in_use)
        flood = Flood(source, math.inf, live.most, quota, size.bytes)
        seen = BrakeInputs(quota, live, flood=flood, is_growing=True, is_full=True)
        decision = decide(seen)
        if decision.action is BrakeAction.FIND_USER and decision.scope:
            # This guess cannot be tried first, so it needs nearly all requests, and objects of like size.
            if outage.scope is None and source.even:
                outage.scope = await brakes.with_user(decision.scope, _FIND_USER_SECONDS)
            doubted = *brakes.scopes(BrakeState.WITHDRAWN), *brakes.scopes(BrakeState.IN_FORCE)
            users = {outage.scope.user} - {each.user for each in doubted} if outage.scope else ()
            decision = decide(replace(seen, users=tuple(users)))
        if decision.action is not BrakeAction.SET or decision.scope is None:
            raise _NoLateBrake(decision.reason)
        outage.scope = decision.scope
        await brakes.check(outage.scope)
        metrics = await cluster.metrics(member_id, timeout=_ANSWER_SECONDS)
        limit = disarm_limit(size, metrics, quota, self._deps.clock.now().timestamp())
        self._tell(
            outage,
            f"the rescue will brake {outage.scope}, if the file ends below {int(100 * limit)} % of the quota",
        )
        return LateBrake(limit, partial(_set_brake, brakes, outage.scope))

    def _tell(self, outage: _Outage, message: str) -> None:
        if message != outage.told:
            outage.told = message
            log.info(message, extra={"object": str(self._ref)})


async def _set_brake(brakes: AutomaticBrakes, scope: BrakeScope) -> str:
    try:
        return await brakes.set(scope, after_rescue=True)
    except KubeError as error:
        return NotBraked(f"{NOT_BRAKED}: {error}.")
