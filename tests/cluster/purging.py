"""A control plane with the garbage collector and encrypted Secrets, which one flood after the other fills.

No other controller runs. The tests write what those would, and `Site.settle` fakes their finalizers.
"""

import base64
import json
import re
from contextlib import contextmanager, suppress
from functools import partial
from itertools import count

import pytest

from etcdmaint.api.names import Resource
from etcdmaint.etcd.types import prefix_end
from etcdmaint.keyspace import Keyspace
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import GatewayError
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.unit.diagnosis import owner_trees
from tests.unit.diagnosis.owner_trees import AT, api_version, status_of

KINDS = owner_trees.KINDS | {
    kind: Resource(group, version, f"{kind.lower()}s", kind)
    for group, version, kind in (
        ("acme.cert-manager.io", "v1", "Order"),
        ("cert-manager.io", "v1", "Certificate"),
        ("cert-manager.io", "v1", "CertificateRequest"),
        ("grafana.integreatly.org", "v1beta1", "Grafana"),
        ("kyverno.io", "v2", "AdmissionReport"),
        ("openreports.io", "v1alpha1", "Report"),
        ("reports.kyverno.io", "v1", "EphemeralReport"),
        ("wgpolicyk8s.io", "v1alpha2", "PolicyReport"),
    )
}
LARGE = 160_000
"""The padding with which a dozen objects stand for a flood."""

_QUOTA = 256 << 20
_METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
_CONTAINERS = {"containers": [{"name": "main", "image": "none"}]}
_JOB = {"template": {"spec": _CONTAINERS | {"restartPolicy": "Never"}}}
_WORKLOAD = {
    "selector": {"matchLabels": {"app": "web"}},
    "template": {"metadata": {"labels": {"app": "web"}}, "spec": _CONTAINERS},
}
_SPECS = {
    "Pod": _CONTAINERS,
    "Job": _JOB,
    "CronJob": {"schedule": "* * * * *", "jobTemplate": {"spec": _JOB}},
    "Deployment": _WORKLOAD,
    "ReplicaSet": _WORKLOAD,
    "PersistentVolumeClaim": {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    },
    "Workflow": {"entrypoint": "main", "templates": [{"name": "main"}]},
    "PipelineRun": {"pipelineRef": {"resolver": "git"}},
    "TaskRun": {"taskRef": {"resolver": "git"}},
}


def _has_status_subresource(kind):
    return not re.search("Workflow|Report|Backup", kind)


def _definition(resource):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": resource.version, "served": True, "storage": True, "schema": schema}
    version["subresources"] = {"status": {}} if _has_status_subresource(resource.kind) else {}
    names = {"plural": resource.plural, "kind": resource.kind}
    return {
        "metadata": {"name": f"{resource.plural}.{resource.group}"},
        "spec": {
            "group": resource.group,
            "scope": "Namespaced",
            "names": names,
            "versions": [version],
        },
    }


def _url(kind, namespace):
    resource = KINDS[kind]
    root = "apis" if resource.group else "api"
    return f"/{root}/{api_version(resource)}/namespaces/{namespace}/{resource.plural}"


def path_of(obj):
    metadata = obj["metadata"]
    return f"{KINDS[obj['kind']].plural}/{metadata['namespace']}/{metadata['name']}"


def reference(owner):
    names = {each: owner["metadata"][each] for each in ("name", "uid")}
    return {"apiVersion": owner["apiVersion"], "kind": owner["kind"], **names}


def _steps_in(diagnosed):
    return [step for each in diagnosed.findings for step in each["steps"]]


@contextmanager
def started(folder):
    """Yield a `Site`."""
    key = {"name": "first", "secret": base64.b64encode(bytes(range(32))).decode()}
    rule = {
        "resources": ["secrets", "vaults.example.com"],
        "providers": [{"aescbc": {"keys": [key]}}],
    }
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
    (keys := folder / "encryption.json").write_text(json.dumps(head | {"resources": [rule]}))
    # With these notifications, most watches outlast a compaction and a restart.
    flags = ["--watch-progress-notify-interval=300ms"]
    with (
        EtcdCluster(
            folder / "etcd",
            size=1,
            quota_backend_bytes=_QUOTA,
            extra_arguments=flags,
            heartbeat_ms=20,
            election_ms=200,
        ) as etcd,
        ControlPlane(
            folder, etcd=etcd, controllers=True, encryption_config=keys, compaction_interval="0"
        ) as plane,
    ):
        # A collector that already runs takes half a minute to find new kinds.
        collector = plane._controllers
        collector.kill()
        definitions = [_definition(each) for each in KINDS.values() if "." in each.group]
        for each in definitions:
            plane.api.request(
                "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", each
            )
        for each in definitions:
            plane.wait_established(each["metadata"]["name"])
        collector.arguments += ["--kube-api-qps=500", "--kube-api-burst=500"]
        collector.start()
        yield Site(plane, keys)


