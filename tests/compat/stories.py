"""Takes a release's operator through a full etcd, a flood and a migration, and keeps what it stores."""

import base64
import contextlib
import itertools
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from etcdmaint.etcd.types import prefix_end
from tests.cluster import objects
from tests.cluster.compressing import OBJECT, Compressing
from tests.cluster.flooding import BRAKES, REPORTS, Scene, repeating
from tests.cluster.storing import WIDGETS
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, text
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until
from tests.controlplane.static_pod import StaticPod
from tests.unit.compression.encryption.files import document, entry, keyed

TICKETS = b"etcdmaint.io/ticket/"


@contextlib.contextmanager
def operator(plane, *flags):
    """Run the operator that PYTHONPATH leads to."""
    where = [f"--kubeconfig={plane.kubeconfig()}", "--listen-address=127.0.0.1:0"]
    command = [sys.executable, "-m", "etcdmaint", "operator", *where, *flags]
    with subprocess.Popen(command) as process:
        try:
            yield
        finally:
            process.kill()


def tickets(etcd):
    """Every key below the prefix of the tickets, without that prefix, and its value."""
    span = {"key": text(TICKETS), "range_end": text(prefix_end(TICKETS))}
    found = etcd.members[0].gateway.post("/v3/kv/range", span, 60).get("kvs", ())
    decoded = ([base64.b64decode(kv.get(part, "")) for part in ("key", "value")] for kv in found)
    return {key.removeprefix(TICKETS).decode(): value.decode() for key, value in decoded}


def protected(root, scratch):
    """The tickets while they are free and held, and a connection with an incident of each type."""
    secrets = "/api/v1/namespaces/default/secrets"
    connection = objects.path_of("etcdconnections", "default", "etcd")
    numbers = itertools.count()
    with (
        EtcdCluster(scratch / "small", quota_backend_bytes=32 << 20) as etcd,
        ControlPlane(scratch / "protected", etcd=etcd) as plane,
    ):

        def write():
            data = {"text": text(b"%d" % next(numbers) + b"x" * 400_000)}
            plane.api.request("PATCH", f"{secrets}/plans?fieldManager=syncer", {"data": data})

        def incident(kind):
            found = plane.api.request("GET", connection).get("status", {}).get("incidents", ())
            return any(each["type"] == kind and "action" in each for each in found)

        def held():
            found = tickets(etcd)
            return found if int(sorted(found)[1]) % 2 else None

        install_crds(root, plane)
        plane.api.request("POST", secrets, {"metadata": {"name": "plans"}})
        protection = {"earlyCompaction": True, "rescue": True}
        objects.connect(plane, "default", etcd, quotaProtection=protection)
        with operator(plane), ThreadPoolExecutor(1) as beside:
            wait_until(
                lambda: (
                    objects.condition(plane.api.request("GET", connection), "Protected").get(
                        "reason"
                    )
                    == "Protected"
                ),
                "the tickets",
                180,
            )
            states = {"free": tickets(etcd)}
            wait_until(lambda: write() or incident("EarlyCompaction"), "a compaction", 300, pause=1)
            # Otherwise early compaction keeps up with this writer on a busy machine.
            only_rescue = {"spec": {"quotaProtection": {"earlyCompaction": False}}}
            plane.api.request("PATCH", connection, only_rescue)
            holding = beside.submit(wait_until, held, "a rescue", 180, pause=0.02)
            with contextlib.suppress(ApiError):
                while not holding.done():
                    write()
            states["held"] = holding.result()
            wait_until(lambda: incident("NoSpace"), "the incident", 180)
            return states, plane.api.request("GET", connection)


def braked(scratch):
    """A person's brake and an automatic one, and the connection before and after that is lifted."""
    (folder := scratch / "braked").mkdir()
    with Scene(folder, 32 << 20, f"--set=brake.resources={{{REPORTS}}}") as scene:

        def recorded(state):
            found = scene.connection()
            return state in [each["state"] for each in found["status"].get("brakes", ())] and found

        scene.protect()
        words = [
            "brake",
            "secrets",
            "-n",
            "shop",
            "--user=shop",
            "--reason=A test.",
            scene.kubeconfig,
        ]
        subprocess.run([sys.executable, "-m", "etcdmaint", *words], check=True)
        with scene.operator():
            scene.wait_protected()
            scene.fill_quickly(0.4)
            with repeating(lambda: scene.scanner.create(REPORTS, size=16_000), 12):
                wait_until(lambda: scene.scanner.answers[403], "the flood is denied", 300)
            active = wait_until(lambda: recorded("InForce"), "the brake is recorded", 60)
            brakes = scene.brakes()
            scene.plane.api.request("DELETE", BRAKES)
            return brakes, [active, wait_until(lambda: recorded("Lifted"), "the lift is seen", 120)]


