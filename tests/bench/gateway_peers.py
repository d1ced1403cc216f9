"""What the benchmarks of the gateway share: the proxy that it is compared with, and stored objects."""

import hashlib
import itertools
import os
import platform
from collections.abc import Iterable
from pathlib import Path

import grpc

from etcdmaint import __version__
from etcdmaint.etcd.proto import etcd_pb2 as pb
from tests.controlplane import build
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import Server
from tests.etcd.gateways import proxy_flags

DIRECT = "direct"
PROXY = "grpc-proxy"
GATEWAY = "gateway"

# etcd takes 128 operations and 1.5 MiB in one transaction.
_PUTS_AT_ONCE = 90


def object_text(size: int) -> str:
    """Return so many bytes of text that deflates about three times, as objects do."""
    conditions = (
        f'{{"type":"Ready{n}","status":"True","id":"{hashlib.md5(b"%d" % n).hexdigest()}"}},'
        for n in range(size // 70)
    )
    return "".join(conditions).ljust(size)[:size]


def grpc_proxy(cluster: EtcdCluster, port: int, folder: Path) -> Server:
    """Return etcd's own proxy. It refuses a client certificate that has a name."""
    arguments = [
        str(build.program("etcd")),
        *("grpc-proxy", "start", f"--endpoints={cluster.client_urls[0]}"),
        f"--listen-addr=127.0.0.1:{port}",
        *proxy_flags(cluster.tls),
    ]
    return Server(PROXY, arguments, folder / "proxy.log")


def store(cluster: EtcdCluster, entries: Iterable[tuple[bytes, bytes]]) -> None:
    """Write keys and values of up to 14 KB straight to etcd."""
    tls = cluster.tls
    credentials = grpc.ssl_channel_credentials(
        tls.authority.certificate, tls.client.key, tls.client.certificate
    )
    address = cluster.client_urls[0].removeprefix("https://")
    puts = ({"request_put": {"key": key, "value": value}} for key, value in entries)
    with grpc.secure_channel(address, credentials, [("grpc.enable_http_proxy", 0)]) as channel:
        txn = channel.unary_unary("/etcdserverpb.KV/Txn")
        while batch := list(itertools.islice(puts, _PUTS_AT_ONCE)):
            txn(pb.TxnRequest(success=batch).SerializeToString(), timeout=60)


def conditions() -> str:
    """Return the versions, and the machine's load in the last minute."""
    return (
        f"etcdmaint {__version__}, Python {platform.python_version()}, "
        f"load {os.getloadavg()[0]:.1f} on {os.cpu_count()} CPUs"
    )
