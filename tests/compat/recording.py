"""Runs a release against real servers, and saves what it prints and stores."""

import contextlib
import os
import socket
import subprocess
import sys
from functools import partial

import yaml

from tests.cluster import objects
from tests.compat import (
    flood_stories,
    hold_stories,
    kubernetes_outputs,
    member_stories,
    offered,
    outputs,
    restart_stories,
    setup_stories,
    stories,
)
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until

KEYS = (b"etcdmaint.io/lock", b"etcdmaint.io/turns", b"/etcdmaint.io/gateway/registry/policy")


def record(root, folder, scratch, *, migrations=True):
    os.environ.update(PYTHONPATH=str(root / "src"), ETCDCTL_DIAL_TIMEOUT="20s")
    values = {}
    with outputs.scene(scratch) as places:
        run = partial(_run, places)
        (folder / "scan.json").write_bytes(run("storage scan -o json {etcd}"))
        fields = _fields(places, outputs.COMMANDS)
        framed = run("storage encode --frame {value}") or run("storage frame {value}")
        places["frame"].write_bytes(framed)
        values["frame"] = framed.hex()
        for provider in outputs.PROVIDERS:
            flags = f"{{frame}} --etcd-key={{key}} --encryption-config={{{provider}}}"
            values[provider] = (
                run(f"storage encode {flags}") or run(f"storage encrypt {flags}")
            ).hex()
    offered.add("json", folder.name, fields | kubernetes_fields(scratch) | connect_fields(scratch))
    with ControlPlane(scratch / "plane") as plane:
        stored = {"values": values, **_operated(root, plane)}
    if any(root.glob("src/etcdmaint/defrag/**/tickets.py")):
        stored["tickets"], connection = stories.protected(root, scratch)
        # The unfinished run stays the last.
        stored["objects"][-1:-1] = [connection]
        if migrations:
            stored["objects"][-1:-1] = stories.migrated(root, scratch)
    if (root / "src/etcdmaint/api/brake.py").exists():
        stored["brakes"], stored["objects"][-1:-1] = stories.braked(scratch)
    if (root / "src/etcdmaint/etcd/_last_seen.py").exists():
        stored["objects"].insert(-1, member_stories.replaced(root, scratch))
        stored["restarts"] = member_stories.restarted(scratch)
    if (root / "src/etcdmaint/health/_lease_sample.py").exists():
        stored["transfer"], policy = setup_stories.transferred(root, scratch)
        stored["objects"].insert(-1, policy)
        stored["applied"] = setup_stories.applied(scratch)
    if (root / "src/etcdmaint/kube/targets/_resolver.py").exists():
        stored["objects"].insert(-1, setup_stories.without_a_kind(root, scratch))
        stored["rewritten"] = setup_stories.rewritten(scratch, framed)
    if migrations and (root / "src/etcdmaint/rollout/_selected.py").exists():
        stored["objects"].insert(-1, stories.unverified(root, scratch))
    if any(b".status.plan" in crd.read_bytes() for crd in root.glob("crds/*.yaml")):
        stored["objects"].insert(-1, setup_stories.planned(root, scratch))
    if hold_stories.counts_log(root) or (root / "src/etcdmaint/health/hosts.py").exists():
        stored["holds"] = {}
        # Before 3.6, the count of the raft log has two more numbers.
        for version in ("3.7", "3.5"):
            stored["holds"][version], found = hold_stories.held(root, scratch, version)
            stored["objects"][-1:-1] = found
        stored["read"] = hold_stories.read_first(scratch)
        stored["objects"].insert(-1, hold_stories.with_key_names(root, scratch))
    if (root / "src/etcdmaint/api/_flood.py").exists():
        stored["objects"].insert(-1, flood_stories.of_objects(scratch))
        stored["objects"].insert(-1, flood_stories.of_keys(scratch))
    if (root / "src/etcdmaint/cli/compression/_unfinished.py").exists():
        stored["objects"].insert(-1, restart_stories.awaiting(root, scratch))
        stored["unfinished"] = restart_stories.unfinished(scratch)
    for each in [*stored["objects"], *stored.get("brakes", ())]:
        del each["metadata"]["managedFields"]
    text = yaml.safe_dump(stored, default_flow_style=None, width=120)
    (folder / "stored.yaml").write_text(text.replace(socket.gethostname(), "host"))


def kubernetes_fields(scratch):
    with ControlPlane(scratch / "outputs") as plane:
        objects.install_crds(plane)
        with kubernetes_outputs.scene(plane, "default") as places:
            return _fields(places, kubernetes_outputs.COMMANDS)


def connect_fields(scratch):
    with outputs.connect_scene(scratch) as places:
        return _fields(places, outputs.CONNECT_COMMANDS)


def _fields(places, commands):
    fields = {}
    for command in commands:
        if output := _run(places, f"{command} -o json"):
            fields |= outputs.fields(command, output)
    return fields


def _run(places, command):
    words = [sys.executable, "-m", "etcdmaint", *outputs.words(command, places)]
    done = subprocess.run(words, capture_output=True, check=False)
    if not done.stdout:
        print(f"not recorded: {command}: {done.stderr.decode().strip()}")
    return done.stdout


def _operated(root, plane):
    """Have the operator reconcile an object of each kind, and keep a record of a run in progress."""
    crds = [yaml.safe_load(path.read_bytes()) for path in sorted((root / "crds").glob("*.yaml"))]
    for crd in crds:
        plane.api.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)
    namespaced = (crd["spec"] for crd in crds if crd["spec"]["scope"] == "Namespaced")
    paths = [objects.path_of(spec["names"]["plural"], "default") for spec in namespaced]
    for path in paths:
        wait_until(lambda path=path: _served(plane, path), path, 60)

    ref = {"clusterRef": {"kind": "EtcdConnection", "name": "etcd"}}
    compression = {**ref, "resources": [{"resources": ["configmaps"], "algorithm": "Deflate"}]}
    objects.connect(
        plane, "default", plane.etcd, kubernetesStorage={}, compaction={"interval": "5m"}
    )
    if (root / "src/etcdmaint/gateway").exists():
        compression["gateway"] = {}
        policy = {**ref, "schedule": {"cron": "0 3 * * *"}}
        objects.create(plane, "default", "EtcdDefragPolicy", "nightly", policy)
    objects.create(plane, "default", "StorageCompressionConfiguration", "etcd", compression)

    def listed():
        return [each for path in paths for each in plane.api.request("GET", path)["items"]]

    etcd = plane.etcd.members[0].gateway
    keys, running = {}, []

    def completed():
        keys.update(
            {key.decode(): value.decode() for key in KEYS if (value := etcd.get_value(key))}
        )
        run = objects.defrag(plane, "default")
        phase = run.get("status", {}).get("phase")
        if phase == "Running":
            running.append(run)
        return phase == "Complete"

    with stories.operator(plane):
        wait_until(lambda: "lastAudit" in listed()[-1].get("status", {}), "an audit", 180)
        plane.etcd.fill(bytes_live=100 << 20, compact=False)
        objects.ask(plane, "default")
        wait_until(completed, "the run", 180)
    return {"keys": keys, "objects": [*listed(), running[len(running) // 2]]}


def _served(plane, path):
    with contextlib.suppress(ApiError):
        return plane.api.request("GET", path)
