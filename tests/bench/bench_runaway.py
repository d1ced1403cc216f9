"""A runaway controller at real size: `python -m tests.bench.bench_runaway [ARM]...`.

Three members have a quota of 2 GiB. The operator has the objects of `connect --protect`. One controller changes
an annotation of large ConfigMaps through kube-apiserver, as fast as the machine allows. It backs off when it
is refused. Another client updates a ConfigMap beside them, and a Lease. No person acts. No peer does this job.

The hosts' sizes are only stated, so compare them with the peaks. ETCDMAINT_BEFORE names the Python of an
earlier etcdmaint, which then runs the arms without brakes.
Each arm needs about 8 GiB of memory and 15 GB of disk.
"""

import argparse
import contextlib
import itertools
import os
import re
import statistics
import sys
import tempfile
import threading
import time
from collections import Counter
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from etcdmaint.defrag.run import Timing
from tests.bench.page import installations, table
from tests.cluster import objects
from tests.cluster.flooding import PATHS, Scene, repeating
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.memory import anonymous_memory
from tests.life.story import default_setup

MIB, GIB = 1 << 20, 1 << 30
MAPS = PATHS["configmaps"].format("shop")
LEASES = "/apis/coordination.k8s.io/v1/namespaces/shop/leases"
WRITER, WORKERS, BYSTANDER_RATE = "price-sync", 16, 4
FIRST_BACKOFF_SECONDS, LONGEST_BACKOFF_SECONDS = 0.005, 2.0
# An arm without brakes ends once etcd has been read-only for so long.
STAYS_FULL_SECONDS = 120
# The kernel would end any program of the machine, and not only one of this benchmark.
LEAST_FREE_MEMORY = GIB
ROOMY = {"memorySize": "16Gi", "volumeSize": "50Gi"}
# The count is etcd's default before 3.6. The volume holds a full quota and its raft log, but no second fill.
TIGHT = {"memorySize": "16Gi", "volumeSize": "6Gi", "snapshotCount": 100_000}


class Arm(NamedTuple):
    """`host` has the sizes that the connection states. Without one, no operator runs."""

    host: dict | None
    has_brakes: bool = False


ARMS = {
    "brakes": Arm(ROOMY, has_brakes=True),
    "brakes-tight": Arm(TIGHT, has_brakes=True),
    "protection": Arm(ROOMY),
    "protection-tight": Arm(TIGHT),
    "none": Arm(None),
}


def annotate(client, path, manager):
    """Change one annotation, which makes etcd store the whole object. The answer leaves out the data."""
    client.headers["Accept"] = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    change = {"metadata": {"annotations": {"at": str(time.time_ns())}}}
    kind = "application/strategic-merge-patch+json"
    return client.send("PATCH", f"{path}?fieldManager={manager}", change, kind)


class Runaway(contextlib.ExitStack):
    """A controller whose workers each rewrite one ConfigMap of `size` bytes."""

    def __init__(self, scene, size):
        super().__init__()
        self._size, self._stop = size, threading.Event()
        self._clients = {f"prices-{n}": scene.client("scanner") for n in range(WORKERS)}
        self._rate_until_refused = None
        for name, client in self._clients.items():
            assert client.create("configmaps", "shop", size, WRITER, name=name) == 201

    def __enter__(self):
        self._began = time.monotonic()
        for name, client in self._clients.items():
            worker = threading.Thread(target=self._work, args=(name, client), daemon=True)
            worker.start()
            self.callback(worker.join)
        self.callback(self._stop.set)
        return self

    def _work(self, name, client):
        backoff = 0
        while not self._stop.wait(backoff):
            if annotate(client, f"{MAPS}/{name}", WRITER) == 200:
                backoff = 0
                continue
            backoff = min(max(FIRST_BACKOFF_SECONDS, 2 * backoff), LONGEST_BACKOFF_SECONDS)
            if is_refusal(client):
                self._rate_until_refused = self.rate

    @property
    def written(self):
        """The bytes that etcd has accepted."""
        return self._size * sum(each.answers[200] for each in self._clients.values())

    @property
    def rate(self):
        """The bytes a second until the first refusal."""
        return self._rate_until_refused or self.written / (time.monotonic() - self._began)


