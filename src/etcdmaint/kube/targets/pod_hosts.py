"""Keeps the sizes of the Pods in which the members of one EtcdConnection or EtcdCluster run.

A tenant chooses what its etcd says about itself. So a member's name and URLs lead only to Pods and claims in
the object's own namespace. The last known sizes stay while a Pod is missing or the API server does not answer.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections import UserDict
from collections.abc import Collection, Mapping
from dataclasses import replace

from etcdmaint.api.names import Resource
from etcdmaint.clock import Clock
from etcdmaint.errors import KubeError
from etcdmaint.etcd.host import Host
from etcdmaint.etcd.types import Member
from etcdmaint.kube.client import Forbidden, Json, KubeApi
from etcdmaint.kube.pods.host import host_of
from etcdmaint.kube.pods.pod import EtcdPod
from etcdmaint.kube.pods.reader import NamespaceReader
from etcdmaint.kube.pods.volume import CLAIMS, volume_size
from etcdmaint.kube.targets.probes import find_pod_in_namespace

log = logging.getLogger(__name__)

_REFRESH_SECONDS = 300.0
_CLAIM_SECONDS = 60.0
"""How long a claim is not read again. A run asks for an EtcdCluster's Pods before each of its steps."""
_TIMEOUT_SECONDS = 2.0
"""The API server may hang because this etcd is full, and a rescue must not wait for it."""


class _ClaimReader(NamespaceReader):
    """Reads claims only. A Pod's Secrets and ConfigMaps, and the volumes, are not the operator's to read."""

    async def get(self, resource: Resource, name: str) -> Json:
        if resource is not CLAIMS:
            raise Forbidden(f"the operator reads no {resource.plural} for a Pod", status=403)
        return await super().get(resource, name)


class PodHosts(UserDict[int, Host]):
    """Each member's Pod as its host, by member ID. All Targets of one object share it as their `hosts`."""

    def __init__(
        self, api: KubeApi, namespace: str, clock: Clock, seeds: Collection[str] = ()
    ) -> None:
        super().__init__()
        self._seeds = seeds
        self._api = api
        self._namespace = namespace
        self._clock = clock
        self._claims = _ClaimReader(api, namespace)
        self._claims_read_at = -math.inf
        self._members: frozenset[Member] | None = None
        self._read_at = -math.inf
        self._reading = asyncio.Lock()

    def load(self, stored: Mapping[int, Host]) -> None:
        """Take over what an earlier process has found, unless this one has looked for the Pods already."""
        if self._members is None:
            self.data = {**stored, **self.data}

    async def read_if_members_changed(self, members: Collection[Member]) -> None:
        """Read the members' Pods, unless that was tried for these very members."""
        if frozenset(members) != self._members:
            async with self._reading:
                if frozenset(members) != self._members:
                    await self._read(members)

    async def refresh(self, members: Collection[Member]) -> None:
        """Read the members' Pods every five minutes, and at the next call after a failure."""
        async with self._reading:
            is_due = self._clock.monotonic() - self._read_at >= _REFRESH_SECONDS
            if is_due or frozenset(members) != self._members:
                await self._read(members)

    async def _read(self, members: Collection[Member]) -> None:
        self._read_at = -math.inf
        try:
            async with asyncio.timeout(_TIMEOUT_SECONDS):
                pods = await asyncio.gather(*(self._find(each, members) for each in members))
                if await self.update_from_pods(
                    {m.id: pod for m, pod in zip(members, pods, strict=True)}
                ):
                    self._read_at = self._clock.monotonic()
        except (KubeError, TimeoutError) as error:
            log.debug("cannot read the members' Pods", extra={"error": str(error)})
        self._members = frozenset(members)

    async def _find(self, member: Member, members: Collection[Member]) -> Json | None:
        alone = len(members) == 1
        pod = await find_pod_in_namespace(
            self._api, member, self._namespace, self._seeds, is_only_member=alone
        )
        return dict(pod) if pod else None

    async def update_from_pods(self, objects: Mapping[int, Json | None]) -> bool:
        """Take the sizes from each member's Pod, if it has one. Return False if a claim could not be read."""
        if (now := self._clock.monotonic()) - self._claims_read_at >= _CLAIM_SECONDS:
            self._claims = _ClaimReader(self._api, self._namespace)
            self._claims_read_at = now
        reader = self._claims
        self.data = {member_id: host for member_id, host in self.items() if member_id in objects}
        pods = {member_id: await EtcdPod.read(reader, o) for member_id, o in objects.items() if o}
        answered = True
        for member_id, pod in pods.items():
            try:
                size, _ = await volume_size(reader, pod, pods.values())
            except KubeError as error:
                answered &= isinstance(error, Forbidden)
                last = self.get(member_id, Host()).volume
                self[member_id] = replace(host_of(pod, None, self._clock.now()), volume=last)
            else:
                self[member_id] = host_of(pod, size, self._clock.now())
        return answered
