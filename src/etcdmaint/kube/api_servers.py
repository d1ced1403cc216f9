"""Finds out which API servers read a resource through a gateway.

Before Kubernetes 1.38, one that reads etcd directly cannot read compressed values. Each is asked for an object
that does not exist: it sends this request to etcd, and a gateway counts it.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final

from etcdmaint.api.names import Resource
from etcdmaint.compression.gateway_policy import PROBE
from etcdmaint.compression.resources import named
from etcdmaint.kube._known_servers import KnownServers, known_servers
from etcdmaint.kube._known_servers import api_server_addresses as api_server_addresses
from etcdmaint.kube._known_servers import api_server_hosts as api_server_hosts
from etcdmaint.kube._known_servers import api_server_processes as api_server_processes
from etcdmaint.kube._known_servers import identity_leases as identity_leases
from etcdmaint.kube._known_servers import published_addresses as published_addresses
from etcdmaint.kube._kubeadm_flags import KubeadmSettings as KubeadmSettings
from etcdmaint.kube._kubeadm_flags import dropped_by_upgrade as dropped_by_upgrade
from etcdmaint.kube._kubeadm_flags import read_kubeadm_settings as read_kubeadm_settings
from etcdmaint.kube._refused_probe import refusal_of
from etcdmaint.kube.client import Forbidden, KubeApi, KubeError, NotFound

_PASSES_WITHIN: Final = 3.0
_LOOK_EVERY: Final = 0.1
_QUESTIONS: Final = 8
# From 1.38 on, the watch cache answers a GET (ConsistentGetFromCache). A list of that one name, at a revision
# that no cache has, still asks etcd for the same key.
_GETS_FROM_CACHE: Final = 38
_AT_FIRST_REVISION: Final = (
    f"fieldSelector=metadata.name%3D{PROBE}&resourceVersion=1&resourceVersionMatch=Exact"
)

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
    direct: tuple[str, ...] = field(default=(), compare=False)
    """The addresses of those that have bypassed the gateways."""
    doubt: str = field(default="", compare=False)
    """What the answers cannot rule out: one that was not asked, or flags that kubeadm would drop."""
    erring: bool = field(default=False, compare=False)
    """One is up, and has answered the probe with an error. It may serve others without a gateway."""


async def check_routes(
    api: KubeApi,
    group: str,
    plural: str,
    prefix: bytes,
    probes: Probes,
    known: KnownServers | None = None,
) -> Routes:
    """Ask every API server for an object of this resource, whose keys begin with `prefix`.

    They are listed unless they are `known`.
    Raises KubeError where it cannot be known how many there are, and what `probes` raises.
    """
    known = known or await known_servers(api)
    # Where none is published, there is the one that this client knows.
    addresses = known.addresses or ("",)
    resource = await served_resource(api, group, plural)
    name = named(group, plural)
    if resource is None:
        return Routes(known.count, 0, f"the API server serves no {name}", served=False)
    passed, faults, direct = 0, [], []
    refusing = []
    erring = False
    for address in addresses:
        server, told = api.at(address), f"API server {address}".rstrip()
        try:
            if await probes_seen(server, resource, prefix.decode(), probes) >= _QUESTIONS:
                passed += 1
            else:
                direct.append(address)
                faults.append(f"{told} does not read {name} through a gateway each time")
        except KubeError as error:
            erring = erring or bool(error.status)
            if error.status == HTTPStatus.UNAUTHORIZED:
                faults.append(f"{told} does not accept the credentials")
            elif isinstance(error, Forbidden):
                refusing.append(told)
            else:
                faults.append(f"{told} does not answer: {error}")
        finally:
            await server.close()
    if passed or direct:
        # Another has honoured the right. One that has just started has not read the roles yet.
        faults += (f"{each} refuses the probe" for each in refusing)
    elif refusing:
        faults.append(refusal_of(name))
    fault = "; ".join(filter(None, [*faults, known.missing]))
    return Routes(
        known.count,
        passed,
        fault,
        bool(direct),
        direct=tuple(direct),
        doubt=known.missing,
        erring=erring,
    )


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
