"""Decides whether it is safe to delete an object, for `storage purge --disposable` and for `diagnose`. Pure.

An object is *disposable* only if we know that its deletion sets nothing off:

1. Its kind has a row in `TABLE`, and that row says that it has served its purpose.
2. It has no finalizer, except those that its row lists.
3. Nothing would run it again.
4. All that it owns is disposable too, since the garbage collector deletes that.

`why_it_stays` checks the first three, and `why_its_dependents_keep_it` the fourth. Each returns an *objection*,
or None. For Helm's revisions, `helm_releases` completes the first rule.

What is not known keeps an object. A backup never gets a row: it has finished, and is still needed.

The rules read an object's `Outline`. Its `ending` is the word with which it has finished, such as Failed, or
"". `declared_by` is the tool that would create it again, such as Helm. `creator` is the field manager that has
created it. An owner `is_custom` if it is a custom resource.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import Final, NamedTuple

from etcdmaint.compression.resources import Location, resource_display_name
from etcdmaint.purge.outline import Outline, Owner
from etcdmaint.storage.groups import HELM_KEY

Resource = tuple[str, str]
"""An API group and a plural."""
CERTIFICATE: Final = ("cert-manager.io", "Certificate")
SECRETS: Final = ("", "secrets")


class Reason(StrEnum):
    """Why an object stays. JSON output has these values."""

    NOT_LISTED = "NotListed"
    UNREADABLE = "Unreadable"
    NOT_FINISHED = "NotFinished"
    NOT_ARCHIVED = "NotArchived"
    NOT_SUPERSEDED = "NotSuperseded"
    NONE_DEPLOYED = "NoneDeployed"
    FINALIZER = "Finalizer"
    DECLARED = "Declared"
    CONTROLLED = "Controlled"
    OWNER_UNREADABLE = "OwnerUnreadable"
    OTHER_CREATOR = "OtherCreator"
    UNKNOWN_CREATOR = "UnknownCreator"
    OWNS = "Owns"
    MAY_OWN = "MayOwn"
    CHANGED = "Changed"


_WORDS: Final = {
    Reason.NOT_LISTED: "not of a kind that is known to be disposable",
    Reason.UNREADABLE: "encrypted or damaged",
    Reason.NOT_FINISHED: "not finished",
    Reason.NOT_ARCHIVED: "waiting to be archived",
    Reason.NOT_SUPERSEDED: "not superseded",
    Reason.NONE_DEPLOYED: "of a Helm release with no later revision deployed",
    Reason.FINALIZER: "guarded by the finalizer {}",
    Reason.DECLARED: "declared by {}",
    Reason.CONTROLLED: "below an owner that may still act ({})",
    Reason.OWNER_UNREADABLE: "below an owner that cannot be read ({})",
    Reason.OTHER_CREATOR: "created by {}, which --creator does not name",
    Reason.UNKNOWN_CREATOR: "created by a client that is not known",
    Reason.OWNS: "not deletable without dependent {}",
    Reason.MAY_OWN: "beside unreadable {}, which may be dependents",
    Reason.CHANGED: "written during the count",
}


class Objection(NamedTuple):
    """Why an object stays, with the finalizer, tool, client or kind that the reason is `about`."""

    reason: Reason
    about: str = ""

    def __str__(self) -> str:
        return _WORDS[self.reason].format(self.about)


class Ancestor(NamedTuple):
    """An owner that exists, with its own `owners`. `revision` is a Certificate's status.revision, else 0."""

    has_finished: bool
    owners: tuple[Owner, ...] = ()
    revision: int = 0


class MissingOwner(Enum):
    """Why there is no `Ancestor`."""

    GONE = auto()
    UNKNOWN = auto()


FindOwner = Callable[[str, Owner], Ancestor | MissingOwner]
"""Looks up an owner of an object in a namespace."""


def has_finished(outline: Outline) -> bool:
    """Return whether an object has finished. Argo can set the final phase while it still waits for Pods."""
    is_completing = outline.labels.get("workflows.argoproj.io/completed") == "false"
    return bool(outline.ending) and not is_completing


# Each row's `goes` is one of these. It returns None if the object has served its purpose, else the reason.


def _always(_at: Location, _outline: Outline, _find: FindOwner) -> Reason | None:
    return None


def _when_finished(_at: Location, outline: Outline, _find: FindOwner) -> Reason | None:
    return None if outline.ending else Reason.NOT_FINISHED


def _when_archived(_at: Location, outline: Outline, _find: FindOwner) -> Reason | None:
    labels = outline.labels
    if not has_finished(outline):
        return Reason.NOT_FINISHED
    if labels.get("workflows.argoproj.io/workflow-archiving-status") == "Pending":
        return Reason.NOT_ARCHIVED
    # Kubeflow Pipelines has an archive of its own.
    if "pipeline/runid" in labels and "pipeline/persistedFinalState" not in labels:
        return Reason.NOT_ARCHIVED
    return None


