"""What the tools for a bad night cost: `python -m tests.bench.bench_diagnose`, with `--quick` a tenth of the
data.

`top` and `diagnose` on an etcd of 4 GB, beside a client that writes 2,000 times a second. Also what that client
feels: its writes alone and beside the tool, in turns.
"""

import asyncio
import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from tests.controlplane.etcd import EtcdCluster
from tests.unit.compression import objects

from .datasets import fill, stored
from .page import table

RATE = 2_000
_SECONDS = 12
_WRITERS = 16


async def write(url: str, seconds: float) -> list[float]:
    """Write RATE times a second; the milliseconds of each."""
    value = objects.protobuf(size=1_000, more=objects.managed("load"))
    taken: list[float] = []
    begun = time.monotonic()
    number = 0

    async def work(client: MemberClient) -> None:
        nonlocal number
        while time.monotonic() < begun + seconds:
            number += 1
            due = begun + number / RATE
            key = b"/registry/configmaps/load/c-%d" % (number % 500)
            await asyncio.sleep(due - time.monotonic())
            sent = time.monotonic()
            await client.put(key, value)
            taken.append(1000 * (time.monotonic() - sent))

    async with MemberClient(Endpoint.parse(url), Access(), timeout=30.0) as client:
        await asyncio.gather(*(work(client) for _ in range(_WRITERS)))
    return taken


def beside(cluster: EtcdCluster, command: list[str]) -> tuple[list[str], dict, float]:
    """What a writer feels alone and beside a command, as cells; what the command said, and its CPU seconds."""
    writer = [sys.executable, "-m", "tests.bench.bench_diagnose", "--write", cluster.client_urls[0]]
    alone, with_it = [], []
    said, cpu = {}, 0.0
    for _ in range(3):
        alone.append(json.loads(subprocess.check_output(writer)))
        with subprocess.Popen(writer, stdout=subprocess.PIPE) as writing:
            time.sleep(2.0)
            output = subprocess.check_output(["/usr/bin/env", "bash", "-c", 'time "$@"', "-", *command],
                                             stderr=subprocess.STDOUT, text=True)  # fmt: skip
            with_it.append(json.loads(writing.communicate()[0]))
        document, _, times = output.rpartition("}\n")
        said = json.loads(document + "}")
        cpu = sum(
            _seconds(line.split()[1]) for line in times.split("\n") if line[:4] in ("user", "sys\t")
        )
    cells = []
    for at in ("rate", "p50", "p99"):
        one, two = (statistics.median(each[at] for each in runs) for runs in (alone, with_it))
        cells.append(f"{one:.1f} / {two:.1f}")
    return cells, said, cpu


def _seconds(text: str) -> float:
    """As bash's `time` writes it: 0m1.234s."""
    minutes, _, rest = text.partition("m")
    return 60 * int(minutes) + float(rest.rstrip("s"))


def tools(share: int) -> str:
    """`top` and `diagnose` on an etcd of 4 GB, beside a client that writes."""
    rows = []
    with (
        tempfile.TemporaryDirectory() as folder,
        EtcdCluster(Path(folder), size=1, quota_backend_bytes=8 << 30) as cluster,
    ):
        fill(cluster, stored(2_000, 1_000_000 // share))
        endpoint = f"--endpoints={cluster.client_urls[0]}"
        for name, flags in (("top", ["--for=8s"]), ("diagnose", [])):
            command = [sys.executable, "-m", "etcdmaint", name, endpoint, "-o", "json", *flags]
            cells, said, cpu = beside(cluster, command)
            seconds = said["seconds"]
            seen = f"{said['shareSeen']:.0%}" if "shareSeen" in said else ""
            rows.append([name, f"{seconds:.1f}", f"{100 * cpu / seconds:.0f}%", seen, *cells])
        size = cluster.members[0].status().db_size / 1e9
    head = (
        *(f"on {size:.1f} GB", "seconds", "CPU", "share seen"),
        *(f"writes/s alone / beside it (of {RATE})", "p50 ms", "p99 ms"),
    )
    return table(head, rows)


def main() -> None:
    """Print the table."""
    if "--write" in sys.argv:
        taken = sorted(asyncio.run(write(sys.argv[-1], _SECONDS)))
        found = {"rate": len(taken) / _SECONDS}
        found |= {"p50": taken[len(taken) // 2], "p99": taken[len(taken) * 99 // 100]}
        print(json.dumps(found))
        return
    share = 10 if "--quick" in sys.argv else 1
    print(tools(share), flush=True)


if __name__ == "__main__":
    main()
