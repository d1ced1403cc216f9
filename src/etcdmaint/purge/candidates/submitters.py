"""Finds out who submits the workflow runs of Argo or Tekton that fill etcd. Does no I/O.

The engine's controller writes each run last, and creates its Pods, so it looks like the cause. But it only runs
what a schedule, a trigger or a client has submitted, so `diagnose` names that submitter instead. This chooses
only the advice: a label can be copied, so it never decides what a purge takes.

`runs_behind` draws a sample of objects. `WorkflowRuns.with_owners` follows each one step towards its topmost
run, such as from a TaskRun to its PipelineRun. `_submitter_of` reads the submitter from that run's metadata
(`DeletionMetadata`, which a purge reads too). `WorkflowRuns` then says on what most of the sample agree.

Sources: workflow/common/convert.go, workflow/cron, workflow/creator and workflow/util in argo-workflows
f016ad89; pkg/resources/create.go in tektoncd/triggers 08890297; the triggers of Argo Events.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import Final, NamedTuple

from etcdmaint.compression.resources import Location, resource_display_name
from etcdmaint.objects.finished import PODS
from etcdmaint.objects.labels import is_label_value
from etcdmaint.purge.candidates.kin import SampledObject
from etcdmaint.purge.outline import DeletionMetadata, OwnerReference
from etcdmaint.purge.safety.deletable import EVENTS
from etcdmaint.purge.safety.disposable import (
    KIND_BY_RESOURCE,
    RULE_BY_RESOURCE,
    SCHEDULING_CONTROLLERS,
    Resource,
)
from etcdmaint.storage.attribution import escaped

MAX_OWNER_DEPTH: Final = 3
"""How many owners are read above an object: a TaskRun, its PipelineRun, and one that has started that."""
# The sample is small, because each of its objects may cost a read of a large owner.
_SAMPLE_SIZE: Final = 31
# An unfinished run that is drawn so often is itself the cause, a runaway. A sample of 31 has at most six.
_MIN_RUNAWAY_DRAWS: Final = 5
# It must also have so many objects or writes. A short watch sees few runs of any flood, but each only rarely.
_MIN_RUNAWAY_OBJECTS: Final = 8


class WorkflowEngine(NamedTuple):
    """A project that runs workflows, and the field managers of its programs. The controller is the first."""

    name: str
    managers: tuple[str, ...]

    def has_part_in_runs(self, writer: str) -> bool:
        """Return whether a writer is one of the engine's programs, or the agent of a node."""
        return writer in (*self.managers, *_NODE_AGENTS)


ARGO: Final = WorkflowEngine("Argo", ("workflow-controller", "argoexec"))
TEKTON: Final = WorkflowEngine("Tekton", ("controller", "resolvers", "watcher"))
_ENGINES: Final = {"argoproj.io": ARGO, "tekton.dev": TEKTON}
# The resources of workflow runs, by API group and kind.
_RUN_RESOURCES: Final = {
    (resource[0], KIND_BY_RESOURCE[resource]): resource
    for resource, row in RULE_BY_RESOURCE.items()
    if row.creation_starts_work and row.group in _ENGINES
}
_NODE_AGENTS: Final = ("kubelet", "k3s")
# The label that each kind of trigger puts on the runs that it creates.
_TRIGGER_KIND_BY_LABEL: Final = {
    "events.argoproj.io/sensor": "Sensor",
    "workflows.argoproj.io/workflow-event-binding": "WorkflowEventBinding",
    "triggers.tekton.dev/eventlistener": "EventListener",
}
_USER_LABELS: Final = (
    "workflows.argoproj.io/creator-preferred-username",
    "workflows.argoproj.io/creator",
)
# The accounts of Argo's server in its manifests and in its chart. With --auth-mode=server, it records itself.
_ARGO_SERVER_ACCOUNTS: Final = ("argo-server", "argo-workflows-server")
_RESUBMITTED_LABEL: Final = "workflows.argoproj.io/resubmitted-from-workflow"


class Submitter(NamedTuple):
    """Who creates runs of a `resource`. What is not known is empty.

    It is an object of a `kind` with a `name`, such as a CronWorkflow, or else a client, for which Argo may
    have recorded a `user`, as LABEL=VALUE. `manager` is the field manager with which a new run arrives.
    """

    resource: str = ""
    kind: str = ""
    name: str = ""
    user: str = ""
    manager: str = ""
    run: str = ""
    """The one run that this was read from, as KIND/NAME; "" if it has finished."""

    @property
    def is_via_argo_server(self) -> bool:
        """Whether Argo's server has recorded itself instead of its client."""
        return self.user.endswith(_ARGO_SERVER_ACCOUNTS)


