"""Whom a plan stops for the runs of Argo and Tekton, from stored values to the steps. The member is a fake.

The objects have the owners, labels and field managers that those projects give them.
"""

import json
import re
import shlex
from dataclasses import replace

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.clock import SystemClock
from etcdmaint.diagnosis.analysis.history_tally import most_history_groups_of
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup, StepPurpose
from etcdmaint.diagnosis.measuring import counts as evidence
from etcdmaint.diagnosis.measuring.contents import ContentsReader
from etcdmaint.diagnosis.model.pace import GrowthRates, RetentionEstimate
from etcdmaint.diagnosis.model.turnover import TurnoverActivity
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.identity import ClusterIdentity
from etcdmaint.keyspace import Keyspace
from etcdmaint.purge.candidates.kin import Subgroup
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.cli.conftest import _expected_prefix as _expected_prefix
from tests.unit.cli.conftest import etcdmaint as etcdmaint
from tests.unit.cli.fake_plane import ENCRYPTED, FakePlane
from tests.unit.diagnosis.diagnosing import FULL, MIB, member

CREATED, LATER = "2027-01-01T00:00:00Z", "2027-01-01T00:05:00Z"
ARGO = "workflows.argoproj.io"
GROUPS = {
    "CronWorkflow": "argoproj.io",
    "Workflow": "argoproj.io",
    "PipelineRun": "tekton.dev",
    "TaskRun": "tekton.dev",
    "Training": "example.com",
    "Job": "batch",
    "Pod": "",
}
OBJECT_READER = ObjectReader(Keyspace())
FACTS = DiagnosisFacts(
    members=(member(size=100, in_use=100, quota=100),), identity=ClusterIdentity.OWN
)
FLOOD = range(40)
LEAVE = r" Leave (Argo|Tekton)'s controller running: it only runs what others submit\.$"


def stored(kind, name, creator="", owner="", labels=(), size=0, writer="", is_over=True):
    """`owner` is KIND/NAME. A `creator` owns the generated name, and the controller has written last."""
    writer = writer or ("controller" if GROUPS[kind] == "tekton.dev" else "workflow-controller")
    managers = [{"manager": writer, "time": LATER, "fieldsV1": {"f:status": {}}}]
    if creator:
        fields = {"f:metadata": {"f:generateName": {}}}
        managers.insert(0, {"manager": creator, "time": CREATED, "fieldsV1": fields})
    metadata = {"creationTimestamp": CREATED, "labels": dict(labels), "managedFields": managers}
    if owner:
        above, _, its_name = owner.partition("/")
        reference = {"apiVersion": f"{GROUPS[above]}/v1", "kind": above, "name": its_name}
        metadata["ownerReferences"] = [reference | {"controller": True}]
    status = {"phase": "Succeeded", "conditions": [{"type": "Succeeded", "status": "True"}]}
    value = {"metadata": metadata, "spec": "x" * size, "status": status if is_over else {}}
    key = f"/registry/{GROUPS[kind]}/{kind.lower()}s/etl/{name}".replace("//", "/")
    return KeyValue(key.encode(), json.dumps(value).encode(), 2, 1, 2)


def flood(kind="Workflow", size=9000, **how):
    return [stored(kind, f"run-{n}", size=size, **how) for n in FLOOD]


def scheduled(size=9000, **how):
    """Argo's controller names each after its CronWorkflow and the Unix time."""
    return [
        stored("Workflow", f"nightly-17672256{n:02}", owner=NIGHTLY, size=size, **how)
        for n in FLOOD
    ]


def touched(entries, manager, field, time="2027-01-01T00:03:00Z"):
    """The same objects, of which another manager owns a field."""

    def touch(entry):
        value = json.loads(entry.value)
        owned = {"manager": manager, "time": time, "fieldsV1": {f"f:{field}": {}}}
        value["metadata"]["managedFields"].insert(0, owned)
        return entry._replace(value=json.dumps(value).encode())

    return list(map(touch, entries))


def pods_of(kind, writer="kubelet", name="run-{}"):
    return [
        stored("Pod", f"p{n}", owner=f"{kind}/{name.format(n)}", size=9000, writer=writer)
        for n in FLOOD
    ]


