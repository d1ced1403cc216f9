"""Each purge that is printed for a drawn store is run on it. The servers and the collector are fakes.

tests/cluster/purge/test_printed_purges.py has a few of these draws on real ones.
"""

import json
import random
from functools import partial

import pytest

from etcdmaint.api.names import Resource
from etcdmaint.cli.exits import ExitCode
from etcdmaint.diagnosis.facts import DiagnosisFacts, StepPurpose
from etcdmaint.diagnosis.measuring.contents import ContentsReader
from etcdmaint.diagnosis.remedies.purge_steps import deletion_steps
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from tests.sampling import soak
from tests.unit.cli import fake_plane
from tests.unit.cli.conftest import _expected_prefix as _expected_prefix
from tests.unit.cli.conftest import etcdmaint as etcdmaint
from tests.unit.cli.fake_plane import FakePlane, key_of
from tests.unit.diagnosis.diagnosing import FULL, member
from tests.unit.diagnosis.owner_trees import (
    AT,
    CLIENT,
    KINDS,
    Drawn,
    Forest,
    api_version,
    collected,
    follow,
    status_of,
)

DRAWS = {"Pod": 4, "Job": 3, "Workflow": 3, "PipelineRun": 4, "VulnerabilityReport": 1, "Event": 1}
"""So many must lead to a deletion. Those that lead to a dry run are checked too."""
DISPOSABLE = ("--disposable", f"--creator={CLIENT}")
BOTH_WAYS = pytest.mark.parametrize("in_etcd", [False, True], ids=["by API", "in etcd"])


@pytest.fixture
def plane_with(etcdmaint, monkeypatch):
    for each in KINDS.values():
        monkeypatch.setitem(fake_plane.SERVED, each.plural, each)

    def plane_with(objects):
        plane = FakePlane(etcdmaint, monkeypatch)
        for each in (each for each in KINDS.values() if "." in each.group):
            key = f"/registry/apiextensions.k8s.io/customresourcedefinitions/{each.plural}.{each.group}"
            spec = {"names": {"kind": each.kind}, "scope": "Namespaced"}
            plane.etcd.write(key.encode(), json.dumps({"metadata": {}, "spec": spec}).encode())
        for each in objects:
            store(plane, each)
        return plane

    return plane_with


def store(plane, each, **more):
    metadata = each.metadata() | {"name": each.name, "uid": each.path, "creationTimestamp": AT}
    metadata["ownerReferences"] = each.references(lambda owner: owner.path)
    metadata["managedFields"] = [
        {"manager": name, "operation": "Update", "time": AT, "fieldsV1": {fields: {}}}
        for name, fields in zip(each.managers, ("f:spec", "f:metadata"), strict=False)
    ]
    metadata |= more
    plane.objects[each.path] = document = {
        "apiVersion": api_version(KINDS[each.kind]),
        "kind": each.kind,
        "metadata": metadata,
        "spec": {"text": "x" * 5000 * each.is_large},
        "status": status_of(each.kind, is_finished=each.is_finished),
    }
    value = json.dumps(document).encode() if each.is_readable else fake_plane.ENCRYPTED + bytes(40)
    plane.etcd.write(key_of(each.path), value)
    metadata["resourceVersion"] = str(plane.etcd.revision)


def printed_steps(plane, *, is_full):
    """What `diagnose` advises if a third of the data has to go."""
    plane.etcd.nospace, plane.etcd.read_timeout, unknown = is_full, 5, []
    reader = ContentsReader(plane.etcd, plane.etcd.in_use, ObjectReader(Keyspace()), 10, unknown)
    members = (member(size=95, in_use=95, quota=100),)
    facts = DiagnosisFacts(members=members, alarms=FULL if is_full else frozenset())
    facts = plane.loop.run_until_complete(reader.add_to(facts, None, None))
    assert unknown == []
    return deletion_steps(facts, facts.largest_groups[0], StepPurpose.CURE, facts.live_bytes / 3)


def run(plane, objects, words):
    revision = plane.etcd.revision
    said = plane.run(*words, "--yes")
    are_encrypted = any(KINDS[e.kind].plural in words[2] for e in objects if not e.is_readable)
    expected = {ExitCode.FAILED: said.out.startswith("0 of"), ExitCode.NO_KEY: are_encrypted}
    assert not said.code or expected.get(said.code), said.everything
    assert "--dry-run" not in words or plane.etcd.revision == revision
    gone = collected(objects, (e for e in objects if key_of(e.path) not in plane.etcd.entries))
    for each in (each for each in objects if each in gone):
        plane.objects.pop(each.path, None)
        plane.etcd.write(key_of(each.path), None)
    return gone


def follow_all(plane, objects, *, in_etcd):
    """Return the first command, and the objects that are left."""
    steps = printed_steps(plane, is_full=in_etcd)
    for step in steps:
        # Finalizers lead the advice to the API server. A person may still add the flag.
        more = " --in-etcd" if in_etcd and "--in-etcd" not in step.command else ""
        gone = follow(step.text, step.command + more, objects, partial(run, plane, objects))
        objects = [each for each in objects if each not in gone]
    return steps[0].command, objects


