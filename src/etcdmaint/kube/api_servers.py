"""Finds the API servers, and which of them read a resource through a gateway.

An API server that reads etcd directly cannot read compressed values, so all of them have to be known. Each has
an identity Lease. Each is asked for an object that does not exist: it sends this request to etcd, and a gateway
counts it.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from http import HTTPStatus
from typing import Final

import yaml

from etcdmaint import yaml_reader
from etcdmaint.api.names import Resource
from etcdmaint.compression.gateway_policy import PROBE
from etcdmaint.compression.resources import named
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.kube.client import Forbidden, Json, KubeApi, KubeError, NotFound, read_time
from etcdmaint.kube.resources import CONFIG_MAPS, LEASES, PODS
from etcdmaint.quantities import format_count

_ENDPOINT_SLICES: Final = Resource("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
_IDENTITY: Final = "apiserver.kubernetes.io/identity=kube-apiserver"
# It is renewed every ten seconds.
_FRESH: Final = timedelta(hours=1)
_NAMESPACE: Final = "default"
_PASSES_WITHIN: Final = 3.0
_LOOK_EVERY: Final = 0.1
_QUESTIONS: Final = 8
# From 1.38 on, the watch cache answers a GET (ConsistentGetFromCache). A list of that one name, at a revision
# that no cache has, still asks etcd for the same key.
_GETS_FROM_CACHE: Final = 38
_AT_FIRST_REVISION: Final = (
    f"fieldSelector=metadata.name%3D{PROBE}&resourceVersion=1&resourceVersionMatch=Exact"
)
# What it writes where nothing is said.
_KUBEADMS_OWN: Final = {f"--etcd-servers=https://{host}:2379" for host in ("127.0.0.1", "[::1]")}

Probes = Callable[[str], Awaitable[int]]
"""How many requests for a key all gateways have counted."""


@dataclass(frozen=True, slots=True)
class Routes:
    """How many API servers there are, and how many of them read through a gateway.

    `fault` says what is missing to all of them, "" where nothing is. `bypassed`: one has answered without a
    gateway seeing it, as opposed to being absent. A resource whose CRD is deleted is not `served`.
    """

    api_servers: int = 0
    through_gateways: int = 0
    fault: str = ""
    bypassed: bool = False
    served: bool = True


async def check_routes(
    api: KubeApi, group: str, plural: str, prefix: bytes, probes: Probes
) -> Routes:
    """Ask every API server for an object of this resource, whose keys begin with `prefix`.

    Raises KubeError where it cannot be known how many there are, and what `probes` raises.
    """
    hosts = await api_server_hosts(api)
    # Where none is published, there is the one that this client knows.
    addresses = await api_server_addresses(api) or [""]
    resource = await served_resource(api, group, plural)
    name = named(group, plural)
    if resource is None:
        return Routes(len(hosts), 0, f"the API server serves no {name}", served=False)
    faults = []
    if not hosts:
        faults.append(
            "no API server has an identity Lease in kube-system, so nothing tells how many there are"
        )
    passed, bypassed = 0, False
    for address in addresses:
        server, told = api.at(address), f"API server {address}".rstrip()
        try:
            if await probes_seen(server, resource, prefix.decode(), probes) >= _QUESTIONS:
                passed += 1
            else:
                bypassed = True
                faults.append(f"{told} does not read {name} through a gateway each time")
        except Forbidden:
            faults.append(f"the operator may not get and list {name} named {PROBE}")
        except KubeError as error:
            faults.append(f"{told} does not answer: {error}")
        finally:
            await server.close()
    if not faults and passed < len(hosts):
        names = ", ".join(sorted(hosts))
        have = format_count(len(hosts), "API server has", "API servers have")
        answer = format_count(passed, "answers", "answer")
        faults.append(f"{have} an identity Lease ({names}), {answer}")
    return Routes(max(len(hosts), len(addresses)), passed, "; ".join(faults), bypassed)


async def probes_seen(server: KubeApi, resource: Resource, prefix: str, probes: Probes) -> int:
    """Have an API server ask etcd several questions, and count those that gateways see.

    One with several addresses in --etcd-servers takes them in turn, so it is asked more than once. The
    namespace does not exist and nobody knows it: others could ask another API server for the same object.
    """
    namespace = f"etcdmaint-{secrets.token_hex(16)}"
    key = f"{prefix}{namespace}/{PROBE}" if resource.namespaced else f"{prefix}{PROBE}"
    minor = str((await server.server_version()).get("minor")).rstrip("+")
    by_get = minor.isdecimal() and int(minor) < _GETS_FROM_CACHE
    before = await probes(key)
    for _ in range(_QUESTIONS):
        try:
            if by_get:
                await server.get(resource, namespace, PROBE)
            else:
                await server.document(f"{resource.path(namespace)}?{_AT_FIRST_REVISION}")
        except KubeError as error:
            if not isinstance(error, NotFound) and error.status != HTTPStatus.GONE:
                raise
    seen = 0
    with suppress(TimeoutError):
        async with asyncio.timeout(_PASSES_WITHIN):
            while (seen := await probes(key) - before) < _QUESTIONS:  # noqa: ASYNC110  # it is asked of etcd
                await asyncio.sleep(_LOOK_EVERY)
    return seen


@dataclass(frozen=True, slots=True)
class KubeadmSettings:
    """The extra flags and mount paths that `kubeadm upgrade` gives the API servers; `fault` if not known."""

    flags: Mapping[str, str] = field(default_factory=dict)
    mount_paths: tuple[str, ...] = ()
    fault: str = ""


async def read_kubeadm_settings(api: KubeApi) -> KubeadmSettings | None:
    """Read the ConfigMap kubeadm-config; None if the cluster has none. Raises KubeError."""
    try:
        found = await api.get(CONFIG_MAPS, "kube-system", "kubeadm-config")
    except NotFound:
        return None
    try:
        configuration = yaml_reader.load(found["data"]["ClusterConfiguration"])
        api_server = configuration.get("apiServer") or {}
        given = api_server.get("extraArgs") or {}
        if isinstance(given, list):
            # From v1beta4 on.
            given = {each["name"]: each["value"] for each in given}
        external = (configuration.get("etcd") or {}).get("external")
        if external:
            given = {"etcd-servers": ",".join(external["endpoints"]), **given}
        return KubeadmSettings(
            {f"--{name}": str(value) for name, value in given.items()},
            tuple(str(volume["mountPath"]) for volume in api_server.get("extraVolumes") or ()),
        )
    except (KeyError, TypeError, AttributeError, ValueError, yaml.YAMLError):
        return KubeadmSettings(fault="the ConfigMap kube-system/kubeadm-config cannot be read")


async def dropped_by_upgrade(api: KubeApi) -> str:
    """Why the next `kubeadm upgrade` would connect API servers to etcd directly; "" where it would not.

    kubeadm writes the flags anew from its own ConfigMap, so those of the running API servers have to be there.
    Raises KubeError, but for a cluster that kubeadm did not make.
    """
    settings = await read_kubeadm_settings(api)
    if settings is None or settings.fault:
        return settings.fault if settings else ""
    kept = {f"{flag}={value}" for flag, value in settings.flags.items()}
    flags = set[str]()
    for pod in await api.list(PODS, "kube-system", labels="component=kube-apiserver"):
        for container in pod["spec"]["containers"]:
            words = (*(container.get("command") or ()), *(container.get("args") or ()))
            flags.update(word for word in words if word.startswith("--etcd-servers"))
    lost = sorted(flags - kept - _KUBEADMS_OWN)
    if not lost:
        return ""
    return (
        f"the next `kubeadm upgrade` removes {' '.join(lost)}: set it in the ConfigMap "
        "kube-system/kubeadm-config too, under apiServer.extraArgs"
    )


async def api_server_hosts(api: KubeApi) -> list[str]:
    """The host of each API server that renews an identity Lease."""
    hosts = []
    for lease in await identity_leases(api):
        labels = lease["metadata"].get("labels") or {}
        hosts.append(labels.get("kubernetes.io/hostname") or lease["metadata"]["name"])
    return hosts


async def api_server_processes(api: KubeApi) -> frozenset[str]:
    """The names that API servers hold their identity Leases by: each takes a new one when it starts."""
    leases = await identity_leases(api)
    return frozenset(str((each.get("spec") or {}).get("holderIdentity")) for each in leases)


async def identity_leases(api: KubeApi) -> list[Json]:
    """The identity Leases that API servers have renewed within the last hour."""
    found = []
    for lease in await api.list(LEASES, "kube-system", labels=_IDENTITY):
        renewed = read_time((lease.get("spec") or {}).get("renewTime"))
        if renewed is None or api.server_now() - renewed < _FRESH:
            found.append(lease)
    return found


async def api_server_addresses(api: KubeApi) -> list[str]:
    """Where the API servers listen, as the Service `kubernetes` knows them."""
    labels = "kubernetes.io/service-name=kubernetes"
    slices = await api.list(_ENDPOINT_SLICES, _NAMESPACE, labels=labels)
    return [address for each in slices for address in _addresses_in(each)]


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


async def served_resource(api: KubeApi, group: str, plural: str) -> Resource | None:
    """The resource, in the version that the API server prefers of those that have it."""
    versions = ["v1"]
    if group:
        try:
            found = await api.document(f"/apis/{group}")
        except NotFound:
            return None
        versions = [each["version"] for each in (found["preferredVersion"], *found["versions"])]
    for version in dict.fromkeys(versions):
        path = f"/apis/{group}/{version}" if group else f"/api/{version}"
        for each in (await api.document(path))["resources"]:
            if each["name"] == plural and "list" in each["verbs"]:
                kind, namespaced = str(each["kind"]), bool(each["namespaced"])
                return Resource(group, version, plural, kind, namespaced=namespaced)
    return None
