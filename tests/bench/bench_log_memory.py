"""The memory that three members need for a runaway writer: `python -m tests.bench.bench_log_memory [SCENE …]`.

Six clients rewrite one value as fast as they can, two through each member. Compactions keep the file small, as
quota protection does, so the writer is never refused. It needs 5 GB.
"""

import asyncio
import os
import re
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from tests.bench.bench_real_size import client_of
from tests.bench.page import table
from tests.controlplane.etcd import EtcdCluster

HEAD = (
    *("Scene", "etcd", "GOGC", "Value KB", "Writes", "MB/s", "Load", "Raft snapshots"),
    *("File MB", "Peak MB of each member", "Highest, in values"),
)
_HISTORY_BYTES = 20_000_000


@dataclass(frozen=True)
class Scene:
    version: str
    value: int
    writes: int = 22_000
    gogc: int = 100


SCENES = {
    "newer": Scene("3.7", 50_000),
    "older": Scene("3.5", 50_000),
    "gogc": Scene("3.7", 900_000, writes=500, gogc=400),
}


async def write(cluster, scene):
    left, value = iter(range(scene.writes)), b"x" * scene.value

    async def writer(member):
        async with client_of(member) as client:
            for number in left:
                await client.put(b"/app/state", value)
                if number % (_HISTORY_BYTES // scene.value) == 0:
                    member.gateway.compact(member.gateway.put(b"/app/compacted", b""))

    await asyncio.gather(*map(writer, cluster.members * 2))


def peak(member):
    """The most resident bytes that it has had, by the kernel's count."""
    status = Path(f"/proc/{member.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1024


def measure(scene, folder):
    with EtcdCluster(
        folder,
        version=scene.version,
        election_ms=5000,
        extra_arguments=["--snapshot-count=10000"],
        extra_env={"GOGC": str(scene.gogc)},
    ) as cluster:
        began = time.monotonic()
        asyncio.run(write(cluster, scene))
        rate = scene.writes * scene.value / (time.monotonic() - began)
        members = cluster.members
        peaks = sorted(map(peak, members))
        snapshots = min(each.metric("etcd_snap_fsync_duration_seconds_count") for each in members)
        file = max(each.status().db_size for each in members)
    figures = (scene.gogc, scene.value / 1e3, scene.writes, rate / 1e6, os.getloadavg()[0])
    return [
        scene.version,
        *(f"{each:,.0f}" for each in (*figures, snapshots, file / 1e6)),
        "; ".join(f"{each / 1e6:,.0f}" for each in peaks),
        f"{peaks[-1] / scene.value:,.0f}",
    ]


def main():
    print(table(HEAD, []), flush=True)
    for name in sys.argv[1:] or SCENES:
        with tempfile.TemporaryDirectory(prefix="etcdmaint-bench-") as folder:
            print("|", " | ".join([name, *measure(SCENES[name], Path(folder))]), "|", flush=True)


if __name__ == "__main__":
    main()
