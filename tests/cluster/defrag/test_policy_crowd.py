"""Many policies that are due together."""

import re
from collections import Counter

import pytest

from tests.cluster.conftest import OperatorFactory
from tests.cluster.objects import connect, path_of, runs
from tests.cluster.operators import CROWD, OperatorProcess, until
from tests.cluster.policies import ask_overdue
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(1800)]

_SERIES = re.compile(
    r"etcdmaint_kubernetes_request_duration_seconds_count"
    r'\{resource="([^"]+)",result="(\w+)",verb="(\w+)"\} (\S+)'
)


def requests(operator: OperatorProcess) -> Counter[str]:
    """How many requests were made so far, by verb and resource."""
    found: Counter[str] = Counter()
    for resource, _, verb, count in _SERIES.findall(operator.metrics()):
        found[f"{verb} {resource}"] += int(float(count))
    return found


def test_many_policies_that_are_due_together_all_have_their_run(
    plane: ControlPlane,
    namespace: str,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """None ends for lack of time, and each costs its policy one create and few writes."""
    connect(plane, namespace, etcd_cluster_factory(size=1))
    for number in range(CROWD):
        ask_overdue(plane, namespace, f"p{number}", rule={"freeSpaceAbove": "1Ei"})
    operator = start_operator()

    def over() -> bool:
        found = runs(plane, namespace)
        phases = Counter(run.get("status", {}).get("phase") for run in found)
        return phases["Complete"] + phases["Failed"] == CROWD

    until(over, "all runs are over", 1500)
    found = runs(plane, namespace)
    assert {run["status"]["phase"] for run in found} == {"Complete"}

    def counted() -> bool:
        listed = plane.api.request("GET", path_of("etcddefragpolicies", namespace))["items"]
        return all("lastSuccessfulTime" in each["status"] for each in listed)

    until(counted, "all results are counted", 300)
    cost = requests(operator)
    print({what: count for what, count in cost.items() if count >= CROWD // 2})
    assert cost["create etcddefrags"] == CROWD
    assert cost["get etcdconnections"] >= CROWD
    # The first status, and two for the run. A write that meets the watch's own news is made again.
    assert 2 * CROWD <= cost["patch etcddefragpolicies/status"] <= 4 * CROWD
