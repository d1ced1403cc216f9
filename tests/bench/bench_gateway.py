"""What a gateway costs: `python -m tests.bench.bench_gateway`, beside `etcd grpc-proxy` and no gateway at all.

One etcd with TLS and fsync, and etcd's own client in Go, with deadlines, at each of the three addresses
in turns. Wanted: a Txn takes at most as much longer as through grpc-proxy, which changes nothing; 0.6 times as
many Txns a second as direct; p99 of a watch at most 5 times the direct one. Then through a kube-apiserver:
creates and patches 0.9 times as many a second, uncached GETs 0.7 times.

Last, the memory for 600 connections: wanted is 200 MiB.

`--quick`: fewer turns. `--large`: in their place, how long an API server takes to be ready with 1 GB of
compressed objects, and without a gateway with the same ones uncompressed: wanted is 1.5 times, and 200 MiB for
the gateway.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from etcdmaint.compression.frame import encode
from etcdmaint.etcd.access import Access
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from tests.controlplane import build
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gosource import go_program
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server
from tests.controlplane.programs import MODULES
from tests.controlplane.tls import ClusterTls
from tests.etcd.dialling import tls_of
from tests.etcd.gateways import GatewayProcess, policy, proxy_flags, publish

from .bench_audit import resident
from .page import table

LOAD = Path(__file__).with_name("etcdload.go")
CALLS = ("txn_p50_ms", "range_p50_ms", "txn_per_s", "range_per_s", "watch_p50_ms", "watch_p99_ms")
OBJECT = "".join(
    f'{{"type":"Ready{n}","status":"True","id":"{hashlib.md5(b"%d" % n).hexdigest()}"}},'
    for n in range(186)
)
"""14 KB that deflate three times."""
OBJECTS = 72_000
DIRECT, PROXY, GATEWAY = "direct", "grpc-proxy", "gateway"


def main() -> None:
    """Print the tables."""
    quick = "--quick" in sys.argv
    print(f"load when it began: {os.getloadavg()[0]:.1f} on {os.cpu_count()} CPUs\n")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        if "--large" in sys.argv:
            print(starts(folder))
            return
        # grpc-proxy refuses a client certificate with a name.
        tls = ClusterTls(folder / "tls", client_name="")
        with EtcdCluster(folder / "etcd", size=1, tls=tls, unsafe_no_fsync=False) as cluster:
            revision = publish(cluster, policy("configmaps"))
            with GatewayProcess(folder, cluster) as gateway, Ports() as ports:
                gateway.follow(revision)
                port = ports.take()
                with grpc_proxy(cluster, tls, port, folder):
                    addresses = {
                        DIRECT: cluster.client_urls[0],
                        PROXY: f"https://127.0.0.1:{port}",
                        GATEWAY: gateway.urls[0],
                    }
                    # First: `calls` leaves values that are no ConfigMaps, and would break a watch cache.
                    print(f"{through_api_servers(cluster, addresses, folder, quick)}\n")
                    for size in (2000, 14000):
                        print(f"values of {size} bytes\n\n{calls(tls, addresses, size, quick)}\n")
            print(connections(cluster, tls, folder))


def connections(cluster, tls, folder):
    """A new gateway with as many connections as an API server with 500 CRDs opens."""
    with GatewayProcess(folder, cluster) as gateway:
        pid, cpu = gateway.server.pid, "process_cpu_seconds_total"
        idle, before = resident(pid, "VmRSS"), gateway.metric(cpu)
        command = [
            go_program(LOAD, MODULES / "etcd37"),
            "-connections=600",
            *tls.etcdctl_arguments(),
            f"{GATEWAY}={gateway.urls[0]}",
        ]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
            assert client.stdout.readline() == b"open\n"
            row = [
                f"{idle:.0f}",
                f"{resident(pid, 'VmHWM'):.0f}",
                f"{gateway.metric(cpu) - before:.1f}",
            ]
    return table(["idle, MiB", "peak with 600 connections, MiB", "CPU seconds to open them"], [row])


def grpc_proxy(cluster: EtcdCluster, tls: ClusterTls, port: int, folder: Path) -> Server:
    """etcd's own proxy."""
    arguments = [
        str(build.program("etcd")),
        *("grpc-proxy", "start", f"--endpoints={cluster.client_urls[0]}"),
        f"--listen-addr=127.0.0.1:{port}",
        *proxy_flags(tls),
    ]
    return Server("grpc-proxy", arguments, folder / "proxy.log")


def calls(tls: ClusterTls, addresses: dict[str, str], size: int, quick: bool) -> str:
    """etcd's client at each address in turns."""
    turns = ["-repeat=3", "-span=0.3s"] if quick else ["-repeat=5", "-span=1s"]
    command = [
        str(go_program(LOAD, MODULES / "etcd37")),
        *turns,
        f"-size={size}",
        *tls.etcdctl_arguments(),
        *(f"{name}={url}" for name, url in addresses.items()),
    ]
    found = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    rows = [[name, *(f"{found[name][call]:.4g}" for call in CALLS)] for name in addresses]
    return table(["", *(call.replace("_", " ") for call in CALLS)], rows)


