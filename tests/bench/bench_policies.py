"""The operator's memory while the policies of 200 clusters run: `python -m tests.bench.bench_policies`.

The EtcdConnections have quota protection, and lead to eight real etcds of three members (see `fleet`): the
operator defragments as many at once. Each policy has its 20 finished runs, which are copies of a real one.
All policies are due in the same minute, and defragment every member. It fails above the chart's limit.
It needs two idle cores.
"""

import json
import re
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import uuid4

from etcdmaint.api.names import CLUSTER_LABEL, POLICY_LABEL
from etcdmaint.kube.resources import FIELD_MANAGER
from tests.bench.fleet import (
    CLUSTERS,
    SCRAPE_INTERVAL,
    DeployedOperator,
    add_connection,
    memory_limit,
)
from tests.bench.page import table
from tests.cluster.objects import (
    DEFRAG_API,
    ask,
    create,
    install_crds,
    path_of,
    phase_of,
    status_of,
)
from tests.cluster.operators import grant_in
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import text
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls

NAMESPACE = "fleet"
ETCDS = 8
HISTORY = 20
RULE = {"all": True}
TXN_OPS = 128


def real_status(folder, plane, program=None):
    """Have a run carried out, and return its status."""
    with DeployedOperator(folder, plane, NAMESPACE, program) as operator:
        ask(plane, NAMESPACE, cluster="e0", rule=RULE)
        wait_until(lambda: phase_of(plane, NAMESPACE) == "Complete", "a run is complete", 300)
        operator.terminate()
    status = status_of(plane, NAMESPACE)
    plane.api.request("DELETE", path_of("etcddefrags", NAMESPACE, "now"))
    return status


def schedule_at(moment):
    return {"cron": f"{moment.minute} {moment.hour} * * *"}


def moved_back(status, days, minutes):
    """Return the status with other times, since real runs do not share theirs."""

    def earlier(found):
        moment = datetime.fromisoformat(found[0]) - timedelta(days=days, minutes=minutes)
        return moment.isoformat()

    return json.loads(re.sub(r"\d{4}-\d\d-\d\dT[\d:]{8}", earlier, json.dumps(status)))


def add_policy(plane, number, status, history=HISTORY, namespace=NAMESPACE):
    """Create a policy that is due in half a day, and its finished runs."""
    name = f"e{number}"
    spec = {"clusterRef": {"name": name, "kind": "EtcdConnection"}, "rule": RULE}
    triggers = {
        "schedule": schedule_at(datetime.now(UTC) + timedelta(hours=12)),
        "when": {"noSpace": True, "quotaUsageAbove": "80%"},
    }
    policy = create(plane, namespace, "EtcdDefragPolicy", name, spec | triggers)
    owner = {
        "apiVersion": DEFRAG_API,
        "kind": "EtcdDefragPolicy",
        "name": name,
        "uid": policy["metadata"]["uid"],
        "controller": True,
    }
    labels = {POLICY_LABEL: name, CLUSTER_LABEL: name}
    if history:
        create(
            plane,
            namespace,
            "EtcdDefrag",
            f"{name}-0",
            spec,
            ownerReferences=[owner],
            labels=labels,
        )
        path = path_of("etcddefrags", namespace, f"{name}-0/status")
        finished = {"status": moved_back(status, 0, number)}
        # The operator warns of each run whose status another manager has written.
        run = plane.api.request("PATCH", f"{path}?fieldManager={FIELD_MANAGER}", finished)
        store_copies(plane, run, {f"{name}-{night}": night for night in range(1, history)})


def store_copies(plane, run, days_by_name):
    """Put older copies of a run into the API server's etcd. Thousands would take minutes through its API."""
    metadata = {key: value for key, value in run["metadata"].items() if key != "resourceVersion"}
    prefix = f"/registry/{DEFRAG_API.split('/')[0]}/etcddefrags/{metadata['namespace']}"
    puts = []
    for name, days in days_by_name.items():
        copy = run | {
            "metadata": metadata | {"name": name, "uid": str(uuid4())},
            "status": moved_back(run["status"], days, 0),
        }
        put = {"key": text(f"{prefix}/{name}".encode()), "value": text(json.dumps(copy).encode())}
        puts.append({"request_put": put})
    for first in range(0, len(puts), TXN_OPS):
        body = {"success": puts[first : first + TXN_OPS]}
        plane.etcd.members[0].gateway.post("/v3/kv/txn", body, timeout=60)


def run_policies(plane, operator, names):
    """Make all policies due, and scrape until each has had its run. Return the most runs seen at once."""
    change = {"spec": {"schedule": schedule_at(datetime.now(UTC) + timedelta(seconds=75))}}
    for name in names:
        plane.api.request("PATCH", path_of("etcddefragpolicies", NAMESPACE, name), change)
    active = []

    def all_have_run():
        active.append(operator.metric('etcdmaint_active_runs{operation="defragment"}'))
        return len(ended_runs(operator)) >= CLUSTERS

    wait_until(all_have_run, "every policy has run", 1800, pause=SCRAPE_INTERVAL)
    return max(active)


def ended_runs(operator):
    return [each["phase"] for each in operator.records() if each["message"] == "a run has ended"]


def main(folder, stack):
    tls = ClusterTls(folder / "tls")
    etcds = [stack.enter_context(EtcdCluster(folder / f"etcd{n}", tls=tls)) for n in range(ETCDS)]
    plane = stack.enter_context(ControlPlane(folder / "plane"))
    install_crds(plane)
    plane.api.create_namespace(NAMESPACE)
    grant_in(plane, "operator", NAMESPACE)
    names = [f"e{number}" for number in range(CLUSTERS)]
    for number, name in enumerate(names):
        add_connection(plane, NAMESPACE, name, etcds[number % ETCDS], protected=True)
    status = real_status(folder, plane)
    for number in range(CLUSTERS):
        add_policy(plane, number, status)

    operator = stack.enter_context(DeployedOperator(folder, plane, NAMESPACE))

    def knows_all():
        finished = operator.metric('etcdmaint_runs{operation="defragment",phase="Complete"}')
        return finished == CLUSTERS * HISTORY and operator.counts() == (CLUSTERS, CLUSTERS)

    wait_until(knows_all, "all are known and measured", 600, pause=10)
    found = {"after its start": operator.memory()}
    began = time.monotonic()
    at_once = run_policies(plane, operator, names)
    found["after the runs"] = operator.memory()
    rows = [(when, *(f"{size:.0f}" for size in sizes)) for when, sizes in found.items()]
    print(table(("leader", "resident MiB", "peak MiB"), rows))
    print(
        f"\n{CLUSTERS} runs in {time.monotonic() - began:.0f} s, up to {at_once:.0f} seen at once."
    )
    assert operator.memory()[1] < memory_limit()
    assert set(ended_runs(operator)) == {"Complete"}, Counter(ended_runs(operator))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, ExitStack() as started:
        main(Path(temporary), started)