@dataclass(frozen=True, slots=True)
class WorkflowRuns:
    """A sample of the workflow runs behind a group of objects. Each entry represents an equal share of bytes.

    `drawn_from_count` counts the objects or writes from which the sample was drawn.

    An entry is the run's `Submitter`, or the `Location` of a run that has yet to be read from etcd. This class
    reads nothing, so its caller repeats the following up to MAX_OWNER_DEPTH times, once for each level of
    owners:

        metadata_by_location = ...  # Read `runs.unread_runs` from etcd.
        runs = runs.with_owners(metadata_by_location)
    """

    engine: WorkflowEngine
    sample: tuple[Submitter | Location, ...] = ()
    drawn_from_count: int = 0

    @property
    def unread_runs(self) -> set[Location]:
        """The runs that `with_owners` needs."""
        return {each for each in self.sample if isinstance(each, Location)}

    def with_owners(self, owners: Mapping[Location, DeletionMetadata | None]) -> WorkflowRuns:
        """Replace each unread run by its submitter, or by the run that owns it.

        For a run that is missing from `owners`, or cannot be read, the submitter is unknown.
        """
        sample = (
            _submitter_or_owner(each, owners.get(each)) if isinstance(each, Location) else each
            for each in self.sample
        )
        return replace(self, sample=tuple(sample))

    @property
    def runaway_runs(self) -> list[str]:
        """The few unfinished runs that together have over half of the sample, or an empty list."""
        counts = Counter(each.run for each in self.sample if isinstance(each, Submitter))
        large = [
            run
            for run, number in counts.items()
            if run
            and number >= _MIN_RUNAWAY_DRAWS
            # For example, 5 of 31 draws from 62 objects stand for 10 objects, which is at least 8.
            and number * self.drawn_from_count >= _MIN_RUNAWAY_OBJECTS * _SAMPLE_SIZE
        ]
        return sorted(large) if 2 * sum(counts[run] for run in large) > _SAMPLE_SIZE else []

    @property
    def submitter(self) -> Submitter:
        """A submitter with each field on which over half of the sample agree."""
        submitters = [each for each in self.sample if isinstance(each, Submitter)]

        def majority(names: Iterable[str]) -> str:
            counts = Counter(names).items()
            return next((name for name, number in counts if 2 * number > len(self.sample)), "")

        kind = majority(each.kind for each in submitters)
        clients = [each for each in submitters if each.kind == kind]
        return Submitter(
            majority(each.resource for each in submitters),
            kind,
            majority(each.name for each in clients),
            majority(each.user for each in clients),
            majority(each.manager for each in clients),
        )


def is_workflow_run(group: str, kind: str) -> bool:
    """Whether an object of this kind is a run of Argo or Tekton."""
    return (group, kind) in _RUN_RESOURCES


def runs_behind(objects: Sequence[SampledObject]) -> WorkflowRuns | None:
    """Sample the runs that these objects are, or belong to.

    Return None unless the runs of one engine have over half of the weight.
    """
    running_weights = list(accumulate(each.weight for each in objects))
    if not running_weights or not running_weights[-1]:
        return None
    # Draw at even steps of the weight, so that a large object is drawn more often.
    offsets = (
        (number + 0.5) * running_weights[-1] / _SAMPLE_SIZE for number in range(_SAMPLE_SIZE)
    )
    sample = [objects[bisect_right(running_weights, offset)] for offset in offsets]
    engine, number = Counter(map(_engine_of, sample)).most_common(1)[0]
    if engine is None or 2 * number <= _SAMPLE_SIZE:
        return None
    behind = (
        _submitter_or_owner(each.location, each.deletion_metadata)
        if _engine_of(each) is engine
        else Submitter()
        for each in sample
    )
    return WorkflowRuns(engine, tuple(behind), len(objects))


