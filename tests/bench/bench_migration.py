"""Compression by kube-apiserver 1.38, from an etcd that is 80 % full to a smaller file and back.

Three members with fsync, encryption at rest, kube-controller-manager, and the operator with its own intervals.
`StaticPod` stands in for the kubelet, and kube-apiserver compacts every 10 s, which shortens each wait.
A third of the bytes are Secrets of 440 kB, which are not compressed.
A quota below 2 GiB scales etcd's compaction. bench_migration_size.py measures time and memory at real size.
"""

import argparse
import base64
import itertools
import json
import random
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, suppress
from pathlib import Path

from tests.bench.page import table
from tests.cluster.compressing import PATHS, compressing
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED
from tests.unit.compression.encryption.files import document, entry, keyed

RESOURCES = ("configmaps", "widgets.example.com")
SIZES = (1500, 3000, 6000, 12_000, 24_000)
MIB = 1 << 20
SECRETS = "/api/v1/namespaces/default/secrets"


def seconds(call, *arguments):
    began = time.monotonic()
    call(*arguments)
    return time.monotonic() - began


def fill(it, size):
    """Write 90 objects and a Secret at a time, until etcd has so many bytes in use."""
    data = {"release": base64.b64encode(random.Random(1).randbytes(440_000)).decode()}
    with ThreadPoolExecutor(4) as pool:
        for first in itertools.count(0, 45):
            if it.plane.etcd.leader().status().db_size_in_use >= size:
                return
            parts = [
                (r, [n], SIZES[n % len(SIZES)]) for n in range(first, first + 45) for r in PATHS
            ]
            list(pool.map(lambda part: it.fill(*part), parts))
            it.request("POST", SECRETS, {"metadata": {"name": f"s{first}"}, "data": data})


def digest(obj):
    """Return a digest of an object without resourceVersion. A list leaves out the type of built-in objects."""
    metadata = obj["metadata"] | {"resourceVersion": ""}
    return hash(
        json.dumps(obj | {"apiVersion": "", "kind": "", "metadata": metadata}, sort_keys=True)
    )


def digests(it):
    """Return the digest of each object as the API server has it, by its path."""
    found = {}
    for path in (*PATHS.values(), SECRETS):
        token = ""
        while token is not None:
            page = it.request("GET", f"{path}?limit=100&continue={token}")
            token = page["metadata"].get("continue") or None
            for obj in page["items"]:
                found[f"{path}/{obj['metadata']['name']}"] = digest(obj)
    return found


def file_size(it):
    sizes = [0]
    for member in it.plane.etcd.members:
        with suppress(*UNANSWERED):  # It is being defragmented.
            sizes.append(member.status().db_size)
    return max(sizes)


def change(it, *words):
    """Run a command. Return its waits for room, the defragmentations, the largest file, and the seconds."""
    member = it.plane.etcd.members[0]
    began = time.monotonic()
    earlier = member.defrag_count()
    peak = 0
    with ThreadPoolExecutor(1) as pool:
        command = pool.submit(it.change, *words, history="5m")
        while wait([command], 0.5).not_done:
            peak = max(peak, file_size(it))
    print(command.result(), file=sys.stderr)
    waits = command.result().count("the next batch needs room")
    figures = waits, member.defrag_count() - earlier, peak / MIB, time.monotonic() - began
    return [f"{each:.0f}" for each in figures]


def measure(it, state, objects, command=("",) * 4):
    """The bytes of the values, and a row of the table."""
    values = sum(map(it.size, PATHS))
    file = file_size(it)
    assert digests(it) == objects, "an object has changed"
    assert not any("NOSPACE" in each.log_text() for each in it.plane.etcd.members)
    paths = [f"{PATHS['configmaps']}/o{number}" for number in range(200)]
    get = statistics.median(seconds(it.request, "GET", path) for path in paths)
    cells = [f"{each:.1f}" for each in (values / MIB, file / MIB, get * 1000)]
    return values, [state, *cells, *command]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quota", type=int, default=256, help="in MiB")
    quota = parser.parse_args().quota * MIB
    keys = document(entry([keyed("aesgcm", "key")], *RESOURCES))
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(
            Path(folder) / "etcd",
            unsafe_no_fsync=False,
            quota_backend_bytes=quota,
            election_ms=5000,
        ) as etcd,
        compressing(
            Path(folder), etcd, keys=keys, intervals={}, controllers=True, compaction_interval="10s"
        ) as it,
        ExitStack() as stack,
    ):
        it.timeout = 1800
        fill(it, 0.8 * quota)
        it.etcdmaint("defrag", "--all")
        stack.enter_context(it.writing(2.0))
        objects = digests(it)
        before, first = measure(it, "uncompressed", objects)
        only = [f"--resource={name}" for name in RESOURCES]
        keys_flag = f"--encryption-config={it.plane.folder / 'keys.json'}"
        said = it.etcdmaint("storage", "estimate", "-o", "json", keys_flag, *only)
        estimate, _ = json.JSONDecoder().raw_decode(said, said.index("{"))
        after, second = measure(it, "compressed", objects, change(it, "enable", *RESOURCES))
        _, third = measure(it, "uncompressed again", objects, change(it, "disable"))
    head = (
        "state",
        "values MiB",
        "file MiB",
        "GET ms",
        "waits for room",
        "defragmentations",
        "peak MiB",
        "command s",
    )
    print(f"{len(objects)} objects, equal in each state; the quota is {quota // MIB} MiB\n")
    print(table(head, [first, second, third]))
    predicted, saved = sum(row["savedBytes"] for row in estimate["resources"]), before - after
    print(
        f"\nestimated {predicted / MIB:.1f} MiB, saved {saved / MIB:.1f}: {predicted / saved - 1:+.1%}"
    )


if __name__ == "__main__":
    main()