def migrated(root, scratch):
    """A StorageCompressionConfiguration in each phase of a migration on Kubernetes 1.38."""
    phases = {}
    with (
        ControlPlane(
            scratch / "migrated", program="kube-apiserver-1.38", controllers=True
        ) as plane,
        StaticPod(plane, scratch / "etc") as pod,
    ):

        def reached(*wanted):
            with contextlib.suppress(ApiError, *UNANSWERED):
                found = plane.api.request("GET", OBJECT)
                migration = found.get("status", {}).get("migration", {})
                phase = migration.get("phase")
                # While it migrates, the latest state in which a resource is still pending.
                if phase and (phase not in phases or migration["pending"]):
                    phases[phase] = found
                return phase in wanted

        plane.apply(WIDGETS)
        install_crds(root, plane)
        objects.connect(plane, "kube-system", plane.etcd, name="kube-etcd", kubernetesStorage={})
        it = Compressing(plane, pod, None)
        it.fill("configmaps", range(20))
        it.fill("widgets", range(20))
        spec = {
            "clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"},
            "resources": [{"resources": ["configmaps", "*.example.com"], "algorithm": "Deflate"}],
            "migration": {"enabled": True},
        }
        objects.create(plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
        with operator(plane, "--migration-object=kube-system/kube-etcd"), it.writing():
            it.wait("Ready", "NotLoaded")
            reached()
            it.etcdmaint("compression", "install", "--yes")
            wait_until(lambda: reached("Compacting"), "the objects are migrated", 600, pause=0.2)
            member = plane.etcd.leader()
            member.gateway.compact(member.status().revision)
            wait_until(lambda: reached("Complete"), "the end of the migration", 600, pause=0.2)
    return list(phases.values())


def unverified(root, scratch):
    """A StorageCompressionConfiguration that has stopped compressing an encrypted resource."""
    (folder := scratch / "unverified").mkdir()
    (keys := folder / "keys.json").write_bytes(
        document(entry([keyed("aescbc", "one")], "configmaps"))
    )
    options = {"program": "kube-apiserver-1.38", "encryption_config": keys}
    with (
        ControlPlane(folder / "plane", controllers=True, **options) as plane,
        StaticPod(plane, folder / "etc") as pod,
    ):

        def having(field):
            with contextlib.suppress(ApiError, *UNANSWERED):
                found = plane.api.request("GET", OBJECT)
                return found["status"].get("migration", {}).get(field) and found

        install_crds(root, plane)
        objects.connect(plane, "kube-system", plane.etcd, name="kube-etcd", kubernetesStorage={})
        it = Compressing(plane, pod, None)
        spec = {
            "clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"},
            "resources": [{"resources": ["configmaps"], "algorithm": "Deflate"}],
            "migration": {"enabled": True},
        }
        objects.create(plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
        with operator(plane, "--migration-object=kube-system/kube-etcd"):
            it.wait("Ready", "NotLoaded")
            it.etcdmaint("compression", "install", "--yes")
            wait_until(lambda: having("selected"), "the selection is remembered", 300, pause=0.2)
            it.fill("configmaps", range(3))
            others = [{"resources": ["pods"], "algorithm": "Deflate"}]
            plane.api.request("PATCH", OBJECT, {"spec": {"resources": others}})
            it.wait("Ready", "NotLoaded")
            it.etcdmaint("compression", "install", "--yes", "--accept-growth")
            return wait_until(lambda: having("unverified"), "the plan", 300, pause=0.2)


def install_crds(root, plane):
    plane.apply(root / "crds")
    for crd in objects.CRDS:
        plane.wait_established(crd)