def runs_written_by(objects: Sequence[SampledObject], writer: str) -> WorkflowRuns | None:
    """Sample the runs behind these writes, as `runs_behind` does.

    Return None if the `writer` is another client that keeps changing runs, since it is then the cause itself. A
    client that creates many runs counts as their submitter.
    """
    runs = runs_behind(objects)
    if runs is None or runs.engine.has_part_in_runs(writer):
        return runs
    # A client that writes to only one run, or mostly to a few, is changing runs rather than submitting them.
    writes_many_runs = len({each.location for each in objects}) > 1 and not runs.runaway_runs
    has_created_a_run = any(
        each.deletion_metadata.certain_creator == writer
        for each in objects
        if each.deletion_metadata
    )
    return runs if writes_many_runs and has_created_a_run else None


def runs_by_names(resource: Resource, writer: str) -> WorkflowRuns | None:
    """Guess the engine from the names of a resource and its writer, where there is no sample.

    Only Argo is recognized behind Pods and Events: Tekton's controller has a name that many programs have.
    """
    if resource in (PODS, EVENTS):
        return WorkflowRuns(ARGO) if writer == ARGO.managers[0] else None
    engine = _ENGINES[resource[0]] if resource in _RUN_RESOURCES.values() else None
    if engine is None or writer not in engine.managers:
        return None
    return WorkflowRuns(engine, (Submitter(resource_display_name(*resource)),))


def _engine_of(each: SampledObject) -> WorkflowEngine | None:
    """Return the engine of an object that is a run, or whose controller is one."""
    if (each.location.group, each.location.resource) in _RUN_RESOURCES.values():
        return _ENGINES[each.location.group]
    run = _run_above(each.location, each.deletion_metadata) if each.deletion_metadata else None
    return _ENGINES[run.group] if run else None


def _run_above(location: Location, deletion_metadata: DeletionMetadata) -> Location | None:
    """Return the run that controls an object, or None."""
    owner = deletion_metadata.controller
    if owner and (resource := _RUN_RESOURCES.get((owner.group, owner.kind))):
        return Location(*resource, location.namespace, owner.name)
    return None


def _submitter_or_owner(
    location: Location, deletion_metadata: DeletionMetadata | None
) -> Submitter | Location:
    """Return the run that controls this object, which has to be read next, or else the object's submitter."""
    if deletion_metadata is None:
        return Submitter()
    return _run_above(location, deletion_metadata) or _submitter_of(location, deletion_metadata)


def _submitter_of(location: Location, run: DeletionMetadata) -> Submitter:
    """Return who has submitted a run. The first sign that applies wins: its owner, a trigger, or a client."""
    engine_controller = _ENGINES[location.group].managers[0]
    run_kind = KIND_BY_RESOURCE[location.group, location.resource]
    # A creator with the controller's name cannot be distinguished from the controller's own work.
    creating_client = "" if run.certain_creator == engine_controller else run.certain_creator
    submitter = Submitter(
        resource=resource_display_name(location.group, location.resource),
        manager=creating_client,
        run="" if run.final_state else f"{run_kind}/{escaped(location.name)}",
    )
    labels = {
        label: value for label, value in run.labels.items() if is_label_value(value) and value
    }
    user = next((f"{label}={labels[label]}" for label in _USER_LABELS if label in labels), "")

    # `argo resubmit` copies the owners and the labels of the first run, so neither shows this one's submitter.
    if _RESUBMITTED_LABEL in labels:
        return submitter._replace(user=user)
    owner = run.controller
    if (
        owner
        and owner.kind == "CronWorkflow"
        and not creating_client
        and _is_scheduled(location.name, owner.name)
    ):
        return submitter._replace(kind=owner.kind, name=owner.name, manager=engine_controller)
    if owner and owner.kind != "CronWorkflow" and _creates_runs(owner):
        return submitter._replace(kind=owner.kind, name=owner.name)
    for label, kind in _TRIGGER_KIND_BY_LABEL.items():
        if label in labels:
            return submitter._replace(kind=kind, name=labels[label])
    return submitter._replace(user=user)


def _creates_runs(owner: OwnerReference) -> bool:
    """Whether a run's owner is a custom resource that controls it, or that is known to create by a schedule."""
    is_schedule = (owner.group, owner.kind) in SCHEDULING_CONTROLLERS
    return owner.is_custom and (owner.is_controller or is_schedule)


def _is_scheduled(name: str, schedule: str) -> bool:
    """Whether a Workflow is named as Argo's controller does it: after its CronWorkflow and the Unix time.

    `argo submit --from cronwf/NAME` and `argo cron backfill` give it the same owner, label and scheduled-time.
    """
    return bool(re.fullmatch(rf"{re.escape(schedule)}-[0-9]{{10}}", name))
