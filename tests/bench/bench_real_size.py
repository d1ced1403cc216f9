"""Quota protection at real size: `python -m tests.bench.bench_real_size [steady|one|three|large]...`.

Half of the quota is live keys of 1.2 KB. A client rewrites a value of 250 KB, with a heartbeat beside each
write. `etcdmaint protect` runs with the operator's defaults. The writer gets faster until etcd refuses it,
the rescue is timed, and then the first load runs without protection. `steady` has only the first load, with
protection and without. No peer does this job.
ETCDMAINT_BEFORE adds the same rates with an earlier release, each for one quota.
"""

import asyncio
import json
import re
import sys
import tempfile
import time
from dataclasses import dataclass
from datetime import datetime
from itertools import count
from pathlib import Path

from etcdmaint.errors import EtcdError, SpaceExceeded
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.types import PutOp
from tests.bench.page import installations, table
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import Server
from tests.etcd.protecting import defragmentations, wait_said

MIB, GIB = 1 << 20, 1 << 30
VALUE = b"y" * 250_000
WRITERS = 8
FASTER = 1.3
"""The factor from one load to the next."""


@dataclass(frozen=True)
class Size:
    """The first load is `rate` MiB a second for `seconds`. Each further one writes a whole quota."""

    members: int
    quota: int
    keys: int
    rate: float
    seconds: float
    gets_faster: bool = True


SIZES = {
    "steady": Size(1, 2 * GIB, 500_000, 2048 / 240, 600, gets_faster=False),
    "one": Size(1, 2 * GIB, 500_000, 2048 / 120, 600),
    "three": Size(3, 2 * GIB, 500_000, 2048 / 180, 180),
    "large": Size(1, 8 * GIB, 2_000_000, 8192 / 540, 540),
}


@dataclass
class Load:
    """What the writer saw. `full_at` and `healed_at` are Unix times."""

    began: float
    writes: int = 0
    failed: int = 0
    seconds: float = 0.0
    peak: int = 0
    full_at: float | None = None
    healed_at: float | None = None

    @property
    def rate(self):
        return self.writes * len(VALUE) / MIB / self.seconds


def client_of(member):
    return MemberClient(Endpoint.parse(member.client_url), Access(), timeout=60)


async def store_keys(member, keys):
    batches = iter(range(0, keys, 125))

    async def store():
        for first in batches:
            puts = [PutOp(b"/app/objects/%d" % (first + n), b"x" * 1200) for n in range(125)]
            await client.txn([], puts)

    async with client_of(member) as client:
        await asyncio.gather(*(store() for _ in range(4)))
        return (await client.status()).db_size_in_use


async def write(member, rate, seconds, *, until_healed=True):
    """Write at `rate` MiB a second, for `seconds` or until etcd is full."""
    load, numbers = Load(time.time()), count()

    async def writer():
        while not load.full_at and time.time() - load.began < seconds:
            number = next(numbers)
            await asyncio.sleep(load.began + number * len(VALUE) / MIB / rate - time.time())
            try:
                await client.put(b"/app/state", VALUE)
                await client.put(b"/app/leases/%d" % (number % 500), b"z" * 400)
                load.writes += 1
                if number % 200 == 0:
                    load.peak = max(load.peak, (await client.status()).db_size)
            except SpaceExceeded:
                load.full_at = load.full_at or time.time()
            except EtcdError:
                load.failed += 1

    async with client_of(member) as client:
        await asyncio.gather(*(writer() for _ in range(WRITERS)))
        load.seconds = (load.full_at or time.time()) - load.began
        while load.full_at and until_healed and not load.healed_at:
            assert time.time() - load.full_at < 1200, "it was not healed"
            try:
                await client.put(b"/app/leases/0", b"")
                load.healed_at = time.time()
            except EtcdError:
                await asyncio.sleep(0.1)
    return load