@pytest.fixture
def examined(etcdmaint, monkeypatch):
    def examined(entries, written=(), **facts):
        """The facts of a full etcd, or of one that gets the `written` entries. Sizes are scaled."""
        plane = FakePlane(etcdmaint, monkeypatch)
        plane.etcd.read_timeout = 5
        for each in entries:
            plane.etcd.write(each.key, each.value)
        unknown = []
        reader = ContentsReader(plane.etcd, plane.etcd.in_use, OBJECT_READER, 10, unknown)
        found = replace(FACTS, alarms=FULL, **facts)
        found = plane.loop.run_until_complete(reader.add_to(found, None, None))
        largest = (replace(each, bytes=each.percent * MIB) for each in found.largest_groups)
        found = replace(
            found,
            live_bytes=99 * MIB,
            live_bytes_range=None,
            history_bytes=0,
            largest_groups=tuple(largest),
        )
        if written:
            watch = TurnoverActivity(SystemClock(), OBJECT_READER)
            watch.add(written)
            found = replace(
                found,
                members=(member(size=30, in_use=30, quota=100),),
                alarms=frozenset(),
                live_bytes=29 * MIB,
                most_written_groups=evidence.with_writers(found, watch).most_written_groups,
                bytes_per_second=MIB,
                seconds_until_full=70.0,
                growth_rates=GrowthRates(
                    70 * MIB, MIB, 0, 0, RetentionEstimate(300, 600, "", is_regular=True)
                ),
            )
        found = plane.loop.run_until_complete(reader.with_submitters(found))
        assert unknown == []
        return found

    return examined


def steps_of(facts):
    return conclude(facts, 1.0).plan.steps


def stop_in(facts):
    (text,) = (
        e.text for e in steps_of(facts) if re.search("Stop |Slow down|Find out|End wh", e.text)
    )
    return text


