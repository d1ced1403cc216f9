"""Asks every API server which compression file it has loaded.

An API server reads the file once, when it starts, and reports its hash at /metrics. Kubernetes does not compare
the hashes. API servers with different files undo each other's writes, and one older than 1.38 cannot read them.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.kube.api_servers import api_server_addresses, api_server_hosts
from etcdmaint.kube.client import Forbidden, Json, KubeApi, KubeError
from etcdmaint.kube.resources import PODS
from etcdmaint.quantities import format_part

_LABEL: Final = re.compile(r'(\w+)="([^"]*)"')
_STARTED: Final = re.compile(r"^process_start_time_seconds (\S+)", re.MULTILINE)
_FRAMES: Final = ("deflate", "stored")


@dataclass(frozen=True, slots=True)
class LoadedPolicy:
    """What the metrics of one API server tell about compression.

    `hash` is "" without a file. `started` differs after a restart. Since it started, the API server has read or
    written frames of the resources in `framed`, and has found that its file selects those in `selected`.
    """

    hash: str = ""
    started: str = ""
    framed: frozenset[str] = frozenset()
    selected: frozenset[str] = frozenset()

    @classmethod
    def parse(cls, metrics: str) -> LoadedPolicy:
        """Read the page /metrics, with the labels of Kubernetes 1.38."""
        framed, selected = set[str](), set[str]()
        for labels in _samples(metrics, "operations_total"):
            is_frame = labels.get("outcome") in _FRAMES
            if is_frame:
                framed.add(labels["resource"])
            if not is_frame or labels.get("operation") == "to_storage":
                selected.add(labels["resource"])
        digest = next((each["hash"] for each in _samples(metrics, "last_config_info")), "")
        started = _STARTED.search(metrics)
        return cls(digest, started[1] if started else "", frozenset(framed), frozenset(selected))


def _samples(metrics: str, name: str) -> Iterator[dict[str, str]]:
    """Yield the labels of each sample of a compression metric that is not 0."""
    pattern = rf"^apiserver_storage_compression_{name}\{{([^}}]*)\}} (?!0$)"
    for labels in re.findall(pattern, metrics, re.MULTILINE):
        yield dict(_LABEL.findall(labels))


@dataclass(frozen=True, slots=True)
class FleetServer:
    """One API server at `host:port`, with its answer to /version. `fault` says why `loaded` is None."""

    address: str
    version: Json = field(default_factory=dict)
    loaded: LoadedPolicy | None = None
    fault: str = ""


@dataclass(frozen=True, slots=True)
class Fleet:
    """The API servers that publish an address. `missing` says why there may be more."""

    servers: tuple[FleetServer, ...] = ()
    missing: str = ""

    @property
    def fault(self) -> str:
        """Why the file of some API server is not known; "" if all are."""
        faults = [f"API server {each.address} {each.fault}" for each in self.servers if each.fault]
        return "; ".join(filter(None, [*faults, self.missing]))

    @property
    def framed(self) -> frozenset[str]:
        """The resources of which any API server has seen frames."""
        return frozenset().union(*(each.loaded.framed for each in self.servers if each.loaded))


async def read_fleet(api: KubeApi) -> Fleet:
    """Ask each API server at its own address. Raises KubeError while the Kubernetes API does not answer."""
    try:
        hosts = await api_server_hosts(api)
        addresses = await api_server_addresses(api) or [api.address]
        # A host that has been down for an hour has no Lease any more, and still has its Pod.
        pods = await api.list(PODS, "kube-system", labels="component=kube-apiserver")
    except Forbidden as error:
        return Fleet(missing=f"the API servers cannot be listed: {error}")
    # One after the other: each page of metrics has megabytes.
    servers = tuple([await read_server(api, address) for address in sorted(set(addresses))])
    if not hosts:
        return Fleet(servers, "no API server has an identity Lease, so their number is not known")
    names = [pod["metadata"]["name"] for pod in pods]
    for kind, found in (("Pod", names), ("identity Lease", hosts)):
        if len(found) > len(servers):
            up = format_part(len(servers), len(found), "API server", "is", "are")
            missing = (
                f"{up} up ({', '.join(sorted(found))}); if a host "
                f"is gone for good, delete its {kind} in kube-system"
            )
            return Fleet(servers, missing)
    return Fleet(servers)


async def read_server(api: KubeApi, address: str) -> FleetServer:
    """Ask one API server. Its file counts as loaded once it is ready."""
    server = api.at(address)
    version: Json = {}
    try:
        version = await server.server_version()
        await server.text("/readyz")
        return FleetServer(address, version, LoadedPolicy.parse(await server.text("/metrics")))
    except KubeError as error:
        how = "denies access" if isinstance(error, Forbidden) else "is not ready"
        return FleetServer(address, version, fault=f"{how}: {error}")
    finally:
        await server.close()
