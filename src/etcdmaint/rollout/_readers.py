"""Finds the running API servers that cannot read frames, for the operator and for `diagnose`.

From Kubernetes 1.38 on, each reads them. An older one needs a gateway in its way to that resource.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from etcdmaint.api.compression import ApiServerStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.kube._refused_probe import has_refusal
from etcdmaint.kube.api_servers import Routes, api_server_addresses
from etcdmaint.kube.client import KubeApi, KubeError
from etcdmaint.quantities import format_list
from etcdmaint.rollout.policy import can_compress, read_version
from etcdmaint.rollout.routes import RouteChecker, read_records

UNREADABLE: Final = "FramesUnreadable"


async def old_servers(api: KubeApi, suspects: Collection[str] = ()) -> list[str]:
    """Return the addresses at which a release before 1.38 answers, as `Routes` has them. Raises KubeError.

    With `suspects`, only those are asked, and each counts as old unless it tells a later release.
    """
    found, faults = [], []
    addresses = sorted(set(suspects or await api_server_addresses(api))) or [""]
    for address in addresses:
        server = api.at(address)
        try:
            told = read_version(await server.server_version())
        except KubeError as error:
            faults.append(error)
            told = None
        finally:
            await server.close()
        # The program reads frames, whichever release it emulates.
        is_new = told and can_compress(ApiServerStatus(version=told.version))
        if (told or suspects) and not is_new:
            found.append(address)
    if len(faults) == len(addresses) and not suspects:
        raise faults[0]
    return found


async def probe_routes(
    checker: RouteChecker, cluster: ClusterClient, names: Sequence[str]
) -> dict[str, Routes]:
    """Return the routes of resources that hold frames. Raises EtcdError and KubeError."""
    if await read_records(cluster, checker.prefix):
        await checker.refresh(cluster, names, compressed=names)
        return checker.routes
    # Without a gateway, one resource tells of all. Each would take seconds.
    unasked: dict[str, Routes] = {}
    for at, name in enumerate(names):
        await checker.refresh(cluster, [name])
        found = checker.routes[name]
        if not found.served:
            continue
        if found.direct or (found.api_servers and not has_refusal(found.fault)):
            return unasked | dict.fromkeys(names[at:], found)
        unasked[name] = found  # Its probe was refused, or not sent.
    return unasked


def faults_of(routes: Collection[Routes]) -> list[str]:
    """Say what the routes lack, and only the bypasses if there are any.

    Another fault can advise giving kubeadm the flags of the manifests, of which one is then wrong.
    """
    bypasses = [each.fault for each in routes if each.bypassed]
    return bypasses or [each.fault for each in routes if each.fault]


def readable_condition(routes: Mapping[str, Routes], old: Collection[str]) -> Condition | None:
    """Judge the routes of resources that hold frames. None if every API server can read them now."""
    blind = {name: set(each.direct).intersection(old) for name, each in routes.items()}
    if names := [name for name, servers in blind.items() if servers]:
        who = format_list(sorted(set[str]().union(*blind.values())))
        server = f"API server {who}" if who else "the API server"
        message = f"{server} cannot read the compressed {format_list(names)}"
        return Condition(False, UNREADABLE, message)
    for name, each in routes.items():
        unseen = each.through_gateways + len(each.direct) < max(each.api_servers, 1)
        if each.served and unseen:
            message = f"etcd holds compressed {name}, and {each.fault}"
            return Condition(None, "ApiServerUnknown", message)
    return None