def _when_helm_has_superseded(at: Location, outline: Outline, _find: FindOwner) -> Reason | None:
    if not is_helm_revision(at) or outline.labels.get("owner") != "helm":
        return Reason.NOT_LISTED
    return None if outline.labels.get("status") == "superseded" else Reason.NOT_SUPERSEDED


def _when_renewed(at: Location, outline: Outline, find: FindOwner) -> Reason | None:
    """Let a CertificateRequest go if its Certificate has a later revision.

    A finished one also goes if that Certificate was its only owner, and is gone. The garbage collector would
    delete it too, but that stops when etcd is full.
    """
    owner = outline.controller
    if owner and (owner.group, owner.kind) == CERTIFICATE:
        certificate = find(at.namespace, owner)
        if certificate is MissingOwner.GONE and len(outline.owners) == 1:
            return _when_finished(at, outline, find)
        # These revisions are cert-manager's count of issuances, not etcd's. 0 means that it is not known.
        if isinstance(certificate, Ancestor) and 0 < outline.revision < certificate.revision:
            return None
    return Reason.NOT_SUPERSEDED


def _when_of_kyverno(_at: Location, outline: Outline, _find: FindOwner) -> Reason | None:
    """Let only Kyverno's reports go. Other tools write these kinds too, and some cannot write them again."""
    is_kyvernos = outline.labels.get("app.kubernetes.io/managed-by") == "kyverno"
    return None if is_kyvernos else Reason.NOT_LISTED


@dataclass(frozen=True, slots=True, kw_only=True)
class DisposableKinds:
    """Kinds whose objects can be disposable, separated by spaces. `goes` says when one has served its purpose.

    `why` says why the deletion sets nothing off, and `source` where that was read.
    """

    group: str
    kinds: str
    why: str
    source: str
    goes: Callable[[Location, Outline, FindOwner], Reason | None]
    runs: bool
    """Whether creating such an object starts work. If not, the third rule is not checked."""
    is_made_anew: bool = False
    """Whether their controller writes such objects again after a deletion."""
    finalizers: tuple[str, ...] = ()
    """The finalizers that are harmless. They only run if the API server deletes the object."""
    parts: tuple[Resource, ...] = ()
    """The resources that may be deleted with it as its dependents, although they have no row."""


_TASK_RESULTS: Final = ("argoproj.io", "workflowtaskresults")

