"""A kube-apiserver 1.38 with the operator under the chart's rights, and the commands that a user types."""

import base64
import itertools
import json
import subprocess
import threading
from contextlib import ExitStack, contextmanager, suppress

import yaml

from etcdmaint.etcd.types import prefix_end
from tests.bench.bench_compression_objects import Objects
from tests.cluster.chart import rendered, wait_bound
from tests.cluster.objects import condition, connect, install_crds, path_of
from tests.cluster.operators import OperatorProcess, until
from tests.cluster.storing import WIDGETS
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.gateway import UNANSWERED, text
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.static_pod import StaticPod
from tests.etcd.commandline import patient
from tests.nameless import NAMELESS

OBJECT = path_of("storagecompressionconfigurations", "kube-system", "kube-etcd")
MIGRATIONS = "/apis/storagemigration.k8s.io/v1/storageversionmigrations"
PATHS = {
    "configmaps": "/api/v1/namespaces/default/configmaps",
    "widgets": "/apis/example.com/v1/namespaces/default/widgets",
}
PREFIXES = {
    "configmaps": b"/registry/configmaps/default/",
    "widgets": b"/registry/example.com/widgets/default/",
}


def realistic(resource, number, size):
    """An object of about so many bytes, with names, digests and labels that differ."""
    spec = json.loads(Objects(number).custom(size))["spec"]
    metadata = {"name": f"o{number}", "namespace": "default"}
    if resource == "widgets":
        return {
            "apiVersion": "example.com/v1",
            "kind": "Widget",
            "metadata": metadata,
            "spec": spec,
        }
    data = {"config.json": json.dumps(spec)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


class Compressing:
    timeout = 480

    def __init__(self, plane, pod, operator, command_line=None):
        self.plane, self.pod, self.operator = plane, pod, operator
        self._command_line = command_line
        self.request = plane.api.request

    def fill(self, resource, numbers, size=6000):
        for number in numbers:
            self.request("POST", PATHS[resource], realistic(resource, number, size))

    @contextmanager
    def writing(self, pause=0.25):
        """Keep changing one small object of each resource; no write may be refused for space.

        A StorageVersionMigration begins when its controller has seen a newer revision of the resource. Without
        a write, that takes until the next bookmark, a minute later.
        """
        end, errors = threading.Event(), []
        paths = {kind: path.replace("default", "kube-public") for kind, path in PATHS.items()}

        def write():
            for number, path in enumerate(itertools.cycle(paths.values())):
                if end.wait(pause):
                    return
                try:
                    self.request(
                        "PATCH", f"{path}/busy", {"metadata": {"labels": {"n": str(number)}}}
                    )
                except (ApiError, *UNANSWERED) as error:  # the API server restarts
                    errors.append(str(error))

        for kind, path in paths.items():
            self.request("POST", path, realistic(kind, 0, 0) | {"metadata": {"name": "busy"}})
        thread = threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            end.set()
            thread.join()
        assert [error for error in errors if "space exceeded" in error] == []

    def contents(self, resource):
        """The objects as the API server has them, without resourceVersion."""

        def listed():
            # A cache that is being filled answers 429.
            with suppress(ApiError):
                return self.request("GET", PATHS[resource], patient=False)

        items = until(listed, f"the list of {resource}")["items"]
        return [o | {"metadata": o["metadata"] | {"resourceVersion": ""}} for o in items]

    def stored(self, resource):
        """Revision and value of each, in etcd."""
        prefix = PREFIXES[resource]
        span = {"key": text(prefix), "range_end": text(prefix_end(prefix))}
        found = self.plane.etcd.leader().gateway.post("/v3/kv/range", span, 120)
        return [(int(kv["mod_revision"]), base64.b64decode(kv["value"])) for kv in found["kvs"]]

    def size(self, resource):
        return sum(len(value) for _, value in self.stored(resource))

    def wait(self, kind, reason):
        """Wait until a condition of the current generation has this reason; the object."""
        seen = [None]

        def said():
            with suppress(ApiError, *UNANSWERED):
                obj = self.request("GET", OBJECT)
                found = seen[0] = condition(obj, kind)
                current = found.get("observedGeneration") == obj["metadata"]["generation"]
                return obj if current and found["reason"] == reason else None

        try:
            return until(said, f"{kind} is {reason}")
        except TimeoutError as error:
            raise AssertionError(f"{error}: {seen[0]}") from None

    @contextmanager
    def running(self, *words):
        """Run a command beside the block. Afterwards it has ended, and has `said` and `returncode`."""
        with subprocess.Popen(
            [*NAMELESS, "etcdmaint", *words, *self.flags()],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=patient(**self.environment()),
        ) as process:
            try:
                yield process
                process.said = process.communicate(timeout=self.timeout)[0]
            except BaseException as error:
                process.kill()
                error.add_note(process.communicate()[0])
                raise

    def flags(self):
        return ["--connection=kube-system/kube-etcd", f"--kubeconfig={self.plane.kubeconfig()}"]

    def environment(self):
        return {"ETCDMAINT_APISERVER_MANIFEST": str(self.pod.manifest)}

    def etcdmaint(self, *words, code=0):
        if self._command_line:
            said = self._command_line(*words, *self.flags(), environment=self.environment())
            assert said.code == code, said.everything
            return said.everything
        with self.running(*words) as process:
            pass
        assert process.returncode == code, process.said
        return process.said

    def change(self, *words, code=0, history="1s"):
        """`compression enable` or `disable`, with `install` in a second terminal."""
        with self.running("compression", *words, "--yes", f"--history={history}") as process:
            head = "".join(
                itertools.takewhile(lambda line: "command waits" not in line, process.stdout)
            )
            assert "On the host of each" in head, head
            self.etcdmaint("compression", "install", "--yes")
        assert process.returncode == code, head + process.said
        return head + process.said


def charts_operator(folder, plane, **options):
    """The operator with the account of the release x in the namespace sys."""
    return OperatorProcess(
        folder,
        plane,
        user="system:serviceaccount:sys:x-etcdmaint",
        pod="operator-0",
        lease_namespace="sys",
        lease_name="x-etcdmaint",
        # The only API server restarts.
        lease_duration=137.0,
        renew_deadline=107.0,
        **options,
    )


@contextmanager
def compressing(
    folder, etcd, command_line=None, *, keys=None, intervals=None, by_operator=False, **options
):
    """`keys` is an EncryptionConfiguration; `options` are those of `ControlPlane`.

    A `command_line` runs commands in this process, which saves their imports. The operator may migrate if
    there are controllers, or with `by_operator`.
    """
    if keys is not None:
        (folder / "plane").mkdir()
        options["encryption_config"] = folder / "plane" / "keys.json"
        options["encryption_config"].write_bytes(keys)
    options.setdefault("program", "kube-apiserver-1.38")
    with ExitStack() as stack:
        plane = stack.enter_context(ControlPlane(folder / "plane", etcd=etcd, **options))
        plane.apply(WIDGETS)
        install_crds(plane)
        connect(plane, "kube-system", etcd, name="kube-etcd", kubernetesStorage={})
        plane.api.create_namespace("sys")
        rights = ("--show-only=templates/rbac.yaml", "--set=features.storageCompression=true")
        manifests = rendered(folder, *rights)
        plane.apply(yaml.safe_dump_all(manifests))
        wait_bound(plane, manifests, "x-etcdmaint")
        operator = charts_operator(
            folder,
            plane,
            migration_object="kube-system/kube-etcd"
            if by_operator or options.get("controllers")
            else "",
            compression_intervals={"interval": 1.0, "migration_stuck_after": 3.0}
            if intervals is None
            else intervals,
        )
        stack.enter_context(operator)
        pod = stack.enter_context(StaticPod(plane, folder / "etc"))
        yield Compressing(plane, pod, operator, command_line)
