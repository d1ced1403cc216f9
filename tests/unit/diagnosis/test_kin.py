"""The group that fills etcd, from stored values to the printed steps. tests/cluster has real Pods."""

import json
import shlex
from dataclasses import replace

import pytest

from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis import _writers, evidence
from etcdmaint.diagnosis._deletion import room_for_live_data
from etcdmaint.diagnosis.findings import Evidence, Facts, Role
from etcdmaint.etcd.types import KeyValue
from etcdmaint.objects.labels import parse_selector
from etcdmaint.storage._undeletable import Picks
from tests.unit.storage.stores import Ranges

from .diagnosing import FULL, MIB, member

READING = Keyspace(), lambda *_: None
FACTS = Facts(members=(member(size=90, in_use=90, quota=100),), kubernetes=True)
CREATED = 1_800_000_000


def stored(key, owner="", phase="", status=None, **labels):
    kind, _, name = owner.partition("/")
    metadata = {
        "labels": {label.replace("_", "-"): value for label, value in labels.items()},
        "ownerReferences": [{"kind": kind, "name": name}] * bool(owner),
        "managedFields": [{"manager": "kubelet"}],
        "creationTimestamp": "2027-01-15T08:00:00Z",
    }
    value = (
        json.dumps({"metadata": metadata, "status": status or {"phase": phase}})
        .encode()
        .ljust(1000)
    )
    return KeyValue(f"/registry/{key}".encode(), value, 1, 1, 1, 0)


def pods(app, phase, number, namespace="shop"):
    owner, labels = f"ReplicaSet/{app}-6b8d7", {"app": app, "pod_template_hash": "6b8d7"}
    key = f"pods/{namespace}/{app}-6b8d7-{phase.lower()}"
    return [stored(f"{key}{n}", owner, phase, **labels) for n in range(number)]


def picked(entries):
    picks = Picks(sum(len(each.value) for each in entries), *READING)
    picks.add(entries)
    return picks


def largest(entries, resource="pods", writer="kubelet"):
    kin, may_run = picked(entries).kin(resource, ""), picked(entries).may_run(resource)
    return Evidence(resource, "", "", writer, len(entries), 80 * MIB, 95, kin=kin, may_run=may_run)


def advice(most, **facts):
    """The steps after the larger quota."""
    return room_for_live_data(replace(FACTS, **facts), most, Role.CURE)[1:]


def selects(step, **labels):
    *_, flag = (each for each in shlex.split(step.command) if each.startswith("--selector="))
    return all(each(labels) for each in parse_selector(flag.partition("=")[2]))


EVICTED = pods("web", "Failed", 80) + pods("web", "Running", 2) + pods("till", "Running", 18)


def test_evicted_pods_are_named_by_their_deployment():
    most = largest(EVICTED)
    assert "80% of that is in failed pods of Deployment/web" in _writers.named((most,), "in")
    assert "mostly failed objects of Deployment/web" in str(most)
    assert "Stop Deployment/web in namespace shop" in _writers.stop(FACTS, (most,), Role.CURE).text


def test_the_owner_is_also_named_by_its_writes_alone():
    written = evidence.of_old([(each, 1) for each in EVICTED], MIB, *READING)
    assert "Stop Deployment/web" in _writers.stop(FACTS, written, Role.CURE).text


def test_a_purge_of_pods_spares_those_that_were_marked_as_not_finished():
    purge, _ = advice(largest(EVICTED), api_flags=("--context=a b",))
    assert shlex.split(purge.command.partition(" && ")[0])[3:] == [
        *("--namespace=shop", "--selector=app=web,pod-template-hash=6b8d7"),
        *("--field-selector=status.phase!=Failed", "etcdmaint.io/keep=true", "--context=a b"),
    ]
    labels = {"app": "web", "pod-template-hash": "6b8d7"}
    assert selects(purge, **labels)
    assert not selects(purge, **labels | {"etcdmaint.io/keep": "true"})
    assert not selects(purge, **labels | {"app": "till"})
    assert {"--namespace=shop", "--history=10s", "--context=a b"} < {*shlex.split(purge.command)}


@pytest.mark.parametrize(("age", "spared"), [(60, False), (3600, True)])
def test_pods_that_are_created_between_the_commands_are_warned_of(age, spared):
    purge = advice(largest(EVICTED), taken_at=CREATED + age)[0]
    assert ("--older-than=10m" in purge.command) is spared
    assert ("created between" in purge.text) is not spared


def test_a_purge_of_pods_says_that_it_takes_an_owner_that_the_sample_has_missed():
    seen = [stored(f"pods/shop/p{n}", "DaemonSet/web", "Failed", app="web") for n in range(100)]
    purge = advice(largest(seen))[0]
    assert selects(purge, app="web", component="db")
    assert "of any owner" in purge.text


