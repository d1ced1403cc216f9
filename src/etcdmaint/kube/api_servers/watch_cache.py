"""Compares an API server's watch cache with etcd, to find a restore under a running API server.

A restore without a revision bump takes etcd back in time. The cache waits for revisions that it has seen
already, so it keeps objects that etcd has lost, also after etcd has reached the old revision again.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any
from urllib.parse import quote

from etcdmaint.api.names import Resource
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.errors import FutureRevision, RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.etcd.types import KeyValue, RangeResult, prefix_end
from etcdmaint.health.consistency import Comparison, Difference
from etcdmaint.health.identity import ClusterIdentity, identity_of
from etcdmaint.kube.api_servers.cluster_identity import why_not_proven_own_etcd
from etcdmaint.kube.client import Forbidden, Json, KubeApi, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS, DEPLOYMENTS, LEASES, NAMESPACES, PODS

_NODES = Resource("", "v1", "nodes", "Node", namespaced=False)
_RESOURCES = (LEASES, CONFIG_MAPS, NAMESPACES, _NODES, DEPLOYMENTS, PODS)
# A list from the cache has no pages. Of more objects than these, only the list's revision is compared.
_MAX_OBJECTS = 500
_METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
# An API server whose cache is off or not ready hands the list to etcd. With a namespace, this selector limits
# that read to one key.
_NO_OBJECT = "&fieldSelector=metadata.name%3Detcdmaint-no-such-object"
_CANDIDATES = 20
# The API server hands a list of one name with a limit and a revision to etcd, and takes that revision only as a
# lower bound (`ShouldDelegateExactRV` and `ValidateListOptions` in k8s.io/apiserver).
_PRESENT_OBJECT = "limit=1&resourceVersion=1&fieldSelector=metadata.name%3D"


async def compare_cache(
    cluster: ClusterClient, api: KubeApi, keyspace: Keyspace, *, timeout: float
) -> Comparison:
    """Compare some resources, if this is the API server's own etcd. Raises EtcdError and KubeError."""
    prefix = keyspace.root.decode("utf-8", "replace")
    if why := await why_not_proven_own_etcd(cluster, api, prefix, timeout=timeout):
        unchecked = f"the kubeconfig is not proven to belong to this etcd: {why}"
        return Comparison(unchecked=unchecked, identity=identity_of(why))
    comparison = await _compare_all(cluster, api, keyspace, timeout)
    return replace(comparison, identity=ClusterIdentity.OWN)


async def _compare_all(
    cluster: ClusterClient, api: KubeApi, keyspace: Keyspace, timeout: float
) -> Comparison:
    """Compare each resource that the user may list, and return the first difference."""
    comparison = Comparison(unchecked="the kubeconfig's user may list none of the resources")
    for resource in _RESOURCES:
        with suppress(Forbidden):
            fault = await _compare_resource(cluster, api, keyspace, resource, timeout)
            # A difference means nothing if the API server keeps this resource in another etcd.
            if fault and not await _is_stored_here(cluster, api, keyspace, resource, timeout):
                continue
            if fault:
                message = f"the cache of the API server at {api.address} {fault}"
                return Comparison((Difference("CacheAhead", message),))
            if fault is not None:
                comparison = Comparison()
    return comparison


async def _read(cluster: ClusterClient, key: bytes, **how: Any) -> RangeResult:
    return (
        await ask_any_voter(cluster, partial(MemberClient.range, key=key, keys_only=True, **how))
    )[1]


async def _is_stored_here(
    cluster: ClusterClient, api: KubeApi, keyspace: Keyspace, resource: Resource, timeout: float
) -> bool:
    """Whether the API server stores this resource in this etcd.

    It does if it returns an object at the revision that it has here. A GET bypasses the cache only before
    Kubernetes 1.38, so a list of that one object follows.

    --etcd-servers-overrides moves a resource to an etcd with other revisions, and leaves its old keys here.
    """
    start = keyspace.prefix(resource.group, resource.plural)
    first = await _read(
        cluster, start, range_end=prefix_end(start), limit=_CANDIDATES, timeout=timeout
    )
    # The other etcd may have begun as a copy of this one. The newest object is the likeliest to differ.
    newest = max(first.kvs, key=lambda each: each.mod_revision, default=None)
    if newest is None or (location := keyspace.locate(newest.key)) is None:
        return False
    with suppress(NotFound, Forbidden):
        served = await api.get(resource, location.namespace, location.name)
        if await _has_version(cluster, newest, served, timeout):
            return True
    path = f"{resource.path(location.namespace)}?{_PRESENT_OBJECT}{quote(location.name)}"
    listed = (await api.get_json(path, _METADATA)).get("items")
    return await _has_version(cluster, newest, listed[0], timeout) if listed else False


async def _has_version(
    cluster: ClusterClient, stored: KeyValue, served: Json, timeout: float
) -> bool:
    """Whether the served object is the stored one, or a later version that this etcd has too."""
    version = int(served["metadata"]["resourceVersion"])
    if version <= stored.mod_revision:
        return version == stored.mod_revision
    with suppress(FutureRevision, RevisionCompacted):
        rewritten = await _read(cluster, stored.key, revision=version, timeout=timeout)
        return any(each.mod_revision == version for each in rewritten.kvs)
    return False


async def _compare_resource(
    cluster: ClusterClient, api: KubeApi, keyspace: Keyspace, resource: Resource, timeout: float
) -> str | None:
    """Say how the cache differs: "" if it does not, None if this etcd has no such objects."""
    start = keyspace.prefix(resource.group, resource.plural)
    read = partial(_read, cluster, start, range_end=prefix_end(start), timeout=timeout)
    if not (count := (await read(count_only=True)).count):
        return None
    namespace, selector = ("kube-system", _NO_OBJECT) if count > _MAX_OBJECTS else ("", "")
    path = f"{resource.path(namespace)}?resourceVersion=0{selector}"
    cached = await api.get_json(path, _METADATA)
    revision = int(cached["metadata"]["resourceVersion"])
    # Read afterwards and linearizably, etcd cannot be behind anything that has come from it.
    newest = (await _read(cluster, start, timeout=timeout)).header.revision
    if revision > newest:
        return f"has {resource.plural} at revision {revision}, ahead of etcd at {newest}"
    if selector:
        return ""
    try:
        stored = {each.key: each.mod_revision for each in (await read(revision=revision)).kvs}
        exact = True
    except RevisionCompacted:
        stored = {each.key: each.mod_revision for each in (await read()).kvs}
        exact = False
    stale = 0
    for each in (item["metadata"] for item in cached.get("items") or ()):
        location = Location(
            resource.group, resource.plural, each.get("namespace", ""), each["name"]
        )
        written = stored.get(keyspace.key(location))
        version = int(each["resourceVersion"])
        # At the cache's own revision, the versions must be equal. At a later one, the object may have been
        # changed or deleted, so only an older version in etcd proves a difference.
        stale += written != version if exact else written is not None and written < version
    return (
        f"has {stale} of its {resource.plural} in a version that etcd does not have"
        if stale
        else ""
    )
