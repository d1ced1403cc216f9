"""Says which API servers exist, also those that are down, for every proof about compression.

No single source knows them all. One that shuts down takes back its address, and newer releases also their
identity Lease. Its Pod stays. An API server that no kubelet runs has no Pod.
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
from etcdmaint.kube._unreadable import may_be_unreadable
from etcdmaint.kube.client import Json, KubeApi, NotFound, Unavailable, read_time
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
    """

    addresses: tuple[str, ...]
    hosts: tuple[str, ...]
    pods: tuple[ServerPod, ...]
    silent_leases: tuple[str, ...]
    pods_fault: str = ""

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


async def known_servers(api: KubeApi, *, needs_pods: bool = True) -> KnownServers:
    """Read the addresses, the Leases and the Pods. Raises KubeError.

    Pods can be frames that this API server cannot read. To find that out, a caller must do without them.
    """
    leases = await identity_leases(api)
    silent = tuple(each["metadata"]["name"] for each in leases if _age(api, each) > _RENEWED)
    addresses = tuple(sorted(set(await api_server_addresses(api))))
    pods, fault = (await server_pods(api), "") if needs_pods else await _pods_or_fault(api)
    return KnownServers(addresses, tuple(map(_host_of, leases)), pods, silent, fault)


async def _pods_or_fault(api: KubeApi) -> tuple[tuple[ServerPod, ...], str]:
    try:
        return await server_pods(api), ""
    except Unavailable as error:
        if not may_be_unreadable(error):
            raise
        return (), f"the Pods of the API servers cannot be listed: {error}"


async def server_pods(api: KubeApi) -> tuple[ServerPod, ...]:
    """Read the Pods of the API servers. Raises KubeError."""
    found = []
    for pod in await api.list(PODS, "kube-system", labels="component=kube-apiserver"):
        flags = (program_flags(each, "kube-apiserver") for each in containers_of(pod))
        found.append(ServerPod(pod["metadata"]["name"], next(filter(None, flags), {})))
    return tuple(found)


async def api_server_hosts(api: KubeApi) -> list[str]:
    """The host of each API server that renews an identity Lease."""
    return [_host_of(lease) for lease in await identity_leases(api)]


async def identity_leases(api: KubeApi) -> list[Json]:
    """The identity Leases that API servers have renewed within the last hour."""
    leases = await api.list(LEASES, "kube-system", labels=_IDENTITY)
    return [lease for lease in leases if _age(api, lease) < _FRESH]


def _host_of(lease: Json) -> str:
    labels = lease["metadata"].get("labels") or {}
    return str(labels.get("kubernetes.io/hostname") or lease["metadata"]["name"])


def _age(api: KubeApi, lease: Json) -> timedelta:
    renewed = read_time(part_of(lease, "spec").get("renewTime"))
    return api.server_now() - renewed if renewed else timedelta()


async def api_server_processes(api: KubeApi) -> frozenset[str]:
    """Return a set that changes when an API server may have restarted with other flags.

    Its identity Lease gets a new holder only if the release deletes it at a shutdown. Each shutdown takes back
    the address. After a kill, or where another program publishes, only the Pod shows the new flags.
    """
    leases, slices = await identity_leases(api), await _endpoint_slices(api)
    pods, _ = await _pods_or_fault(api)
    return frozenset(
        (
            *(str(part_of(each, "spec").get("holderIdentity")) for each in leases),
            *(str(each["metadata"].get("resourceVersion")) for each in slices),
            *map(repr, pods),
        )
    )


async def api_server_addresses(api: KubeApi) -> list[str]:
    """Where the API servers listen, as the Service `kubernetes` knows them."""
    return [address for each in await _endpoint_slices(api) for address in _addresses_in(each)]


async def _endpoint_slices(api: KubeApi) -> list[Json]:
    labels = "kubernetes.io/service-name=kubernetes"
    return await api.list(_ENDPOINT_SLICES, _NAMESPACE, labels=labels)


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
