"""What `storage purge` shows before it deletes, and how a person narrows it. The servers are fakes."""

import asyncio
import json
from datetime import timedelta

import pytest

from etcdmaint.errors import EtcdError
from tests.unit.cli.fake_plane import FakePlane, in_all_namespaces, key_of
from tests.unit.clock import START

OF_REPLICAS = [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "controller": True}]


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    return FakePlane(etcdmaint, monkeypatch)


def purge(plane, words):
    return plane.run("storage", "purge", *in_all_namespaces(words.split()))


def pod(plane, name, hours=2, status=None, **metadata):
    path = f"pods/shop/{name}"
    created = (START - timedelta(hours=hours)).isoformat()
    metadata.setdefault("managedFields", [{"time": created}])
    plane.create(path, creationTimestamp=created, ownerReferences=OF_REPLICAS, **metadata)
    stored = plane.objects[path] | {"status": status or {"phase": "Failed"}}
    plane.etcd.write(key_of(path), json.dumps(stored).encode())
    plane.objects[path]["metadata"]["resourceVersion"] = str(plane.etcd.revision)


def claim(plane, owner):
    metadata = {"uid": "c", "ownerReferences": [{"kind": "Pod", "name": owner, "uid": owner}]}
    value = json.dumps({"metadata": metadata}).encode()
    plane.etcd.write(b"/registry/persistentvolumeclaims/shop/c", value)


@pytest.fixture
def mixed(plane):
    pod(plane, "evicted")
    pod(plane, "held", 30, finalizers=["example.com/remove-files"])
    pod(plane, "seed", managedFields=[{"manager": "helm"}])
    pod(plane, "writer")
    claim(plane, "writer")
    plane.create("configmaps/shop/sealed", encrypted=True)
    plane.create("configmaps/bank/sealed", encrypted=True)
    return plane


@pytest.mark.parametrize("dry_run", ["--dry-run", ""])
def test_the_dry_run_and_the_question_show_what_the_deletion_sets_off(mixed, dry_run):
    mixed.agrees = False
    assert (
        "   State: 4 Failed.\n"
        "   Age: 3 of 1 to 24 hours, 1 of 1 to 7 days.\n"
        "   Written in the last 24h: 3.\n"
        "   Finalizers that run: example.com/remove-files (1). "
        "A finalizer can delete data outside the cluster.\n"
        "   Deleted with them, since they own these: up to 1 persistentvolumeclaims.\n"
        "   May be created again: 1 by Helm.\n"
        "   Not looked at: whether they own any of 1 configmaps that cannot be read.\n"
    ) in purge(mixed, f"pods --finished {dry_run}").out
    assert not mixed.deleted


@pytest.mark.parametrize("way", ["", "--in-etcd"])
def test_a_dry_run_says_what_stays_and_ends_with_how_to_go_on(mixed, way):
    said = purge(mixed, f"pods -n shop --finished --disposable --dry-run {way}")
    first, *_, more, narrow, delete = said.out.splitlines()
    assert (said.code, first) == (0, "1 of 4 pods would be deleted. Nothing was changed.")
    assert "Kept: 1 that is declared by Helm, such as shop/seed." in said.out
    assert "up to 3 more would go, and with them 1 persistentvolumeclaims." in more
    assert narrow.startswith("To narrow this, add --selector")
    assert "without --dry-run" in delete


def test_json_has_each_reason_and_a_purge_that_can_take_nothing_fails(mixed):
    said = purge(mixed, "pods --disposable --yes -o json")
    reasons = {each["reason"]: each["example"] for each in json.loads(said.out)["notDisposable"]}
    assert reasons == {"Finalizer": "shop/held", "Declared": "shop/seed", "Owns": "shop/writer"}
    assert (said.code, mixed.deleted) == (0, ["evicted"])
    assert (purge(mixed, "pods --disposable").code, mixed.questions) == (1, 0)