class Site:
    """`keys` is the EncryptionConfiguration. Objects go into the `namespace`, unless they name another."""

    def __init__(self, plane, keys):
        self.plane, self.keys, self.namespace = plane, keys, ""
        self._member, self._numbers, self._used = plane.etcd.members[0], count(), set()

    def begin(self):
        """Remove the last test's objects, and begin a namespace with an encrypted Secret."""
        self.make_room()
        while self._used:
            prefix = self._prefix(*self._used.pop())
            self._member.gateway.delete(prefix, prefix_end(prefix))
        self.namespace = self.new_namespace()
        self.create("Secret", "login", "kubectl-create", {"stringData": {"word": "sesame"}})
        stored = self._member.gateway.get_value(self._prefix("Secret", self.namespace) + b"login")
        assert stored.startswith(b"k8s:enc:")

    def _prefix(self, kind, namespace):
        return Keyspace().prefix(KINDS[kind].group, KINDS[kind].plural) + f"{namespace}/".encode()

    def new_namespace(self):
        self.plane.api.create_namespace(name := f"team-{next(self._numbers)}")
        return name

    def create(self, kind, name, manager, body=(), *, below=None, padding=0, **metadata):
        """A name that ends with a dash is a generateName. `below` is its controller."""
        metadata["generateName" if name.endswith("-") else "name"] = name
        if below:
            marks = {"controller": True, "blockOwnerDeletion": True}
            metadata["ownerReferences"] = [reference(below) | marks]
        if padding:
            added = {"padding": "x" * padding, "spare": ""}
            metadata["annotations"] = metadata.get("annotations", {}) | added
        obj = {"apiVersion": api_version(KINDS[kind]), "kind": kind, "metadata": metadata}
        if kind in _SPECS:
            obj["spec"] = _SPECS[kind]
        self._used.add(place := (kind, metadata.get("namespace", self.namespace)))
        return self.plane.api.request(
            "POST", f"{_url(*place)}?fieldManager={manager}", obj | dict(body)
        )

    def patch(self, obj, manager, **parts):
        kind, metadata = obj["kind"], obj["metadata"]
        url = f"{_url(kind, metadata['namespace'])}/{metadata['name']}"
        if "status" in parts and "padding" in metadata.get("annotations", ()):
            self._backdate(url)
        if "status" in parts and _has_status_subresource(kind):
            url += "/status"
        return self.plane.api.request("PATCH", f"{url}?fieldManager={manager}", parts)

    def _backdate(self, url):
        """Real work takes over a second. Within one, the latest writer would be a matter of chance."""
        managers = self.plane.api.request("GET", url)["metadata"]["managedFields"]
        earlier = [each | {"time": AT} for each in managers]
        # The API server ignores a change of the times alone. A removal adds no manager.
        change = {"managedFields": earlier, "annotations": {"spare": None}}
        stored = self.plane.api.request("PATCH", url, {"metadata": change})
        assert {each["time"] for each in stored["metadata"]["managedFields"]} == {AT}

    def plant(self, drawn):
        """Create the objects of a `Forest`. Their owners come last, since there are cycles."""
        made = {}
        for each in drawn:
            metadata = each.metadata() | {"namespace": each.namespace}
            made[each] = self.create(
                each.kind, each.name, each.creator, padding=LARGE * each.is_large, **metadata
            )
        for each, obj in made.items():
            if owners := each.references(lambda owner: made[owner]["metadata"]["uid"]):
                self.patch(obj, each.creator, metadata={"ownerReferences": owners})
            for tool in each.managers[1:]:
                self.patch(obj, tool, metadata={"labels": {"adopted": "true"}})
            if status := status_of(each.kind, is_finished=each.is_finished):
                self.patch(obj, "workflow-controller", status=status)
            if not each.managers:
                self.patch(obj, "", metadata={"managedFields": [{}]})

    def settle(self):
        """Wait until the collector has nothing left to delete. Return the paths of the objects that exist."""

        def at_rest():
            found = self._objects()
            uids = {each["metadata"]["uid"] for each in found}
            is_busy = False
            for each in found:
                owners = {owner["uid"] for owner in each["metadata"].get("ownerReferences", ())}
                is_busy |= bool(owners) and not owners & uids
                if "deletionTimestamp" in each["metadata"]:
                    is_busy = True
                    with suppress(ApiError):
                        self.patch(each, "finalizer", metadata={"finalizers": None})
            # Kinds are listed one after the other, so an owner may have gone meanwhile.
            paths = set(map(path_of, found))
            return not is_busy and paths == set(map(path_of, self._objects())) and paths

        return wait_until(at_rest, "the garbage collector has finished", 120, pause=0.2)

    def _objects(self):
        return [
            each | {"kind": kind}
            for kind, namespace in self._used
            for each in self.plane.api.request("GET", _url(kind, namespace), accept=_METADATA)[
                "items"
            ]
            or ()
        ]

    def printed_purges(self, diagnose, *flags, is_full):
        """Return those of the `printed_steps` that purge."""
        steps = self.printed_steps(diagnose, *flags, is_full=is_full)
        purges = [each for each in steps if " storage purge " in each["command"]]
        assert purges, steps
        return purges

    def printed_steps(self, diagnose, *flags, is_full):
        """Return the steps of `diagnose`, under NOSPACE or just before it.

        NOSPACE stays until `make_room`. Otherwise the quota is large again: at a few MiB, the room for a
        purge's portions is a matter of chance. test_storage_purge.py has those.
        """
        gateway = self._member.gateway
        revision = self._wait_for_watches()
        # One renewal of its Lease would pass for a steady rate.
        self.plane.pause()
        try:
            gateway.compact(revision)
            gateway.post("/v3/maintenance/defragment", {}, timeout=60)
            self._set_quota(int(gateway.status().db_size / (1.05 if is_full else 0.9)))
            if is_full:
                with pytest.raises(GatewayError, match="space exceeded"):
                    gateway.put(b"/probe", b"")
            diagnosed = diagnose(endpoints(self.plane.etcd), *flags)
        finally:
            if not is_full:
                self._set_quota(_QUOTA)
            self.plane.resume()
        self.settle()
        return _steps_in(diagnosed)

    def steps_for_a_snapshot(self, diagnose, file):
        """Return the steps of `diagnose --file`, for a quota that the file nearly fills."""
        self.plane.etcd.etcdctl("snapshot", "save", str(file))
        quota = f"--quota-backend-bytes={int(file.stat().st_size / 0.9)}"
        return _steps_in(diagnose(f"--file={file}", quota))

    def delete(self, obj):
        metadata = obj["metadata"]
        url = f"{_url(obj['kind'], metadata['namespace'])}/{metadata['name']}"
        self.plane.api.request("DELETE", url)

    @contextmanager
    def without_collector(self):
        """As under NOSPACE, where kube-controller-manager cannot renew its Lease."""
        self.plane._controllers.kill()
        try:
            yield
        finally:
            self.plane._controllers.start()

    def _wait_for_watches(self):
        """Return a revision that they have passed. Compacted ones would begin anew, each time more slowly."""

        def is_cached(revision):
            quiet = self.plane.api.request("GET", "/api/v1/podtemplates?resourceVersion=0")
            return int(quiet["metadata"]["resourceVersion"]) >= revision

        first = self._member.status().revision
        # During three notifications of one watch, each other watch has had its own.
        for _ in range(3):
            revision = self._member.gateway.put(b"/probe", b"")
            wait_until(partial(is_cached, revision), "the cache has caught up", 60)
        return first

    def paste(self, etcdmaint, words):
        environment = {"KUBECONFIG": str(self.plane.kubeconfig())}
        return etcdmaint(*words, "--yes", environment=environment)

    def make_room(self):
        """End NOSPACE, so that the collector can work."""
        if self._member.gateway.post("/v3/maintenance/alarm", {}).get("alarms"):
            self._set_quota(_QUOTA)
            self.plane.etcd.etcdctl("alarm", "disarm")

    def _set_quota(self, quota):
        self._member.kill()
        self._member.server.arguments.append(f"--quota-backend-bytes={quota}")
        self._member.start()