def compactions(cluster):
    """For each member, when each compaction began and ended, by its log."""
    units = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6}
    for member in cluster.members:
        lines = member.log_text().splitlines()
        spans = []
        for entry in (json.loads(line) for line in lines if "finished scheduled comp" in line):
            took = sum(float(n) * units[u] for n, u in re.findall(r"([\d.]+)(\D+)", entry["took"]))
            ended = datetime.fromisoformat(entry["ts"]).timestamp()
            spans.append((ended - took, ended))
        yield spans


def describe_outage(cluster, load):
    """The outage, and how much of it was etcd's own work."""
    compacting = max(
        sum(max(0, min(end, load.healed_at) - max(start, load.full_at)) for start, end in spans)
        for spans in compactions(cluster)
    )
    defragmenting = sum((end - start).total_seconds() for start, end in defragmentations(cluster))
    outage = load.healed_at - load.full_at
    return (
        f"outage {outage:.1f} s: compactions {compacting:.1f} s, Defragment {defragmenting:.1f} s, "
        f"the rest {outage - compacting - defragmenting:.1f} s"
    )


def row(cluster, size, live, name, load):
    took = [
        end - start
        for spans in compactions(cluster)
        for start, end in spans
        if load.began < end < load.began + load.seconds and end - start > 0.5
    ]
    allowed = (0.9 * size.quota - live) / MIB / (10 + 2 * max(took, default=0) + 15)
    cells = [
        name,
        f"{load.rate:.1f}",
        f"{load.seconds:.0f}",
        f"{min(took):.0f} to {max(took):.0f}" if took else "",
        f"{allowed:.1f}" if took else "",
        f"{load.peak / size.quota:.0%}",
        "full" if load.full_at else f"0 of {2 * load.writes} refused, {load.failed} failed",
    ]
    print(cells, flush=True)
    return cells


def protect(python, cluster, *keep):
    command = [str(Path(python).with_name("etcdmaint")), "protect", *keep]
    command.append(f"--endpoints={','.join(cluster.client_urls)}")
    return Server("protect", command, cluster.folder / f"protect{len(keep)}.log")


def measure(size, folder, name, python):
    options = {"size": size.members, "quota_backend_bytes": size.quota, "unsafe_no_fsync": False}
    with EtcdCluster(folder, **options) as cluster:
        member, rows = cluster.leader(), []
        live = asyncio.run(store_keys(member, size.keys))
        print(f"{size}: {live / size.quota:.0%} of the quota is live", flush=True)
        with protect(python, cluster, "--keep=75s", "--keep-when-critical=10s") as guard:
            wait_said(guard, "The rescue is on")
            rate = size.rate
            seconds = size.seconds if python == sys.executable else size.quota / MIB / rate
            while True:
                load = asyncio.run(write(member, rate, seconds))
                rows.append(row(cluster, size, live, name, load))
                if load.full_at or load.rate < 0.9 * rate or not size.gets_faster:
                    break
                rate *= FASTER
                seconds = size.quota / MIB / rate
            print(guard.log_text(), flush=True)
        if python != sys.executable:
            return rows
        if size.gets_faster and not load.full_at:
            print("This machine cannot write faster. The rescue is timed without early compaction.")
            with protect(python, cluster, "--keep=1h") as guard:
                wait_said(guard, "The rescue is on")
                load = asyncio.run(write(member, rate, 3600))
                print(guard.log_text(), flush=True)
        if load.full_at:
            print(describe_outage(cluster, load), flush=True)
        load = asyncio.run(write(member, size.rate, 3600, until_healed=False))
        rows.append(row(cluster, size, live, "not protected", load))
    return rows


def main():
    head = ("", "MiB/s", "seconds", "a compaction, s", "the rule allows, MiB/s", "file", "writes")
    for size in sys.argv[1:] or SIZES:
        rows = []
        for name, python in installations().items():
            with tempfile.TemporaryDirectory() as folder:
                rows += measure(SIZES[size], Path(folder), name, python)
        print(table(head, rows))


if __name__ == "__main__":
    main()