@pytest.mark.parametrize(
    "status",
    [{"phase": "Running"}, {"state": "Running"}, {"conditions": [{"type": "Running"}]}, {}],
)
def test_a_purge_without_a_group_is_printed_only_if_nothing_is_seen_to_run(status):
    entries = [stored(f"example.com/flows/ci/f{n}", status=status) for n in range(100)]
    (step,) = advice(largest(entries, "flows.example.com", "runner"))
    assert bool(step.command) is ("even those still in use" in step.text) is (not status)


@pytest.mark.parametrize(
    ("status", "phases"),
    [
        ({"state": "Running", "conditions": [{}]}, ()),
        ({"state": "Running", "completionTime": "earlier"}, ()),
        ({"state": "Failed", "completionTime": "now"}, ("Failed",)),
        ({"state": "Pending", "completionTime": "earlier"}, ()),
        ({"state": "running", "conditions": [{"type": "Succeeded", "status": "False"}]}, ()),
        ({"completionTime": "now"}, ("Completed",)),
        ({"state": "completed", "completionTime": "now"}, ("Completed",)),
        ({"state": "FAILED", "completionTime": "now"}, ("Failed",)),
        (
            {"conditions": [{"type": "Running"}, {"type": "Succeeded", "status": "True"}]},
            ("Succeeded",),
        ),
    ],
)
def test_a_state_is_read_beside_an_end_time_and_conditions(status, phases):
    entries = [stored(f"example.com/flows/ci/f-{n}", status=status) for n in range(100)]
    most = largest(entries, "flows.example.com")
    assert (most.kin.phases, most.may_run) == (phases, True)


def test_pods_that_still_run_get_no_command():
    (step,) = advice(largest(pods("web", "Pending", 100)))
    assert step.text.startswith("Delete the pods of Deployment/web in namespace shop that")
    assert not step.command
    assert "with kubectl fills etcd" in step.text


def test_the_jobs_of_a_cronjob_are_deleted_in_the_room_that_the_rescue_leaves():
    done = {"completionTime": "2027-01-15T08:00:00Z", "phase": "Complete"}
    jobs = [stored(f"jobs/shop/queue-{n}", "CronJob/queue", status=done) for n in range(100)]
    full = {"members": (member(size=100, in_use=88, quota=100),), "armed_alarms": ("NOSPACE",)}
    step, _ = advice(largest(jobs, "jobs.batch"), **full)
    assert "/^queue-[0-9]+ +(Complete) /" in step.command
    assert "head -n 3 " in step.command
    assert "about 34 times" in step.text


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param(
            pods("web", "Failed", 60) + pods("web", "Pending", 40), id="marks would not fit"
        ),
        pytest.param(
            [
                stored(f"pods/shop/sync-{n}", "Job/sync", "Failed", job_name="sync")
                for n in range(100)
            ],
            id="a running Pod of a Job would lose its work",
        ),
        pytest.param(
            [
                stored(f"pods/shop/p{n}", f"DaemonSet/{'web' if n else 'db'}", "Failed", app="web")
                for n in range(100)
            ],
            id="another owner has the labels",
        ),
    ],
)
def test_other_finished_pods_are_deleted_by_phase_in_portions_that_fit(entries):
    step, _ = advice(largest(entries))
    # A Pod has 0.8 MiB, and etcd has room for 10.
    assert "--field-selector=status.phase=Failed -oname |" in step.command
    assert "| head -n 3 |" in step.command
    assert "of any owner" in step.text


@pytest.mark.parametrize(("app", "namespace"), [("web-6b8d7-worker", "shop"), ("web", "staging")])
@pytest.mark.parametrize("writes", [1, 20])
def test_the_stored_group_is_not_stopped_for_the_writes_of_another(app, namespace, writes):
    new = [(each, 1) for each in pods(app, "Pending", writes, namespace)]
    facts = replace(FACTS, largest=(largest(EVICTED),))
    text = _writers.stop(facts, evidence.of_old(new, MIB, *READING), Role.CURE).text
    assert (f"{app} in namespace {namespace}" if writes > 1 else f"{namespace}/{app}") in text


