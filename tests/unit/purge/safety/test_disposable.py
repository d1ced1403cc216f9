"""May this object go? The objects are shaped as the source of each project writes them."""

import json
from pathlib import Path

import pytest

from etcdmaint.keyspace import Location
from etcdmaint.purge.candidates.disposal_by_references import (
    certificates_of,
    disposable_share_by_references,
)
from etcdmaint.purge.candidates.kin import SampledObject
from etcdmaint.purge.origin import LAST_APPLIED, TRACKING_ID
from etcdmaint.purge.outline import OwnerReference
from etcdmaint.purge.safety import disposable
from etcdmaint.purge.safety.disposable import Ancestor, MissingOwner, ObjectionReason
from tests.unit.purge.safety.objects import LATER, manager, reason, stored

LABELS = {"f:metadata": {"f:labels": {}}}
WORKFLOWS, REQUESTS = "argoproj.io/workflows", "cert-manager.io/certificaterequests"
ARCHIVING = "workflows.argoproj.io/workflow-archiving-status"
COMPLETED = "workflows.argoproj.io/completed"


def revision_of_helm(status):
    return stored("secrets", "sh.helm.release.v1.a.v1", labels={"owner": "helm", "status": status})


@pytest.mark.parametrize(
    ("obj", "why"),
    [
        (stored("events", status={}), None),
        (stored("jobs"), None),
        (stored("jobs", status={"active": 1}), ObjectionReason.NOT_FINISHED),
        (stored("velero.io/backups", status={"phase": "Completed"}), ObjectionReason.NOT_LISTED),
        (stored("aquasecurity.github.io/sbomreports"), None),
        (stored("aquasecurity.github.io/clustercompliancereports"), ObjectionReason.NOT_LISTED),
        (stored("kyverno.io/updaterequests"), ObjectionReason.NOT_LISTED),
        (stored("wgpolicyk8s.io/policyreports"), ObjectionReason.NOT_LISTED),
        (stored(WORKFLOWS, labels={ARCHIVING: "Archived"}), None),
        (stored(WORKFLOWS, labels={COMPLETED: "false"}), ObjectionReason.NOT_FINISHED),
        (stored(WORKFLOWS, labels={ARCHIVING: "Pending"}), ObjectionReason.NOT_ARCHIVED),
        (stored(WORKFLOWS, labels={"pipeline/runid": "1"}), ObjectionReason.NOT_ARCHIVED),
        (
            stored(WORKFLOWS, finalizers=["workflows.argoproj.io/artifact-gc"]),
            ObjectionReason.FINALIZER,
        ),
        (stored("jobs", finalizers=["chains.tekton.dev"]), ObjectionReason.FINALIZER),
        (revision_of_helm("superseded"), None),
        (revision_of_helm("deployed"), ObjectionReason.NOT_SUPERSEDED),
        (
            stored("secrets", labels={"owner": "helm", "status": "superseded"}),
            ObjectionReason.NOT_LISTED,
        ),
        (stored(REQUESTS), ObjectionReason.NOT_SUPERSEDED),
        (stored("jobs", managedFields=[manager("seeder")]), ObjectionReason.OTHER_CREATOR),
        (stored("jobs", managedFields=[]), ObjectionReason.UNKNOWN_CREATOR),
        ((stored("events")[0], None), ObjectionReason.UNREADABLE),
    ],
)
def test_an_object_goes_only_as_its_row_says(obj, why):
    assert reason(obj) is why


def test_a_harmless_finalizer_still_needs_the_api_server():
    run = stored("tekton.dev/taskruns", finalizers=["results.tekton.dev/taskrun"])
    assert (reason(run), reason(run, in_etcd=True)) == (None, ObjectionReason.FINALIZER)


@pytest.mark.parametrize(("own", "goes"), [("6", True), ("7", False), ("8", False), ("x", False)])
def test_only_a_request_below_the_revision_of_its_certificate_is_superseded(own, goes):
    annotations = {"cert-manager.io/certificate-revision": own}
    request = stored(REQUESTS, owner="cert-manager.io/Certificate", annotations=annotations)
    assert (reason(request, Certificate=Ancestor(False, certificate_revision=7)) is None) is goes


