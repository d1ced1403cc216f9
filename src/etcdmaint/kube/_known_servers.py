"""Says which API servers exist, also those that are down, for every proof about compression.

No single source knows them all. One that shuts down takes back its address, and newer releases also their
identity Lease. Its Pod stays. An API server that no kubelet runs has no Pod.

A list can make etcd send all Pods of kube-system, so a periodic check takes their names from the watch cache.
It reads everything else as it is now. A cache that lags can then hide only an API server that is new and down.
Before anything begins to store frames, the Pods are listed without the cache.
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
from etcdmaint.api.objects import part_of
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.kube.client import Json, KubeApi, MaybeUnreadable, NotFound, Unavailable, read_time
from etcdmaint.kube.resources import LEASES, PODS
from etcdmaint.quantities import format_list, format_part

_ENDPOINT_SLICES: Final = Resource("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
_IDENTITY: Final = "apiserver.kubernetes.io/identity=kube-apiserver"
_NAMESPACE: Final = "default"
# A Lease is renewed every ten seconds.
_FRESH: Final = timedelta(hours=1)
_RENEWED: Final = timedelta(minutes=1)


@dataclass(frozen=True, slots=True)
class ServerPod:
    """The Pod of an API server. `flags` is empty if they cannot be read."""

    name: str
    flags: dict[str, str]

    @property
    def host(self) -> str:
        """The address that it publishes, without the port; "" if the flags do not tell."""
        host = self.flags.get("--advertise-address", "")
        with suppress(ValueError):
            address = ip_address(host)
            return "" if address.is_unspecified else str(address)
        return "" if "$" in host else host


@dataclass(frozen=True, slots=True)
class KnownServers:
    """The `addresses` of those that are up, the `hosts` that have an identity Lease, and the Pods.

    `silent_leases` names the Leases that are no longer renewed. `pods_fault` says why the Pods are not known.

    `restart_marks` changes when an API server may have restarted with other flags. Its identity Lease gets a
    new holder only if the release deletes it at a shutdown. Each shutdown takes back the address. After a kill,
    or where another program publishes, only the Pod shows the new flags.
    """

    addresses: tuple[str, ...]
    hosts: tuple[str, ...]
    pods: tuple[ServerPod, ...]
    silent_leases: tuple[str, ...]
    pods_fault: str = ""
    restart_marks: frozenset[str] = frozenset()

    @property
    def count(self) -> int:
        """How many there are at least."""
        return max(len(self.hosts), len(self.pods), self._up + len(self._absent_pods))

    @property
    def missing(self) -> str:
        """Why there may be one that cannot be asked, and what to delete if it is gone; "" if all are up."""
        if not self.hosts:
            return "no API server has an identity Lease in kube-system, so nothing tells how many there are"
        if self.count == self._up:
            return self.pods_fault
        names, left = self.hosts, []
        if self._absent_pods or len(self.pods) > self._up:
            names = tuple(pod.name for pod in self.pods)
            left.append(f"its Node, which removes the Pod {format_list(self._absent_pods)}".strip())
        if len(self.hosts) > self._up:
            left.append(f"its identity Lease {format_list(self.silent_leases)}".strip())
        up = format_part(self._up, self.count, "API server", "is", "are")
        return (
            f"{up} up ({', '.join(sorted(names))}); if a host is gone for good, delete "
            f"{', and '.join(left)} in kube-system"
        )

    @property
    def _up(self) -> int:
        # Where none is published, there is the one that has answered.
        return len(self.addresses) or 1

    @property
    def _absent_pods(self) -> list[str]:
        published = hosts_at(self.addresses)
        if published.isdisjoint(pod.host for pod in self.pods):
            return []  # Another program publishes, such as the address of a load balancer.
        return sorted(pod.name for pod in self.pods if pod.host and pod.host not in published)


def hosts_at(addresses: Iterable[str]) -> set[str]:
    """The addresses without their ports, as `ServerPod.host` has them."""
    return {address.rpartition(":")[0].strip("[]") for address in addresses if address}


async def known_servers(
    api: KubeApi, *, needs_pods: bool = True, cached: bool = False
) -> KnownServers:
    """Read the addresses, the Leases and the Pods, which `server_pods` may find `cached`. Raises KubeError.

    Pods can be frames that this API server cannot read. To find that out, a caller must do without them.
    """
    leases, slices = await identity_leases(api), await _endpoint_slices(api)
    try:
        pods, fault = await server_pods(api, cached=cached), ""
    except MaybeUnreadable as error:
        if needs_pods:
            raise
        pods, fault = (), f"the Pods of the API servers cannot be listed: {error}"
    marks = (
        *(str(part_of(each, "spec").get("holderIdentity")) for each in leases),
        *(str(each["metadata"].get("resourceVersion")) for each in slices),
        *map(repr, pods),
    )
    return KnownServers(
        addresses=tuple(sorted({address for each in slices for address in _addresses_in(each)})),
        hosts=tuple(map(_host_of, leases)),
        pods=pods,
        silent_leases=tuple(e["metadata"]["name"] for e in leases if _age(api, e) > _RENEWED),
        pods_fault=fault,
        restart_marks=frozenset(marks),
    )


async def server_pods(api: KubeApi, *, cached: bool = False) -> tuple[ServerPod, ...]:
    """Read the Pods of the API servers; if `cached`, those that the watch cache knows. Raises KubeError."""
    found = []
    for listed in await _list(api, PODS, "kube-system", "component=kube-apiserver", cached=cached):
        name = listed["metadata"]["name"]
        try:
            pod = await api.get(PODS, "kube-system", name) if cached else listed
        except NotFound:
            continue
        flags = (program_flags(each, "kube-apiserver") for each in containers_of(pod))
        found.append(ServerPod(name, next(filter(None, flags), {})))
    return tuple(found)


async def _list(
    api: KubeApi, resource: Resource, namespace: str, label: str, *, cached: bool = False
) -> list[Json]:
    """List the objects that have the label KEY=VALUE, also while the watch cache does not start.

    Kubernetes 1.31 and 1.32 give the same answer for a cache that is starting and for one that has met a frame.
    They pass a list without a selector on to etcd, which then gives the objects or the cause.
    """
    try:
        return await api.list(resource, namespace, labels=label, cached=cached)
    except Unavailable as error:
        if error.cause != "CacheNotReady":
            raise
    key, _, value = label.partition("=")
    objects = api.iterate(resource, namespace)
    return [each async for each in objects if part_of(each, "metadata", "labels").get(key) == value]


async def api_server_hosts(api: KubeApi) -> list[str]:
    """The host of each API server that renews an identity Lease."""
    return [_host_of(lease) for lease in await identity_leases(api)]


async def identity_leases(api: KubeApi) -> list[Json]:
    """The identity Leases that API servers have renewed within the last hour."""
    leases = await _list(api, LEASES, "kube-system", _IDENTITY)
    return [lease for lease in leases if _age(api, lease) < _FRESH]


def _host_of(lease: Json) -> str:
    labels = lease["metadata"].get("labels") or {}
    return str(labels.get("kubernetes.io/hostname") or lease["metadata"]["name"])


def _age(api: KubeApi, lease: Json) -> timedelta:
    renewed = read_time(part_of(lease, "spec").get("renewTime"))
    return api.server_now() - renewed if renewed else timedelta()


async def api_server_processes(api: KubeApi) -> frozenset[str]:
    """Return a set that changes when an API server may have restarted with other flags."""
    return (await known_servers(api, needs_pods=False)).restart_marks


async def api_server_addresses(api: KubeApi) -> list[str]:
    """Where the API servers listen, as the Service `kubernetes` knows them."""
    return [address for each in await _endpoint_slices(api) for address in _addresses_in(each)]


async def _endpoint_slices(api: KubeApi) -> list[Json]:
    return await _list(api, _ENDPOINT_SLICES, _NAMESPACE, "kubernetes.io/service-name=kubernetes")


async def published_addresses(api: KubeApi) -> list[str]:
    """The same, with only the right to get the one EndpointSlice that kube-apiserver writes."""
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
