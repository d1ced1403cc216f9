"""What a gateway costs: `python -m tests.bench.bench_gateway`, beside `etcd grpc-proxy` and no gateway at all.

One etcd with TLS and fsync, and etcd's own client in Go, with deadlines, at each of the three addresses
in turns. Wanted: a Txn takes at most as much longer as through grpc-proxy, which changes nothing; 0.6 times as
many Txns a second as direct; p99 of a watch at most 5 times the direct one. Then through a kube-apiserver:
creates and patches 0.9 times as many a second, uncached GETs 0.7 times.

Last, the memory for 600 connections: wanted is 200 MiB.

`--quick`: fewer turns. `--large`: in their place, how long an API server takes until its watch cache has listed
1 GB of compressed objects, and without a gateway the same ones uncompressed: wanted is 1.5 times, and 200 MiB
for the gateway. With `--quick`, it has a tenth of the objects.

`bench_gateway_lists` measures large lists.
"""

import json
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Any

from etcdmaint.compression.frame import encode
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gosource import go_program
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.ports import Ports
from tests.controlplane.programs import MODULES
from tests.controlplane.tls import ClusterTls
from tests.etcd.gateways import GatewayProcess, policy, publish

from .bench_audit import resident
from .bench_operator import cpu_seconds
from .gateway_peers import DIRECT, GATEWAY, PROXY, conditions, grpc_proxy, object_text, store
from .page import table

LOAD = Path(__file__).with_name("etcdload.go")
CALLS = ("txn_p50_ms", "range_p50_ms", "txn_per_s", "range_per_s", "watch_p50_ms", "watch_p99_ms")
OBJECT = object_text(14_000)
OBJECTS = 72_000


def main() -> None:
    """Print the tables."""
    quick = "--quick" in sys.argv
    print(f"{conditions()}\n")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        if "--large" in sys.argv:
            print(starts(folder, OBJECTS // 10 if quick else OBJECTS))
            print(f"\n{conditions()}")
            return
        # grpc-proxy refuses a client certificate with a name.
        tls = ClusterTls(folder / "tls", client_name="")
        with EtcdCluster(folder / "etcd", size=1, tls=tls, unsafe_no_fsync=False) as cluster:
            revision = publish(cluster, policy("configmaps"))
            with GatewayProcess(folder, cluster) as gateway, Ports() as ports:
                gateway.follow(revision)
                port = ports.take()
                with grpc_proxy(cluster, port, folder) as proxy:
                    addresses = {
                        DIRECT: cluster.client_urls[0],
                        PROXY: f"https://127.0.0.1:{port}",
                        GATEWAY: gateway.urls[0],
                    }
                    pids = {PROXY: proxy.pid, GATEWAY: gateway.server.pid}
                    # First: `calls` leaves values that are no ConfigMaps, and would break a watch cache.
                    print(f"{through_api_servers(cluster, addresses, folder, quick)}\n")
                    print(f"{conditions()}\n")
                    for size in (2000, 14000):
                        print(f"values of {size} bytes\n")
                        print(f"{calls(tls, addresses, pids, size, quick)}\n")
                        print(f"{conditions()}\n")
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


def calls(
    tls: ClusterTls, addresses: dict[str, str], pids: dict[str, int], size: int, quick: bool
) -> str:
    """Run etcd's client at each address in turns. `pids` are those of the proxy and the gateway."""
    turns = ["-repeat=3", "-span=0.3s"] if quick else ["-repeat=5", "-span=1s"]
    command = [
        str(go_program(LOAD, MODULES / "etcd37")),
        *turns,
        f"-size={size}",
        *tls.etcdctl_arguments(),
        *(f"{name}={url}" for name, url in addresses.items()),
    ]
    cpu_before = {name: cpu_seconds(pid) for name, pid in pids.items()}
    found = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    cpu_per_call = {
        name: f"{1000 * (cpu_seconds(pid) - cpu_before[name]) / found[name]['calls']:.2f}"
        for name, pid in pids.items()
    }
    rows = [
        [name, *(f"{found[name][call]:.4g}" for call in CALLS), cpu_per_call.get(name, "")]
        for name in addresses
    ]
    return table(["", *(call.replace("_", " ") for call in CALLS), "CPU ms per call"], rows)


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


def starts(folder: Path, count: int) -> str:
    """Start API servers that find so many ConfigMaps, with and without a gateway, in turns.

    /readyz does not wait for the watch cache, so the end of its first list is timed separately.
    """
    quota = 8 << 30
    with (
        EtcdCluster(
            folder / "etcd",
            size=1,
            tls=ClusterTls(folder / "tls"),
            quota_backend_bytes=quota,
            election_ms=5000,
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
        store(cluster, copies(model, count))
        rows = []
        for turn in range(3):
            for name in sorted(options, reverse=bool(turn % 2)):
                cpu_before = cpu_seconds(gateway.server.pid)
                began = time.perf_counter()
                with ControlPlane(folder / f"{name}-{turn}", etcd=cluster, **options[name]) as one:
                    ready = time.perf_counter() - began
                    is_cached = partial(cache_has, one, f"m-{count - 1:05}")
                    one.server.wait_until(is_cached, "with a full watch cache", 600, pause=0.1)
                    figures = [ready, time.perf_counter() - began, cpu_seconds(one.server.pid)]
                    gateway_cpu = cpu_seconds(gateway.server.pid) - cpu_before
                rows.append([name, *(f"{x:.1f}" for x in figures), f"{gateway_cpu:.1f}"])
        head = ["", "ready, s", "cache serves, s", "API server's CPU, s", "gateway's CPU, s"]
        peak = resident(gateway.server.pid, "VmHWM")
        return f"{table(head, rows)}\n\n{count:,} objects; the gateway's peak: {peak:.0f} MiB"


def cache_has(plane: ControlPlane, name: str) -> bool:
    """Return whether the watch cache serves this ConfigMap.

    The API server never passes a list with a selector and version 0 on to etcd. It answers 429 until the cache
    is complete (`shouldDelegateListOnNotReadyCache` in k8s.io/apiserver).
    """
    query = f"resourceVersion=0&fieldSelector=metadata.name={name}"
    try:
        found = plane.api.request(
            "GET", f"/api/v1/namespaces/default/configmaps?{query}", patient=False
        )
    except ApiError as error:
        if error.status != HTTPStatus.TOO_MANY_REQUESTS:
            raise
        return False
    return bool(found["items"])


def copies(model: bytes, count: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield keys and copies of a stored object: as it is for the direct way, and compressed."""
    for number in range(count):
        name = b"m-%05d" % number
        value = model.replace(b"m-00000", name)
        yield b"/direct/configmaps/default/" + name, value
        yield b"/registry/configmaps/default/" + name, encode(value)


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
