"""The time and memory of a migration on Kubernetes 1.38 at real size, and of its way back.

One member with fsync is 80 % full, and a client writes all along. The operator has compaction and quota
protection on, and leaves the migration to the command. `StaticPod` stands in for the kubelet.
About half of the bytes are Secrets of 440 kB, which are not compressed.

Nothing is encrypted, so that etcd can be filled with copies of stored values. The commands' lines go to
standard error, each with its time. For a quick trial: --quota 128 --compaction-interval 10s --history 2s
"""

import argparse
import base64
import itertools
import os
import random
import re
import statistics
import sys
import tempfile
import threading
import time
import uuid
from collections import Counter, defaultdict
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.bench.bench_audit import resident
from tests.bench.bench_migration import MIB, RESOURCES, SECRETS, digest, digests
from tests.bench.page import table
from tests.cluster.compressing import PATHS, PREFIXES, compressing, realistic
from tests.cluster.objects import ROOMY, path_of
from tests.controlplane import scale
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import NotReady

SIZES = {
    "configmaps": (4000, 16_000, 48_000, 96_000, 160_000),
    "widgets": (2000, 4000, 8000, 16_000, 32_000),
}
SECRET_BYTES = 440_000
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
PROTECTION = {
    "compaction": {"interval": "5m"},
    "quotaProtection": {"earlyCompaction": True, "rescue": True},
    **ROOMY,
}
# From this quota on, etcd compacts with its own defaults.
REAL_QUOTA = 1024 * MIB
# All names have as many digits, so a copy can take another name without being encoded again.
FIRST_NUMBER = 1_000_000


def log(line):
    print(
        f"{time.strftime('%T')} load {os.getloadavg()[0]:4.1f}  {line}", file=sys.stderr, flush=True
    )


def fill(cluster, member, size):
    """Have the API server store 101 originals, and copy those in etcd until its file has this size."""
    numbers = itertools.count(FIRST_NUMBER)
    draw = random.Random(1)

    def create(path, prefix, body):
        metadata = cluster.request("POST", path, body)["metadata"]
        name = metadata["name"].encode()
        return prefix, name, metadata["uid"].encode(), member.gateway.get_value(prefix + name)

    originals = [
        create(PATHS[kind], PREFIXES[kind], realistic(kind, next(numbers), length))
        for kind in PATHS
        for length in SIZES[kind] * 10
    ]
    data = {"release": base64.b64encode(draw.randbytes(SECRET_BYTES)).decode()}
    body = {"metadata": {"name": f"o{next(numbers)}"}, "data": data}
    secret = create(SECRETS, b"/registry/secrets/default/", body)
    with BulkWriter(member.gateway) as bulk:
        while member.status(60).db_size < size:
            for prefix, name, uid, value in (secret, *draw.sample(originals, 12)):
                new_name = b"o%d" % next(numbers)
                new_uid = str(uuid.UUID(int=draw.getrandbits(128))).encode()
                bulk.put([prefix + new_name], value.replace(name, new_name).replace(uid, new_uid))


@contextmanager
def repeating(call, pause):
    """Repeat a call beside the block, with so many seconds between two."""
    end = threading.Event()

    def repeat():
        while not end.wait(pause):
            call()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        end.set()
        thread.join()


class Writer:
    """Of four writes, three renew a Lease. The fourth labels an object, or one time in five deletes it.

    `expected` has the digest of each object, or None if a write to it got no answer.
    """

    def __init__(self, cluster):
        self.cluster = cluster
        self.expected = digests(cluster)
        self.outcomes = Counter()
        self._draw = random.Random(2)
        self._numbers = itertools.count()
        cluster.request("POST", LEASES, {"metadata": {"name": "renewed"}, "spec": {}})

    def write(self):
        number = next(self._numbers)
        label = {"metadata": {"labels": {"n": str(number)}}}
        try:
            if number % 4:
                self.cluster.request("PATCH", f"{LEASES}/renewed", label)
            else:
                self._change_object(label, deletes=number % 20 == 0)
            self.outcomes["succeeded"] += 1
        except (ApiError, *UNANSWERED) as error:
            # The API server restarts, and the only member is defragmented.
            self.outcomes["no space" if "space exceeded" in str(error) else "failed"] += 1

    def _change_object(self, label, *, deletes):
        path = self._draw.choice(list(self.expected))
        # An API server that is down fails here, and leaves no doubt about the object.
        self.cluster.request("GET", path)
        self.expected[path] = None
        if deletes:
            self.cluster.request("DELETE", path)
            del self.expected[path]
        else:
            self.expected[path] = digest(self.cluster.request("PATCH", path, label))

    def check(self):
        """Assert that each object is as its last write has left it. Return the number of those compared."""
        found = digests(self.cluster)
        unknown = {path for path, each in self.expected.items() if each is None}
        paths = (found.keys() | self.expected.keys()) - unknown
        different = [path for path in paths if found.get(path) != self.expected.get(path)]
        assert not different, f"{len(different)} objects differ, such as {different[:3]}"
        assert not self.outcomes["no space"]
        return len(paths)