ISSUED = {"certificate": "e30="}
FAILED = {"conditions": [{"type": "Ready", "status": "False", "reason": "Failed"}]}
PENDING = {"conditions": [{"type": "Ready", "status": "False", "reason": "Pending"}]}


@pytest.mark.parametrize(
    ("status", "certificate", "why"),
    [
        (ISSUED, MissingOwner.GONE, None),
        (FAILED, MissingOwner.GONE, None),
        (PENDING, MissingOwner.GONE, ObjectionReason.NOT_FINISHED),
        (ISSUED, MissingOwner.UNKNOWN, ObjectionReason.NOT_SUPERSEDED),
        (ISSUED, Ancestor(False), ObjectionReason.NOT_SUPERSEDED),
    ],
)
def test_a_finished_request_goes_once_its_certificate_is_known_to_be_gone(status, certificate, why):
    request = stored(REQUESTS, status=status, owner="cert-manager.io/Certificate")
    assert reason(request, Certificate=certificate) is why


@pytest.mark.parametrize("kinds", [[], ["Certificate", "Issuer"]], ids=["no owner", "two owners"])
def test_a_request_that_the_garbage_collector_would_keep_stays(kinds):
    owners = [{"apiVersion": "cert-manager.io/v1", "kind": each, "name": "o"} for each in kinds]
    request = stored(REQUESTS, status=ISSUED, ownerReferences=owners)
    assert reason(request, Certificate=MissingOwner.GONE) is ObjectionReason.NOT_SUPERSEDED


@pytest.mark.parametrize(
    ("certificate", "percent"),
    [({"revision": 10}, 90), ({"revision": 3}, 20), ({}, 0), ("unreadable", 0), ("gone", 100)],
)
def test_a_files_requests_are_judged_by_their_certificate(certificate, percent):
    def request(number):
        marks = {"cert-manager.io/certificate-revision": str(number)}
        owner = "cert-manager.io/Certificate"
        at, outline = stored(REQUESTS, f"o-{number}", ISSUED, owner, annotations=marks)
        return SampledObject(at, 1, outline)

    sample = [request(number) for number in range(1, 11)]
    at, outline = stored("cert-manager.io/certificates", "o", certificate)
    crds = "apiextensions.k8s.io/customresourcedefinitions"
    definition = Location(*crds.split("/"), "", "certificates.cert-manager.io")
    assert certificates_of(sample) == {at, definition}
    read = {} if certificate == "gone" else {at: None if certificate == "unreadable" else outline}
    assert disposable_share_by_references(sample, read, releases=None).percent == 0
    read[definition] = stored(crds)[1]
    assert disposable_share_by_references(sample, read, releases=None).percent == percent


def below(group, kind):
    return Ancestor(True, (OwnerReference(group, kind, "o", "", False),))


@pytest.mark.parametrize(
    ("owner", "found", "why"),
    [
        ("apps/ReplicaSet", {}, None),
        ("batch/Job", {"Job": below("batch", "CronJob")}, None),
        ("batch/Job", {"Job": below("batch", "Job")}, None),
        (
            "batch/Job",
            {"Job": below("a.io", "Chart"), "Chart": Ancestor(True)},
            ObjectionReason.CONTROLLED,
        ),
        ("batch/Job", {"Job": below("a.io", "Chart"), "Chart": MissingOwner.GONE}, None),
        ("batch/Job", {"Job": MissingOwner.UNKNOWN}, ObjectionReason.OWNER_UNREADABLE),
        ("other.io/CronJob", {"CronJob": Ancestor(False)}, ObjectionReason.CONTROLLED),
        ("argoproj.io/Workflow", {"Workflow": below("argoproj.io", "CronWorkflow")}, None),
        (
            "tekton.dev/TaskRun",
            {"TaskRun": below("tekton.dev", "PipelineRun"), "PipelineRun": Ancestor(False)},
            ObjectionReason.CONTROLLED,
        ),
        ("/ConfigMap", {"ConfigMap": Ancestor(False)}, ObjectionReason.OTHER_CREATOR),
    ],
)
def test_a_pod_stays_below_a_custom_controller_at_any_level(owner, found, why):
    assert reason(stored("pods", owner=owner, managedFields=[manager("other")]), **found) is why


def applied(kind, name):
    return {"annotations": {LAST_APPLIED: json.dumps({"kind": kind, "metadata": {"name": name}})}}


