"""The environment of a rescue in the operator, which must work while the Kubernetes API does not."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace

from etcdmaint.api.defrag import ClusterRef
from etcdmaint.api.vocabulary import ClusterKind
from etcdmaint.defrag._duration.turn_limit import Probes
from etcdmaint.defrag.record import RunState
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import Member
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.handlers.runtime.environment import member_probes
from etcdmaint.kube.client import KubeError
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.target import Target

_TIMEOUT = 2.0
_REST = 10.0
"""Seconds for which an API that has not answered is not asked for the object again."""


class RescueEnvironment:
    """Implements `defrag.run.Environment`. `known` returns what the object led to when it was last read.

    `is_wanted` says whether this very object still asks for what is being done.
    """

    def __init__(
        self,
        deps: Dependencies,
        ref: ObjectRef,
        known: Callable[[], Target | None],
        is_wanted: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        self._is_wanted = is_wanted
        self._deps = deps
        self._namespace = ref.namespace
        self._cluster = ClusterRef(name=ref.name, kind=ClusterKind(ref.resource.kind))
        self._known = known
        self._probes: dict[int, Probes] = {}
        self._ask_at = -math.inf

    async def look(self) -> Target:
        """Read the object again; if the API does not answer, return what is known."""
        target = await self._find()
        if target.paused or self._is_wanted is None or await self._is_wanted():
            return target
        return replace(
            target, paused=f"{self._cluster.kind} {self._cluster.name} no longer asks for a rescue"
        )

    async def _find(self) -> Target:
        if self._deps.clock.monotonic() >= self._ask_at:
            async with self._asking():
                return await self._deps.clusters.find(self._namespace, self._cluster)
        target = self._known()
        assert target is not None
        return target

    async def probes(self, target: Target, cluster: ClusterClient, member: Member) -> Probes:
        """Read the member's liveness probes; if the API does not answer, return what is known."""
        async with self._asking():
            self._probes[member.id] = await member_probes(
                self._deps, self._namespace, self._cluster.kind, target, cluster, member
            )
        return self._probes.get(member.id, Probes())

    async def record(self, state: RunState) -> None:
        """A rescue keeps no record."""

    @contextlib.asynccontextmanager
    async def _asking(self) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(_TIMEOUT):
                yield
        except (KubeError, TimeoutError):
            self._ask_at = self._deps.clock.monotonic() + _REST
