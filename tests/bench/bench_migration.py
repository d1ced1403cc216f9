"""Compression by kube-apiserver 1.38, from `compression enable` to a smaller file and back.

Three members with fsync, encryption at rest, kube-controller-manager, and the operator with its own intervals.
`StaticPod` stands in for the kubelet, and `--history=1s` spares the wait for a regular compaction.
"""

from __future__ import annotations

import argparse
import json
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.bench.page import table
from tests.cluster.compressing import PATHS, compressing
from tests.controlplane.etcd import EtcdCluster
from tests.unit.compression.encryption.files import document, entry, keyed

RESOURCES = ("configmaps", "widgets.example.com")
SIZES = (1500, 3000, 6000, 12_000, 24_000)
MIB = 1 << 20


def seconds(call, *arguments):
    began = time.monotonic()
    call(*arguments)
    return time.monotonic() - began


def measure(it, state, took=None):
    """The bytes of the values, and a row of the table."""
    file, values = it.plane.etcd.leader().status().db_size, sum(map(it.size, PATHS))
    paths = [f"{PATHS['configmaps']}/o{number}" for number in range(200)]
    get = statistics.median(seconds(it.request, "GET", path) for path in paths)
    change = {"metadata": {"labels": {"state": state[:3]}}}
    patch = statistics.median(seconds(it.request, "PATCH", path, change) for path in paths)
    defragment = seconds(it.plane.etcd.leader().gateway.post, "/v3/maintenance/defragment", {}, 120)
    figures = (values / MIB, file / MIB, get * 1000, patch * 1000)
    cells = [f"{each:.1f}" for each in figures]
    return values, [state, *cells, f"{defragment:.2f}", f"{took:.0f}" if took else ""]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=10_000)
    count = parser.parse_args().objects // len(PATHS)
    keys = document(entry([keyed("aesgcm", "key")], *RESOURCES))
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(Path(folder) / "etcd", unsafe_no_fsync=False) as etcd,
        compressing(Path(folder), etcd, keys=keys, intervals={}, controllers=True) as it,
        it.writing(),
    ):
        it.timeout = 1800
        parts = [
            (r, range(i, count, len(SIZES)), size) for r in PATHS for i, size in enumerate(SIZES)
        ]
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda part: it.fill(*part), parts))
        it.etcdmaint("defrag", "--all")
        before, first = measure(it, "uncompressed")
        only = [f"--resource={name}" for name in RESOURCES]
        keys_flag = f"--encryption-config={it.plane.folder / 'keys.json'}"
        said = it.etcdmaint("storage", "estimate", "-o", "json", keys_flag, *only)
        estimate, _ = json.JSONDecoder().raw_decode(said, said.index("{"))
        after, second = measure(it, "compressed", seconds(it.change, "enable", *RESOURCES))
        _, third = measure(it, "uncompressed again", seconds(it.change, "disable"))
    head = ("state", "values MiB", "file MiB", "GET ms", "PATCH ms", "defragment s", "command s")
    print(table(head, [first, second, third]))
    predicted, saved = sum(row["savedBytes"] for row in estimate["resources"]), before - after
    print(
        f"\nestimated {predicted / MIB:.1f} MiB, saved {saved / MIB:.1f}: {predicted / saved - 1:+.1%}"
    )


if __name__ == "__main__":
    main()
