"""What the size of a page costs: `python -m tests.bench.bench_pages [--etcd=3.6] [--objects=N] [--runs=N]`.

The first table has the growth of the member's heap while `storage scan` reads large values that follow
small ones. The second has the median seconds of the commands that read by pages, on small values.
Each is measured beside the member and through a relay that delays it. `ETCDMAINT_BEFORE=PYTHON` adds an
earlier release, and the releases take turns.
"""

import argparse
import statistics
import subprocess
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.relay import from_afar

from .bench_looks import measure
from .datasets import fill, small_values, stored
from .page import installations, table

# Count and bytes.
LARGE_VALUES = ((1_500, 100_000), (400, 1_048_576))
# The scan with which a rewrite begins, without a limit. A migration reads the same way between its writes.
REWRITE_SCAN = """
import asyncio, sys, click
from etcdmaint.cli.source.allowed import ANY_RUNNING_ETCD
from etcdmaint.cli.source.with_connection import with_connection
from etcdmaint.keyspace import Keyspace
from etcdmaint.defrag.locking.scanning import reading_cluster
from etcdmaint.rollout.rewrite.in_etcd import RewriteGoal, RewritePass
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.scan_options import ScanOptions

async def scan(connection):
    async with reading_cluster(connection, ScanOptions(Keyspace())) as etcd:
        await RewritePass.scan(etcd.scanner, ScanProgress(), RewriteGoal())

click.command()(with_connection(ANY_RUNNING_ETCD)(lambda connection: asyncio.run(scan(connection))))()
"""
STORAGE = ("-m", "etcdmaint", "storage")
READERS = {
    "`storage scan`": (*STORAGE, "scan", "--limit-rate=0"),
    "`storage export`": (*STORAGE, "export", "configmaps", "-o", "json", "--limit-rate=0"),
    "`storage purge --dry-run`": (*STORAGE, "purge", "events", "--in-etcd", "--dry-run"),
    "A migration's scan": ("-c", REWRITE_SCAN),
}


@contextmanager
def one_member(version):
    flags = ["--enable-pprof", "--snapshot-count=100"]
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(Path(folder), size=1, version=version, extra_arguments=flags) as cluster,
    ):
        yield cluster


@contextmanager
def flags_to_reach(member, milliseconds):
    """Yield the flags of a command that reaches the member with this round trip."""
    if not milliseconds:
        yield [f"--endpoints={member.client_url}"]
        return
    with tempfile.TemporaryDirectory() as folder:
        near, far, addresses = (Path(folder) / name for name in ("near", "far", "addresses"))
        near.write_text(member.client_url)
        with from_afar(near, far, milliseconds / 1000, rate=1e9 / 8):
            pair = [each.read_text().removeprefix("http://") for each in (near, far)]
            addresses.write_text(" ".join(pair))
            yield [f"--endpoints={far.read_text()}", f"--etcd-address-map={addresses}"]


def memory_rows(version, distances):
    for count, size in LARGE_VALUES:
        with one_member(version) as cluster:
            fill(cluster, stored(500, 20_000))
            fill(cluster, ((b"/registry/secrets/shop/s-%d" % n, b"x" * size) for n in range(count)))
            (member,) = cluster.members
            # Small writes push the large ones out of the raft log, which a member loads when it starts.
            with BulkWriter(member.gateway) as writer:
                writer.put_each([b"/shop/heartbeat"] * 300, b"x")
            for milliseconds in distances:
                with flags_to_reach(member, milliseconds) as flags:
                    scan = [*STORAGE, "scan", *flags]
                    cells = [measure(member, [each, *scan]) for each in installations().values()]
                growths = [cell.split(" / ")[0] for cell in cells]
                yield [f"{count:,} of {size // 1000:,} kB", f"{milliseconds} ms", *growths]


def seconds_of(command):
    began = time.monotonic()
    subprocess.run(command, check=True, capture_output=True)
    return time.monotonic() - began


def time_rows(version, distances, objects, runs):
    with one_member(version) as cluster:
        fill(cluster, small_values(objects, 100))
        for milliseconds in distances:
            with flags_to_reach(cluster.members[0], milliseconds) as flags:
                for name, reader in READERS.items():
                    times = {python: [] for python in installations().values()}
                    for _ in range(runs):
                        for python, taken in times.items():
                            taken.append(seconds_of([python, *reader, *flags]))
                    medians = [f"{statistics.median(taken):.1f}" for taken in times.values()]
                    yield [name, f"{milliseconds} ms", *medians]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", default="3.6")
    parser.add_argument("--objects", type=int, default=60_000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--round-trips", type=int, nargs="+", default=(0, 100), metavar="MS")
    parser.add_argument("--only", choices=("memory", "time"))
    given = parser.parse_args()
    if given.only != "time":
        rows = memory_rows(given.etcd, given.round_trips)
        print(table(("Growth in MiB", "Round trip", *installations()), rows), end="\n\n")
    if given.only != "memory":
        rows = time_rows(given.etcd, given.round_trips, given.objects, given.runs)
        print(table(("Seconds", "Round trip", *installations()), rows))


if __name__ == "__main__":
    main()