def test_a_field_selector_is_offered_for_several_states_and_hides_no_pod_that_runs(mixed):
    pod(mixed, "held")
    pod(mixed, "runs", status={"phase": "Running"})
    assert "--field-selector=status.phase=STATE" in purge(mixed, "pods --dry-run").out
    said = purge(mixed, "pods --dry-run --field-selector=status.phase=Running")
    assert "1 of these 1 may still run\n" in said.err


@pytest.mark.parametrize(
    ("age", "names"),
    [("1d", "bcd"), ("24h", "bcd"), ("1.5d", "cd"), ("1d12h", "cd"), ("7d", "d"), ("90m", "abcd")],
)
def test_an_age_can_be_given_in_days(plane, age, names):
    for name, hours in {"a": 23, "b": 35, "c": 167, "d": 169}.items():
        pod(plane, name, hours)
    assert purge(plane, f"pods --yes --older-than={age}").code == 0
    assert plane.deleted == list(names)


def labels_in(said):
    return [each.strip() for each in said.out.splitlines() if each.startswith("   Label ")]


@pytest.mark.parametrize("way", ["", "--in-etcd"])
def test_a_dry_run_shows_the_labels_that_divide_its_objects_and_each_can_be_selected(plane, way):
    for number, app in enumerate(["scan"] * 6 + ["web"] * 2 + ["db", "mail"]):
        labels = {"app": app, "everywhere": "1", "own": f"n{number}"}
        pod(plane, f"p{number}", labels=labels | ({"keep": ""} if number == 0 else {}))
    pod(plane, "bare", labels={"everywhere": "1"})
    said = purge(plane, f"pods --finished --dry-run {way}")
    assert labels_in(said) == [
        "Label app: 6 scan, 2 web, 1 db, 1 with other values, 1 without it.",
        "Label keep: 1 with an empty value, 10 without it.",
    ]
    assert "--selector=app=VALUE" in said.out
    for selector, number in {"app=scan": 6, "!app": 1, "keep=": 1, "!keep": 10}.items():
        assert purge(plane, f"pods --dry-run -o name -l {selector}").out.count("\n") == number


