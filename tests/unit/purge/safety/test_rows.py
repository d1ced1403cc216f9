"""Each rule of disposable objects, on each kind of the table. A new row needs an entry in `EXAMPLES`."""

from dataclasses import dataclass, field

import pytest

from etcdmaint.objects.finished import can_finish
from etcdmaint.purge.safety.disposable import (
    DISPOSABLE_KINDS,
    KIND_BY_RESOURCE,
    RULE_BY_RESOURCE,
    Ancestor,
    MissingOwner,
    ObjectionReason,
)
from tests.unit.purge.safety.objects import manager, reason, stored


@dataclass(frozen=True)
class Example:
    """The arguments of `stored` for an object that `goes`. Each change in `stays` keeps it, for that reason."""

    goes: dict = field(default_factory=dict)
    stays: list[tuple[dict, ObjectionReason]] = field(default_factory=list)


def run(ended, running):
    """A kind that starts work, by its status after and before its end."""
    unfinished = [({"status": each}, ObjectionReason.NOT_FINISHED) for each in (running, {})]
    return Example({"status": ended}, unfinished)


def condition(name, status):
    return {"conditions": [{"type": name, "status": status}]}


def revision(number):
    return {"annotations": {"cert-manager.io/certificate-revision": str(number)}}


MANAGED_BY = "app.kubernetes.io/managed-by"
ALWAYS = Example({"status": {}})
OF_KYVERNO = Example(
    {"labels": {MANAGED_BY: "kyverno"}},
    [({"labels": each}, ObjectionReason.NOT_LISTED) for each in ({}, {MANAGED_BY: "falco"})],
)
SUPERSEDED = {"owner": "helm", "status": "superseded"}

EXAMPLES = {
    ("", "Event"): ALWAYS,
    ("", "Pod"): run({"phase": "Failed"}, {"phase": "Running"}),
    ("batch", "Job"): run(condition("Complete", "True"), condition("Suspended", "True")),
    ("argoproj.io", "Workflow"): run({"phase": "Error"}, {"phase": "Running"}),
    ("tekton.dev", "PipelineRun"): run(condition("Succeeded", "False"), condition("Succeeded", "Unknown")),
    ("", "Secret"): Example(
        {"name": "sh.helm.release.v1.a.v1", "labels": SUPERSEDED},
        [
            ({"name": "a"}, ObjectionReason.NOT_LISTED),
            ({"labels": {"status": "superseded"}}, ObjectionReason.NOT_LISTED),
            ({"labels": SUPERSEDED | {"owner": "other"}}, ObjectionReason.NOT_LISTED),
            ({"labels": SUPERSEDED | {"status": "deployed"}}, ObjectionReason.NOT_SUPERSEDED),
        ],
    ),
    ("cert-manager.io", "CertificateRequest"): Example(
        {"owner": "cert-manager.io/Certificate"} | revision(6),
        [(revision(7), ObjectionReason.NOT_SUPERSEDED), ({"owner": "a.io/Certificate"},
        ObjectionReason.NOT_SUPERSEDED)],
    ),
    ("kyverno.io", "AdmissionReport"): ALWAYS,
    ("reports.kyverno.io", "EphemeralReport"): ALWAYS,
    ("wgpolicyk8s.io", "PolicyReport"): OF_KYVERNO,
    ("openreports.io", "Report"): OF_KYVERNO,
    ("aquasecurity.github.io", "VulnerabilityReport"): ALWAYS,
}  # fmt: skip
"""By the group and the first kind of each row."""

OWNERS = {"Certificate": Ancestor(False, certificate_revision=7)}
each_kind = pytest.mark.parametrize("resource", RULE_BY_RESOURCE, ids="/".join)
each_run = pytest.mark.parametrize(
    "resource",
    [each for each, row in RULE_BY_RESOURCE.items() if row.creation_starts_work],
    ids="/".join,
)


def name_of(row):
    return row.group, row.kinds.split()[0]


def example_of(resource):
    return EXAMPLES[name_of(RULE_BY_RESOURCE[resource])]


def spent(resource, **changes):
    """An object that has served its purpose, except for these changes."""
    group, plural = resource
    folder = f"{group}/{plural}" if "." in group else plural
    return stored(folder, **example_of(resource).goes | changes)


def test_each_row_has_an_example():
    assert set(map(name_of, DISPOSABLE_KINDS)) == EXAMPLES.keys()


def test_the_plural_of_each_kind_only_adds_an_s():
    """`KIND_BY_RESOURCE` assumes that. A row with another plural would match no object."""
    assert [
        each for each in KIND_BY_RESOURCE.values() if each.endswith(("y", "s", "x", "ch", "sh"))
    ] == []


@each_kind
def test_an_object_goes_only_once_it_has_served_its_purpose(resource):
    assert reason(spent(resource), **OWNERS) is None
    assert reason(spent(resource), in_etcd=True, **OWNERS) is None
    for changes, why in example_of(resource).stays:
        assert reason(spent(resource, **changes), **OWNERS) is why, changes


@each_kind
def test_an_object_that_cannot_be_read_stays(resource):
    at, _ = spent(resource)
    assert reason((at, None)) is ObjectionReason.UNREADABLE


@each_kind
def test_only_a_listed_finalizer_lets_an_object_go_and_only_through_the_api_server(resource):
    harmless = list(RULE_BY_RESOURCE[resource].harmless_finalizers)
    guarded = spent(resource, finalizers=[*harmless, "example.com/keep"])
    assert reason(guarded, **OWNERS) is ObjectionReason.FINALIZER
    for finalizer in harmless:
        listed = spent(resource, finalizers=[finalizer])
        assert reason(listed, **OWNERS) is None
        assert reason(listed, in_etcd=True, **OWNERS) is ObjectionReason.FINALIZER


@each_kind
def test_a_kind_runs_exactly_if_it_stays_until_its_end(resource):
    """With `runs=False`, nothing asks whether a finished object would be run again."""
    waits = reason(spent(resource, status={}), **OWNERS) is ObjectionReason.NOT_FINISHED
    assert RULE_BY_RESOURCE[resource].creation_starts_work is waits


@each_run
def test_each_run_has_a_sign_of_its_end(resource):
    assert can_finish(*resource), "add its sign to objects/finished.py"


@each_run
@pytest.mark.parametrize(
    ("changes", "chart", "why"),
    [
        ({"managedFields": [manager("argocd-controller")]}, None, ObjectionReason.DECLARED),
        ({"managedFields": [manager("other")]}, None, ObjectionReason.OTHER_CREATOR),
        ({"managedFields": []}, None, ObjectionReason.UNKNOWN_CREATOR),
        ({"owner": "a.io/Chart"}, Ancestor(True), ObjectionReason.CONTROLLED),
        ({"owner": "a.io/Chart"}, MissingOwner.UNKNOWN, ObjectionReason.OWNER_UNREADABLE),
        ({"owner": "a.io/Chart"}, MissingOwner.GONE, None),
    ],
)
def test_a_finished_run_stays_if_anything_may_run_it_again(resource, changes, chart, why):
    assert reason(spent(resource, **changes), Chart=chart) is why
