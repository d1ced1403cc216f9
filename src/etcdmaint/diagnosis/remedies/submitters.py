"""Words the step that stops a flood of Argo's or Tekton's workflow runs, for `writers.py`. Pure.

The controller writes these objects, but only runs what others submit. So the step names the *submitter*: the
client, or the object such as a CronWorkflow, that creates the runs. If a few single runs cause the writes, it
names those *runaways* instead. A *group* is an `ObjectGroup`: objects of one resource.

A submitter that is an object has a `kind`, and a `name` if that is known. A client has a field `manager`, or a
`user` from a label. It `is_behind_server` if Argo's server has recorded itself instead of its client.
"""

from __future__ import annotations

from etcdmaint.diagnosis.analysis.groups import namespace_of, plural_of, resource_of
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.purge.candidates.submitters import (
    ARGO,
    TEKTON,
    WorkflowRuns,
    is_workflow_run,
    runs_by_names,
)
from etcdmaint.quantities import format_list

_PRUNING_ADVICE = {
    ARGO: "Have finished Workflows and their Pods deleted sooner: set spec.ttlStrategy and spec.podGC in new "
    "Workflows, or in the workflowDefaults of Argo's controller.",
    TEKTON: "Have finished runs and their Pods deleted: turn on Tekton's pruner, and give it a short "
    "ttlSecondsAfterFinished or a low historyLimit.",
}


def workflow_runs_of(group: ObjectGroup) -> WorkflowRuns | None:
    """Return the runs that the group's objects are, or belong to; None unless of Argo or Tekton."""
    return group.workflow_runs or runs_by_names(resource_of(group), group.writer)


def runaways_of(group: ObjectGroup) -> list[str]:
    """Return the few runs that are themselves the cause, as KIND/NAME."""
    return group.workflow_runs.runaway_runs if group.workflow_runs else []


def runs_to_blame_on_submitter(group: ObjectGroup) -> WorkflowRuns | None:
    """Return `workflow_runs_of`, or None if a few runs are the cause.

    To stop their submitter would not end that.
    """
    kin = group.subgroup
    # `subgroup` is the subgroup with most of the bytes. If one run owns that, this run is the cause.
    has_one_owner = kin and is_workflow_run(kin.owner_api_group, kin.owner.partition("/")[0])
    return (
        None
        if has_one_owner or group.objects == 1 or runaways_of(group)
        else workflow_runs_of(group)
    )


def are_runs_added(facts: DiagnosisFacts, group: ObjectGroup) -> bool:
    """Whether new runs arrive. A controller writes each several times, so their flood is mostly history too."""
    # The group is among those that write the most now, and lasting new keys are added.
    grows = (
        group in facts.most_written_groups
        and facts.growth_rates
        and facts.growth_rates.live_bytes_per_second > 0
    )
    return bool(grows and runs_to_blame_on_submitter(group))


def may_runs_be_added(facts: DiagnosisFacts) -> bool:
    """Whether most live data is of runs, and such runs are written now.

    A client that submits one a second leaves too few in a short watch to show that they grow.
    """
    group = facts.largest_groups[0] if facts.largest_groups else None
    if (
        group is None
        or group.percent <= 50
        or (stored := runs_to_blame_on_submitter(group)) is None
    ):
        return False
    written_groups = (
        each
        for each in facts.most_written_groups
        if namespace_of(group) in ("", namespace_of(each))
    )
    return any(
        runs and runs.engine is stored.engine for runs in map(workflow_runs_of, written_groups)
    )


def pruning_advice(group: ObjectGroup) -> str:
    """Advise the setting that deletes these objects once they have finished; "" unless they are of runs."""
    runs = workflow_runs_of(group)
    return _PRUNING_ADVICE[runs.engine] if runs and plural_of(group) != "events" else ""


def describe_submitting_client(group: ObjectGroup) -> str:
    """Describe the client that submits the runs; "" if an object does, or if that is not known."""
    runs = runs_to_blame_on_submitter(group)
    if runs is None or (submitter := runs.submitter).kind or submitter.is_via_argo_server:
        return ""
    client = f"the client that creates {describe_runs(group, runs)}"
    if submitter.user:
        return f"{client} with the label {submitter.user}"
    return submitter.manager and f"{client} as {submitter.manager}"


