"""Adds a StorageCompressionConfiguration to the fake control plane. A test lists what its operator reports."""

from contextlib import nullcontext

from etcdmaint.api.compression import COMPRESSIONS
from etcdmaint.api.defrag import ETCD_DEFRAGS
from etcdmaint.cli.commands import gateway_enable
from etcdmaint.cli.compression import migration, plan
from etcdmaint.cli.compression.object_writer import ObjectWriter
from etcdmaint.cli.options import Kubernetes
from etcdmaint.compression.frame import decode, encode
from etcdmaint.rollout import fleet
from tests.unit.cli.fake_plane import SERVED, FakePlane
from tests.unit.handlers.compression.world import V1_38, Api
from tests.unit.kube.fakes import merged

CLUSTER = {"kind": "EtcdConnection", "name": "kube-etcd"}
COMPLETE = {"phase": "Complete"}
_KEY = COMPRESSIONS.plural, "kube-system", "kube-etcd"


def deflate(*resources, **more):
    return {"resources": list(resources), "algorithm": "Deflate", **more}


def servers(file="", version=V1_38, framed=(), missing=""):
    loaded = fleet.LoadedPolicy(file, framed=frozenset(framed))
    return fleet.Fleet((fleet.FleetServer("a.invalid:6443", version, loaded),), missing)


class FakeOperator(Api):
    """Each read of the object takes the next of `reports`: a status.migration, or a patch of the object.

    `story` has the reported phases, and what the command has done between them. Admission denies the keys
    in `denied`.
    """

    def __init__(self, etcdmaint, monkeypatch):
        super().__init__()
        self.plane = FakePlane(etcdmaint, monkeypatch)
        self.etcd, self.run, self.document = self.plane.etcd, self.plane.run, self.plane.document
        self.fleet, self.version, self.defrag_phase = servers(), V1_38, "Complete"
        self.reports, self.story, self.denied = [COMPLETE], [], set()
        monkeypatch.setattr(Kubernetes, "api", lambda *_: nullcontext(self))
        monkeypatch.setattr(ObjectWriter, "write", lambda writer, each: self._rewrite(writer, each))
        monkeypatch.setattr(plan, "_keys_of_host", lambda _: None)
        monkeypatch.setattr(gateway_enable, "print_flags", lambda *_: None)
        monkeypatch.setattr(migration, "COMMIT_SECONDS", 0)
        monkeypatch.setattr("etcdmaint.cli.compression.object._POLL_SECONDS", 0)
        for module in (plan, fleet):
            monkeypatch.setattr(module, "read_fleet", self._read_fleet)
        for module in (migration, gateway_enable):
            monkeypatch.setattr(module, "compact_until_now", self._compact)

    def configure(self, *entries, name="kube-etcd", created="2026-01-01T00:00:00Z", **spec):
        metadata = {"namespace": "kube-system", "name": name, "creationTimestamp": created}
        spec = {"clusterRef": CLUSTER, "resources": list(entries), **spec}
        return self.put(COMPRESSIONS, {"metadata": metadata | {"generation": 1}, "spec": spec})

    @property
    def spec(self):
        return self.objects[_KEY]["spec"]

    async def get(self, resource, namespace, name):
        if resource.plural in SERVED:
            return await self.plane.get(resource, namespace, name)
        if resource == ETCD_DEFRAGS:
            return {"status": {"phase": self.defrag_phase}}
        assert self.reports, "the command waits for ever"
        report = self.reports.pop(0)
        self.story.append(report.get("phase", "report"))
        status = {"observedGeneration": 1, "migration": {"hash": plan.file_of(self.spec).hash}}
        patch = {"status": {"migration": report}} if "phase" in report else report
        return merged(await super().get(resource, namespace, name) | {"status": status}, patch)

    async def create(self, resource, namespace, body):
        if resource == ETCD_DEFRAGS:
            self.story.append("defragment")
            return {"metadata": {"namespace": namespace, "name": "run"}}
        self.writes.append(("create", body["metadata"]["name"], body))
        return self.configure(**body["spec"])

    async def merge(self, ref, change):
        self.story += change["metadata"]["annotations"].values()
        self.put(COMPRESSIONS, merged(self.objects[_KEY], change))

    async def _read_fleet(self, _api):
        return self.fleet

    async def _compact(self, connection, seconds):
        self.story.append("compact")
        await self.etcd.compact_until_now(connection, seconds)

    async def _rewrite(self, writer, values):
        self.story.append("write")
        for key in (each.key for each in values):
            if key in self.denied:
                writer.left.reasons[key] = "denied"
            else:
                value = self.etcd.value(key)
                self.etcd.write(key, encode(value) if value[0] else decode(value))
