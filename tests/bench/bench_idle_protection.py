"""What 200 idle clusters cost with and without quota protection: `python -m tests.bench.bench_idle_protection`.

So many do not fit on one machine. The 200 EtcdConnections lead to one real etcd, with one or three members,
and each has its own channels. The operators run side by side for five minutes, to cover each periodic check.
"""

import itertools
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from etcdmaint.defrag.run import Timing
from etcdmaint.operator import OperatorOptions
from tests.bench.bench_operator import LEASE, cpu_seconds, resident
from tests.bench.page import table
from tests.cluster.objects import connect, install_crds
from tests.cluster.operators import QUICK, OperatorProcess, grant_in
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until

CLUSTERS, SECONDS = 200, 300


def main(folder, stack):
    clusters = {n: stack.enter_context(EtcdCluster(folder / f"etcd{n}", size=n)) for n in (1, 3)}
    plane = stack.enter_context(ControlPlane(folder / "plane"))
    install_crds(plane)
    usual = {name: getattr(OperatorOptions(), name) for name in LEASE}
    usual["timing"] = {name: getattr(Timing(), name) for name in QUICK}
    pids = {}
    for size, on in itertools.product(clusters, (False, True)):
        etcd, name = clusters[size], f"{size}-{'on' if on else 'off'}"
        ready = 'reason="Protected"} 1' if on else "etcdmaint_cluster_info{"
        plane.api.create_namespace(name)
        grant_in(plane, "operator", name)
        for number in range(CLUSTERS):
            connect(
                plane,
                name,
                etcd,
                name=f"e{number}",
                quotaProtection={"earlyCompaction": on, "rescue": on},
            )
        operator = stack.enter_context(
            OperatorProcess(folder, plane, namespaces=[name], lease_namespace=name, **usual)
        )
        wait_until(
            lambda o=operator, r=ready: o.metrics().count(r) == CLUSTERS,
            "all are measured",
            300,
            pause=3,
        )
        pids[name] = operator.server.pid
    time.sleep(30)
    before = {name: cpu_seconds(pid) for name, pid in pids.items()}
    time.sleep(SECONDS)
    rows = [
        (
            *name.split("-"),
            f"{100 * (cpu_seconds(pid) - before[name]) / SECONDS:.2f}",
            f"{resident(pid):.0f}",
        )
        for name, pid in pids.items()
    ]
    print(table(("members", "protection", "CPU of the leader, % of a core", "resident MiB"), rows))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, ExitStack() as started:
        main(Path(temporary), started)
