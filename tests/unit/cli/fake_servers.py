"""Fake API servers. A test describes them as a Fleet, and they answer so that the product finds just that."""

from etcdmaint.kube.client import Unavailable
from etcdmaint.rollout.servers.fleet import ApiServerSet, LoadedPolicy, ObservedApiServer
from tests.unit.handlers.compression.world import V1_38

_METRIC = "apiserver_storage_compression_"


def servers(file="", version=V1_38, framed=(), missing="", host="a.invalid"):
    """One API server. With `missing`, one more has an identity Lease and no address."""
    loaded = LoadedPolicy(file, resources_seen_compressed=frozenset(framed))
    return ApiServerSet((ObservedApiServer(f"{host}:6443", version, loaded),), missing)


def objects_of(fleet, now):
    """The objects that tell which API servers exist, by plural."""
    addresses = [each.address.split(":") for each in fleet.servers]
    hosts = [host for host, _ in addresses] + [fleet.incomplete_reason] * bool(
        fleet.incomplete_reason
    )
    renewed = {"renewTime": now.isoformat()}
    return {
        "leases": [{"metadata": {"name": host}, "spec": renewed} for host in hosts],
        "endpointslices": [
            {"metadata": {}, "ports": [{"port": int(port)}], "endpoints": [{"addresses": [host]}]}
            for host, port in addresses
        ],
        "pods": [_pod(each) for each in fleet.pods],
    }


def _pod(pod):
    command = ["kube-apiserver", *map("=".join, pod.flags.items())]
    return {"metadata": {"name": pod.name}, "spec": {"containers": [{"command": command}]}}


class FakeServer:
    """Stands for the client of one API server. All have the objects of `api`."""

    def __init__(self, server, api):
        self._server, self.get, self.list, self.get_json = server, api.get, api.list, api.get_json
        self.server_now = api.server_now

    async def server_version(self):
        return self._server.version

    async def get_text(self, _path):
        if (loaded := self._server.loaded_policy) is None:
            raise Unavailable(self._server.fault)
        lines = [f"process_start_time_seconds {loaded.process_start_time}"] * bool(
            loaded.process_start_time
        )
        lines += [f'{_METRIC}last_config_info{{hash="{loaded.hash}"}} 1'] * bool(loaded.hash)
        for name in loaded.resources_seen_compressed:
            lines.append(f'{_METRIC}operations_total{{outcome="deflate",resource="{name}"}} 1')
        return "\n".join(lines)

    async def close(self):
        pass
