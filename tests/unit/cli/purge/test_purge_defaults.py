"""`storage purge` spares other namespaces and Helm's last good revision, and tells of objects in use."""

import gzip
import json
import shlex
from base64 import b64encode
from datetime import timedelta

import pytest

from etcdmaint.api.names import Resource
from etcdmaint.storage.scan import Scanner
from tests.unit.cli import fake_plane
from tests.unit.cli.fake_plane import FakePlane
from tests.unit.clock import START

BOTH_WAYS = pytest.mark.parametrize("way", ["", "--in-etcd"])


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    monkeypatch.setitem(fake_plane.SERVED, "secrets", Resource("", "v1", "secrets", "Secret"))
    return FakePlane(etcdmaint, monkeypatch)


def purge(plane, words):
    return plane.run("storage", "purge", *words.split())


def left(plane, plural):
    folder = f"/registry/{plural}/".encode()
    return {
        key.removeprefix(folder).decode() for key in plane.etcd.entries if key.startswith(folder)
    }


@BOTH_WAYS
@pytest.mark.parametrize("flags", ["", "--yes", "--yes -o json", "-l a!=b", "-A -n ci"])
def test_a_deletion_without_one_scope_is_refused_before_any_scan(plane, monkeypatch, way, flags):
    plane.create("configmaps/kube-system/coredns")
    monkeypatch.setattr(Scanner, "chunks", lambda *_, **__: pytest.fail("it has scanned"))
    said = purge(plane, f"cm {way} {flags}")
    assert (said.code, left(plane, "configmaps")) == (2, {"kube-system/coredns"})
    assert "--all-namespaces" in said.err


@BOTH_WAYS
@pytest.mark.parametrize("plural", ["pods", "jobs"])
def test_finished_objects_need_a_scope_too(plane, way, plural):
    said = purge(plane, f"{plural} --finished --yes {way}")
    assert said.code == 2
    assert "--all-namespaces" in said.err
    assert purge(plane, f"{plural} --finished --yes -n ci {way}").code == 0


@pytest.mark.parametrize("path", ["events/shop/e", "persistentvolumes//v"])
def test_events_and_what_has_no_namespace_need_no_scope(plane, path):
    plane.create(path)
    assert (purge(plane, path.partition("/")[0]).code, len(plane.deleted)) == (0, 1)


@BOTH_WAYS
def test_a_dry_run_without_a_scope_says_what_the_deletion_needs(plane, way):
    plane.create("configmaps/ci/a")
    said = purge(plane, f"cm --dry-run {way}").out
    assert "   Namespaces: 1 in ci.\n" in said
    assert "--namespace=NAME" in said
    assert "same command" not in said
    assert "same command" in purge(plane, f"cm -A --dry-run {way}").out


@BOTH_WAYS
def test_the_question_counts_by_namespace_and_never_hides_kube_system(plane, way):
    plane.create("configmaps/kube-system/coredns")
    for size in range(2, 9):
        for number in range(size):
            plane.create(f"configmaps/n{size}/c{number}")
    plane.agrees = False
    assert (
        "Namespaces: 8 in n8, 7 in n7, 6 in n6, 5 in n5, 4 in n4, 1 in kube-system, 5 in 2 others."
    ) in purge(plane, f"cm -A {way}").out


def release(plane, states, folder="secrets/shop", name="web"):
    """The state `retried` is that of a failed rollback that the next one has superseded."""
    for number, state in enumerate(states.split(), 1):
        status = state.replace("retried", "superseded")
        said = f'Rollback "{name}" failed: denied' if state == "retried" else "Rollback to 1"
        record = {"name": name, "info": {"deleted": "", "description": said, "status": status}}
        packed = gzip.compress(json.dumps(record, separators=(",", ":")).encode())
        plane.create(
            f"{folder}/sh.helm.release.v1.{name}.v{number}",
            labels={"owner": "helm", "name": name, "status": status, "version": str(number)},
            encrypted=state == "encrypted",
            data={"release": b64encode(b64encode(packed)).decode()},
        )


def revisions_left(plane):
    prefix = "shop/sh.helm.release.v1.web.v"
    numbers = (each.removeprefix(prefix) for each in left(plane, "secrets"))
    return {int(each) for each in numbers if each.isdigit()}


