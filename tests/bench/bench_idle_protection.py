"""What 200 idle clusters cost with and without quota protection: `python -m tests.bench.bench_idle_protection`.

The EtcdConnections lead to one real etcd, with one or three members (see `fleet`). The operators run side by
side for ten minutes, to cover each periodic check, and are scraped as often as the chart asks for. The standby
does nothing but protect the leader's clusters. ETCDMAINT_BEFORE adds a release without protection.
"""

import os
import tempfile
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from tests.bench.bench_operator import cpu_seconds
from tests.bench.fleet import CLUSTERS, SCRAPE_INTERVAL, DeployedOperator, add_connection
from tests.bench.page import table
from tests.cluster.objects import install_crds
from tests.cluster.operators import grant_in
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls

SECONDS = 600
BEFORE = os.environ.get("ETCDMAINT_BEFORE")
LEADER, STANDBY, OFF, EARLIER = "leader", "standby", "unprotected", "earlier"
MODES = (LEADER, STANDBY, OFF, *([EARLIER] if BEFORE else []))
CASES = [*((3, mode) for mode in MODES), (1, LEADER)]


def start(folder, stack, cases):
    """Return an operator for each case, once it has measured all its clusters."""
    tls = ClusterTls(folder / "tls")
    clusters = {
        size: stack.enter_context(EtcdCluster(folder / f"etcd{size}", size=size, tls=tls))
        for size in dict(cases)
    }
    plane = stack.enter_context(ControlPlane(folder / "plane"))
    install_crds(plane)
    operators = []
    for size, mode in cases:
        name = f"{size}-{LEADER if mode == STANDBY else mode}"
        if mode != STANDBY:
            plane.api.create_namespace(name)
            grant_in(plane, "operator", name)
            for number in range(CLUSTERS):
                add_connection(plane, name, f"e{number}", clusters[size], protected=mode == LEADER)
        program = [BEFORE, "-m", "etcdmaint"] if mode == EARLIER else None
        operator = stack.enter_context(DeployedOperator(folder, plane, name, program))
        wait_until(partial(is_idle, operator, mode), "all are measured", 300, pause=3)
        operators.append(operator)
    return operators


def is_idle(operator, mode):
    wanted = CLUSTERS * (mode != STANDBY), CLUSTERS * (mode in (LEADER, STANDBY))
    return operator.counts() == wanted


def main(folder, stack):
    operators = dict(zip(CASES, start(folder, stack, CASES), strict=True))
    time.sleep(SCRAPE_INTERVAL)
    before = {case: cpu_seconds(each.server.pid) for case, each in operators.items()}
    scraping, began = dict.fromkeys(CASES, 0.0), time.monotonic()
    for due in range(SCRAPE_INTERVAL, SECONDS + 1, SCRAPE_INTERVAL):
        for case, each in operators.items():
            used = cpu_seconds(each.server.pid)
            wait_until(partial(is_idle, each, case[1]), "all are idle", 300, pause=SCRAPE_INTERVAL)
            scraping[case] += cpu_seconds(each.server.pid) - used
        time.sleep(max(0, began + due - time.monotonic()))
    seconds = time.monotonic() - began
    rows = [
        (
            *map(str, case),
            f"{100 * (cpu_seconds(each.server.pid) - before[case]) / seconds:.2f}",
            f"{100 * scraping[case] / seconds:.2f}",
            *(f"{size:.0f}" for size in each.memory()),
        )
        for case, each in operators.items()
    ]
    head = ("members", "replica", "CPU, % of a core", "of that, during scrapes")
    print(table((*head, "resident MiB", "peak MiB"), rows))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, ExitStack() as started:
        main(Path(temporary), started)
