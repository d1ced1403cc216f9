"""A sweep of three members beside `etcdctl defrag --cluster`: `python -m tests.bench.bench_sweep`.

Both work on copies of the same prepared databases, in turns, under 50 writes a second through all members
and a lease that a client keeps alive, trying the next member after a second. etcd's own metrics say how
many defragmentations each member ran and how long they took.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import json
import math
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path

from etcdmaint.errors import EtcdError, LeaseNotFound
from etcdmaint.etcd.access import Access
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from tests.controlplane.etcd import EtcdCluster

from .page import installations, table

MB = 1_000_000
WRITES_PER_SECOND = 50
AROUND_TRANSFER = 0.2


@dataclass(frozen=True, slots=True)
class Shape:
    """What each member holds, and the lease that must survive."""

    name: str
    live: int
    dead: int
    lease_ttl: int


SHAPES = (
    Shape("480 MB, half reclaimable", 240 * MB, 240 * MB, 2),
    Shape("1.1 GB, a quarter reclaimable", 825 * MB, 275 * MB, 5),
)


@dataclass(slots=True)
class Watched:
    """What the clients of the cluster saw while a tool was at it."""

    puts: list[tuple[float, float, str]] = field(default_factory=list)
    """The start and the end of each, and its error if it has failed."""
    lease_lost: bool = False
    transfers: list[float] = field(default_factory=list)
    overlap: bool = False


@dataclass(frozen=True, slots=True)
class Sample:
    """One run of one tool."""

    wall: float
    running: float
    """Seconds from Running to the end, nan where the tool does not say."""
    rpcs: float
    longest_rpc: float
    stall: float
    apart: int
    failed_puts: tuple[str, ...]
    lease_lost: bool
    counts: tuple[int, ...]
    overlap: bool


class Bench:
    """A prepared cluster that is put back to its first state before every run."""

    def __init__(self, folder: Path, shape: Shape) -> None:
        self.shape = shape
        self._pristine = folder / "pristine"
        self.cluster = EtcdCluster(folder / "etcd", quota_backend_bytes=8_000 * MB)

    def prepare(self) -> None:
        """Fill it once, and keep a copy of the members' data."""
        (self.cluster.folder).mkdir(parents=True, exist_ok=True)
        self.cluster.start()
        self.cluster.fill(
            bytes_live=self.shape.live, bytes_deleted=self.shape.dead, value_size=20_000
        )
        for member in self.cluster.members:
            member.stop()
            shutil.copytree(member.data_dir, self._pristine / member.name)

    def restore(self) -> None:
        """Every member as it was prepared, in a new process."""
        for member in self.cluster.members:
            member.kill()
            shutil.rmtree(member.data_dir)
            shutil.copytree(self._pristine / member.name, member.data_dir)
        self.cluster.start()

    def commands(self) -> dict[str, list[str]]:
        """The tools that are compared."""
        sweep = ["-m", "etcdmaint", "defrag", "--all", "-o", "json"]
        sweep.append("--endpoints=" + ",".join(self.cluster.client_urls))
        return {
            **{name: [python, *sweep] for name, python in installations().items()},
            "etcdmaint --move-leader never": [sys.executable, *sweep, "--move-leader", "never"],
            "etcdctl --cluster": self.cluster.etcdctl_command(
                "defrag", "--cluster", "--command-timeout=600s"
            ),
        }