@pytest.mark.parametrize(
    ("traits", "name"),
    [
        (
            {"status": {"conditions": [{"type": "Succeeded", "status": "True"}]}},
            "succeeded runs named",
        ),
        ({"status": {"completionTime": "2027"}}, "completed runs named"),
        ({"phase": "Succeeded"}, "runs named"),
        ({"phase": "Failed", "notify_on": "failed"}, "runs named"),
        ({"owner": "Seal/shop", "team": "red"}, "runs of Seal/shop"),
    ],
)
def test_custom_resources_get_no_command_that_takes_running_ones_or_another_owners(traits, name):
    entries = [stored(f"example.com/runs/ci/run-{n}", **traits) for n in range(100)]
    most = largest(entries, "runs.example.com", "manager")
    (step,) = advice(most, alarms=FULL)
    assert most.kin.of("runs").startswith(name)
    assert (step.command, "finalizer" in step.text) == ("", False)
    assert "writes runs.example.com as manager" in _writers.stop(FACTS, (most,), Role.CURE).text


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param(pods("web", "Running", 50) + pods("till", "Failed", 50), id="halves"),
        pytest.param(pods("web", "Failed", 3), id="a handful"),
    ],
)
def test_there_is_no_group_without_a_majority(entries):
    assert largest(entries).kin is None


def test_owners_of_one_name_in_two_namespaces_are_two():
    kin = largest(pods("web", "Failed", 50) + pods("web", "Failed", 50, "mill")).kin
    assert (kin.of("pods"), kin.namespace) == ("failed pods named web-6b8d7-*", "")


def test_encrypted_objects_are_grouped_by_name_and_get_no_advice_for_helm():
    names = [f"build-token-{n}" for n in range(90)] + [f"tls-{n}" for n in range(10)]
    value = b"k8s:enc:aescbc:v1:key:".ljust(1000)
    entries = [stored(f"secrets/ci/{name}")._replace(value=value) for name in names]
    (step,) = advice(largest(entries, "secrets", ""))
    assert step.text.startswith("Delete the secrets named build-token-* in namespace ci that")
    assert "Helm" not in step.text
    assert not step.command


def test_only_the_history_of_the_release_that_fills_etcd_is_purged():
    entries = [stored(f"secrets/ci/sh.helm.release.v1.web.v{n}") for n in range(100)]
    purge = advice(largest(entries, "secrets", "helm"))[0]
    assert selects(purge, owner="helm", status="superseded", name="web")
    assert not selects(purge, owner="helm", status="superseded", name="till")
    assert not selects(purge, owner="helm", status="deployed", name="web")


@pytest.mark.parametrize("labelled", [True, False])
def test_finished_custom_resources_are_purged_only_if_a_label_tells_them_apart(labelled):
    phases = ["Succeeded"] * 60 + ["Failed"] * 30 + ["Running"] * 10
    entries = [
        stored(
            f"example.com/flows/ci/f{n}",
            status={"phase": each, "finishedAt": "2027"},
            state=each * labelled,
        )
        for n, each in enumerate(phases)
    ]
    (step,) = advice(largest(entries, "flows.example.com", "runner"))
    assert "failed or succeeded flows" in step.text
    chosen = {each for each in phases if step.command and selects(step, state=each)}
    assert chosen == ({"Succeeded", "Failed"} if labelled else set())


@pytest.mark.parametrize("label", ["web,!x", "web\n", 7, ["web"]])
def test_a_label_that_the_api_would_refuse_is_never_a_selector(label):
    entries = [stored(f"pods/shop/web-{n}", phase="Failed", app=label) for n in range(90)]
    assert largest(entries + pods("till", "Running", 10)).kin.labels == ()


@pytest.mark.parametrize(("alike", "prefix"), [(900, "web-6b8d7-"), (20, None)])
async def test_what_neighbors_share_is_checked_against_the_number_of_keys(alike, prefix):
    entries = pods("web", "Running", alike) + pods("zoo", "Running", 1000 - alike)
    picks = Picks(1000 * 1000, *READING)
    picks.add(entries[:15] + entries[-5:], 50)
    store = Ranges((each.key, 1000) for each in entries)
    kin = await picks.counted(store, picks.kin("pods", ""), "pods", "")
    assert (kin and (kin.prefix, kin.percent)) == (prefix and (prefix, 90))


@pytest.mark.parametrize(
    "writer", ["kubelet", "kube-controller-manager", "default-scheduler", "job-controller", "k3s"]
)
def test_what_acts_for_workloads_is_never_stopped_and_keeps_its_rights(writer):
    events = (Evidence("events", "ci", "run-*", writer, 900, MIB, 95),)
    full = replace(FACTS, alarms=FULL, next_fill="it fills a volume")
    (before,) = _writers.stop_before_rescue(full, events)
    for step in (_writers.stop(FACTS, events, Role.CURE), before):
        assert f"Leave {writer} running" in step.text
        assert "Stop" not in step.text
        assert "RoleBinding" not in step.text


def test_millions_of_events_expire_before_a_purge_ends():
    purge, lasting = advice(Evidence("events", "", "", "kubelet", 2_160_000, 1700 * MIB, 95))
    assert "2160000 objects take 6h. By default, Events expire" in purge.text
    assert "--event-ttl" in lasting.text
