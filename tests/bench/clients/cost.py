"""What the proxy costs at rest: the CPU time of its checks, and the time that it adds to a request.

Run as a program on a host, this file reads one key directly and through the proxy by turns.
"""

import json
import os
import re
import statistics
import sys
import time
from pathlib import Path

import grpc

from tests.cluster.operators import ROOT
from tests.controlplane import haproxy

from .hosts import PKI

HEAD = (
    *("Load", "etcd's CPU %", "… with checks", "HAProxy's CPU %", "HAProxy MiB"),
    *("Read µs", "… through it", "/metrics KB", "The metric at KB"),
)
_SECONDS = 20
_READS = 3000


def measure(plane):
    """Return the cells below HEAD. The plane has only its members."""
    host = plane.first
    member = plane.programs[host, "etcd"]
    (alone,) = _cpu_percent(member)
    plane.start_proxy(host)
    proxy = plane.programs[host, "haproxy"]
    checked, own = _cpu_percent(member, proxy)
    assert host.run("curl", "-s", "127.0.0.1:2391/readyz").stdout == "own member\n"
    reading = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-m", __name__)
    direct, through = json.loads(host.run(*reading).stdout)
    page = host.run("curl", "-s", "127.0.0.1:2381/metrics").stdout
    resident = re.search(r"VmRSS:\s+(\d+)", Path(f"/proc/{proxy.pid}/status").read_text())[1]
    sizes = (len(page), page.index("\netcd_network_active_peers{"))
    return [
        f"{os.getloadavg()[0]:.0f}",
        *(f"{each:.1f}" for each in (alone, checked, own)),
        f"{int(resident) / 1024:.0f}",
        *(f"{each * 1e6:.0f}" for each in (direct, through)),
        *(f"{each / 1000:.0f}" for each in sizes),
    ]


def _cpu_percent(*servers):
    def seconds(server):
        fields = Path(f"/proc/{server.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    time.sleep(2)
    before = [seconds(each) for each in servers]
    time.sleep(_SECONDS)
    return [100 * (seconds(s) - b) / _SECONDS for s, b in zip(servers, before, strict=True)]


def _median_reads():
    files = ("etcd/ca.crt", "apiserver-etcd-client.key", "apiserver-etcd-client.crt")
    credentials = grpc.ssl_channel_credentials(*(Path(PKI, each).read_bytes() for each in files))
    addresses = ("127.0.0.1:2379", haproxy.URL.removeprefix("https://"))
    channels = [grpc.secure_channel(each, credentials) for each in addresses]
    times = {each.unary_unary("/etcdserverpb.KV/Range"): [] for each in channels}
    for _ in range(_READS):
        for read, taken in times.items():
            began = time.perf_counter()
            read(b"\x0a\x03any", timeout=30)  # RangeRequest.key
            taken.append(time.perf_counter() - began)
    return [statistics.median(each) for each in times.values()]


if __name__ == "__main__":
    print(json.dumps(_median_reads()))