class Samples:
    """The machine's load, the size of etcd's file, and the memory of processes without their mapped files."""

    def __init__(self, cluster, member, command):
        self.member = member
        self.processes = {"etcd": member, "API server": cluster.plane.server, "command": command}
        self.series = defaultdict(list)

    def take(self):
        self.series["load"].append(os.getloadavg()[0])
        with suppress(*UNANSWERED):  # It is being defragmented.
            self.series["file"].append(self.member.status(1).db_size)
        for name, process in self.processes.items():
            with suppress(OSError, AssertionError, NotReady):  # It restarts, or has ended.
                self.series[name].append(resident(process.pid, "RssAnon"))

    def first_and_peak(self, name):
        return f"{self.series[name][0]:.0f}, {max(self.series[name]):.0f}"


def follow(cluster, command, rate):
    """Read a command's lines, and run `install` when it asks for that. Return each line with its time."""
    lines = []
    for line in command.stdout:
        lines.append((time.monotonic(), line))
        log(line.rstrip())
        if "command waits" in line:
            cluster.etcdmaint("compression", "install", "--yes", rate)
    return lines


def measure(cluster, writer, options, *words):
    """Run `compression enable` or `disable` beside the writer, and return its figures by name."""
    (member,) = cluster.plane.etcd.members
    rate = f"--limit-rate={options.limit_rate}"
    flags = "--yes", f"--history={options.history}", rate
    earlier_defragmentations = member.defrag_count()
    writer.outcomes.clear()
    began = time.monotonic()
    with cluster.running("compression", *words, *flags) as command:
        samples = Samples(cluster, member, command)
        with repeating(writer.write, 0.25), repeating(samples.take, 0.5):
            lines = follow(cluster, command, rate)
    ended = time.monotonic()
    assert command.returncode == 0
    assert "NOSPACE" not in member.log_text()
    output = "".join(line for _, line in lines)
    first_batch = next(at for at, line in lines if "in batches" in line and "migrating" in line)
    announced = re.search(r"This takes (.*?)\. The members", output)
    files = samples.series["file"][0], max(samples.series["file"]), member.status().db_size
    load = samples.series["load"]
    return {
        "announced": announced[1] if announced else "no batches",
        "waits for room": str(output.count("the next batch needs room")),
        "defragmentations": str(member.defrag_count() - earlier_defragmentations),
        "seconds, in all": f"{ended - began:.0f}",
        "seconds, from the first batch on": f"{ended - first_batch:.0f}",
        "file %: first, peak, last": ", ".join(
            f"{100 * each / (options.quota * MIB):.1f}" for each in files
        ),
        "etcd MiB: first, peak": samples.first_and_peak("etcd"),
        "API server MiB: first, peak": samples.first_and_peak("API server"),
        "command MiB: peak": f"{max(samples.series['command']):.0f}",
        "writes: succeeded, failed": f"{writer.outcomes['succeeded']}, {writer.outcomes['failed']}",
        "equal objects, of all": f"{writer.check()}, {len(writer.expected)}",
        "load: mean, peak": f"{statistics.mean(load):.1f}, {max(load):.1f}",
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quota", type=int, default=1024, help="in MiB")
    parser.add_argument("--history", default="15s", help="the commands' flag")
    parser.add_argument("--limit-rate", default="200Mi", help="the commands' flag")
    parser.add_argument("--compaction-interval", default="5m", help="kube-apiserver's")
    options = parser.parse_args()
    quota = options.quota * MIB
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(
            Path(folder) / "etcd",
            size=1,
            unsafe_no_fsync=False,
            quota_backend_bytes=quota,
            election_ms=5000,
            extra_arguments=scale.unscaled() if quota >= REAL_QUOTA else (),
        ) as etcd,
        compressing(
            Path(folder), etcd, intervals={}, compaction_interval=options.compaction_interval
        ) as cluster,
    ):
        cluster.timeout = 1800
        fill(cluster, etcd.leader(), 0.8 * quota)
        connection = path_of("etcdconnections", "kube-system", "kube-etcd")
        cluster.request("PATCH", connection, {"spec": PROTECTION})
        writer = Writer(cluster)
        kinds = Counter(path.split("/")[-2] for path in writer.expected)
        print(f"The quota is {options.quota} MiB. Objects: {dict(kinds)}\n", flush=True)
        enabling = measure(cluster, writer, options, "enable", *RESOURCES)
        log(enabling)
        disabling = measure(cluster, writer, options, "disable")
    rows = [(name, enabling[name], disabling[name]) for name in enabling]
    print(table(("", "enable", "disable"), rows))


if __name__ == "__main__":
    main()