@BOTH_WAYS
@pytest.mark.parametrize(
    ("states", "kept"),
    [
        ("superseded superseded deployed", {3}),
        ("superseded deployed failed", {2, 3}),
        ("superseded deployed pending-upgrade", {2, 3}),
        ("superseded superseded failed", {1, 2, 3}),
        ("superseded superseded pending-rollback", {1, 2, 3}),
        ("superseded superseded uninstalled", {1, 2, 3}),
        ("superseded deployed superseded failed", {2, 3, 4}),
        ("deployed superseded retried retried failed", {1, 2, 5}),
        ("superseded retried retried failed", {1, 2, 3, 4}),
        ("superseded encrypted", {1, 2}),
    ],
)
def test_a_revision_of_helm_goes_only_if_its_release_cannot_need_it(plane, way, states, kept):
    release(plane, states)
    # None of these is the same release.
    healthy = "superseded " * 4 + "deployed"
    release(plane, healthy, "secrets/bank")
    release(plane, healthy, "configmaps/shop")
    release(plane, healthy, name="web.v2")
    purge(plane, f"secrets --disposable --yes {way}")
    assert revisions_left(plane) == kept


@BOTH_WAYS
@pytest.mark.parametrize(
    ("flags", "gone"),
    [
        ("-l status=superseded", set(range(1, 20))),
        ("--name-prefix=sh.helm.release.v1.web.v1", {1, *range(10, 20)}),
    ],
)
def test_the_deployed_revision_counts_although_it_is_not_selected(plane, way, flags, gone):
    release(plane, "superseded " * 19 + "deployed")
    assert purge(plane, f"secrets -n shop --disposable --yes {flags} {way}").code == 0
    assert revisions_left(plane) == set(range(1, 21)) - gone


def test_no_advice_leads_past_the_guard_of_a_release(plane):
    release(plane, "superseded superseded failed")
    said = purge(plane, "secrets --disposable --dry-run").out
    assert "2 that are of a Helm release with no later revision deployed" in said
    assert "Without --disposable" not in said
    told = json.loads(purge(plane, "secrets --disposable --dry-run -o json").out)
    assert told["notDisposable"][0]["reason"] == "NoneDeployed"


def test_a_flood_of_failed_revisions_has_a_way_out_that_keeps_the_newest(plane):
    release(plane, "deployed failed failed failed")
    said = purge(plane, "secrets -n shop --disposable --dry-run").out
    (selector,) = (each for each in said.split() if each.startswith("--selector="))
    (flag,) = shlex.split(selector.replace("RELEASE", "web").replace("NEWEST", "4"))
    purge(plane, f"secrets -n shop {flag}")
    assert revisions_left(plane) == {1, 4}


def ago(hours):
    return (START - timedelta(hours=hours)).isoformat()


def write(plane, name, created, *updated, **manager):
    """The times are hours ago. Each of `updated` is that of one field manager."""
    fields = [{"manager": f"m{hours}", "time": ago(hours)} | manager for hours in updated]
    plane.create(f"configmaps/ci/{name}", creationTimestamp=ago(created), managedFields=fields)


@BOTH_WAYS
@pytest.mark.parametrize("manager", [{}, {"subresource": "status"}])
def test_an_old_object_that_was_written_lately_is_counted_and_no_filter_that_takes_it_is_offered(
    plane, way, manager
):
    write(plane, "leaked", 100, 100)
    write(plane, "new", 2, 2)
    assert "add --older-than=1d" in purge(plane, f"cm -n ci --dry-run {way}").out
    write(plane, "renewed", 100, 0, 100, **manager)
    said = purge(plane, f"cm -n ci --dry-run {way}").out
    assert (
        "Written in the last 24h: 2. 1 of them was created earlier, and may be in use, such as ci/renewed."
    ) in said
    assert "To narrow this, add --older-than=1d. To list" in said
    purge(plane, f"cm -n ci --older-than=1d {way}")
    assert left(plane, "configmaps") == {"ci/new", "ci/renewed"}


@BOTH_WAYS
@pytest.mark.parametrize("flags", ["", "--yes"])
def test_an_age_leaves_out_what_was_written_since_and_says_so(plane, way, flags):
    write(plane, "leaked", 100, 80)
    write(plane, "renewed", 100, 60)
    said = purge(plane, f"cm -n ci --older-than=3d {flags} {way}")
    assert (said.code, left(plane, "configmaps")) == (0, {"ci/renewed"})
    assert "1 more stays: it was written within --older-than" in said.out
    told = json.loads(purge(plane, f"cm -n ci --older-than=3d --dry-run -o json {way}").out)
    assert (told["matched"], told["writtenSince"]) == (0, 1)


def test_an_age_takes_an_object_without_managed_fields_only_if_it_was_written_once(plane):
    for name in ("once", "twice", "twice"):
        write(plane, name, 100)
    assert (
        "May have been written in the last 24h: 1 without managedFields, such as ci/twice."
    ) in purge(plane, "cm -n ci --dry-run").out
    purge(plane, "cm -n ci --older-than=1d")
    assert left(plane, "configmaps") == {"ci/twice"}


def test_a_rewrite_is_no_sign_of_use(plane):
    write(plane, "leaked", 100, 100)
    write(plane, "new", 2, 2)
    write(plane, "leaked", 100, 100)
    assert "add --older-than=1d" in purge(plane, "cm -n ci --dry-run").out