def is_refusal(client):
    """Whether the last answer comes from a brake or from a full etcd."""
    return "EtcdBrake" in client.message or "database space exceeded" in client.message


class Bystander:
    """Its writes show whether the cluster is read-only. One that fails for another reason counts apart."""

    def __init__(self, scene):
        self.outcomes, self.slowest = Counter(), 0.0
        self.read_only_seconds, self.read_only_since = 0.0, None
        self._client = scene.shop
        self._paths = itertools.cycle((f"{MAPS}/settings", f"{LEASES}/shop"))
        assert self._client.create("configmaps", "shop", name="settings") == 201
        assert self._client.send("POST", LEASES, {"metadata": {"name": "shop"}}) == 201

    def write(self):
        began = time.monotonic()
        status = annotate(self._client, next(self._paths), "shop")
        now = time.monotonic()
        self.slowest = max(self.slowest, now - began)
        if self.read_only_since:
            self.read_only_seconds += now - self._answered_at
        self._answered_at = now
        if status == 200:
            self.outcomes["stored"] += 1
            self.read_only_since = None
        elif is_refusal(self._client):
            self.outcomes["refused"] += 1
            self.read_only_since = self.read_only_since or now
        else:
            self.outcomes["failed"] += 1
            print("the bystander:", status, *self._client.message.split(), file=sys.stderr)

    @property
    def stays_refused(self):
        since = self.read_only_since
        return bool(since) and time.monotonic() - since > STAYS_FULL_SECONDS


class Observer:
    """Keeps the peaks of the servers, and the second at which each brake and each reason was first seen."""

    def __init__(self, scene, arm):
        self._scene, self._arm, self._began = scene, arm, time.monotonic()
        self.memory, self.log, self.file = Counter(), Counter(), 0
        self.brakes, self.reasons, self.loads = {}, {}, []

    @property
    def seconds(self):
        return time.monotonic() - self._began

    def look(self):
        scene = self._scene
        self.loads.append(os.getloadavg()[0])
        servers = [scene.plane.server, *(each.server for each in scene.etcd.members)]
        self.memory |= Counter({each.name: anonymous_memory(each) for each in servers})
        for member in scene.etcd.members:
            # etcd may have just removed a file of its log, or be in a defragmentation.
            with contextlib.suppress(*UNANSWERED, FileNotFoundError):
                files = member.data_dir.glob("member/wal/*.wal")
                self.log |= Counter({member.name: sum(each.stat().st_size for each in files)})
                self.file = max(self.file, member.status(1.0).db_size)
        with contextlib.suppress(*UNANSWERED, ApiError):
            for brake in scene.brakes() if self._arm.has_brakes else ():
                self._note(self.brakes, brake["metadata"]["uid"], brake["spec"])
            if self._arm.host:
                protected = scene.protected()
                self._note(self.reasons, protected["reason"], protected)

    def _note(self, seen, key, details):
        if key not in seen:
            seen[key] = self.seconds
            print(f"{self.seconds:.0f} s: {details}", file=sys.stderr)


def free_memory():
    return 1024 * int(re.search(r"MemAvailable:\s+(\d+)", Path("/proc/meminfo").read_text())[1])


def start_operator(scene, arm):
    connection, policy = default_setup(scene.etcd.client_urls)
    policy = policy | {"clusterRef": {"kind": "EtcdConnection", "name": "etcd"}}
    objects.create(scene.plane, "kube-system", "EtcdConnection", "etcd", connection | arm.host)
    objects.create(scene.plane, "kube-system", "EtcdDefragPolicy", "etcd", policy)
    python = sys.executable if arm.has_brakes else [*installations().values()][-1]
    lease = {"lease_duration": 137.0, "renew_deadline": 107.0, "retry_period": 26.0}
    operator = scene.enter_context(scene.operator(**lease, timing=asdict(Timing()), python=python))
    scene.callback(lambda: print(operator.log.read_text(), file=sys.stderr))
    scene.wait_protected()