def through_api_servers(
    cluster: EtcdCluster, addresses: dict[str, str], folder: Path, quick: bool
) -> str:
    """Objects of 14 KB through an API server at each address.

    Short runs of random length and order keep periodic work, such as garbage collection, from always
    falling on the same kind of request.
    """
    chance = random.Random(1)
    found: dict[str, dict[str, list[float]]] = {}
    with ExitStack() as stack:
        planes = {}
        for name, url in addresses.items():
            flags = [] if name == GATEWAY else [f"--etcd-prefix=/{name}"]
            if name == PROXY:
                # It drops requests for progress, for which informers would wait at the start.
                flags += ["--feature-gates=WatchListClient=false"]
            plane = ControlPlane(
                folder / name, etcd=cluster, etcd_urls=[url], extra_arguments=flags
            )
            planes[name] = stack.enter_context(plane)
        for turn in range(10 if quick else 120):
            count = chance.randint(10, 30)
            for name in chance.sample(list(planes), len(planes)):
                for what, seconds in requests(planes[name], turn, count).items():
                    found.setdefault(what, {each: [] for each in planes})[name] += seconds
    rows = [
        [
            what,
            name,
            f"{1000 * statistics.median(seconds):.2f}",
            f"{len(seconds) / sum(seconds):.0f}",
            f"{sum(ways[DIRECT]) / sum(seconds):.2f}",
        ]
        for what, ways in found.items()
        for name, seconds in ways.items()
    ]
    return table(["", "", "p50 ms", "requests/s", "relative to direct"], rows)


def starts(folder: Path) -> str:
    """Seconds until an API server is ready that finds a GB of ConfigMaps, in turns."""
    quota = 8 << 30
    with (
        EtcdCluster(
            folder / "etcd", size=1, tls=ClusterTls(folder / "tls"), quota_backend_bytes=quota
        ) as cluster,
        GatewayProcess(folder, cluster) as gateway,
    ):
        options: dict[str, dict[str, Any]] = {
            DIRECT: {"extra_arguments": ["--etcd-prefix=/direct"]},
            GATEWAY: {"etcd_urls": gateway.urls},
        }
        with ControlPlane(folder / "first", etcd=cluster) as plane:
            data = {"metadata": {"name": "m-00000"}, "data": {"a": OBJECT}}
            plane.api.request("POST", "/api/v1/namespaces/default/configmaps", data)
        model = cluster.leader().gateway.get_value(b"/registry/configmaps/default/m-00000")
        asyncio.run(fill(cluster, model or b""))
        found: dict[str, list[float]] = {name: [] for name in options}
        for turn in range(3):
            for name in sorted(options, reverse=bool(turn % 2)):
                began = time.perf_counter()
                with ControlPlane(folder / f"{name}-{turn}", etcd=cluster, **options[name]) as one:
                    found[name].append(time.perf_counter() - began)
                    count = one.api.request("GET", "/api/v1/configmaps?limit=1&resourceVersion=")
                    assert count["metadata"]["remainingItemCount"] >= OBJECTS - 1
        middle = {name: sorted(seconds)[1] for name, seconds in found.items()}
        rows = [[name, f"{seconds:.1f}"] for name, seconds in middle.items()]
        rows.append(["ratio", f"{middle[GATEWAY] / middle[DIRECT]:.2f}"])
        rows.append(["the gateway's peak, MiB", f"{resident(gateway.server.pid, 'VmHWM'):.0f}"])
        return table(["ready with 1 GB of objects", "s"], rows)


async def fill(cluster: EtcdCluster, model: bytes) -> None:
    """Write copies of this object: as they are where no gateway leads, and compressed."""
    async with MemberClient(
        Endpoint.parse(cluster.client_urls[0]), Access(tls=tls_of(cluster.tls))
    ) as client:

        async def write(first: int) -> None:
            for number in range(first, OBJECTS, 16):
                name = b"m-%05d" % number
                value = model.replace(b"m-00000", name)
                await client.put(b"/direct/configmaps/default/" + name, value)
                await client.put(b"/registry/configmaps/default/" + name, encode(value))

        async with asyncio.TaskGroup() as group:
            for first in range(16):
                group.create_task(write(first))


def requests(plane: ControlPlane, turn: int, count: int) -> dict[str, list[float]]:
    """One client that creates, updates and reads objects over one connection; the seconds of each."""
    path, seconds = "/api/v1/namespaces/default/configmaps", {}
    connection, headers = plane.api.connection()
    connection.connect()
    for what, method in (("creates", "POST"), ("updates", "PUT"), ("uncached GETs", "GET")):
        for number in range(count):
            began = time.perf_counter()
            name = f"t{turn}-{number}"
            body = {"metadata": {"name": name}, "data": {method: OBJECT}}
            where = path if method == "POST" else f"{path}/{name}"
            connection.request(
                method, where, None if method == "GET" else json.dumps(body), headers
            )
            with connection.getresponse() as answer:
                content = answer.read()
                assert answer.status < 300, content
            seconds.setdefault(what, []).append(time.perf_counter() - began)
    connection.close()
    return seconds


if __name__ == "__main__":
    main()
