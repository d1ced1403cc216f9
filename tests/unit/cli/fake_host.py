"""A control-plane host with real files. Its kubelet, the API servers and etcd are fakes."""

from dataclasses import replace

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.compression.policy import file_hash
from etcdmaint.host.api_server_manifest import FILE_FLAG, dump
from etcdmaint.host.compression_install import compression_file_path
from etcdmaint.kube.client import NotFound
from etcdmaint.kube.resources import LEASES
from etcdmaint.rollout.servers.fleet import ApiServerSet, LoadedPolicy, ObservedApiServer
from tests.unit.cli.fake_operator import CLUSTER
from tests.unit.cli.fake_plane import FakePlane
from tests.unit.compression.policies import SPEC

ADDRESS, VERSION = "192.0.2.1:6443", {"gitVersion": "v1.38.0"}
COMMAND = ["kube-apiserver", "--advertise-address=192.0.2.1"]
MANIFEST = dump({"metadata": {"name": "a"}, "spec": {"containers": [{"command": COMMAND}]}})


class Host(FakePlane):
    """Its API server restarts when the manifest changes. With a policy, it becomes `broken` if that is set."""

    def __init__(self, etcdmaint, monkeypatch, folder):
        super().__init__(etcdmaint, monkeypatch)
        self.path = folder / "manifests" / "kube-apiserver.yaml"
        self.path.parent.mkdir()
        self.path.write_text(MANIFEST)
        self.file, self.spec = compression_file_path(self.path), SPEC
        self.server = ObservedApiServer(ADDRESS, VERSION, LoadedPolicy("", "0"))
        self.other = replace(self.server, address="192.0.2.2:6443")
        self.lease, self.migrations, self.broken = None, [], None
        self._running = self.path.read_text()

    def install(self, *flags):
        self.loop.now += 1
        return self.run("compression", "install", f"--manifest={self.path}", "--timeout=3s", *flags)

    def change(self, which, **fields):
        setattr(self, which, replace(getattr(self, which), **fields))

    def is_untouched(self):
        return self.path.read_text().startswith(MANIFEST) and not self.file.exists()

    @property
    def holder(self):
        return self.lease["spec"].get("holderIdentity")

    def take_lease(self):
        """Another host holds it for an hour."""
        now = self.server_now().isoformat()
        spec = {"holderIdentity": "another", "leaseDurationSeconds": 3600, "renewTime": now}
        self.lease = {"metadata": {"name": "lease", "resourceVersion": "9"}, "spec": spec}

    def for_server(self, address):
        if self.path.read_text() != self._running:
            self._running = self.path.read_text()
            self._restart()
        self.fleet = ApiServerSet((self.other, self.server), self.fleet.incomplete_reason)
        return super().for_server(address)

    async def list(self, resource, namespace="", *, labels="", **_):
        if resource == COMPRESSIONS:
            return [
                {"metadata": {"creationTimestamp": ""}, "spec": self.spec | {"clusterRef": CLUSTER}}
            ]
        if resource.kind == "StorageVersionMigration":
            return [] if labels else self.migrations
        self.fleet = ApiServerSet((self.other, self.server), self.fleet.incomplete_reason)
        return await super().list(resource, namespace)

    async def get(self, resource, namespace, name, **_):
        if resource != LEASES:
            return await super().get(resource, namespace, name)
        if self.lease is None:
            raise NotFound(name)
        return self.lease

    def create(self, what, *arguments, **options):
        """A test creates any object by its path, and the command a Lease."""
        return (self.replace if what == LEASES else super().create)(what, *arguments, **options)

    async def replace(self, _resource, _namespace, lease, **_):
        self.lease = lease
        return lease

    def _restart(self):
        digest = file_hash(self.file.read_bytes()) if FILE_FLAG in self._running else ""
        self.loop.now += 1
        loaded = LoadedPolicy(digest, str(self.loop.now))
        self.server = (digest and self.broken) or ObservedApiServer(ADDRESS, VERSION, loaded)
