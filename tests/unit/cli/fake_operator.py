"""Adds a StorageCompressionConfiguration to the fake control plane. A test lists what its operator reports."""

from contextlib import nullcontext

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.compression.frame import decode, encode
from etcdmaint.kube.client import Forbidden
from etcdmaint.rollout.by_command import control_plane
from tests.unit.cli.fake_plane import SERVED, FakePlane, key_of
from tests.unit.cli.fake_servers import servers
from tests.unit.handlers.compression.world import V1_38, Api
from tests.unit.kube.fakes import merged

CLUSTER = {"kind": "EtcdConnection", "name": "kube-etcd"}
COMPLETE = {"phase": "Complete"}
_KEY = COMPRESSIONS.plural, "kube-system", "kube-etcd"


def deflate(*resources, **more):
    return {"resources": list(resources), "algorithm": "Deflate", **more}


def report(reason, message="", **status):
    condition = {"type": "Converged", "status": str(reason == "Converged"), "reason": reason}
    return {"status": {"conditions": [condition | {"message": message}], **status}}


class FakeOperator(Api):
    """Each read of the object takes the next of `reports`: a status.migration, or a patch of the object.

    `story` has the reported phases, and what the command has done between them. Admission denies the keys
    in `denied`, and adds a label to those in `mutated`. A write turns a bare value into a frame, and back.
    With `restarts`, the API server has loaded the policy by the time that the migration is complete.
    """

    def __init__(self, etcdmaint, monkeypatch):
        super().__init__()
        self.plane = FakePlane(etcdmaint, monkeypatch)
        self.etcd, self.run, self.get_json = self.plane.etcd, self.plane.run, self.plane.get_json
        self.for_server, self.server_now = self.plane.for_server, self.plane.server_now
        self.version, self.defrag_phase, self.restarts = V1_38, "Complete", True
        self.reports, self.story, self.denied, self.mutated = [COMPLETE], [], set(), set()
        self.defrag_conditions = []
        self.denials = 0
        self.on_report = lambda: None
        self.etcd.on_compaction = lambda: self.story.append("compact")
        monkeypatch.setattr(KubernetesOptions, "api", lambda *_: nullcontext(self))

    def configure(self, *entries, name="kube-etcd", created="2026-01-01T00:00:00Z", **spec):
        metadata = {"namespace": "kube-system", "name": name, "creationTimestamp": created}
        spec = {"clusterRef": CLUSTER, "resources": list(entries), **spec}
        return self.put(COMPRESSIONS, {"metadata": metadata | {"generation": 1}, "spec": spec})

    @property
    def spec(self):
        return self.objects[_KEY]["spec"]

    async def get(self, resource, namespace, name):
        if resource.plural in SERVED:
            if entry := self._stored(resource, namespace, name):
                return {"metadata": {"name": name, "resourceVersion": str(entry.mod_revision)}}
            return await self.plane.get(resource, namespace, name)
        if resource == ETCD_DEFRAGS:
            if self.defrag_conditions:
                ready = {"type": "Ready", "status": "False", **self.defrag_conditions.pop(0)}
                return {"status": {"phase": "Running", "conditions": [ready]}}
            return {"status": {"phase": self.defrag_phase}}
        assert self.reports, "the command waits for ever"
        report = self.reports.pop(0)
        self.story.append(report.get("phase", "report"))
        self.on_report()
        file = control_plane.render_policy_file(self.spec).hash
        if report == COMPLETE and self.restarts:
            self.plane.fleet = servers(file)
        status = {"observedGeneration": 1, "migration": {"hash": file}}
        patch = {"status": {"migration": report}} if "phase" in report else report
        return merged(await super().get(resource, namespace, name) | {"status": status}, patch)

    async def create(self, resource, namespace, body):
        if resource == ETCD_DEFRAGS:
            self.story.append("defragment")
            if self.defrag_phase == "Complete":
                self.etcd.file = self.etcd.in_use
            return {"metadata": {"namespace": namespace, "name": "run"}}
        self.writes.append(("create", body["metadata"]["name"], body))
        return self.configure(**body["spec"])

    async def list(self, resource, namespace="", **options):
        shared = await self.plane.list(resource)
        return shared or await super().list(resource, namespace, **options)

    async def merge(self, ref, change, *, dry_run=False):
        if ref.resource.plural in SERVED:
            return await self._write(ref, dry_run)
        self.story += change["metadata"]["annotations"].values()
        return self.put(COMPRESSIONS, merged(self.objects[_KEY], change))

    def _stored(self, resource, namespace, name):
        return namespace and self.etcd.entries.get(key_of(f"{resource.plural}/{namespace}/{name}"))

    async def _write(self, ref, dry_run):
        key, value, *_ = self._stored(ref.resource, ref.namespace, ref.name)
        if key in self.denied:
            self.denials += 1
            raise Forbidden("denied")
        if not dry_run:
            self.story.append("write")
            self.etcd.write(key, encode(value) if value[0] else decode(value))
        obj = await self.get(ref.resource, ref.namespace, ref.name)
        return merged(obj, {"metadata": {"labels": {"a": "b"}}}) if key in self.mutated else obj
