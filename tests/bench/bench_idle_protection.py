"""What 200 idle clusters cost with and without quota protection: `python -m tests.bench.bench_idle_protection`.

So many do not fit on one machine. The 200 EtcdConnections lead to one real etcd, with one or three members.
Each has its own client certificate, its own channels and two days of samples in its status. The operators run
side by side for ten minutes, to cover each periodic check, and are scraped as often as the chart asks for.
The standby does nothing but protect the leader's clusters. ETCDMAINT_BEFORE adds a release without protection.
"""

import os
import sys
import tempfile
import time
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

from etcdmaint.defrag.run import Timing
from etcdmaint.operator import OperatorOptions
from tests.bench.bench_operator import LEASE, cpu_seconds, resident
from tests.bench.page import table
from tests.cluster.objects import connect, install_crds, path_of
from tests.cluster.operators import QUICK, OperatorProcess, grant_in
from tests.cluster.secrets import put_secret
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls

CLUSTERS, SECONDS, SCRAPE_INTERVAL = 200, 600, 30
BEFORE = os.environ.get("ETCDMAINT_BEFORE")
LEADER, STANDBY, OFF, EARLIER = "leader", "standby", "unprotected", "earlier"
MODES = (LEADER, STANDBY, OFF, *([EARLIER] if BEFORE else []))
CASES = [(size, mode) for size in (1, 3) for mode in MODES]


def add_connections(plane, namespace, etcd, on):
    header = etcd.leader().gateway.post("/v3/maintenance/status", {})["header"]
    sample = {"dbSize": 20480, "inUseLow": 20480, "inUseHigh": 20480, "revision": 1}
    hours = (datetime.now(UTC) - timedelta(hours=ago) for ago in range(48, 0, -1))
    status = {
        "clusterID": f"{int(header['cluster_id']):016x}",
        "sizes": [{"hour": f"{hour:%Y-%m-%dT%H}:00:00Z", **sample} for hour in hours],
    }
    ca = etcd.tls.ca_file.read_bytes()
    spec = {"quotaProtection": {"earlyCompaction": True, "rescue": True}} if on else {}
    for name in (f"e{number}" for number in range(CLUSTERS)):
        pair = etcd.tls.authority.issue(name, names=())
        put_secret(plane, namespace, name, ca_crt=ca, tls_crt=pair.certificate, tls_key=pair.key)
        connect(
            plane,
            namespace,
            etcd,
            name=name,
            tls={"caSecretRef": {"name": name}, "clientCertSecretRef": {"name": name}},
            **spec,
        )
        path = path_of("etcdconnections", namespace, f"{name}/status")
        plane.api.request("PATCH", path, {"status": status})


def start(folder, stack, cases):
    """Return an operator for each case, once it has measured all its clusters."""
    tls = ClusterTls(folder / "tls")
    clusters = {
        size: stack.enter_context(EtcdCluster(folder / f"etcd{size}", size=size, tls=tls))
        for size in dict(cases)
    }
    plane = stack.enter_context(ControlPlane(folder / "plane"))
    install_crds(plane)
    usual = {name: getattr(OperatorOptions(), name) for name in LEASE}
    usual["timing"] = {name: getattr(Timing(), name) for name in QUICK}
    operators = []
    for size, mode in cases:
        name = f"{size}-{LEADER if mode == STANDBY else mode}"
        if mode != STANDBY:
            plane.api.create_namespace(name)
            grant_in(plane, "operator", name)
            add_connections(plane, name, clusters[size], mode == LEADER)
        python = BEFORE if mode == EARLIER else sys.executable
        operator = stack.enter_context(
            OperatorProcess(
                folder, plane, python=python, namespaces=[name], lease_namespace=name, **usual
            )
        )
        wait_until(partial(is_idle, operator, mode), "all are measured", 300, pause=3)
        operators.append(operator)
    return operators


def is_idle(operator, mode):
    page = operator.metrics()
    counts = page.count("etcdmaint_cluster_info{"), page.count('reason="Protected"} 1')
    return counts == (CLUSTERS * (mode != STANDBY), CLUSTERS * (mode in (LEADER, STANDBY)))


def main(folder, stack):
    operators = dict(zip(CASES, start(folder, stack, CASES), strict=True))
    time.sleep(SCRAPE_INTERVAL)
    before = {case: cpu_seconds(each.server.pid) for case, each in operators.items()}
    scraping, began = dict.fromkeys(CASES, 0.0), time.monotonic()
    for due in range(SCRAPE_INTERVAL, SECONDS + 1, SCRAPE_INTERVAL):
        for case, each in operators.items():
            used = cpu_seconds(each.server.pid)
            assert is_idle(each, case[1])
            scraping[case] += cpu_seconds(each.server.pid) - used
        time.sleep(began + due - time.monotonic())
    rows = [
        (
            *map(str, case),
            f"{100 * (cpu_seconds(each.server.pid) - before[case]) / SECONDS:.2f}",
            f"{100 * scraping[case] / SECONDS:.2f}",
            f"{resident(each.server.pid):.0f}",
        )
        for case, each in operators.items()
    ]
    head = ("members", "replica", "CPU, % of a core", "of that, during scrapes", "resident MiB")
    print(table(head, rows))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, ExitStack() as started:
        main(Path(temporary), started)