@pytest.mark.parametrize(
    ("metadata", "tool"),
    [
        ({"managedFields": [manager("helm")]}, "Helm"),
        ({"managedFields": [manager("helm-controller@node-1")]}, "Helm"),
        ({"managedFields": [manager("kustomize-controller")]}, "Flux"),
        ({"managedFields": [manager("argocd-controller")]}, "Argo CD"),
        ({"managedFields": [manager("kubectl", operation="Apply")]}, "kubectl apply"),
        ({"managedFields": [manager("kubectl-create")]}, ""),
        ({"managedFields": [manager("tekton-results-watcher", operation="Apply")]}, ""),
        ({"annotations": {TRACKING_ID: "app:batch/Job:shop/a"}}, "Argo CD"),
        ({"annotations": {TRACKING_ID: "app:batch/CronJob:shop/a"}}, ""),
        ({"annotations": {TRACKING_ID: "app:batch/Job:shop/aa"}}, ""),
        ({"annotations": {"meta.helm.sh/release-name": "a"}}, ""),
        ({"labels": {"app.kubernetes.io/managed-by": "Helm"}}, ""),
        (applied("Job", "a"), "kubectl apply"),
        (applied("Job", "b"), ""),
        (applied("ScaledJob", "a"), ""),
    ],
)
def test_only_a_mark_of_that_very_object_declares_it(metadata, tool):
    job = stored("jobs", owner="batch/CronJob", **metadata)
    assert (job[1].declared_by, reason(job)) == (tool, ObjectionReason.DECLARED if tool else None)


@pytest.mark.parametrize(
    ("managers", "creator"),
    [
        ([manager("status", subresource="status"), manager("a")], "a"),
        ([manager("labeler", LABELS), manager("a", time=LATER)], "a"),
        ([manager("kueue", {"f:spec": {"f:suspend": {}}}), manager("a")], "a"),
        ([manager("patcher", time=LATER), manager("a")], "a"),
        ([manager("b"), manager("a", {"f:metadata": {"f:generateName": {}}})], "a"),
        ([manager("a", LABELS), manager("workflow-controller", time=LATER)], "a"),
        ([manager("labeler", LABELS, LATER), manager("workflow-controller", time=LATER)], ""),
        ([manager("a"), manager("b")], ""),
    ],
)
def test_the_creator_is_named_only_if_the_managed_fields_single_it_out(managers, creator):
    assert stored("jobs", managedFields=managers)[1].creator == creator


@pytest.mark.parametrize(
    ("dependent", "goes"),
    [
        (stored("argoproj.io/workflowtaskresults", owner="argoproj.io/Workflow"), True),
        (stored("argoproj.io/workflowtaskresults", owner="batch/Job"), False),
        (stored("cilium.io/ciliumendpoints", owner="/Pod", finalizers=["f"]), False),
        (stored("reports.kyverno.io/ephemeralreports", owner="/Pod", controller=False), True),
        (stored("persistentvolumeclaims", owner="argoproj.io/Workflow"), False),
        (stored("pods", status={"phase": "Running"}, owner="batch/Job"), False),
    ],
)
def test_a_dependent_goes_if_it_is_disposable_or_a_listed_part(dependent, goes):
    assert disposable.may_go_with_its_owner(*dependent, creator="") is goes


@pytest.mark.parametrize(
    ("other", "goes"),
    [(("", "Pod"), True), (("batch", "Job"), False), (("a.io", "Chart"), False)],
)
def test_a_part_goes_only_if_each_of_its_owners_lists_it(other, goes):
    at, outline = stored("argoproj.io/workflowtaskresults", owner="argoproj.io/Workflow")
    shared = outline._replace(owners=(*outline.owners, OwnerReference(*other, "o", "", False)))
    assert disposable.may_go_with_its_owner(at, shared, creator="") is goes


def test_the_manual_names_each_kind_schedule_and_reason():
    page = (Path(__file__).parents[4] / "docs/how-to/purge.md").read_text()
    kinds = [each.removeprefix("Cluster") for each in disposable.KIND_BY_RESOURCE.values()]
    schedules = [kind for _, kind in disposable.SCHEDULING_CONTROLLERS]
    assert [each for each in (*kinds, *schedules, *ObjectionReason) if each not in page] == []
