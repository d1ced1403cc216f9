"""Runs whole commands against a fake API server and a fake etcd, on the virtual clock. Nothing is dialled.

The guards of a command are tested here, because each needs a change at an exact moment. tests/cluster runs
the same commands against real servers.

A fake reads the state that a call depends on before it awaits anything, and does not rely on a watch
staying open.
"""

import json
from contextlib import nullcontext
from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import click

from etcdmaint.api.names import Resource
from etcdmaint.cli.compression import gateway_flags
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.client import MemberClient
from etcdmaint.keyspace import Keyspace, Location
from etcdmaint.kube.client import Conflict, NotFound
from etcdmaint.rollout.servers import api_server
from etcdmaint.storage.scan import Scanner
from tests.unit.cli.fake_servers import FakeServer, objects_of, servers
from tests.unit.cli.virtual_time import virtual_loop
from tests.unit.clock import START
from tests.unit.storage.fake_etcd import FakeEtcd

SERVED = {
    each.plural: each
    for each in (
        Resource("", "v1", "configmaps", "ConfigMap"),
        Resource("", "v1", "events", "Event"),
        Resource("", "v1", "namespaces", "Namespace", namespaced=False),
        Resource("", "v1", "persistentvolumes", "PersistentVolume", namespaced=False),
        Resource("", "v1", "pods", "Pod"),
        Resource("", "v1", "replicationcontrollers", "ReplicationController"),
        Resource("batch", "v1", "jobs", "Job"),
    )
}
_NOWHERE = Path("/nonexistent")
ENCRYPTED = b"k8s:enc:aesgcm:v1:k:"


def key_of(path):
    """`path` is PLURAL/NAMESPACE/NAME."""
    plural, namespace, name = path.split("/")
    return Keyspace().key(Location(SERVED[plural].group, plural, namespace, name))


def in_all_namespaces(words):
    """Return the words of a purge, with -A unless they name a namespace."""
    has_one = any(each.startswith(("-n", "--namespace")) for each in words)
    return list(words) if has_one else [*words, "-A"]


def rates_of_exact_scans(monkeypatch):
    """Return a set that gets the rate of each scan at a fixed revision. A compaction makes those."""
    rates = set()
    feed = Scanner.feed

    async def note_rate(scanner, progress, take, *, exact=False):
        if exact:
            rates.add(scanner._rate)
        await feed(scanner, progress, take, exact=exact)

    monkeypatch.setattr(Scanner, "feed", note_rate)
    return rates


class _Access:
    def __init__(self, server=""):
        self.server, self.address, self.for_server = (
            server,
            server.removeprefix("https://"),
            _Access,
        )


class FakePlane:
    """The API server, its `etcd`, and the person who answers questions. Finalizers are removed at once.

    The API servers say of themselves what `fleet` has.
    """

    def __init__(self, etcdmaint, monkeypatch):
        self.loop, self._etcdmaint = virtual_loop(monkeypatch), etcdmaint
        self.etcd, self.fleet = FakeEtcd(self.loop.time), servers()
        self.objects, self.deleted = {}, []
        self.agrees, self.questions = True, 0
        self.while_asking = lambda: None
        self.before_delete = lambda path: None
        self.create("namespaces//kube-system")
        monkeypatch.setattr(ConnectionOptions, "open", self._open)
        monkeypatch.setattr(KubernetesOptions, "api", lambda *_: nullcontext(self))
        monkeypatch.setattr(KubernetesOptions, "access", AsyncMock(return_value=_Access()))
        monkeypatch.setattr(
            api_server, "KubeApi", lambda access, **_: self.for_server(access.address)
        )
        monkeypatch.setattr(MemberClient, "put", FakeEtcd.put)
        monkeypatch.setattr(click, "confirm", self._confirm)
        # The host has no static Pods.
        monkeypatch.setenv("ETCDMAINT_APISERVER_MANIFEST", str(_NOWHERE / "kube-apiserver.yaml"))
        monkeypatch.setattr(gateway_flags, "MANIFESTS", _NOWHERE)

    def run(self, *arguments):
        return self._etcdmaint(*arguments, "--endpoints=http://etcd.invalid:2379")

    def create(self, path, *, size=0, encrypted=False, data=None, **metadata):
        """Create an object, or write it again."""
        plural, _, name = path.split("/")
        metadata |= {"name": name, "uid": name}
        obj = {"apiVersion": "v1", "kind": SERVED[plural].kind, "metadata": metadata}
        obj |= {"data": data} if data else {}
        value = (
            ENCRYPTED + bytes(size + 8)
            if encrypted
            else json.dumps(obj | {"text": "x" * size}).encode()
        )
        self.etcd.write(key_of(path), value)
        metadata["resourceVersion"] = str(self.etcd.revision)
        self.objects[path] = obj

    def become_another_cluster(self):
        """The kubeconfig leads to a cluster whose objects have the same names."""
        for obj in self.objects.values():
            obj["metadata"] |= {"uid": "another", "resourceVersion": "999"}

    async def _open(self):
        return self.etcd

    def _confirm(self, *_, **__):
        self.questions += 1
        self.while_asking()
        return self.agrees

    def server_now(self):
        return START + timedelta(seconds=self.loop.now)

    async def get_json(self, path, _accept=""):
        if "?" in path:
            resource = SERVED[path.partition("?")[0].rpartition("/")[2]]
            prefix = Keyspace().prefix(resource.group, resource.plural)
            return {"metadata": {}, "items": [k for k in self.etcd.entries if k.startswith(prefix)]}
        if "/namespaces/" in path:
            *_, namespace, plural, name = path.split("/")
            return await self.get(SERVED[plural], namespace, name)
        resources = [
            {
                "name": each.plural,
                "kind": each.kind,
                "namespaced": each.namespaced,
                "verbs": ["list"],
            }
            for each in SERVED.values()
        ]
        return {"preferredVersion": {"version": "v1"}, "versions": [], "resources": resources}

    async def get(self, resource, namespace, name):
        if (obj := self.objects.get(f"{resource.plural}/{namespace}/{name}")) is None:
            raise NotFound(name)
        return obj

    async def list(self, resource, _namespace="", **_):
        return objects_of(self.fleet, self.server_now()).get(resource.plural, [])

    def for_server(self, address):
        (server,) = (each for each in self.fleet.servers if each.address == address)
        return FakeServer(server, self)

    async def delete(self, ref, *, resource_version="", **_):
        path = f"{ref.resource.plural}/{ref.namespace}/{ref.name}"
        self.before_delete(path)
        metadata = (await self.get(ref.resource, ref.namespace, ref.name))["metadata"]
        if resource_version not in ("", metadata["resourceVersion"]):
            raise Conflict(path)
        if ref.resource.plural == "pods" or metadata.get("finalizers"):
            self.etcd.write(key_of(path), self.etcd.value(key_of(path)))
        self.etcd.write(key_of(path), None)
        del self.objects[path]
        self.deleted.append(ref.name)
        return {"kind": "Status"}