TABLE: Final = (
    DisposableKinds(
        group="",
        kinds="Event",
        goes=_always,
        runs=False,
        why="Kubernetes lets each expire after an hour.",
        source="kubernetes v1.37.3, pkg/registry/core/event/storage/storage.go",
    ),
    DisposableKinds(
        group="",
        kinds="Pod",
        goes=_when_finished,
        runs=True,
        # Cilium collects the endpoints of finished Pods. Before Argo 3.5.2, a Pod owns its task result.
        parts=(("cilium.io", "ciliumendpoints"), _TASK_RESULTS),
        why="Kubernetes itself deletes finished Pods once there are 12,500.",
        source="kubernetes v1.37.3, pkg/controller/podgc/gc_controller.go",
    ),
    DisposableKinds(
        group="batch",
        kinds="Job",
        goes=_when_finished,
        runs=True,
        why="Kubernetes itself deletes a finished Job after its ttlSecondsAfterFinished.",
        source="kubernetes v1.37.3, pkg/controller/ttlafterfinished",
    ),
    DisposableKinds(
        group="argoproj.io",
        kinds="Workflow",
        goes=_when_archived,
        runs=True,
        parts=(
            _TASK_RESULTS,
            ("argoproj.io", "workflowtasksets"),
            ("argoproj.io", "workflowartifactgctasks"),
        ),
        why="Argo's own ttlStrategy deletes them. Its finalizer would delete their artifacts.",
        source="argo-workflows f016ad89, IsDone in workflow/common/util.go",
    ),
    DisposableKinds(
        group="tekton.dev",
        kinds="PipelineRun TaskRun CustomRun",
        goes=_when_finished,
        runs=True,
        finalizers=(
            "chains.tekton.dev",
            "chains.tekton.dev/pipelinerun",
            "chains.tekton.dev/taskrun",
            "results.tekton.dev/customrun",
            "results.tekton.dev/pipelinerun",
            "results.tekton.dev/taskrun",
        ),
        parts=(("resolution.tekton.dev", "resolutionrequests"),),
        why="Tekton does nothing at their deletion. Chains only signs a run first, and Results stores it.",
        source="pkg/reconciler in tektoncd/pipeline 3ee1745a and chains e44b60fe; results b2abcb69",
    ),
    DisposableKinds(
        group="",
        kinds="Secret",
        goes=_when_helm_has_superseded,
        runs=False,
        why="Helm needs a superseded revision only for a rollback, once a later one is deployed.",
        source="helm v4.2.4, pkg/action/upgrade.go and rollback.go",
    ),
    DisposableKinds(
        group="cert-manager.io",
        kinds="CertificateRequest",
        goes=_when_renewed,
        runs=False,
        parts=(("acme.cert-manager.io", "orders"),),
        why="cert-manager reads no request below its Certificate's status.revision, and a new Certificate "
        "reads none of a deleted one.",
        source="cert-manager v1.21.1, internal/controller/certificates/policies/gatherer.go",
    ),
    DisposableKinds(
        group="kyverno.io",
        kinds="AdmissionReport ClusterAdmissionReport BackgroundScanReport ClusterBackgroundScanReport",
        goes=_always,
        runs=False,
        is_made_anew=True,
        why="They only feed the policy reports. Kyverno's chart deletes admission reports that pile up.",
        source="kyverno v1.12.5, charts/kyverno/templates/cleanup",
    ),
    DisposableKinds(
        group="reports.kyverno.io",
        kinds="EphemeralReport ClusterEphemeralReport",
        goes=_always,
        runs=False,
        is_made_anew=True,
        why="Kyverno merges each into a policy report, and deletes it.",
        source="kyverno v1.19.0, pkg/controllers/report/aggregate/controller.go",
    ),
    DisposableKinds(
        group="wgpolicyk8s.io",
        kinds="PolicyReport ClusterPolicyReport",
        goes=_when_of_kyverno,
        runs=False,
        is_made_anew=True,
        why="Kyverno writes each result again at its next scan, or when it next admits that object.",
        source="kyverno v1.19.0, pkg/controllers/report/background/controller.go",
    ),
    DisposableKinds(
        group="openreports.io",
        kinds="Report ClusterReport",
        goes=_when_of_kyverno,
        runs=False,
        is_made_anew=True,
        why="Kyverno can write its policy reports as these.",
        source="kyverno v1.19.0, pkg/utils/report/new.go",
    ),
    DisposableKinds(
        group="aquasecurity.github.io",
        # A ClusterComplianceReport is configuration.
        kinds="VulnerabilityReport ClusterVulnerabilityReport SbomReport ClusterSbomReport "
        "ConfigAuditReport ClusterConfigAuditReport RbacAssessmentReport ClusterRbacAssessmentReport "
        "InfraAssessmentReport ClusterInfraAssessmentReport ExposedSecretReport",
        goes=_always,
        runs=False,
        is_made_anew=True,
        why="Trivy's operator deletes reports itself to have them made anew.",
        source="trivy-operator v0.32.0, pkg/operator/ttl_report.go",
    ),
)

SCHEDULES: Final = {
    ("batch", "CronJob"): "kubernetes v1.37.3, pkg/controller/cronjob/utils.go",
    ("apps", "ReplicaSet"): "kubernetes v1.37.3, pkg/controller/controller_utils.go",
    ("argoproj.io", "CronWorkflow"): "argo-workflows f016ad89, workflow/cron/operator.go",
    ("keda.sh", "ScaledJob"): "keda 8b4f083c, pkg/scaling/executor/scale_jobs.go",
    ("kubeflow.org", "ScheduledWorkflow"): "kubeflow/pipelines 02765c11, scheduled_workflow.go",
}
"""Controllers that never create a finished object again, each with the source in which that was read.

They go by the clock, or count only what still runs.
"""

# The built-in kinds that create Pods or Jobs. With any other built-in owner, a client has created the object.
_CONTROLLERS: Final = frozenset(
    ("CronJob", "DaemonSet", "Job", "ReplicaSet", "ReplicationController", "StatefulSet")
)
OFTEN_ENCRYPTED: Final = frozenset({("", "secrets"), ("", "configmaps")})
"""Unreadable objects of these resources are not taken for possible dependents.

Otherwise nothing would be disposable in a cluster that encrypts them.
"""

_HELM_REVISION: Final = HELM_KEY.decode()
_BY_KIND: Final = {(row.group, kind): row for row in TABLE for kind in row.kinds.split()}
KINDS: Final[Mapping[Resource, str]] = {
    (group, f"{kind.lower()}s"): kind for group, kind in _BY_KIND
}
ROWS: Final[Mapping[Resource, DisposableKinds]] = {
    resource: _BY_KIND[resource[0], kind] for resource, kind in KINDS.items()
}