CLIENT = "Stop the client that creates workflows in namespace etl as"
SCHEDULE = "Stop CronWorkflow/nightly, which creates workflows in namespace etl"
UNKNOWN = "Find out in the audit log who creates"
NIGHTLY = "CronWorkflow/nightly"
TASKS = [stored("TaskRun", f"run-{n}", owner=f"PipelineRun/run-{n}") for n in FLOOD]
LISTENER = {"triggers.tekton.dev/eventlistener": "github"}
FLOODS = {
    "a client": (flood(creator="importer"), f"{CLIENT} importer,"),
    "queued runs": (flood(creator="importer", is_over=False), f"{CLIENT} importer,"),
    "a user": (
        flood(creator="argo", labels={f"{ARGO}/creator": "ci-bot"}),
        f"creates workflows in namespace etl with the label {ARGO}/creator=ci-bot,",
    ),
    "no trace": (flood(), f"{UNKNOWN} workflows in namespace etl,"),
    "many clients": (
        [stored("Workflow", f"run-{n}", f"c{n % 3}", size=9000) for n in FLOOD],
        UNKNOWN,
    ),
    "a schedule": (scheduled(labels={f"{ARGO}/creator": "its-author"}), SCHEDULE),
    "submitted from a schedule": (flood(creator="argo", owner=NIGHTLY), f"{CLIENT} argo,"),
    "submitted from a schedule by a user": (
        flood(creator="argo", owner=NIGHTLY, labels={f"{ARGO}/creator": "ci-bot"}),
        f"with the label {ARGO}/creator=ci-bot,",
    ),
    "submitted from a schedule with a name": (flood(owner=NIGHTLY), UNKNOWN),
    "submitted with a schedule's names": (
        touched(scheduled(), "argo", "spec", CREATED),
        f"{CLIENT} argo,",
    ),
    "Pods of runs submitted from a schedule": (
        flood(size=0, creator="argo", owner=NIGHTLY) + pods_of("Workflow"),
        f"{CLIENT} argo,",
    ),
    "many schedules": (
        [
            stored(
                "Workflow",
                f"c{n % 5}-17672256{n:02}",
                "",
                f"CronWorkflow/c{n % 5}",
                {f"{ARGO}/creator": "a"},
                9000,
            )
            for n in FLOOD
        ],
        "Find out which CronWorkflow objects create workflows",
    ),
    "a schedule's runs after argo stop": (touched(scheduled(), "argo", "spec"), SCHEDULE),
    "a schedule's runs with a label": (
        touched(scheduled(), "labeler", "metadata", CREATED),
        SCHEDULE,
    ),
    "named runs after argo stop": (touched(flood(), "argo", "spec"), UNKNOWN),
    "named runs with a label": (touched(flood(), "labeler", "metadata", CREATED), UNKNOWN),
    "named runs that keep their spec": (
        touched(flood("PipelineRun"), "tkn", "spec", CREATED),
        "creates pipelineruns in namespace etl as tkn,",
    ),
    "resubmitted": (
        flood(
            creator="argo",
            labels={f"{ARGO}/resubmitted-from-workflow": "a", "events.argoproj.io/sensor": "s"},
        ),
        f"{CLIENT} argo,",
    ),
    "a sensor": (
        flood(creator="argo", labels={"events.argoproj.io/sensor": "uploads"}),
        "Stop Sensor/uploads,",
    ),
    "an operator's object": (flood(creator="manager", owner="Training/big"), "Stop Training/big,"),
    "Pods of a client": (
        flood(size=0, creator="importer") + pods_of("Workflow"),
        f"{CLIENT} importer,",
    ),
    "Pods of a schedule": (
        scheduled(size=0) + pods_of("Workflow", "workflow-controller", "nightly-17672256{:02}"),
        SCHEDULE,
    ),
    "Pods of deleted runs": (pods_of("Workflow"), f"{UNKNOWN} Argo's runs"),
    "Pods of unreadable runs": (
        [each._replace(value=ENCRYPTED + bytes(40)) for each in flood()] + pods_of("Workflow"),
        f"{UNKNOWN} Argo's runs",
    ),
    "a trigger": (
        flood("PipelineRun", creator="eventlistenersink", labels=LISTENER),
        "Stop EventListener/github,",
    ),
    "Pods of pipelines": (
        flood("PipelineRun", 0, creator="tkn") + TASKS + pods_of("TaskRun", "controller"),
        "Stop the client that creates pipelineruns in namespace etl as tkn,",
    ),
    "a creator with the controller's name": (
        flood("TaskRun", creator="controller"),
        f"{UNKNOWN} taskruns",
    ),
    "runs that own each other": (
        [
            stored("Workflow", f"run-{n}", owner=f"Workflow/run-{(n + 1) % 40}", size=9000)
            for n in FLOOD
        ],
        UNKNOWN,
    ),
}


@pytest.mark.parametrize("is_full", [True, False], ids=["stored", "being written"])
@pytest.mark.parametrize("name", FLOODS)
def test_the_submitter_is_stopped_and_the_controller_is_left_running(examined, name, is_full):
    entries, words = FLOODS[name]
    large = [each for each in entries if len(each.value) > 9000]
    text = stop_in(examined(entries, () if is_full else large))
    assert words in text
    assert re.search(LEAVE, text)


@pytest.mark.parametrize(
    ("name", "settings"),
    [
        ("a client", "spec.ttlStrategy and spec.podGC"),
        ("Pods of a schedule", "spec.ttlStrategy and spec.podGC"),
        ("a trigger", "Tekton's pruner"),
        ("Pods of pipelines", "Tekton's pruner"),
    ],
)
@pytest.mark.parametrize("is_over", [True, False], ids=["finished", "running"])
@pytest.mark.parametrize("is_full", [True, False], ids=["stored", "being written"])
def test_the_setting_that_lasts_is_that_of_the_runs(examined, name, settings, is_over, is_full):
    entries = FLOODS[name][0]
    if not is_over:
        entries = [
            each._replace(value=each.value.replace(b"Succeeded", b"Running")) for each in entries
        ]
    facts = examined(entries, () if is_full else entries[-len(FLOOD) :])
    (step,) = (each for each in steps_of(facts) if settings in each.text)
    assert step.role is StepPurpose.PREVENTION


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("a client", f"{CLIENT} importer first."),
        ("no trace", "Stop the client that creates workflows in namespace etl first."),
        ("a schedule", f"Be ready for this: {SCHEDULE}"),
    ],
)
def test_also_before_a_rescue_that_may_not_be_repeated(examined, name, words):
    facts = examined(FLOODS[name][0], refill_risk="member m0 could fill its volume")
    assert steps_of(facts)[0].text.startswith(words)


