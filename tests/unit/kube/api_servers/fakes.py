"""Fake API servers over the same objects, with or without a gateway."""

from collections import Counter
from collections.abc import Iterator, Mapping
from datetime import timedelta
from typing import Any, cast

from etcdmaint.api.names import Resource
from etcdmaint.keyspace import Keyspace, Location
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes, check_routes
from etcdmaint.kube.api_servers.known_servers import known_servers
from etcdmaint.kube.client import Forbidden, KubeApi, NotFound, Unavailable, format_micro_time
from etcdmaint.kube.resources import LEASES, PODS
from tests.unit.kube.fakes import FakeApi

ENDPOINT_SLICES = Resource("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
GATEWAY = "https://127.0.0.1:2389"
DOCUMENTS: Mapping[str, Any] = {
    "/api/v1": {
        "resources": [
            {"name": "configmaps", "kind": "ConfigMap", "namespaced": True, "verbs": ["list"]},
            {"name": "nodes", "kind": "Node", "namespaced": False, "verbs": ["list"]},
            {"name": "bindings", "kind": "Binding", "namespaced": True, "verbs": ["create"]},
        ]
    },
    "/apis/example.com": {
        "preferredVersion": {"version": "v2"},
        "versions": [{"version": "v2"}, {"version": "v1"}],
    },
    "/apis/example.com/v2": {"resources": []},
    "/apis/example.com/v1": {
        "resources": [{"name": "widgets", "kind": "Widget", "namespaced": True, "verbs": ["list"]}]
    },
}


class ApiServers(FakeApi):
    """API servers over the same objects, by host: whether a gateway sees the next question of each.

    The one at "" is the one that the client knows. Who has no row does not answer. The Service `kubernetes`
    leads to the hosts in `published`, and those in `leased` have an identity Lease.
    """

    def __init__(
        self, through: Mapping[str, Iterator[bool]], published: str = "a", leased: str = "a"
    ) -> None:
        super().__init__()
        self.through = {f"{host}:6443" if host else "": seen for host, seen in through.items()}
        self.probes = Counter[str]()
        self.may_get = True
        obj = {
            "metadata": {"name": "kubernetes", "namespace": "default"},
            "ports": [{"port": 6443}],
            "endpoints": [{"addresses": [host]} for host in published],
        }
        self.put(ENDPOINT_SLICES, obj)
        self.lease(*leased)

    def lease(self, *hosts: str, age: timedelta = timedelta()) -> None:
        """Their identity Leases, renewed so long ago."""
        for host in hosts:
            labels = {"kubernetes.io/hostname": host}
            metadata = {"name": f"apiserver-{host}", "namespace": "kube-system", "labels": labels}
            renewed = format_micro_time(self.server_now() - age)
            self.put(LEASES, {"metadata": metadata, "spec": {"renewTime": renewed}})

    async def get_json(self, path: str) -> Any:
        if path not in DOCUMENTS:
            raise NotFound(path)
        return DOCUMENTS[path]

    def for_server(self, address: str) -> One:
        return One(self, address)

    async def count(self, key: str) -> int:
        """What all gateways have seen."""
        return self.probes[key]

    async def check(self, plural: str = "configmaps", group: str = "") -> GatewayRoutes:
        """What is found out about a resource."""
        prefix = Keyspace().prefix(group, plural)
        api = cast("KubeApi", self)
        return await check_routes(api, group, plural, prefix, self.count, await known_servers(api))


class One:
    """One of them, as a client of its own."""

    def __init__(self, servers: ApiServers, address: str) -> None:
        self._servers, self._address = servers, address

    async def get(self, resource: Resource, namespace: str, name: str) -> None:
        if self._address not in self._servers.through:
            raise Unavailable("away")
        if not self._servers.may_get:
            raise Forbidden("no")
        if next(self._servers.through[self._address]):
            where = namespace if resource.namespaced else ""
            key = Keyspace().key(Location(resource.group, resource.plural, where, name))
            self._servers.probes[key.decode()] += 1
        raise NotFound(name)

    async def server_version(self) -> Any:
        return {"minor": "37"}

    async def close(self) -> None:
        pass


def put_pod(api, host, *flags):
    container = {"command": ["kube-apiserver", f"--advertise-address={host}", *flags]}
    metadata = {"name": f"kube-apiserver-{host}", "namespace": "kube-system"}
    api.put(PODS, {"metadata": metadata, "spec": {"containers": [container]}})


def entry(name, value):
    return f'  - {{name: {name}, value: "{value}"}}\n'
