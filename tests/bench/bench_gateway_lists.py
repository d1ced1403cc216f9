"""Large lists through a gateway: `python -m tests.bench.bench_gateway_lists`.

etcd's own client lists a prefix in one answer: directly, through `etcd grpc-proxy`, and through a gateway.
It gets the same values each way. etcd stores them compressed only for the gateway. All connections have TLS.

Each round has two lists for each way, in turns. The first gives the time, the CPU and the memory. Beside the
second, a small key is read every 5 ms on the list's connection, and on another one.
Wanted: the p99 of those reads is at most twice that through grpc-proxy. The exit code is 1 if it is not.
The medians of the rounds are compared, because etcd itself stalls during some lists, whichever way they take.

`--memory`: instead, lists and reconnects pass one gateway for half an hour. Its memory should stay level.
Every six seconds, a cycle lists 10,000 values of 2 KB, and opens 20 connections, which each list a page, watch
and write. It then begins a second list, and cancels it or closes its connection at a random time.
`--quick`: a short form of either, to try it out.
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from etcdmaint.compression.frame import encode
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gosource import go_program
from tests.controlplane.ports import Ports
from tests.controlplane.programs import MODULES
from tests.controlplane.tls import ClusterTls
from tests.etcd.gateways import GatewayProcess, policy, publish

from .bench_audit import resident
from .bench_operator import cpu_seconds
from .gateway_peers import DIRECT, GATEWAY, PROXY, conditions, grpc_proxy, object_text, store
from .page import installations, table

CLIENT = Path(__file__).with_name("etcdlists.go")
PLAIN = "/direct/configmaps/listed/"
COMPRESSED = "/registry/configmaps/listed/"
SMALL_KEY = b"/registry/leases/kube-system/small"
CONNECTIONS = ("other", "same")

# One cycle of --memory: a list, so many new connections, and a list that is abandoned.
CYCLE_SECONDS = 6
CYCLE_VALUES = 10_000
CYCLE_RECONNECTS = 20


@dataclass
class Route:
    """One way to etcd, and what was measured on it. `pid` is that of the proxy or the gateway."""

    name: str
    url: str
    prefix: str
    pid: int | None = None
    seconds: list[float] = field(default_factory=list)
    cpu: list[float] = field(default_factory=list)
    reads: list[dict[str, Any]] = field(default_factory=list)
    """For each round, the milliseconds of the small reads, by their connection."""


def main() -> int:
    """Print the tables."""
    quick = "--quick" in sys.argv
    if "--memory" in sys.argv:
        watch_memory(minutes=1 if quick else 30)
        return 0
    sizes = [(50_000, 2_000)] if quick else [(50_000, 2_000), (35_000, 14_000)]
    goals_met = [compare(count, size, rounds=2 if quick else 5) for count, size in sizes]
    return int(not all(goals_met))


@contextmanager
def filled_etcd(count: int, size: int) -> Iterator[EtcdCluster]:
    """Start an etcd that has so many values of this size twice: as they are, and compressed."""
    value = object_text(size).encode()
    frame = encode(value)
    print(
        f"{count:,} values of {size:,} bytes: {count * size / 1e6:.0f} MB, "
        f"or {count * len(frame) / 2**20:.0f} MiB compressed\n"
    )
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        tls = ClusterTls(folder / "tls", client_name="")
        with EtcdCluster(
            folder / "etcd", size=1, tls=tls, quota_backend_bytes=2 << 30, election_ms=5000
        ) as cluster:
            for prefix, stored in ((PLAIN, value), (COMPRESSED, frame)):
                store(cluster, ((f"{prefix}{n:06}".encode(), stored) for n in range(count)))
            store(cluster, [(SMALL_KEY, value[:300])])
            publish(cluster, policy("configmaps"))
            yield cluster


def run_client(cluster: EtcdCluster, url: str, prefix: str, *flags: str) -> dict[str, Any]:
    """List once, and return the result of etcdlists.go."""
    program = go_program(CLIENT, MODULES / "etcd37")
    command = [program, *cluster.tls.etcdctl_arguments(), f"-prefix={prefix}", *flags, url]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)


def start_routes(cluster: EtcdCluster, stack: ExitStack) -> list[Route]:
    """Start grpc-proxy, and a gateway of each installation."""
    port = stack.enter_context(Ports()).take()
    proxy = stack.enter_context(grpc_proxy(cluster, port, cluster.folder))
    routes = [
        Route(DIRECT, cluster.client_urls[0], PLAIN),
        Route(PROXY, f"https://127.0.0.1:{port}", PLAIN, proxy.pid),
    ]
    for installation, python in installations().items():
        gateway = GatewayProcess(cluster.folder, cluster)
        gateway.server.arguments[0] = python
        stack.enter_context(gateway)
        name = installation.replace("etcdmaint", GATEWAY)
        routes.append(Route(name, gateway.urls[0], COMPRESSED, gateway.server.pid))
    return routes


def compare(count: int, size: int, rounds: int) -> bool:
    """Print the tables for one size of values, and return whether the gateway has met its goal."""
    with filled_etcd(count, size) as cluster, ExitStack() as stack:
        routes = start_routes(cluster, stack)
        idle = {route.name: resident(route.pid, "VmRSS") for route in routes if route.pid}
        for turn in range(rounds):
            first = turn % len(routes)
            for route in routes[first:] + routes[:first]:
                cpu_before = cpu_seconds(route.pid) if route.pid else 0
                alone = run_client(cluster, route.url, route.prefix)
                assert alone["bytes"] == count * size, alone
                route.seconds.append(alone["seconds"])
                if route.pid:
                    route.cpu.append(cpu_seconds(route.pid) - cpu_before)
                route.reads.append(run_client(cluster, route.url, route.prefix, "-reads=5ms"))
            print(f"round {turn + 1}: {conditions()}", flush=True)
        rows = [
            [
                route.name,
                ", ".join(f"{seconds:.1f}" for seconds in route.seconds),
                ", ".join(f"{seconds:.1f}" for seconds in route.cpu),
                f"{idle[route.name]:.0f}" if route.pid else "",
                f"{resident(route.pid, 'VmHWM'):.0f}" if route.pid else "",
            ]
            for route in routes
        ]
    print("\n" + table(["", "list, s", "its CPU, s", "idle, MiB", "peak, MiB"], rows) + "\n")
    return print_reads(routes)


def print_reads(routes: list[Route]) -> bool:
    """Print the times of the small reads, and return whether the gateway has met its goal."""
    rows = []
    ratios = {}
    for connection in CONNECTIONS:
        median_p99 = {}
        for route in routes:
            rounds = [each[connection] for each in route.reads]
            times = [ms for each in rounds for ms in each]
            median_p99[route.name] = statistics.median(map(p99, rounds))
            rows.append(
                [
                    connection,
                    route.name,
                    f"{len(times):,}",
                    f"{statistics.median(times):.1f}",
                    f"{p99(times):.0f}",
                    ", ".join(f"{p99(each):.0f}" for each in rounds),
                    f"{median_p99[route.name]:.0f}",
                ]
            )
        ratios[connection] = median_p99[GATEWAY] / median_p99[PROXY]
    head = ["connection", "", "reads", "p50 ms", "p99 ms", "p99 of each round", "their median"]
    print(table(head, rows) + "\n")
    for connection, ratio in ratios.items():
        print(
            f"p99 on the {connection} connection: {ratio:.2f} times grpc-proxy's; wanted: at most 2"
        )
    print(flush=True)
    return max(ratios.values()) <= 2


def p99(times: list[float]) -> float:
    """Return the 99th percentile."""
    return statistics.quantiles(times, n=100, method="inclusive")[98]


def watch_memory(minutes: int) -> None:
    """Repeat cycles of lists and reconnects, and print the gateway's memory for each sixth of the time."""
    cycles_per_row = max(1, minutes * 60 // CYCLE_SECONDS // 6)
    with (
        filled_etcd(CYCLE_VALUES, 2_000) as cluster,
        GatewayProcess(cluster.folder, cluster) as gateway,
    ):
        pid = gateway.server.pid
        print(f"{conditions()}; idle: {resident(pid, 'VmRSS'):.1f} MiB\n")
        head = ["minute", "whole lists", "abandoned", "connections", "between cycles, MiB"]
        print(table([*head, "peak, MiB", "collected objects", "CPU s", "load"], []))
        began = time.monotonic()
        cpu_before = cpu_seconds(pid)
        cycle = abandoned = 0
        for _ in range(6):
            Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets VmHWM
            memory = []
            for _ in range(cycles_per_row):
                cycle += 1
                flags = (f"-reconnects={CYCLE_RECONNECTS}", f"-seed={cycle}")
                abandoned += run_client(cluster, gateway.urls[0], COMPRESSED, *flags)["abandoned"]
                gateway.server.wait_until(
                    lambda: not gateway.metric("etcdmaint_gateway_connections"), "idle"
                )
                memory.append(resident(pid, "VmRSS"))
                time.sleep(max(0, began + cycle * CYCLE_SECONDS - time.monotonic()))
            row = [
                f"{(time.monotonic() - began) / 60:.0f}",
                f"{2 * cycle - abandoned:,}",
                f"{abandoned:,}",
                f"{cycle * (CYCLE_RECONNECTS + 1):,}",
                f"{min(memory):.1f} to {max(memory):.1f}",
                f"{resident(pid, 'VmHWM'):.1f}",
                f"{collected_objects(gateway):,.0f}",
                f"{cpu_seconds(pid) - cpu_before:.0f}",
                f"{os.getloadavg()[1]:.1f}",
            ]
            print("| " + " | ".join(row) + " |", flush=True)


def collected_objects(gateway: GatewayProcess) -> float:
    """Return how many objects the gateway's garbage collector has found in cycles."""
    series = 'python_gc_objects_collected_total{{generation="{}"}}'
    return sum(gateway.metric(series.format(generation)) for generation in range(3))


if __name__ == "__main__":
    sys.exit(main())