@pytest.mark.parametrize(
    ("name", "brake"),
    [
        ("a client", f"{ARGO} --namespace=etl --manager=importer"),
        ("Pods of a schedule", f"{ARGO} --namespace=etl --manager=workflow-controller"),
        ("submitted from a schedule", f"{ARGO} --namespace=etl --manager=argo"),
        ("no trace", f"{ARGO} --namespace=etl"),
        ("Pods of pipelines", "pipelineruns.tekton.dev --namespace=etl --manager=tkn"),
    ],
)
def test_a_brake_matches_the_request_that_creates_a_run(examined, name, brake):
    entries = FLOODS[name][0]
    steps = steps_of(examined(entries, entries[-len(FLOOD) :], has_brake_policy=True))
    assert steps[1].command == f"etcdmaint brake {brake}"
    assert "deny all new" in steps[1].text


def test_a_brake_is_offered_although_each_new_run_is_written_several_times(examined):
    entries = flood(creator="importer")
    facts = replace(
        examined(entries, entries, has_brake_policy=True), writes_are_mostly_updates=True
    )
    assert (
        steps_of(facts)[1].command == f"etcdmaint brake {ARGO} --namespace=etl --manager=importer"
    )


@pytest.mark.parametrize(
    ("namespace", "manager"), [("etl", " --brake-manager=importer"), ("ml", "")]
)
def test_the_rescue_brakes_the_submitter_of_the_operators_flood(examined, namespace, manager):
    reported = ObjectGroup(ARGO, namespace, "", "workflow-controller", percent=99)
    facts = replace(examined(flood(creator="importer"), has_brake_policy=True), flood=reported)
    (command,) = (each.command for each in steps_of(facts) if "--brake" in each.command)
    assert command == f"etcdmaint rescue --brake={ARGO} --brake-namespace={namespace}{manager}"


@pytest.mark.parametrize("account", ["argo-server", "my-argo-workflows-server"])
def test_argos_server_is_not_taken_for_its_client(examined, account):
    labels = {f"{ARGO}/creator": f"system-serviceaccount-argo-{account}"}
    facts = examined(flood(creator="argo", labels=labels), is_kubernetes=True)
    assert stop_in(facts) == (
        "Find out who submits workflows in namespace etl through Argo's server, and stop that client, or "
        "etcd fills again. Leave Argo's controller and server running: they only run what others submit."
    )
    assert not any("RoleBinding" in note for each in steps_of(facts) for note in each.notes)
    first = steps_of(replace(facts, refill_risk="member m0 could fill its volume"))[0].text
    assert "through Argo's server, and stop that client, before the rescue." in first
    assert "RoleBinding" not in first


@pytest.mark.parametrize("next_fill", ["", "member m0 could fill its volume"])
def test_a_third_client_that_wrote_stored_runs_last_is_named_too(examined, next_fill):
    entries = flood(creator="importer")
    assert "wrote them last" not in stop_in(examined(entries, refill_risk=next_fill))
    entries = touched(entries, "annotator", "metadata", "2027-01-01T09:00:00Z")
    text = stop_in(examined(entries, refill_risk=next_fill))
    assert text.startswith(f"{CLIENT} importer")
    assert "If annotator, which wrote them last, makes them large, stop that instead." in text


RUNNING = flood(size=0, creator="importer", is_over=False)
RUNAWAYS = {
    "Workflow/run-0, Workflow/run-1, Workflow/run-2": (
        RUNNING,
        [stored("Pod", f"p{n}", owner=f"Workflow/run-{n % 3}", size=9000) for n in range(60)],
    ),
    "Workflow/run-0": (
        RUNNING,
        [
            stored("Pod", f"p{n}", owner=f"Workflow/run-{max(n - 40, 0)}", size=9000)
            for n in range(60)
        ],
    ),
    "PipelineRun/big": (
        [
            stored("PipelineRun", "big", "tkn", is_over=False),
            *flood("TaskRun", 0, owner="PipelineRun/big"),
        ],
        pods_of("TaskRun", "controller"),
    ),
}


