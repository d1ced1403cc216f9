"""When `make deploy` is done, waits, or gives up."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdmaint.api.metadata import is_paused
from etcdmaint.cli.console import print_note
from scripts.distribution import deploy
from scripts.distribution.deploy import check_upgrade, job_warnings
from scripts.distribution.deploy_cluster import CannotDeploy, Cluster, Release
from scripts.distribution.deploy_mode import describe_mode
from scripts.distribution.deploy_progress import Outcome, Reading, progress

IMAGE = "registry.example/etcdmaint:0.2.0-0123456789ab"
ON = {"quotaProtection": {"rescue": True}}


def conditions(**states):
    return [
        {"type": kind, "status": str(state is True), "reason": str(state), "message": "why"}
        for kind, state in states.items()
    ]


def pod(name, owner="ReplicaSet", image=IMAGE, **state):
    metadata = {"name": name, "uid": name, "creationTimestamp": name}
    return {
        "metadata": metadata | {"ownerReferences": [{"kind": owner, "uid": owner}]},
        "spec": {"nodeName": "n1", "containers": [{"name": "operator", "image": image}]},
        "status": {"containerStatuses": [{"name": "operator", "state": state}]},
    }


def deployment(replicas=2, generation=2):
    status = {"replicas": replicas, "updatedReplicas": 2, "availableReplicas": 2}
    return {
        "metadata": {"namespace": "ops", "generation": generation},
        "spec": {"replicas": 2},
        "status": status | {"observedGeneration": 2},
    }


def job(**states):
    return {"metadata": {"name": "j", "uid": "Job"}, "status": {"conditions": conditions(**states)}}


def connection(spec=ON, generation=1, **states):
    status = {"observedGeneration": 1, "conditions": conditions(Reachable=True, **states)}
    return {"metadata": {"generation": generation}, "spec": spec, "status": status}


GOOD = Reading(deployment(), job(Complete=True), [pod("a")], [], "a", connection(Protected=True))
UNPULLED = {"reason": "ImagePullBackOff", "message": "401"}
UNMOUNTED = {"involvedObject": {"uid": "c"}, "reason": "FailedMount", "message": "no ca.crt"}
CRASHED = pod("c", "Job", terminated={"exitCode": 1, "message": "no etcd\n"})


@pytest.mark.parametrize(
    ("changes", "outcome", "text"),
    [
        ({}, Outcome.DONE, "kube-system/kube-etcd is Protected. why"),
        ({"pods": [pod("a", image=f"mirror.example/{IMAGE}")]}, Outcome.DONE, "is Protected"),
        ({"pods": [pod("a"), pod("b", image="x:1", waiting=UNPULLED)]}, Outcome.DONE, "Protected"),
        ({"job": None}, Outcome.DONE, "No connection was checked"),
        ({"connection": connection({})}, Outcome.DONE, "NOT protected"),
        ({"pods": [pod("b", waiting=UNPULLED)]}, Outcome.FAIL, f"n1 cannot pull {IMAGE}: 401"),
        ({"job": job(Failed=True), "pods": [CRASHED]}, Outcome.FAIL, "exited with 1: no etcd"),
        ({"connection": None}, Outcome.FAIL, "kubectl delete job --namespace kube-system j"),
        ({"deployment": deployment(replicas=3)}, Outcome.WAIT, "Pods are not ready"),
        ({"deployment": deployment(generation=3)}, Outcome.WAIT, "Pods are not ready"),
        (
            {"deployment": deployment(3), "pods": [pod("earlier", waiting=UNPULLED)]},
            Outcome.WAIT,
            "not ready: 401",
        ),
        ({"job": job(), "pods": [CRASHED]}, Outcome.WAIT, "exited with 1: no etcd"),
        (
            {"job": job(), "pods": [pod("c", "Job")], "warnings": [UNMOUNTED]},
            Outcome.WAIT,
            "FailedMount: no ca.crt",
        ),
        ({"leader": "old"}, Outcome.WAIT, "no new replica holds the Lease"),
        ({"connection": connection(generation=2, Protected=True)}, Outcome.WAIT, "not reported"),
        ({"connection": connection()}, Outcome.WAIT, "is not Protected"),
        ({"connection": connection(Protected="Learner")}, Outcome.WAIT, "Protected: Learner: why"),
        ({"connection": connection(Protected="SizeUnknown")}, Outcome.SETTLE, "Reachable. why"),
    ],
)
def test_the_first_thing_that_is_missing_decides(changes, outcome, text):
    decided, message = progress(replace(GOOD, **changes), IMAGE, {"earlier"})
    assert decided is outcome
    assert text in message


@pytest.mark.parametrize("reason", ["MissingClusterDNS", "DNSConfigForming", "FailedScheduling"])
def test_a_warning_that_does_not_hold_a_pod_up_is_not_blamed_and_hides_no_other(reason):
    def said(*warnings):
        pods = [pod(name, waiting={"reason": "ContainerCreating"}) for name in "bc"]
        reading = replace(GOOD, deployment=deployment(3), pods=pods, warnings=warnings)
        return progress(reading, IMAGE, ())[1]

    later = UNMOUNTED | {"reason": reason, "lastTimestamp": "1"}
    assert said(later).endswith("node n1 is still pulling the image or creating the container")
    assert said(UNMOUNTED, later).endswith("FailedMount: no ca.crt")


def test_a_request_that_fits_on_no_node_is_named():
    pending = pod("c")
    del pending["spec"]["nodeName"]
    full = UNMOUNTED | {"reason": "FailedScheduling", "message": "Insufficient cpu"}
    reading = replace(GOOD, deployment=deployment(3), pods=[pending], warnings=[full])
    assert progress(reading, IMAGE, ())[1].endswith("FailedScheduling: Insufficient cpu")


def test_the_job_that_a_failed_upgrade_has_left_does_not_count(monkeypatch):
    own = {
        "annotations": {"meta.helm.sh/release-namespace": "sys"},
        "labels": {"app.kubernetes.io/component": "connect"},
    }
    jobs = [{"kind": "Job", "metadata": own | {"creationTimestamp": at}} for at in "132"]
    monkeypatch.setattr(Cluster, "items", lambda *_: jobs)  # a fake of kubectl
    assert Cluster("a", "b", "").workloads(Release("x", "sys", True))[1] is jobs[1]


def warnings_of(monkeypatch, connect_job, phases, log):
    """With a fake of kubectl, which has a log only for the Pod that has succeeded."""
    pods = [pod(phase, "Job") | {"status": {"phase": phase}} for phase in phases]
    monkeypatch.setattr(Cluster, "workloads", lambda *_: (deployment(), connect_job, pods))
    monkeypatch.setattr(Cluster, "kubectl", lambda _, *words: log if "Succeeded" in words else "")
    return job_warnings(Cluster("a", "b", ""), Release("x", "sys", True))


def test_the_warnings_of_the_job_are_repeated(monkeypatch, capsys):
    monkeypatch.setattr("sys.argv", ["etcdmaint"])
    print_note("kube-etcd: set spec.volumeSize")
    print_note("warning: kube-etcd: by its name, CronJob ops/defrag may also defragment this etcd")
    log = capsys.readouterr().err + "etcdmaint: warning: \x1b[2J\n"
    assert warnings_of(monkeypatch, job(), ["Failed", "Succeeded"], log) == [
        (
            "WARNING from the connect Job:\n"
            "  kube-etcd: by its name, CronJob ops/defrag may also defragment this etcd\n"
            "  ?[2J"
        )
    ]
    assert warnings_of(monkeypatch, job(), ["Succeeded"], "unchanged\n") == []
    assert warnings_of(monkeypatch, None, [], log) == []


def test_a_log_that_is_gone_is_not_taken_for_one_without_a_warning(monkeypatch):
    (said,) = warnings_of(monkeypatch, job(), [], "")
    assert said.startswith("Suspend any other CronJob")
    assert said.endswith("cannot be read: the Pod of Job kube-system/j is gone")


@pytest.mark.parametrize("value", ["true", "yes", "", "false", " False"])
def test_it_does_not_wait_for_a_connection_that_the_operator_takes_for_paused(value):
    annotations = {"etcdmaint.io/paused": value}
    found = connection(Protected="Paused")
    found["metadata"]["annotations"] = annotations
    outcome, text = progress(replace(GOOD, connection=found), IMAGE, ())
    assert outcome is (Outcome.DONE if is_paused(annotations) else Outcome.WAIT)
    assert ("NOT protected. To resume" in text) == is_paused(annotations)


def test_a_paused_etcd_that_is_down_is_named_and_not_waited_for():
    found = connection()
    found["metadata"]["annotations"] = {"etcdmaint.io/paused": "true"}
    found["status"]["conditions"] = conditions(Reachable="NoMemberAnswers")
    outcome, text = progress(replace(GOOD, connection=found), IMAGE, ())
    assert outcome is Outcome.DONE
    assert text.endswith("It is not Reachable: NoMemberAnswers: why")


@pytest.mark.parametrize(
    ("measured_at", "timeout", "ends_at", "said"),
    [(20, 300, 20, "is Protected"), (999, 300, 60, "memorySize"), (999, 10, 10, "memorySize")],
)
def test_an_unknown_size_is_waited_for_briefly_and_fails_no_install(
    monkeypatch, capsys, measured_at, timeout, ends_at, said
):
    slept = []
    monkeypatch.setattr(deploy, "time", Mock(monotonic=lambda: sum(slept), sleep=slept.append))
    unknown = replace(GOOD, connection=connection(Protected="SizeUnknown"))
    cluster = Mock(read=lambda _: unknown if sum(slept) < measured_at else GOOD)
    deploy._wait(cluster, "release", IMAGE, (), timeout)
    assert sum(slept) == ends_at
    assert said in capsys.readouterr().out


def test_a_trial_ends_with_what_to_check_before_protection():
    _, text = progress(replace(GOOD, connection=connection({}, Ready=True)), IMAGE, ())
    for words in ("\nwhy\n", "MODE=protect", "quotaProtection", "CronJob"):
        assert words in text


@pytest.mark.parametrize(
    ("earlier", "planned", "beginning", "turns_on"),
    [
        (None, {}, "not set (a new connection only measures", False),
        (None, {"policy": True}, "not set (a new connection only measures", False),
        (None, {"mode": "observe"}, "observe (a trial", False),
        (None, {"mode": False}, "off (", False),
        (None, {"profile": ""}, "none (", False),
        (None, {"mode": "protect"}, "protect (", True),
        ({}, {"mode": "protect"}, "protect (", True),
        ({"mode": "observe"}, {"mode": "protect"}, "protect (", True),
        ({"mode": "observe"}, {"mode": ""}, "not set (", False),
        ({"mode": "protect"}, {"mode": "protect"}, "protect (", False),
    ],
)
def test_the_question_names_the_mode_and_what_to_check(earlier, planned, beginning, turns_on):
    profile = {"profile": "kubeadm"}
    text = describe_mode(profile | planned, {} if earlier is None else profile | earlier)
    assert text.startswith(beginning)
    assert ("CronJob" in text) == turns_on


def test_versions_are_compared_as_numbers():
    check_upgrade(Release("mine", "ops", True, "0.9.0", "deployed"), "0.10.0")
    with pytest.raises(CannotDeploy, match=r"has the older 0\.9\.0"):
        check_upgrade(Release("mine", "ops", True, "0.10.0", "deployed"), "0.9.0")