@BOTH_WAYS
@pytest.mark.parametrize("kind", DRAWS)
@pytest.mark.parametrize("times", [1, *soak(12)])
def test_a_printed_purge_takes_what_is_disposable_of_its_group_and_nothing_else(
    plane_with, times, kind, in_etcd
):
    deletions = 0
    for _ in range(40 * times):
        objects = Forest(random, kind).objects
        command, left = follow_all(plane_with(objects), objects, in_etcd=in_etcd)
        deletions += "--dry-run" not in command and left != objects
        if deletions == DRAWS[kind] * times:
            break
    assert deletions == DRAWS[kind] * times


@BOTH_WAYS
@pytest.mark.parametrize("kind", ["Backup", "Record", "ConfigMap"])
def test_any_other_kind_gets_a_dry_run_that_changes_nothing(plane_with, kind, in_etcd):
    objects = Forest(random, kind).objects
    command, left = follow_all(plane_with(objects), objects, in_etcd=in_etcd)
    assert ("--dry-run" in command, left) == (True, objects)


@pytest.mark.parametrize("latest", ["deployed", "failed", "uninstalled"])
def test_helms_history_counts_as_disposable_only_below_a_deployed_revision(
    plane_with, monkeypatch, latest
):
    """The latest revision is too small to be in the sample."""
    monkeypatch.setitem(fake_plane.SERVED, "secrets", Resource("", "v1", "secrets", "Secret"))
    plane = plane_with([])
    for number, state in enumerate(["superseded"] * 20 + [latest], 1):
        labels = {"owner": "helm", "name": "web", "status": state}
        size = 50_000 if state == "superseded" else 0
        plane.create(f"secrets/shop/sh.helm.release.v1.web.v{number}", size=size, labels=labels)
    (step,) = printed_steps(plane, is_full=False)
    assert ("--dry-run" not in step.command) is (latest == "deployed")
    assert ("no later revision deployed" not in step.text) is (latest == "deployed")
    assert "without --disposable" not in step.text


def line_of(namespace, *kinds):
    """Each owns the next."""
    line = [Drawn(kinds[0], namespace, "run-first")]
    for kind in kinds[1:]:
        line.append(Drawn(kind, namespace, f"part-{9 - len(line)}", line[-1:], line[-1]))
    return line


def flood_of_pods():
    return [Drawn("Pod", "shop", f"run-{n}", is_large=True) for n in range(10)]


@BOTH_WAYS
@pytest.mark.parametrize("between", ["Job Pod", "Pod Job Pod Job Pod"])
def test_a_pod_stays_for_a_claim_below_other_pods(plane_with, between, in_etcd):
    line = line_of("shop", "Pod", *between.split(), "PersistentVolumeClaim")
    objects = line + flood_of_pods()
    assert follow_all(plane_with(objects), objects, in_etcd=in_etcd)[1] == line


@BOTH_WAYS
@pytest.mark.parametrize("between", ["", "Pod"])
def test_a_claim_keeps_an_owner_whose_kind_it_has_in_lowercase(plane_with, between, in_etcd):
    """The garbage collector follows such a reference. tests/cluster shows that."""
    line = line_of("shop", "Pod", *between.split(), "PersistentVolumeClaim")
    objects = line + flood_of_pods()
    plane = plane_with(objects)
    (reference,) = line[1].references(lambda owner: owner.path)
    store(plane, line[1], ownerReferences=[reference | {"kind": "pod"}])
    run(plane, objects, ["storage", "purge", "pods", *DISPOSABLE, *["--in-etcd"] * in_etcd])
    assert [each for each in objects if each.path in plane.objects] == line


@pytest.mark.parametrize(("completed", "goes"), [("true", True), ("false", False)])
@pytest.mark.parametrize("dependents", [[], ["Job"]], ids=["its own", "of its Job"])
def test_a_pod_stays_until_argo_has_completed_its_workflow(plane_with, dependents, completed, goes):
    """Argo 3.5 sets the final phase first, and then waits for task results and daemons."""
    line = line_of("shop", "Workflow", *dependents, "Pod")
    plane = plane_with(line)
    store(plane, line[0], labels={"workflows.argoproj.io/completed": completed})
    assert run(plane, line, ["storage", "purge", "pods", *DISPOSABLE]) == set(line[-1:] * goes)


@BOTH_WAYS
def test_a_finished_object_stays_while_it_owns_what_runs_at_any_depth(plane_with, in_etcd):
    """That holds without --disposable too."""
    running, ended = (line_of(each, "Workflow", "ConfigMap", "Pod") for each in ("shop", "mill"))
    running[-1].is_finished = False
    words = [
        "storage",
        "purge",
        "workflows.argoproj.io",
        "-A",
        "--finished",
        *["--in-etcd"] * in_etcd,
    ]
    assert run(plane_with(running + ended), running + ended, words) == set(ended)