@pytest.mark.parametrize("is_full", [True, False], ids=["stored", "being written"])
@pytest.mark.parametrize("names", RUNAWAYS)
def test_a_few_runs_that_make_most_pods_are_stopped_and_nothing_is_braked(examined, names, is_full):
    runs, pods = RUNAWAYS[names]
    facts = examined(runs + pods, () if is_full else pods, has_brake_policy=True)
    assert f"Stop {names} in namespace etl from creating more pods" in stop_in(facts)
    assert not any("brake" in each.command for each in steps_of(facts))


@pytest.mark.parametrize(
    ("writer", "words"),
    [("", "Stop Workflow/run-0, Workflow/run-1 in namespace etl,"), ("importer", "Stop importer,")],
)
def test_two_runs_that_are_rewritten_for_ever_are_not_blamed_on_their_submission(writer, words):
    runs = flood(creator="importer", writer=writer, is_over=False)[:2]
    old = [(each, 10) for each in runs * 50]
    assert stop_in(
        with_history(
            *most_history_groups_of(old, 90 * MIB, OBJECT_READER, is_of_deletion=lambda _: False)
        )
    ).startswith(words)


def test_the_few_new_runs_that_a_short_watch_sees_are_a_flood(examined):
    entries = flood(creator="importer", is_over=False)
    assert stop_in(examined(entries, entries[:4] * 3)).startswith(f"{CLIENT} importer,")


