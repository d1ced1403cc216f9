"""Finds the running API servers that cannot read frames, for the operator and for `diagnose`.

From Kubernetes 1.38 on, each reads them. An older one needs a gateway in its way to that resource.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from etcdmaint.api.compression import ApiServerStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.kube.api_servers import Routes, api_server_addresses
from etcdmaint.kube.client import KubeApi, KubeError
from etcdmaint.quantities import format_list
from etcdmaint.rollout.policy import can_compress, read_version

UNREADABLE: Final = "FramesUnreadable"
MOST_PROBED: Final = 3
"""Resources, where no gateway runs. The result is the same for all, and each takes seconds."""


async def old_servers(api: KubeApi) -> list[str]:
    """Return the addresses at which a release before 1.38 answers, as `Routes` has them. Raises KubeError."""
    found = []
    for address in sorted(set(await api_server_addresses(api))) or [""]:
        server = api.at(address)
        try:
            told = read_version(await server.server_version())
        except KubeError:
            continue
        finally:
            await server.close()
        # The program reads frames, whichever release it emulates.
        if told and not can_compress(ApiServerStatus(version=told.version)):
            found.append(address)
    return found


def readable(routes: Mapping[str, Routes], old: Collection[str]) -> Condition | None:
    """Judge the routes of resources that hold frames. None if every API server can read them."""
    blind = {name: set(each.direct).intersection(old) for name, each in routes.items()}
    if names := [name for name, servers in blind.items() if servers]:
        who = format_list(sorted(set[str]().union(*blind.values())))
        server = f"API server {who}" if who else "the API server"
        message = f"{server} cannot read the compressed {format_list(names)}"
        return Condition(False, UNREADABLE, message)
    for name, each in routes.items():
        if each.served and each.through_gateways + len(each.direct) < max(each.api_servers, 1):
            message = f"etcd holds compressed {name}, and {each.fault}"
            return Condition(None, "ApiServerUnknown", message)
    return None
