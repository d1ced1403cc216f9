"""Lists the API servers of a cluster, including those that are down.

Compressed values are safe only if every API server can read them, so each such check begins here. No single
source knows all API servers. One that shuts down removes its address from the Service `kubernetes`, and in
newer releases also its *identity Lease* (which each API server renews in kube-system), but its Pod stays. An
API server that no kubelet runs has no Pod.

A list can make etcd send all Pods of kube-system, so a periodic check takes their names from the watch cache,
and reads everything else directly. A cache that lags can then hide only an API server that is both new and
down. Before anything begins to store compressed values, the Pods are listed without the cache.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from ipaddress import ip_address
from typing import Final

from etcdmaint.api.containers import containers_of, program_flags
from etcdmaint.api.names import Resource
from etcdmaint.api.objects import nested_mapping
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.kube.client import Json, KubeApi, MaybeUnreadable, NotFound, Unavailable, read_time
from etcdmaint.kube.resources import LEASES, PODS
from etcdmaint.quantities import format_list, format_part_of_whole

_ENDPOINT_SLICES: Final = Resource("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
_IDENTITY: Final = "apiserver.kubernetes.io/identity=kube-apiserver"
_NAMESPACE: Final = "default"
# A Lease is renewed every ten seconds.
_MAX_LEASE_AGE: Final = timedelta(hours=1)
_NOT_RENEWED_AFTER: Final = timedelta(minutes=1)


@dataclass(frozen=True, slots=True)
class ApiServerPod:
    """The Pod of an API server. `flags` is empty if they cannot be read."""

    name: str
    flags: dict[str, str]

    @property
    def host(self) -> str:
        """The address that it publishes, without the port; "" if the flags do not show it."""
        host = self.flags.get("--advertise-address", "")
        with suppress(ValueError):
            address = ip_address(host)
            return "" if address.is_unspecified else str(address)
        return "" if "$" in host else host


@dataclass(frozen=True, slots=True)
class KnownApiServers:
    """The `addresses` of the API servers that are up, the `hosts_with_lease` with an identity Lease,
    and the Pods.

    `unrenewed_leases` names the Leases that are no longer renewed.
    `pods_fault` says why the Pods are not known.

    `restart_marks` changes when an API server may have restarted with other flags. It combines three signs. The
    identity Lease gets a new holder, but only in releases that delete it at a shutdown. Each shutdown removes
    the address. After a kill, or if another program publishes the addresses, only the Pod shows the new flags.
    """

    addresses: tuple[str, ...]
    hosts_with_lease: tuple[str, ...]
    pods: tuple[ApiServerPod, ...]
    unrenewed_leases: tuple[str, ...]
    pods_fault: str = ""
    restart_marks: frozenset[str] = frozenset()

    @property
    def count(self) -> int:
        """The least number of API servers that exist, up or down."""
        return max(
            len(self.hosts_with_lease), len(self.pods), self._up_count + len(self._absent_pods)
        )

    @property
    def incomplete_reason(self) -> str:
        """Why an API server may be down or unknown, and what to delete if it is gone. "" if all are up."""
        if not self.hosts_with_lease:
            return "no API server has an identity Lease in kube-system, so nothing tells how many there are"
        # All known API servers are up. But if the Pods could not be listed, there may be more.
        if self.count == self._up_count:
            return self.pods_fault
        names = self.hosts_with_lease
        to_delete = []
        if self._absent_pods or len(self.pods) > self._up_count:
            names = tuple(pod.name for pod in self.pods)
            to_delete.append(
                f"its Node, which removes the Pod {format_list(self._absent_pods)}".strip()
            )
        if len(self.hosts_with_lease) > self._up_count:
            to_delete.append(f"its identity Lease {format_list(self.unrenewed_leases)}".strip())
        up = format_part_of_whole(self._up_count, self.count, "API server", "is", "are")
        return (
            f"{up} up ({', '.join(sorted(names))}); if a host is gone for good, delete "
            f"{', and '.join(to_delete)} in kube-system"
        )

    @property
    def _up_count(self) -> int:
        # Where none is published, there is the one that has answered.
        return len(self.addresses) or 1

    @property
    def _absent_pods(self) -> list[str]:
        """The names of the API server Pods whose address is not published."""
        published = hosts_without_ports(self.addresses)
        if published.isdisjoint(pod.host for pod in self.pods):
            # No Pod's address is published, so another program publishes, perhaps that of a load balancer.
            return []
        return sorted(pod.name for pod in self.pods if pod.host and pod.host not in published)


def hosts_without_ports(addresses: Iterable[str]) -> set[str]:
    """Return the addresses without their ports, in the form of `ApiServerPod.host`."""
    return {address.rpartition(":")[0].strip("[]") for address in addresses if address}


async def known_servers(
    api: KubeApi, *, needs_pods: bool = True, cached: bool = False
) -> KnownApiServers:
    """Read the API servers' addresses, identity Leases and Pods. Raises KubeError.

    With `cached`, the Pods' names come from the watch cache. The Pods may be stored compressed, in a form that
    this API server cannot read. A caller that wants to detect that passes `needs_pods=False`, and gets
    `pods_fault` instead of an error.
    """
    leases = await identity_leases(api)
    slices = await _endpoint_slices(api)
    try:
        pods = await server_pods(api, cached=cached)
        fault = ""
    except MaybeUnreadable as error:
        if needs_pods:
            raise
        pods = ()
        fault = f"the Pods of the API servers cannot be listed: {error}"
    marks = (
        *(str(nested_mapping(each, "spec").get("holderIdentity")) for each in leases),
        *(str(each["metadata"].get("resourceVersion")) for each in slices),
        *map(repr, pods),
    )
    return KnownApiServers(
        addresses=tuple(sorted({address for each in slices for address in _addresses_in(each)})),
        hosts_with_lease=tuple(map(_host_of, leases)),
        pods=pods,
        unrenewed_leases=tuple(
            e["metadata"]["name"] for e in leases if _age(api, e) > _NOT_RENEWED_AFTER
        ),
        pods_fault=fault,
        restart_marks=frozenset(marks),
    )


async def server_pods(api: KubeApi, *, cached: bool = False) -> tuple[ApiServerPod, ...]:
    """Read the Pods of the API servers; if `cached`, those that the watch cache knows. Raises KubeError."""
    pods = []
    for listed in await _list(api, PODS, "kube-system", "component=kube-apiserver", cached=cached):
        name = listed["metadata"]["name"]
        try:
            pod = await api.get(PODS, "kube-system", name) if cached else listed
        except NotFound:
            continue
        flags = (program_flags(each, "kube-apiserver") for each in containers_of(pod))
        pods.append(ApiServerPod(name, next(filter(None, flags), {})))
    return tuple(pods)


async def _list(
    api: KubeApi, resource: Resource, namespace: str, label: str, *, cached: bool = False
) -> list[Json]:
    """List the objects that have the label KEY=VALUE, also while the watch cache does not start.

    Kubernetes 1.31 and 1.32 give the same answer for a cache that is starting and for one that has met a
    compressed value. They pass a list without a selector on to etcd, which then gives the objects or the cause.
    """
    try:
        return await api.list(resource, namespace, labels=label, cached=cached)
    except Unavailable as error:
        if error.cause != "CacheNotReady":
            raise
    key, _, value = label.partition("=")
    objects = api.iterate(resource, namespace)
    return [
        each
        async for each in objects
        if nested_mapping(each, "metadata", "labels").get(key) == value
    ]


async def identity_leases(api: KubeApi) -> list[Json]:
    """List the identity Leases that API servers have renewed within the last hour."""
    leases = await _list(api, LEASES, "kube-system", _IDENTITY)
    return [lease for lease in leases if _age(api, lease) < _MAX_LEASE_AGE]


def _host_of(lease: Json) -> str:
    labels = lease["metadata"].get("labels") or {}
    return str(labels.get("kubernetes.io/hostname") or lease["metadata"]["name"])


def _age(api: KubeApi, lease: Json) -> timedelta:
    renewed = read_time(nested_mapping(lease, "spec").get("renewTime"))
    return api.server_now() - renewed if renewed else timedelta()


async def api_server_addresses(api: KubeApi) -> list[str]:
    """Return the `host:port` of each API server, from the EndpointSlices of the Service `kubernetes`."""
    return [address for each in await _endpoint_slices(api) for address in _addresses_in(each)]


async def _endpoint_slices(api: KubeApi) -> list[Json]:
    return await _list(api, _ENDPOINT_SLICES, _NAMESPACE, "kubernetes.io/service-name=kubernetes")


async def published_addresses(api: KubeApi) -> list[str]:
    """Like `api_server_addresses`, but needs only the right to get kube-apiserver's own EndpointSlice."""
    try:
        return _addresses_in(await api.get(_ENDPOINT_SLICES, _NAMESPACE, "kubernetes"))
    except NotFound:
        return []


def _addresses_in(endpoint_slice: Json) -> list[str]:
    # API servers write it, with their one port. The last one that stops leaves it without any.
    return [
        Endpoint(address, endpoint_slice["ports"][0]["port"]).target
        for endpoint in endpoint_slice.get("endpoints") or ()
        for address in endpoint["addresses"]
    ]