def describe_last_writer(group: ObjectGroup) -> str:
    """Return a blank and a sentence on a third client that wrote the objects last, or "".

    The sentence is conditional, because that client may only add a label.
    """
    runs = group.workflow_runs
    writer = group.writer
    # Without managed fields, the writer is an owner, as KIND/NAME.
    if runs is None or "/" in writer or writer in ("", runs.submitter.manager):
        return ""
    if runs.engine.has_part_in_runs(writer) or writer.startswith("kube-"):
        return ""
    return f" If {writer}, which wrote them last, makes them large, stop that instead."


def is_submitter_unknown(group: ObjectGroup) -> bool:
    """Whether these are runs whose submitter a person has to find."""
    runs = runs_to_blame_on_submitter(group)
    return bool(runs and not (runs.submitter.name or describe_submitting_client(group)))


def is_submitted_through_argo_server(group: ObjectGroup) -> bool:
    """Whether these are runs for which Argo's server has recorded only itself."""
    runs = runs_to_blame_on_submitter(group)
    return bool(runs and runs.submitter.is_via_argo_server)


def describe_runs(group: ObjectGroup, runs: WorkflowRuns) -> str:
    """Name the runs, such as `workflows in namespace etl`."""
    plural = runs.submitter.resource.partition(".")[0] or f"{runs.engine.name}'s runs"
    return f"{plural} in namespace {name}" if (name := namespace_of(group)) else plural


def describe_whom_to_stop(
    group: ObjectGroup, runs: WorkflowRuns, otherwise: str, *, is_history: bool
) -> str:
    """Say whom to stop. `otherwise` ends the first sentence, such as "or etcd fills up."

    If the runs only leave old revisions (`is_history`), it suffices to slow the submitter down.
    """
    submitter = runs.submitter
    objects = describe_runs(group, runs)
    verb = "Slow down" if is_history else "Stop"
    if submitter.name:
        text = f"{verb} {submitter.kind}/{submitter.name}, which creates {objects}, {otherwise}"
        if submitter.kind == "CronWorkflow":
            text += " To pause it, set its spec.suspend."
    elif submitter.kind:
        which = f"which {submitter.kind} objects create {objects}"
        text = f"Find out {which}, and {verb.lower()} those, {otherwise}"
    elif client := describe_submitting_client(group):
        text = f"{verb} {client}, {otherwise}"
    elif submitter.is_via_argo_server:
        who = f"who submits {objects} through Argo's server"
        text = f"Find out {who}, and {verb.lower()} that client, {otherwise}"
    else:
        text = (
            f"Find out in the audit log who creates {objects}, and {verb.lower()} that client, "
            f"{otherwise}"
        )
    return f"{text}{describe_last_writer(group)} {_leave_controller_running(runs)}"


def describe_runaways_to_stop(
    group: ObjectGroup, runs: WorkflowRuns, otherwise: str, *, is_history: bool
) -> str:
    """Name the few runs that are the cause."""
    names = format_list(runs.runaway_runs)
    if namespace := namespace_of(group):
        names += f" in namespace {namespace}"
    plural = plural_of(group).partition(".")[0]
    # The written objects are the runs themselves, and not what they create.
    if plural_of(group) == runs.submitter.resource:
        text = f"Stop {names}, {otherwise}"
    elif is_history:
        text = f"Mend or stop {names}, whose {plural} keep changing, {otherwise}"
    else:
        text = f"Stop {names} from creating more {plural}, {otherwise}"
    return f"{text}{describe_last_writer(group)} {_leave_controller_running(runs)}"


def _leave_controller_running(runs: WorkflowRuns) -> str:
    if runs.submitter.is_via_argo_server:
        return "Leave Argo's controller and server running: they only run what others submit."
    return f"Leave {runs.engine.name}'s controller running: it only runs what others submit."
