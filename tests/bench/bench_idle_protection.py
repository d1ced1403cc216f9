"""What idle clusters and their scrapes cost: `python -m tests.bench.bench_idle_protection [SCENE]`.

rest    100 clusters, with and without quota protection, for ten minutes, which cover each periodic check. The
        operators are scraped as often as the chart asks. The standby only protects the leader's clusters.
scrape  The median CPU time of a scrape of 200 clusters, in each format that a Prometheus asks for.

The EtcdConnections lead to one real etcd, with one or three members (see `fleet`). Each has compaction, and a
policy with its 20 finished runs (see `bench_policies`). The operators of a scene run side by side, so that the
machine's load hits all. `--before=CHECKOUT` adds the bundle of another checkout, as a leader with protection.
"""

import argparse
import os
import statistics
import tempfile
import time
import urllib.request
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from etcdmaint.cli.connect.objects import COMPACTION
from tests.bench.bench_cpu_quota import bundle_of
from tests.bench.bench_operator import cpu_seconds
from tests.bench.bench_policies import HISTORY, NAMESPACE, add_policy, real_status
from tests.bench.fleet import CLUSTERS, SCRAPE_INTERVAL, DeployedOperator, add_connection
from tests.bench.page import table
from tests.cluster.objects import install_crds
from tests.cluster.operators import grant_in
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls

LEADER, STANDBY, OFF, EARLIER = "leader", "standby", "unprotected", "earlier"
SCRAPES = 7
FORMATS = {
    "text": "text/plain;version=0.0.4",
    "OpenMetrics": "application/openmetrics-text;version=1.0.0",
    "OpenMetrics, UTF-8 names": "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8",
}


def start(folder, stack, cases, options):
    """Return an operator for each case, which is members and a mode, once all have measured their clusters."""
    tls = ClusterTls(folder / "tls")
    etcds = {
        size: stack.enter_context(EtcdCluster(folder / f"etcd{size}", size=size, tls=tls))
        for size in dict(cases)
    }
    plane = stack.enter_context(ControlPlane(folder / "plane"))
    install_crds(plane)
    for name in {NAMESPACE, *map(namespace_of, cases)}:
        plane.api.create_namespace(name)
        grant_in(plane, "operator", name)
    add_connection(plane, NAMESPACE, "e0", etcds[3], protected=False)
    status = real_status(folder, plane)

    def fill(case):
        size, mode = case
        namespace = namespace_of(case)
        run = status | {"members": status["members"][:size]}
        spec = {"protected": mode != OFF, "compaction": COMPACTION}
        for number in range(options.clusters):
            add_connection(plane, namespace, f"e{number}", etcds[size], **spec)
            add_policy(plane, number, run, namespace=namespace)

    leaders = [case for case in cases if case[1] != STANDBY]
    at_once(fill, leaders)
    earlier = options.before and [bundle_of(options.before)]
    operators = {}
    for case in cases:
        if case[1] == STANDBY:
            wait_until(partial(is_idle, operators, (3, LEADER), options), "it leads", 600, pause=15)
        program = earlier if case[1] == EARLIER else None
        operator = DeployedOperator(folder, plane, namespace_of(case), program)
        operators[case] = stack.enter_context(operator)
    for case in cases:
        wait_until(partial(is_idle, operators, case, options), "all are measured", 600, pause=15)
    return operators


def namespace_of(case):
    size, mode = case
    return f"{size}-{LEADER if mode == STANDBY else mode}"


def at_once(work, cases):
    with ThreadPoolExecutor(len(cases)) as pool:
        return dict(zip(cases, pool.map(work, cases), strict=True))


def is_idle(operators, case, options):
    """Scrape it once. Return whether it knows all runs, and has measured and protects all clusters."""
    try:
        page = operators[case].metrics()
    except TimeoutError:
        return False
    count = options.clusters
    leads = case[1] != STANDBY
    return (
        page.count("etcdmaint_cluster_info{") == count * leads
        and page.count('reason="Protected"} 1') == count * (case[1] != OFF)
        and f'"defragment",phase="Complete"}} {count * leads * HISTORY}.0' in page
    )


def play_rest(operators, options):
    def used(case):
        return cpu_seconds(operators[case].server.pid)

    def scrape(case):
        before = used(case)
        unsettled[case] += not is_idle(operators, case, options)
        scraping[case] += used(case) - before

    time.sleep(SCRAPE_INTERVAL)
    scraping = Counter()
    unsettled = Counter()
    first = {case: used(case) for case in operators}
    began = time.monotonic()
    for due in range(SCRAPE_INTERVAL, options.seconds + 1, SCRAPE_INTERVAL):
        at_once(scrape, operators)
        time.sleep(max(0, began + due - time.monotonic()))
    seconds = time.monotonic() - began
    columns = {
        "CPU, % of a core": lambda case: f"{100 * (used(case) - first[case]) / seconds:.2f}",
        "of that, during scrapes": lambda case: f"{100 * scraping[case] / seconds:.2f}",
        "scrapes that missed a cluster": lambda case: str(unsettled[case]),
    }
    print_table(operators, columns)


def play_scrape(operators, _):
    def cost(accept, case):
        operator = operators[case]
        headers = {"Accept": accept, "Accept-Encoding": "gzip"}
        request = urllib.request.Request(f"http://127.0.0.1:{operator.port}/metrics", None, headers)
        before = cpu_seconds(operator.server.pid)
        with urllib.request.urlopen(request, timeout=120) as answer:
            answer.read()
        return cpu_seconds(operator.server.pid) - before

    def median(name, case):
        return f"{1000 * statistics.median(each[case] for each in found[name]):.0f}"

    def series(case):
        return str(sum(line[0] != "#" for line in operators[case].metrics().splitlines()))

    found = {name: [] for name in FORMATS}
    for _ in range(SCRAPES):
        for name, accept in FORMATS.items():
            time.sleep(2)  # The work that a scrape has held up must not count for the next.
            found[name].append(at_once(partial(cost, accept), operators))
    columns = {f"{name}, ms": partial(median, name) for name in FORMATS}
    print_table(operators, columns | {"series": series})


def print_table(operators, columns):
    rows = [
        (
            *map(str, case),
            *(cell(case) for cell in columns.values()),
            *(f"{size:.0f}" for size in operator.memory()),
        )
        for case, operator in operators.items()
    ]
    print(table(("members", "replica", *columns, "resident MiB", "peak MiB"), rows))
    print(f"\nThe machine's load was {os.getloadavg()[1]:.0f}.\n", flush=True)


SCENES = {
    "rest": (play_rest, 100, [(3, LEADER), (3, OFF), (1, LEADER), (3, STANDBY)]),
    "scrape": (play_scrape, CLUSTERS, [(3, LEADER)]),
}


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    add = parser.add_argument
    add("scene", nargs="?", choices=SCENES, help="without it, both")
    add("--before", type=Path, metavar="CHECKOUT", help="compare with the bundle of this checkout")
    add("--clusters", type=int, help="of each operator")
    add("--seconds", type=int, default=600, help="for which the operators rest")
    given = parser.parse_args()
    for name in [given.scene] if given.scene else SCENES:
        play, clusters, cases = SCENES[name]
        options = argparse.Namespace(**vars(given) | {"clusters": given.clusters or clusters})
        earlier = [(3, EARLIER)] if given.before else []
        with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
            play(start(Path(folder), stack, [*earlier, *cases], options), options)


if __name__ == "__main__":
    main()
