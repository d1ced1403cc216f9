"""What `kubectl` tells in the morning, from the operator on real servers."""

import json

import pytest

from tests.cluster.objects import (
    ask,
    condition,
    connect,
    create,
    events_of,
    path_of,
    phase_of,
    status_of,
)
from tests.cluster.operators import until
from tests.cluster.tables import only_row

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]

QUICK = {"interval": 0.3, "retry": 0.3}


def connection(plane, namespace):
    return plane.api.request("GET", path_of("etcdconnections", namespace, "etcd"))


def wait_for(plane, namespace, kind, status):
    def holds():
        return condition(connection(plane, namespace), kind).get("status") == status

    until(holds, f"{kind} is {status}")


def member_events(plane, namespace):
    return [each for each in events_of(plane, namespace, "etcd") if each.startswith("Member")]


def test_a_lost_member_is_reported_once_also_if_the_operator_restarts_meanwhile(
    plane, namespace, start_operator, etcd_cluster_factory
):
    etcd = etcd_cluster_factory()
    connect(plane, namespace, etcd)
    first = start_operator(connection_intervals=QUICK)
    wait_for(plane, namespace, "Reachable", "True")
    member = etcd.followers()[0]
    member.kill()
    until(lambda: connection(plane, namespace)["status"].get("absences"), "the absence")
    first.terminate()
    second = start_operator(connection_intervals=QUICK)
    until(lambda: "etcdmaint_member_reachable{" in second.metrics(), "a measurement")
    member.start()
    until(lambda: "MemberReturned" in member_events(plane, namespace), "the Event")
    wait_for(plane, namespace, "Reachable", "True")

    both = ["MemberLost", "MemberReturned"]
    assert member_events(plane, namespace) == both
    logged = [each.get("reason") for each in (*first.records(), *second.records())]
    assert [each for each in logged if each in both] == both
    (absence,) = connection(plane, namespace)["status"]["absences"]
    assert (absence["member"], absence["losses"]) == (member.name, 1)
    assert absence["lostAt"] < absence["returnedAt"]


def test_a_member_that_a_run_blocks_is_not_lost_although_no_metrics_show_why(
    plane, namespace, start_operator, etcd_cluster_factory
):
    """A backup holds the defragmentation up, and the peer port serves no /metrics."""
    etcd = etcd_cluster_factory(size=1)
    etcd.fill(bytes_live=8 << 20, bytes_deleted=1 << 20)
    (member,) = etcd.members
    connect(plane, namespace, etcd, metricsPort=int(member.peer_url.rpartition(":")[2]))
    start_operator(connection_intervals=QUICK)
    wait_for(plane, namespace, "Reachable", "True")
    with etcd.hold_snapshot(member):
        ask(plane, namespace)
        wait_for(plane, namespace, "Reachable", "False")
    until(lambda: phase_of(plane, namespace) == "Complete", "the run ends")
    wait_for(plane, namespace, "Reachable", "True")
    assert "absences" not in connection(plane, namespace)["status"]
    assert member_events(plane, namespace) == []
    assert status_of(plane, namespace)["blockedSeconds"] > 2


def test_only_the_connection_says_what_runs_cannot_check(
    plane, namespace, start_operator, etcd_cluster_factory
):
    unchecked = ("Room on the disk is not checked", "liveness probes allow is not known")

    def said(text):
        return [text.count(each) for each in unchecked]

    def on_connection():
        return said(json.dumps(connection(plane, namespace)["status"]))

    connect(plane, namespace, etcd_cluster_factory(size=1))
    operator = start_operator(connection_intervals=QUICK)
    ask(plane, namespace)
    until(lambda: "Complete" in events_of(plane, namespace), "the run ends")
    until(lambda: on_connection() == [1, 1], "the connection says both")
    elsewhere = plane.kubectl("get", "edf,events", "-n", namespace, "-ojson").stdout
    assert said(elsewhere + json.dumps(operator.records())) == [0, 0]

    # The next process has seen no run.
    operator.terminate()
    start_operator(connection_intervals=QUICK)
    path = path_of("etcdconnections", namespace, "etcd")
    plane.api.request("PATCH", path, {"spec": {"volumeSize": "20Gi"}})
    until(lambda: on_connection() == [0, 1], "the disk is checked")
    plane.api.request("PATCH", path, {"spec": {"maxTurn": "1m"}})
    until(lambda: on_connection() == [0, 0], "the time is limited")


def test_the_category_lists_a_policy_that_cannot_work_with_the_reason(
    plane, namespace, start_operator
):
    schedule = {"cron": "0 3 * * *", "timezone": "Europe/Atlantis"}
    spec = {"clusterRef": {"kind": "EtcdConnection", "name": "none"}, "schedule": schedule}
    create(plane, namespace, "EtcdDefragPolicy", "nightly", spec)
    start_operator()
    # kubectl looks a category up only in its cache, which may be older than the CRDs.
    plane.kubectl("api-resources")

    def row():
        tables = plane.kubectl("get", "etcdmaint", "-n", namespace).stdout.split("\n\n")
        found = only_row(next(each for each in tables if "nightly" in each))
        return found["ACTIVE"] and found

    shown = until(row, "the policy has a status")
    assert (shown["ACTIVE"], shown["DRY-RUN"]) == ("InvalidSchedule", "false")
