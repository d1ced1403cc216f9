"""What reading a snapshot costs, beside etcdutl: `python -m tests.bench.bench_files [MB ...]`.

A real etcd writes the snapshots, of 300 MB and 3 GB by default. They are kept in the cache of the test servers.
"""

import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.controlplane import build
from tests.controlplane.cache import cache_dir
from tests.controlplane.etcd import EtcdCluster
from tests.unit.compression.objects import field, varint

from .bench_scan import _LAUNCHER, fill
from .page import installations, table

RUNS = int(os.environ.get("RUNS", "3"))
REVISIONS_PER_MB = 470
FIELDS = {f"f:field{n}": {".": {}, "f:name": {}} for n in range(8)}
PACKED_FIELDS = field(7, field(1, json.dumps(FIELDS).encode()))
LABELS = b"".join(field(11, field(1, b"label-%d" % n) + field(2, b"value")) for n in range(3))


def built_in(kind, namespace, name, number, managers, rest, owner=b""):
    time = b"\x08" + varint(1_700_000_000 + number)
    meta = (
        field(1, name) + field(3, namespace) + field(5, b"%036d" % number) + field(8, time) + LABELS
    )
    if owner:
        meta += field(13, field(1, b"ReplicaSet") + field(3, owner) + b"\x30\x01")
    for manager in managers:
        meta += field(17, field(1, manager) + field(2, b"Update") + field(4, time) + PACKED_FIELDS)
    types = field(1, b"v1") + field(2, kind)
    return b"k8s\0" + field(1, types) + field(2, field(1, meta) + rest) + b"\x1a\0\x22\0"


def custom(namespace, name, number):
    managed = {"fieldsV1": FIELDS, "manager": "scanner", "time": "2026-01-01T00:00:00Z"}
    meta = {"managedFields": [managed], "name": name.decode(), "namespace": namespace.decode()}
    spec = [{"id": number + n, "severity": "low", "title": "t" * 50} for n in range(12)]
    document = {"apiVersion": "example.com/v1", "kind": "Report", "metadata": meta, "spec": spec}
    return json.dumps(document, separators=(",", ":")).encode() + b"\n"


def writes(count):
    """Six resources in 100 namespaces, interleaved as in a cluster. Leases and Pods are rewritten."""
    chance = random.Random(24)
    yield (
        b"/registry/configmaps/shop/oldest",
        built_in(b"ConfigMap", b"shop", b"oldest", 0, [], b""),
    )
    leases = pods = 0
    for number in range(count):
        share, identity = chance.random(), number
        if share < 0.15:
            identity = (leases := leases + 1) % 1000
        elif share < 0.35:
            identity = (pods := pods + 1) % (count // 15)
        namespace, name = b"team-%d" % (identity % 100), b"application-%016x" % identity
        at, text = (namespace, name, number), b"x" * chance.randrange(500, 3000)
        if share < 0.15:
            resource = b"leases"
            value = built_in(b"Lease", *at, [b"kubelet"], field(2, field(1, name)))
        elif share < 0.35:
            resource, managers = b"pods", [b"kube-controller-manager", b"kubelet"]
            value = built_in(b"Pod", *at, managers, field(2, text), name[:-1])
        elif share < 0.75:
            resource, rest = b"events", field(4, text[:200]) + field(5, field(1, b"kubelet"))
            value = built_in(b"Event", *at, [b"kubelet"], rest)
        elif share < 0.85:
            resource = b"configmaps"
            value = built_in(
                b"ConfigMap", *at, [b"helm"], field(2, field(1, b"k") + field(2, text))
            )
        elif share < 0.9:
            resource, value = b"secrets", b"k8s:enc:aesgcm:v1:key:" + chance.randbytes(len(text))
        else:
            resource, value = b"example.com/reports", custom(*at)
        yield b"/".join((b"/registry", resource, namespace, name)), value


def snapshot_of(megabytes):
    count = megabytes * REVISIONS_PER_MB
    path = cache_dir() / "snapshots" / f"mixed-{count}.db"
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        with (
            tempfile.TemporaryDirectory() as folder,
            EtcdCluster(Path(folder), size=1, quota_backend_bytes=8 << 30) as cluster,
        ):
            fill(cluster, writes(count))
            cluster.etcdctl("snapshot", "save", str(path), timeout=900)
    return path


def cost(command):
    """Seconds, peak KiB and CPU seconds, with compiled modules as an installation has them."""
    code, *figures = subprocess.check_output(
        [sys.executable, "-S", "-c", _LAUNCHER, *command],
        env={**os.environ, "PYTHONDONTWRITEBYTECODE": ""},
    ).split()
    assert code == b"0", command
    return [float(each) for each in figures]


def compare(path):
    commands = {"etcdutl snapshot status": [build.program("etcdutl"), "snapshot", "status", path]}
    for name, python in installations().items():
        for words in ("storage get cm/oldest -n shop", "storage scan", "diagnose"):
            commands[f"{name} {words}"] = [
                python,
                "-m",
                "etcdmaint",
                *words.split(),
                "--file",
                path,
            ]
    if auger := shutil.which("auger"):
        commands["auger analyze"] = [auger, "analyze", "-f", path]
    # Not counted: it fills the page cache.
    cost(commands["etcdutl snapshot status"])
    rounds = [[cost(command) for command in commands.values()] for _ in range(RUNS)]
    medians = [
        [statistics.median(figure) for figure in zip(*runs, strict=True)]
        for runs in zip(*rounds, strict=True)
    ]
    rows = [
        (name, f"{cpu:.2f}", f"{cpu / medians[0][2]:.2f}", f"{seconds:.2f}", f"{peak / 1024:.0f}")
        for name, (seconds, peak, cpu) in zip(commands, medians, strict=True)
    ]
    title = f"{path.stat().st_size / 1e6:,.0f} MB, load {os.getloadavg()[0]:.0f}"
    return table((title, "CPU s", "ratio", "seconds", "peak MiB"), rows)


if __name__ == "__main__":
    for size in sys.argv[1:] or (300, 3000):
        print(compare(snapshot_of(int(size))), end="\n\n", flush=True)
