"""Finds the running API servers that cannot read compressed values, for the operator and for `diagnose`.

From Kubernetes 1.38 on, each reads such *frames* itself. An older one must read that resource through a
*gateway*, a proxy in front of etcd. A resource's `GatewayRoutes` say which API servers do, and which read etcd
directly: `bypassing_addresses` has the addresses of those that *bypass* the gateways. A *probe* is a read
through an API server that shows whether a gateway sees it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from etcdmaint.api.compression import ApiServerStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.errors import KubeError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
from etcdmaint.kube.api_servers.known_servers import api_server_addresses
from etcdmaint.kube.api_servers.refused_probe import mentions_refused_probe
from etcdmaint.kube.client import KubeApi
from etcdmaint.quantities import format_list
from etcdmaint.rollout.published_policy import can_compress, read_version
from etcdmaint.rollout.servers.routes import RouteChecker, read_gateway_records

FRAMES_UNREADABLE: Final = "FramesUnreadable"


async def servers_before_1_38(api: KubeApi, suspects: Collection[str] = ()) -> list[str]:
    """Return the addresses of the API servers that are older than 1.38. Raises KubeError.

    With `suspects`, only those are asked, and each counts as old unless it reports a later release. The address
    "" is that of the kubeconfig, for a cluster that publishes none.
    """
    old_addresses = []
    faults = []
    addresses = sorted(set(suspects or await api_server_addresses(api))) or [""]
    for address in addresses:
        server = api.for_server(address)
        try:
            version = read_version(await server.server_version())
        except KubeError as error:
            faults.append(error)
            version = None
        finally:
            await server.close()
        # The program reads frames, whichever release it emulates.
        is_new = version and can_compress(ApiServerStatus(version=version.version))
        if (version or suspects) and not is_new:
            old_addresses.append(address)
    if len(faults) == len(addresses) and not suspects:
        raise faults[0]
    return old_addresses


async def probe_routes(
    checker: RouteChecker, cluster: ClusterClient, names: Sequence[str]
) -> dict[str, GatewayRoutes]:
    """Find out how the API servers read each of these resources. Raises EtcdError and KubeError."""
    if await read_gateway_records(cluster, checker.prefix):
        await checker.refresh(cluster, names, compressed=names)
        return checker.routes
    # No gateway runs, so all resources are read directly. One probe suffices, and each would take seconds.
    unasked: dict[str, GatewayRoutes] = {}
    for index, name in enumerate(names):
        await checker.refresh(cluster, [name])
        routes = checker.routes[name]
        if not routes.is_resource_served:
            continue
        # A bypass was seen, or the API servers were asked and have not refused the probe. That answer stands
        # for all remaining resources.
        if routes.bypassing_addresses or (
            routes.api_servers and not mentions_refused_probe(routes.fault)
        ):
            return unasked | dict.fromkeys(names[index:], routes)
        unasked[name] = routes  # Its probe was refused, or not sent.
    return unasked


def route_faults_to_report(routes: Collection[GatewayRoutes]) -> list[str]:
    """Return the routes' faults, but only the bypasses of a gateway if there are any.

    Another fault can advise giving kubeadm the flags of the manifests, of which one is then wrong.
    """
    bypasses = [each.fault for each in routes if each.is_bypassed]
    return bypasses or [each.fault for each in routes if each.fault]


def readable_condition(
    routes: Mapping[str, GatewayRoutes], old: Collection[str]
) -> Condition | None:
    """Return the condition Readable for the resources with frames, or None if every API server can read them.

    `old` has the addresses of the API servers before 1.38.
    """
    unable = {
        name: set(each.bypassing_addresses).intersection(old) for name, each in routes.items()
    }
    if names := [name for name, servers in unable.items() if servers]:
        who = format_list(sorted(set[str]().union(*unable.values())))
        server = f"API server {who}" if who else "the API server"
        message = f"{server} cannot read the compressed {format_list(names)}"
        return Condition(False, FRAMES_UNREADABLE, message)
    for name, each in routes.items():
        # Some API server was seen neither to use a gateway nor to bypass it.
        has_unknown_route = each.through_gateways + len(each.bypassing_addresses) < max(
            each.api_servers, 1
        )
        if each.is_resource_served and has_unknown_route:
            message = f"etcd holds compressed {name}, and {each.fault}"
            return Condition(None, "ApiServerUnknown", message)
    return None