async def run(bench: Bench, commands: list[list[str]]) -> Sample:
    """Run the commands at once while the clients write and keep their lease."""
    watched = Watched()
    clients = [MemberClient(Endpoint.parse(url), Access()) for url in bench.cluster.client_urls]
    stop = asyncio.Event()
    try:
        async with asyncio.TaskGroup() as group:
            for number, client in enumerate(clients):
                group.create_task(_write(client, number, stop, watched))
            group.create_task(_keep_lease(clients, bench.shape.lease_ttl, stop, watched))
            group.create_task(_watch_members(bench.cluster, stop, watched))
            await asyncio.sleep(1.0)
            began = time.monotonic()
            processes = [
                await asyncio.create_subprocess_exec(
                    *command,
                    stdout=asyncio.subprocess.PIPE,
                    stderr=asyncio.subprocess.DEVNULL,
                    env={k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_")},
                )
                for command in commands
            ]
            said = [(await process.communicate())[0] for process in processes]
            wall = time.monotonic() - began
            # A lease that was lost shows within its TTL, a put that hangs within etcd's own 7 s.
            await asyncio.sleep(max(bench.shape.lease_ttl, 7.5))
            stop.set()
    finally:
        for client in clients:
            await client.close()
    name = "etcd_disk_backend_defrag_duration_seconds"
    pages = [await asyncio.to_thread(member.metrics) for member in bench.cluster.members]
    sums = [page[f"{name}_sum"] for page in pages]
    counts = tuple(int(page[f"{name}_count"]) for page in pages)
    calm, apart, failed = _stalls(watched)
    return Sample(
        wall=wall,
        running=_running(said[0]),
        rpcs=sum(sums),
        longest_rpc=max(s / max(1, c) for s, c in zip(sums, counts, strict=True)),
        stall=calm,
        apart=apart,
        failed_puts=failed,
        lease_lost=watched.lease_lost,
        counts=counts,
        overlap=watched.overlap,
    )


def _running(said: bytes) -> float:
    """How long a run of etcdmaint went on once it had begun, by its own result."""
    try:
        result = json.loads(said)
        began, ended = (
            datetime.fromisoformat(result[f"{at}At"]) for at in ("started", "completed")
        )
    except (TypeError, ValueError):  # it said no JSON, or never began
        return math.nan
    return (ended - began).total_seconds()


def _stalls(watched: Watched) -> tuple[float, int, tuple[str, ...]]:
    """The longest stall of a writer; puts in flight around a transfer are counted apart."""
    longest, apart = 0.0, 0
    for began, ended, _ in watched.puts:
        near = any(
            began - AROUND_TRANSFER <= moved <= ended + AROUND_TRANSFER
            for moved in watched.transfers
        )
        if near and ended - began > AROUND_TRANSFER:
            apart += 1
        elif not near:
            longest = max(longest, ended - began)
    return longest, apart, tuple(error for _, _, error in watched.puts if error)


async def _write(client: MemberClient, number: int, stop: asyncio.Event, watched: Watched) -> None:
    pause = 3 / WRITES_PER_SECOND
    while not stop.is_set():
        began = time.monotonic()
        failure = ""
        try:
            await client.put(f"bench/{number}".encode(), b"x" * 100, timeout=60.0)
        except EtcdError as error:
            failure = f"after {time.monotonic() - began:.1f} s: {error}"
        ended = time.monotonic()
        watched.puts.append((began, ended, failure))
        await asyncio.sleep(max(0.0, pause - (ended - began)))


async def _keep_lease(
    clients: list[MemberClient], ttl: int, stop: asyncio.Event, watched: Watched
) -> None:
    lease, _ = await clients[0].lease_grant(ttl)
    await clients[0].put(b"bench/leased", b"alive", lease=lease)
    at = 0
    while not stop.is_set():
        try:
            await clients[at].lease_keep_alive(lease, timeout=1.0)
        except LeaseNotFound:
            watched.lease_lost = True
            return
        except EtcdError:
            at = (at + 1) % len(clients)
            continue
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(stop.wait(), ttl / 3)


async def _watch_members(cluster: EtcdCluster, stop: asyncio.Event, watched: Watched) -> None:
    """When leadership moved, and whether two members were ever defragmenting at once."""
    leader = 0
    while not stop.is_set():
        pages = await asyncio.to_thread(lambda: [member.metrics() for member in cluster.members])
        if sum(page.get("etcd_disk_defrag_inflight", 0) for page in pages) > 1:
            watched.overlap = True
        now = [at for at, page in enumerate(pages) if page.get("etcd_server_is_leader")]
        if now and leader not in (0, now[0] + 1):
            watched.transfers.append(time.monotonic())
        leader = now[0] + 1 if now else leader
        await asyncio.sleep(0.1)


def _row(name: str, samples: list[Sample]) -> list[str]:
    def each_run(value: Callable[[Sample], float]) -> str:
        return ", ".join(f"{value(sample):.2f}" for sample in samples)

    return [
        name,
        each_run(lambda s: s.wall),
        each_run(lambda s: s.rpcs),
        each_run(lambda s: (s.wall - s.rpcs) / 3),
        each_run(lambda s: (s.running - s.rpcs) / 3),
        each_run(lambda s: s.wall / s.rpcs),
        each_run(lambda s: s.longest_rpc),
        each_run(lambda s: s.stall),
        each_run(lambda s: s.stall - s.longest_rpc),
        str(sum(s.apart for s in samples)),
        ", ".join(str(len(s.failed_puts)) for s in samples),
        f"{sum(s.lease_lost for s in samples)} of {len(samples)}",
        " ".join(sorted({"/".join(map(str, s.counts)) for s in samples})),
    ]


HEAD = [
    "tool",
    "wall s",
    "RPCs s",
    "(wall - RPCs) a member s",
    "(Running to end - RPCs) a member s",
    "wall / RPCs",
    "longest RPC s",
    "longest stall s",
    "stall - longest RPC s",
    "puts slow around a transfer",
    "puts failed",
    "leases lost",
    "defragmentations a member",
]


async def measure(shape: Shape, runs: int) -> str:
    """Every tool in turn, then two runs at once."""
    with tempfile.TemporaryDirectory() as folder:
        bench = Bench(Path(folder), shape)
        try:
            bench.prepare()
            samples: dict[str, list[Sample]] = {name: [] for name in bench.commands()}
            for _ in range(runs):
                for name, command in bench.commands().items():
                    bench.restore()
                    samples[name].append(await run(bench, [command]))
            twice = []
            for name in ("etcdmaint", "etcdctl --cluster"):
                bench.restore()
                command = bench.commands()[name]
                both = await run(bench, [command, command])
                counts = "/".join(map(str, both.counts))
                twice.append([name, counts, "yes" if both.overlap else "no"])
        finally:
            bench.cluster.stop()
    return (
        f"### {shape.name}, lease of {shape.lease_ttl} s, {runs} runs\n\n"
        + table(HEAD, [_row(name, rows) for name, rows in samples.items()])
        + "".join(
            f"\n- A put beside {name} failed {failure}"
            for name, rows in samples.items()
            for row in rows
            for failure in row.failed_puts
        )
        + "\n\nTwo runs at once:\n\n"
        + table(["tool", "defragmentations a member", "two members at once"], twice)
    )


def main() -> None:
    """Print the tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--small", action="store_true", help="the smaller shape only")
    options = parser.parse_args()
    for shape in SHAPES[:1] if options.small else SHAPES:
        print(asyncio.run(measure(shape, options.runs)), flush=True)
        print()


if __name__ == "__main__":
    main()
