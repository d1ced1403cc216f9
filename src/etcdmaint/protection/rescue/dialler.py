"""Connects a rescue to the cluster that is being sampled, also after its given endpoints have gone.

Sampling follows the member list, so it goes on when the members at those endpoints are replaced. The connection
of an EtcdConnection finds them by itself, through `Access.last_seen`.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from etcdmaint.defrag.cluster.view import Connect
from etcdmaint.errors import RPCTimeout, UnknownCluster, WrongMember
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.discovery import LOST
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.types import format_id


class RescueDialler:
    """Dials the given endpoints, and if that cluster is not there, the members that were found through them."""

    def __init__(self, connect: Connect) -> None:
        self._connect = connect
        self._seeds: Sequence[Endpoint] = ()
        self._members: Sequence[Endpoint] = ()
        self._cluster_id = 0

    def remember(self, cluster: ClusterClient, target: Target, answering: Collection[int]) -> None:
        """Note where these members of the target's cluster are reached."""
        self._seeds = target.seeds
        self._cluster_id = cluster.cluster_id
        self._members = [cluster.endpoint(m.id) for m in cluster.members if m.id in answering]

    async def connect(
        self, seeds: Sequence[Endpoint], access: Access, **options: Any
    ) -> ClusterClient:
        """Connect as `ClusterClient.connect` does. Raises WrongMember if only another cluster answers."""
        # Skip the given endpoints if earlier connections have found no member at any of them.
        if seeds == self._seeds and self._members and access.vacant.issuperset(seeds):
            seeds = self._members
        try:
            return await self._connect_same(seeds, access, options)
        except (*LOST, RPCTimeout, UnknownCluster):
            if access.last_seen or seeds != self._seeds or set(self._members) <= set(seeds):
                raise
            return await self._connect_same(self._members, access, options)

    async def _connect_same(
        self, seeds: Sequence[Endpoint], access: Access, options: dict[str, Any]
    ) -> ClusterClient:
        cluster = await self._connect(seeds, access, **options)
        if cluster.cluster_id != self._cluster_id:
            await cluster.close()
            raise WrongMember(
                f"the endpoints lead to cluster {format_id(cluster.cluster_id)}, and not to "
                f"{format_id(self._cluster_id)}, which is full"
            )
        return cluster
