"""A scan of 2 GiB through --statefulset: `python -m tests.bench.bench_tunnel`, as root.

Beside it, etcdctl and the same scan read through `kubectl port-forward`, and the scan reads without a tunnel.
They take turns on a real node. etcdctl reads in parts, since one answer of etcd cannot have 2 GiB.
"""

import os
import re
import shlex
import sys
import tempfile
from pathlib import Path

from tests.controlplane.processes import wait_until
from tests.node import machine
from tests.node.node import Node
from tests.node.statefulsets import WHERE, EtcdSet

from .page import table

SIZE, RUNS, PARTS = 2 << 30, 3, 32
_MEASURED = """
import os, resource, subprocess, sys, time
os.environ["PYTHONDONTWRITEBYTECODE"] = ""
began = time.monotonic()
subprocess.run(sys.argv[1], shell=True, check=True, stdout=subprocess.DEVNULL)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(time.monotonic() - began, used.ru_utime + used.ru_stime, used.ru_maxrss / 1024)
"""


def readers(etcd, port):
    keys = etcd.etcdctl("get", "--prefix", "--keys-only", "fill/").stdout.split()
    starts = keys[:: len(keys) // PARTS + 1]
    get = f"etcdctl --endpoints=127.0.0.1:{port} --command-timeout=5m --write-out=protobuf get"
    parts = zip(starts, [*starts[1:], "fill0"], strict=True)
    scan = "etcdmaint storage scan --limit-rate=0"
    return {
        "storage scan --statefulset": f"{scan} {etcd.flag}",
        "etcdctl, kubectl port-forward": " && ".join(f"{get} {shlex.join(each)}" for each in parts),
        "storage scan, kubectl port-forward": f"{scan} --endpoints=127.0.0.1:{port}",
        "storage scan, no tunnel": f"{scan} --endpoints={','.join(etcd.urls)}",
    }


def measure(node):
    etcd = EtcdSet(node, "plain", quota=2 * SIZE, size=1).start()
    etcd.fill(SIZE, 0)
    with (log := etcd.folder / "forward.log").open("w") as output:
        # It ends with the node.
        node.begin("kubectl", "port-forward", WHERE, etcd.names[0], ":2379", output=output)
    port = wait_until(lambda: re.search(r":(\d+) ->", log.read_text()), "kubectl forwards", 60.0)[1]
    commands = readers(etcd, port)
    runs = {name: [] for name in commands}
    for name in [*commands] * RUNS:
        said = node.run(sys.executable, "-c", _MEASURED, commands[name], timeout=1200.0).stdout
        seconds, cpu, peak = map(float, said.split())
        print(name, said, end="", file=sys.stderr)
        runs[name].append((seconds, (SIZE >> 20) / seconds, cpu, peak, os.getloadavg()[0]))
    rows = [
        (name, *(", ".join(f"{n:.0f}" for n in column) for column in zip(*each, strict=True)))
        for name, each in runs.items()
    ]
    print(table(("reader", "seconds", "MiB/s", "CPU s", "peak MiB", "load"), rows))


def main():
    if reason := machine.missing():
        print(reason)
        return
    with (
        tempfile.TemporaryDirectory(
            prefix="etcdmaint-bench-", ignore_cleanup_errors=True
        ) as folder,
        Node(Path(folder)) as node,
    ):
        measure(node)


if __name__ == "__main__":
    main()