def test_a_second_selector_narrows_the_first(plane):
    for number in range(8):
        pod(plane, f"p{number}", labels={"team": "ab"[number % 2], "tier": "xy"[number // 4]})
    assert "--selector=tier=VALUE" in purge(plane, "pods --dry-run -l team=a").out
    assert purge(plane, "pods --yes -l team=a --selector=tier=x").code == 0
    assert plane.deleted == ["p0", "p2"]


def test_no_age_is_offered_that_would_replace_the_given_one(plane):
    pod(plane, "a", 200)
    pod(plane, "b", 3)
    assert "add --older-than=1d or --selector" in purge(plane, "pods --dry-run").out
    assert "add --selector" in purge(plane, "pods --dry-run --older-than=2h").out


@pytest.mark.parametrize("ages", [(0, 23), (25, 900)])
def test_no_age_is_offered_that_would_take_none_or_all(plane, ages):
    for hours in ages:
        plane.create(
            f"pods/shop/p{hours}", creationTimestamp=(START - timedelta(hours=hours)).isoformat()
        )
    assert "add --selector" in purge(plane, "pods --dry-run").out


def test_a_label_with_a_value_for_each_run_is_left_out(plane):
    for number in range(40):
        labels = {"run": f"r{number // 2}", "team": f"t{number % 5}"}
        labels["app"] = "scan" if number < 15 else f"a{number}"
        pod(plane, f"p{number}", labels=labels)
    shown = labels_in(purge(plane, "pods --dry-run"))
    assert [each.split()[1] for each in shown] == ["team:", "app:"]


@pytest.mark.parametrize(("creator", "word"), [("argo", "argo"), ("my tool", "'my tool'")])
def test_what_stays_for_its_creator_leads_to_that_flag(plane, creator, word):
    fields = [{"manager": creator, "fieldsV1": {"f:spec": {}}}]
    plane.create("pods/shop/a", managedFields=fields)
    stored = plane.objects["pods/shop/a"] | {"status": {"phase": "Failed"}}
    plane.etcd.write(key_of("pods/shop/a"), json.dumps(stored).encode())
    plane.objects["pods/shop/a"]["metadata"]["resourceVersion"] = str(plane.etcd.revision)
    said = purge(plane, "pods --disposable --dry-run").out
    assert said.endswith(f"select them with --creator={word}.\n")
    assert "Without --disposable" not in said
    flags = ("--disposable", "--dry-run", "-o", "name", f"--creator={creator}")
    assert plane.run("storage", "purge", "pods", *flags).out == "shop/a\n"


@pytest.mark.parametrize("way", ["", "--in-etcd"])
def test_a_purge_is_offered_although_etcd_does_not_answer_for_its_estimate(plane, monkeypatch, way):
    async def time_out(*_):
        raise EtcdError("no answer")

    monkeypatch.setattr("etcdmaint.storage.room.value_sizes.sample_live", time_out)
    plane.create("events/shop/e")
    plane.agrees = False
    purge(plane, f"events --history=10s {way}")
    assert plane.questions == 1


def test_only_three_labels_are_shown(plane):
    for number in range(12):
        labels = {
            "a": number % 2,
            "b": number % 3,
            "c": number < 1,
            "d": min(number, 5),
        }
        pod(plane, f"p{number}", labels={name: str(value) for name, value in labels.items()})
    shown = labels_in(purge(plane, "pods --dry-run"))
    assert [each.split()[1] for each in shown] == ["a:", "b:", "c:"]


def test_the_labels_are_those_of_the_objects_that_would_go(plane):
    for name in ("a", "b", "writer"):
        pod(plane, name, labels={"app": name})
    claim(plane, "writer")
    assert labels_in(purge(plane, "pods --disposable --dry-run")) == ["Label app: 1 a, 1 b."]


@pytest.mark.parametrize(
    "text", ["\x1b[2Jsecret", "secret,b=c", "$(secret)", "secret" * 20, ["secret"]]
)
def test_what_is_no_label_is_not_shown(plane, text):
    pod(plane, "a", labels={"app": "web"})
    pod(plane, "b", labels={"app": text, str(text): "1"})
    said = purge(plane, "pods --dry-run")
    assert [each.partition(",")[0] for each in labels_in(said)] == ["Label app: 1 web"]
    assert "secret" not in said.everything


def test_a_purge_through_the_api_server_of_a_full_etcd_names_the_rescue(plane):
    plane.create("events/shop/e")
    plane.etcd.nospace = True
    assert "run `etcdmaint rescue --endpoints=" in purge(plane, "events").err


def test_every_name_can_be_listed(mixed):
    said = purge(mixed, "pods --dry-run -o name")
    assert said.out.split() == ["shop/evicted", "shop/held", "shop/seed", "shop/writer"]
    assert purge(mixed, "pods --dry-run -o name --disposable").out == "shop/evicted\n"


@pytest.mark.parametrize(
    ("selector", "names"),
    [
        ("status.phase=Processed", "ab"),
        ("status.phase==Processed,status.run.done=true", "b"),
        ("status.run.tries=3 --field-selector status.phase=Processed", "b"),
        ("status.phase=processed", ""),
        ("status.run=None", ""),
    ],
)
def test_a_field_selector_takes_what_has_all_its_values(plane, selector, names):
    pod(plane, "a", status={"phase": "Processed"})
    pod(plane, "b", status={"phase": "Processed", "run": {"done": True, "tries": 3}})
    pod(plane, "c", status={"phase": "New", "run": {"tries": 3}})
    assert purge(plane, f"pods --yes --field-selector {selector}").code == 0
    assert plane.deleted == list(names)


@pytest.mark.parametrize(
    ("words", "why"),
    [
        ("pods --field-selector=status.phase!=Running", "is not status.FIELD=VALUE"),
        ("pods --field-selector=status.phase=", "is not status.FIELD=VALUE"),
        ("pods --field-selector=", "is not status.FIELD=VALUE"),
        ("pods --field-selector=spec.nodeName=a", "is not status.FIELD=VALUE"),
        ("pods --creator=", "--creator"),
        *((f"pods --older-than={each}", "more than 0s") for each in ("0d", "0", "-1h")),
        *(
            (f"pods --older-than={each}", "is not a duration such as 90m, 12h, 7d")
            for each in (
                "d",
                "7",
                "1w",
                "-1d",
                "1d-1h",
                "1h1d",
                "1d1d",
                "1d12",
                "1e3d",
                "9" * 400 + "d",
            )
        ),
        ("pods -o name", "is needed with -o name"),
        ("cm --disposable", "not known what the deletion of configmaps sets off"),
        ("events --creator=a", "--writer"),
    ],
)
def test_what_cannot_be_meant_is_refused(mixed, words, why):
    said = purge(mixed, f"{words} --yes")
    assert (said.code, mixed.deleted) == (2, [])
    assert why in said.err


@pytest.mark.parametrize(
    ("words", "why"),
    [
        ("pods -n shp", "--namespace leaves none of 4"),
        ("pods -n shop --name-prefix=x", "--name-prefix leaves none of 4"),
        ("pods --name-prefix=x", "--name-prefix leaves none of 4"),
        ("pods --finished --owner=Deployment/r", "--owner leaves none of 4"),
        ("pods --writer=helm --older-than=3h", "--older-than leaves none of 1"),
        ("pods --field-selector=status.phase=Done", "--field-selector leaves none of 4"),
        ("jobs", "this etcd has none below /registry/jobs/"),
    ],
)
def test_the_condition_that_left_nothing_is_named(mixed, words, why):
    assert f"Nothing matches: {why}." in purge(mixed, words).out


def before_each_read(plane, action):
    read_range = plane.etcd.range

    def read(*span, **flags):
        # Only a page of a scan is bounded.
        if not flags.get("bounded"):
            return read_range(*span, **flags)
        action(*span)
        return read_range(*span, **flags | {"revision": 0})

    plane.etcd.range = read


@pytest.mark.parametrize(("resource", "times"), [("pods", 1), ("events", 0)])
def test_dependents_are_read_once_in_the_namespace_and_not_for_events(mixed, resource, times):
    mixed.create("events/shop/e")
    read = []
    before_each_read(mixed, lambda a, b: read.extend(k for k in mixed.etcd.entries if a <= k < b))
    assert purge(mixed, f"{resource} -n shop --disposable").code == 0
    assert read.count(key_of("configmaps/shop/sealed")) == times
    assert key_of("configmaps/bank/sealed") not in read


def test_an_object_stays_that_is_newer_than_what_was_read_of_its_dependents(plane):
    def create(start, _end):
        if start == b"/registry/pods/":
            pod(plane, "new")
            claim(plane, "new")

    pod(plane, "old")
    before_each_read(plane, create)
    assert "written during the count" in purge(plane, "pods --disposable").out
    assert plane.deleted == ["old"]


@pytest.mark.parametrize("answers", [True, False])
def test_after_an_interruption_the_count_has_the_deletions_that_were_under_way(plane, answers):
    for number in range(100):
        plane.create(f"configmaps/shop/{number}")
    command = []
    delete = plane.delete

    async def answer_late(*arguments, **flags):
        answer = await delete(*arguments, **flags)
        is_last = len(plane.deleted) == 40
        if is_last:
            command[0].cancel()
        await asyncio.sleep(600 if is_last and not answers else 0.1)
        return answer

    plane.while_asking = lambda: command.append(asyncio.current_task())
    plane.delete = answer_late
    said = purge(plane, "cm")
    assert (said.code, len(plane.deleted)) == (130, 40)
    assert f"{40 if answers else 39} of 100 configmaps were deleted." in said.out
    assert ("1 more may have been deleted: the API server" in said.out) is not answers