def why_it_stays(
    at: Location, outline: Outline | None, find: FindOwner, *, creator: str, in_etcd: bool
) -> Objection | None:
    """Return the objection to deleting an object, or None. Its dependents are not checked here.

    `creator` is the client that `--creator` names, or "". With `in_etcd`, the object would be deleted past the
    API server, so that no finalizer would run.
    """
    row = ROWS.get((at.group, at.resource))
    if row is None:
        return Objection(Reason.NOT_LISTED)
    if outline is None:
        return Objection(Reason.UNREADABLE)
    if reason := row.goes(at, outline, find):
        return Objection(reason)
    for finalizer in outline.finalizers:
        if in_etcd or finalizer not in row.finalizers:
            return Objection(Reason.FINALIZER, finalizer)
    if not row.runs:
        return None
    if outline.declared_by:
        return Objection(Reason.DECLARED, outline.declared_by)
    return _by_owners(at, outline, find) or _by_creator(outline, creator)


def _by_owners(at: Location, outline: Outline, find: FindOwner) -> Objection | None:
    """Return an objection if an owner at any level cannot be read, or is a custom resource that may still act.

    Every owner counts, because k3s marks none as a controller.
    """
    owners = list(outline.owners)
    for owner in owners:
        if (owner.group, owner.kind) in SCHEDULES:
            continue
        ancestor = find(at.namespace, owner)
        if ancestor is MissingOwner.GONE:
            continue
        if ancestor is MissingOwner.UNKNOWN:
            return Objection(Reason.OWNER_UNREADABLE, owner.kind)
        # A custom controller may create the object again, unless that owner is a workflow run that has
        # finished.
        if owner.is_custom and not (_is_run(owner) and ancestor.has_finished):
            return Objection(Reason.CONTROLLED, owner.kind)
        # The loop goes on through the owners' owners.
        owners += (each for each in ancestor.owners if each not in owners)
    return None


def _by_creator(outline: Outline, creator: str) -> Objection | None:
    """Return an objection if the object has no controller, unless `--creator` names its creator.

    Only that client knows whether it would create the object again.
    """
    for owner in outline.owners:
        if owner.is_controller and (owner.kind in _CONTROLLERS or owner.is_custom):
            return None
    if not outline.creator:
        return Objection(Reason.UNKNOWN_CREATOR)
    if outline.creator != creator:
        return Objection(Reason.OTHER_CREATOR, outline.creator)
    return None


def may_go_with_its_owner(at: Location, outline: Outline, *, creator: str) -> bool:
    """Return whether it is safe that the garbage collector deletes this dependent.

    It does so only once all owners are gone, so they are treated as gone here.
    """
    # Whether its release still needs it depends on other revisions.
    if is_helm_revision(at):
        return False
    rows = (_BY_KIND.get((owner.group, owner.kind)) for owner in outline.owners)
    # It is a mere part of each of its owners, as a task result is of a Workflow.
    if all(row and (at.group, at.resource) in row.parts for row in rows):
        return not outline.finalizers
    return not why_it_stays(
        at, outline, lambda *_: MissingOwner.GONE, creator=creator, in_etcd=False
    )


def why_its_dependents_keep_it(
    needed: Collection[Resource], unreadable: Collection[Resource]
) -> Objection | None:
    """Return the objection to deleting an object because of its dependents, or None.

    `needed` are the resources of its dependents, at any depth, that must stay. `unreadable` are the resources
    of the objects in its namespace that could not be read, and so may be dependents.
    """
    if needed:
        return Objection(Reason.OWNS, resource_display_name(*min(needed)))
    if possible := set(unreadable) - OFTEN_ENCRYPTED:
        return Objection(Reason.MAY_OWN, resource_display_name(*min(possible)))
    return None


def who_may_create_it_again(at: Location, outline: Outline) -> str:
    """Return the tool or controller that may create a deleted object again, in words; else "".

    It answers for objects of any kind, also those without a row.
    """
    if is_helm_revision(at):
        return ""
    owner = outline.controller
    if outline.declared_by or owner is None:
        return outline.declared_by
    # An unknown custom controller may replace even a finished object. Any other replaces only an unfinished
    # one.
    if owner.is_custom and not _is_run(owner) and (owner.group, owner.kind) not in SCHEDULES:
        return f"their {owner.kind}"
    return f"their {owner.kind}" if owner.is_controller and not outline.ending else ""


def is_helm_revision(at: Location) -> bool:
    """Whether Helm keeps a revision of a release under this name."""
    return at.name.startswith(_HELM_REVISION)


def _is_run(owner: Owner) -> bool:
    """Return whether an owner is of a kind whose creation starts work, such as a Job or a Workflow."""
    row = _BY_KIND.get((owner.group, owner.kind))
    return row is not None and row.runs