def nearly_full(facts):
    """At 85 %, with too few writes to show any growth."""
    return replace(
        facts,
        members=(member(size=85, in_use=85, quota=100),),
        live_bytes=85 * MIB,
        largest_groups=tuple(
            replace(each, bytes=each.bytes * 85 // 100) for each in facts.largest_groups
        ),
        bytes_per_second=9000,
        seconds_until_full=None,
        growth_rates=replace(
            facts.growth_rates, bytes_until_full=15 * MIB, live_bytes_per_second=0
        ),
    )


@pytest.mark.parametrize("name", ["a client", "queued runs", "no trace", "Pods of a schedule"])
def test_a_slow_submitter_is_named_while_its_runs_fill_etcd(examined, name):
    entries, words = FLOODS[name]
    text = stop_in(nearly_full(examined(entries, entries[:2])))
    assert words in text
    assert re.search(f"if their number keeps growing.*{LEAVE}", text)


def test_no_submitter_is_stopped_while_only_other_objects_are_written(examined):
    facts = nearly_full(examined(flood(creator="importer"), pods_of("Job")[:2]))
    assert not any("importer," in each.text for each in steps_of(facts))


def test_another_client_that_keeps_changing_runs_is_itself_stopped(examined):
    entries = flood(creator="importer", writer="labeler")
    assert stop_in(examined(entries, entries)) == "Stop labeler, or etcd fills up."


def test_one_run_that_makes_all_pods_is_named_instead_of_its_submitter(examined):
    pods = [stored("Pod", f"p{n}", owner="Workflow/run-1", size=9000) for n in FLOOD]
    entries = flood(size=0, creator="importer") + pods
    for written in ((), pods):
        facts = examined(entries, written, has_brake_policy=True)
        assert "Stop Workflow/run-1 in namespace etl from creating more pods" in stop_in(facts)
        assert not any("brake" in each.command for each in steps_of(facts))


def test_a_client_that_keeps_changing_its_one_run_is_stopped():
    run = stored("Workflow", "run-1", writer="importer")
    old = [(run._replace(value=run.value.replace(b"f:status", b"f:spec")), 1000)]
    text = stop_in(
        with_history(
            *most_history_groups_of(old, 90 * MIB, OBJECT_READER, is_of_deletion=lambda _: False)
        )
    )
    assert text == "Stop importer, or etcd fills again."


def test_other_pods_have_no_submitter(examined):
    assert examined(pods_of("Job")).largest_groups[0].workflow_runs is None


def with_history(*rewritten):
    return replace(
        FACTS,
        alarms=FULL,
        live_bytes=10 * MIB,
        history_bytes=90 * MIB,
        most_history_groups=rewritten,
        is_kubernetes=True,
    )


def test_runs_that_only_leave_history_are_slowed_down():
    old = [(each, 10) for each in flood(creator="importer", is_over=False)]
    text = stop_in(
        with_history(
            *most_history_groups_of(old, 90 * MIB, OBJECT_READER, is_of_deletion=lambda _: False)
        )
    )
    assert text.startswith(
        "Slow down the client that creates workflows in namespace etl as importer,"
    )


@pytest.mark.parametrize(
    ("resource", "writer", "is_left"),
    [
        (ARGO, "workflow-controller", True),
        ("events", "workflow-controller", True),
        ("taskruns.tekton.dev", "controller", True),
        ("configmaps", "controller", False),
    ],
)
def test_without_a_sample_the_controller_is_known_by_its_name(resource, writer, is_left):
    text = stop_in(with_history(ObjectGroup(resource, "etl", "", writer, 500, 90 * MIB, 99)))
    assert bool(re.search(f"{UNKNOWN}.*{LEAVE}", text)) is is_left


@pytest.mark.parametrize(
    ("owner", "group", "words"),
    [
        (
            "Certificate/loop",
            "cert-manager.io",
            "Keep Certificate/loop in namespace etl from being",
        ),
        ("", "cert-manager.io", "Keep Certificates in namespace etl from being"),
        ("", "", "Keep certificates in namespace etl from being"),
    ],
)
def test_cert_manager_is_left_running(owner, group, words):
    kin = Subgroup(99, owner, ("Issued",), owner_api_group=group)
    requests = "certificaterequests.cert-manager.io"
    most = ObjectGroup(requests, "etl", "", "cert-manager-issuer", 500, 98 * MIB, 99, subgroup=kin)
    facts = replace(
        FACTS,
        alarms=FULL,
        live_bytes=99 * MIB,
        history_bytes=0,
        largest_groups=(most,),
        is_kubernetes=True,
    )
    (text,) = (each.text for each in steps_of(facts) if words in each.text)
    assert "Leave cert-manager running" in text


@pytest.mark.parametrize("is_deleted_by_us", [False, True])
def test_what_goes_on_filling_etcd_is_stopped_before_a_purge(examined, is_deleted_by_us):
    entries = flood("PipelineRun", creator="eventlistenersink", labels=LISTENER)
    gone = [each._replace(value=b"", version=0) for each in entries]
    facts = nearly_full(examined(entries, gone if is_deleted_by_us else entries))
    pace = GrowthRates(15 * MIB, 0, MIB / 6, 0, RetentionEstimate(600, 600, ""))
    texts = [
        each.text for each in steps_of(replace(facts, growth_rates=pace, seconds_until_full=90.0))
    ]
    assert texts[0].startswith("Stop EventListener/github") is not is_deleted_by_us
    assert not any("(deleted)" in each for each in texts)


def test_scattered_writes_that_leave_an_hour_wait_for_the_purge(examined):
    facts = nearly_full(examined(flood(creator="importer"), pods_of("Job")))
    leases = (ObjectGroup("leases", "", f"node-{n}", f"node-{n}", 1, None, 8) for n in range(3))
    pace = replace(facts.growth_rates, live_bytes_per_second=15 * MIB / 4500)
    steps = steps_of(
        replace(
            facts, most_written_groups=tuple(leases), growth_rates=pace, seconds_until_full=4500.0
        )
    )
    assert "storage purge" in steps[0].command
    assert any(each.text.startswith("Reduce the writes") for each in steps)


def test_names_stay_text(examined):
    name = "a b; $(c) \x1b[2J"
    entries = flood(
        creator=name, labels={f"{ARGO}/creator": name, "events.argoproj.io/sensor": [1]}
    )
    stop, brake, *_ = steps_of(examined(entries, entries, has_brake_policy=True))
    assert stop.text.startswith(rf"{CLIENT} a b; $(c) \x1b[2J,")
    assert shlex.split(brake.command)[-1] == r"--manager=a b; $(c) \x1b[2J"
