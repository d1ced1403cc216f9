"""A defragmentation's memory beside its estimate: `python -m tests.bench.bench_defrag_memory [--etcd 3.7]`.

One member holds 200 MiB in values of each shape. It has restarted, so its heap has no raft log, except after
`a burst`. The peak is the most anonymous memory that a sample every 5 ms finds during `etcdctl defrag`.
"""

import argparse
import asyncio
import random
import subprocess
import tempfile
import time
from pathlib import Path

from etcdmaint.storage.room.copy_batches import count_batches
from tests.bench.bench_real_size import MIB, client_of
from tests.bench.bench_rescue import store
from tests.bench.page import table
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.memory import anonymous_memory

LIVE = 200 * MIB
SHAPES = {
    "700 bytes": lambda _: 700,
    "10 KB": lambda _: 10_000,
    "50 KB": lambda _: 50_000,
    "1 MB": lambda _: 1_000_000,
    "Log-normal around 8 KB": lambda chance: min(int(chance.lognormvariate(9, 1.5)), 1_000_000),
    "50 KB, after a burst": lambda _: 50_000,
    "50 KB, all but 5 MiB history": lambda _: 50_000,
}


def values_of(shape):
    chance, total, number = random.Random(1), 0, 0
    while total < LIVE:
        size = SHAPES[shape](chance)
        yield b"/app/%07d" % (number % 100 if "history" in shape else number), size
        total, number = total + size, number + 1


async def write(member, values, at_once=100):
    async with client_of(member) as client:
        await store(client, values, at_once)


def forget_the_log(member):
    member.stop()
    member.server.arguments.append("--snapshot-count=1")
    member.start()
    asyncio.run(write(member, [(b"/app/beat", 1)] * 5, at_once=1))
    member.stop()
    member.server.arguments.pop()
    member.start()


async def estimate(member, compacted):
    async with client_of(member) as client:
        live, status = await count_batches(client), await client.status()
    copy = live.with_history(status.db_size_in_use, status.header.revision - compacted)
    return copy.heaviest, copy.memory(int(member.metric("go_memstats_next_gc_bytes")))


def measure(version, shape):
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(
            Path(folder),
            size=1,
            version=version,
            quota_backend_bytes=1 << 30,
            extra_env={"GOGC": "100"},
        ) as cluster,
    ):
        (member,) = cluster.members
        asyncio.run(write(member, values_of(shape)))
        forget_the_log(member)
        compacted = 0
        if "burst" in shape:
            asyncio.run(write(member, [(b"/app/state", 500_000)] * 300, at_once=1))
            compacted = member.status().revision
            cluster.etcdctl("compact", "--physical", str(compacted))
        heaviest, need = asyncio.run(estimate(member, compacted))
        command, peak = cluster.etcdctl_command("--command-timeout=120s", "defrag"), 0
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as defrag:
            while defrag.poll() is None:
                peak = max(peak, anonymous_memory(member.server))
                time.sleep(0.005)
        assert defrag.returncode == 0
    return [
        version,
        shape,
        *(str(each // MIB) for each in (heaviest, peak, need)),
        f"{need / peak:.2f}",
    ]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", action="append", help="can be repeated")
    versions = parser.parse_args().etcd or ("3.5", "3.6", "3.7")
    head = "etcd", "Values", "Heaviest batch, MiB", "Peak, MiB", "Estimate, MiB", "Estimate / peak"
    print(table(head, [measure(version, shape) for version in versions for shape in SHAPES]))


if __name__ == "__main__":
    main()