def play(arm, seconds, runaway, bystander, observer):
    """Return why the arm has ended early, or ""."""
    with runaway, repeating(bystander.write, BYSTANDER_RATE):
        for look in itertools.takewhile(lambda _: observer.seconds < seconds, itertools.count()):
            time.sleep(1)
            observer.look()
            if look % 15 == 0:
                sizes = f"{runaway.written // MIB} MiB written, file {observer.file // MIB} MiB"
                print(f"{observer.seconds:.0f} s: {sizes}, {bystander.outcomes}", file=sys.stderr)
            if bystander.stays_refused and not arm.has_brakes:
                return "etcd stays full"
            if free_memory() < LEAST_FREE_MEMORY:
                return "the machine has no memory left"
    return ""


def gibibytes(peaks, names):
    return ", ".join(f"{peaks[name] / GIB:.1f}" for name in names)


def measure(name, options):
    """Return the cells of an arm, by their heads."""
    arm, quota = ARMS[name], options.quota_mib * MIB
    count = (arm.host or {}).get("snapshotCount")
    etcd = {"size": 3, "extra_arguments": [f"--snapshot-count={count}"] if count else []}
    value = "runawayWriters=true" if arm.has_brakes else "enabled=false"
    with (
        tempfile.TemporaryDirectory() as folder,
        Scene(Path(folder), quota, f"--set=brake.{value}", etcd_options=etcd) as scene,
    ):
        runaway, bystander = Runaway(scene, options.object_bytes), Bystander(scene)
        if arm.host:
            start_operator(scene, arm)
        observer = Observer(scene, arm)
        early_end = play(arm, 60 * options.minutes, runaway, bystander, observer)
        members, outcomes = [each.name for each in scene.etcd.members], bystander.outcomes
        return {
            "Hosts' memory and volume": "{memorySize}, {volumeSize}".format(**arm.host)
            if arm.host
            else "",
            "Ran for, s": f"{observer.seconds:.0f}" + (early_end and f" ({early_end})"),
            "Load, mean and most": f"{statistics.mean(observer.loads):.0f}, {max(observer.loads):.0f}",
            "The writer's MiB/s until its first refusal": f"{runaway.rate / MIB:.1f}",
            "It wrote, GiB": f"{runaway.written / GIB:.1f}",
            "First brake after, s": next((f"{each:.0f}" for each in observer.brakes.values()), ""),
            "Brakes, with their renewals": str(len(observer.brakes)),
            "Reasons of Protected": ", ".join(observer.reasons),
            "The bystander's writes refused": f"{outcomes['refused']} of {outcomes.total()}",
            "Its writes that failed otherwise": str(outcomes["failed"]),
            "Its slowest write, s": f"{bystander.slowest:.1f}",
            "Read-only for, s": f"{bystander.read_only_seconds:.0f}",
            "Largest file, of the quota": f"{observer.file / quota:.0%}",
            "Each member's peak memory, GiB": gibibytes(observer.memory, members),
            "Each member's longest raft log, GiB": gibibytes(observer.log, members),
            "The API server's peak memory, GiB": gibibytes(observer.memory, ["kube-apiserver"]),
            "Members that died": str(sum(not each.server.running for each in scene.etcd.members)),
        }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("arms", nargs="*", choices=ARMS)
    parser.add_argument("--quota-mib", type=int, default=2048)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--object-bytes", type=int, default=150_000)
    options = parser.parse_args()
    results = {name: measure(name, options) for name in options.arms or ARMS}
    columns = list(results.values())
    print(table(["", *results], ([head, *(each[head] for each in columns)] for head in columns[0])))


if __name__ == "__main__":
    main()
