"""Names the writers that fill etcd, and words the steps that stop them. Pure.

A *writer* is the name under which a client wrote, usually its field manager. A *group* is an `ObjectGroup`: one
writer's objects of one resource. `evidence` is a tuple of groups, the largest first.

Some writers have to keep running, such as the kubelet or a workflow controller. For those, the step names the
workload that makes them write. The modules of `planning/` decide when to stop a writer.

A *rescue* compacts and defragments a full etcd, and disarms its alarm NOSPACE, so the writer can write again.
*Quota protection* is etcdmaint's service that compacts early, and rescues by itself.

A sample of its objects can add these to a group:

- `subgroup`: the *subgroup* with most of its bytes. Its objects share an `owner`, a name `name_prefix`, or the
  `finished_phases` in which they have finished, such as Failed. `subgroup.of("pods")` describes them in words.
- `workflow_runs`: the workflow runs of Argo or Tekton that the objects are or belong to. If a few
  single runs cause the writes, they are *runaways*. Otherwise (`runs_to_blame_on_submitter`) the cause is their
  *submitter*, which creates them.
- `other_writers`: those that often wrote in the same second, so that the writes may be theirs.

A group's `writer_names` names its `writer` and its `other_writers`, joined by "or".

`facts.most_written_groups` are the groups that write the most bytes now, and `facts.most_history_groups` those
with the most old revisions (*history*). `facts.writes_are_mostly_updates` says that most of the present writes
replace values.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis.analysis import volume
from etcdmaint.diagnosis.analysis.groups import namespace_of, resource_of
from etcdmaint.diagnosis.analysis.time_left import USUAL_HISTORY_SECONDS
from etcdmaint.diagnosis.facts import (
    AdviceStep,
    DiagnosisFacts,
    Finding,
    FindingLevel,
    ObjectGroup,
    StepPurpose,
)
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.model.pace import HOUR
from etcdmaint.diagnosis.remedies import cures, submitters
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.next_fill import overload_to_warn_of, smallest_quota
from etcdmaint.health.survey import Survey
from etcdmaint.purge.candidates.kin import Subgroup
from etcdmaint.quantities import format_list, format_size, rough_duration
from etcdmaint.storage.writes.activity import DELETED

# Kubernetes does not work without the writers whose names begin so.
_NEEDED_PREFIXES = ("kube", "etcd", "apiserver-")
# Field managers, and the sources of Events in kube-controller-manager and kube-scheduler.
_KUBERNETES_AGENTS = re.compile(
    "kubelet|kube-controller-manager|(kube|default)-scheduler|k3s|horizontal-pod-autoscaler|controllermanager|"
    "cidrAllocator|resource_claim|(endpoint-slice-mirroring|garbage-collector|taint)-controller|"
    "(attachdetach|cronjob|daemonset|deployment|endpoint|endpoint-slice|job|node|persistentvolume|"
    "replicaset|replication|service|statefulset|taint-eviction)-controller"
)
# Its webhooks fail closed by default, so without it the API server can refuse other clients.
_KYVERNO = "kyverno"
_ISSUANCE = (
    ("cert-manager.io", "certificaterequests"),
    ("acme.cert-manager.io", "orders"),
    ("acme.cert-manager.io", "challenges"),
)
_SCALED = ("Deployment/", "ReplicaSet/", "StatefulSet/", "ReplicationController/")
# The names of many programs' binaries, and of Go's HTTP client.
_ANONYMOUS = ("controller", "manager", "operator", "main", "Go-http-client")
# A writer with a smaller share is not blamed.
_LEAST_PERCENT = 30
_NEARLY_ALL = 80
# Groups that together have a smaller share are not named.
_ALMOST_NOTHING = 5
_HOW_WHILE_FULL = (
    "Deleting {} RoleBinding or ClusterRoleBinding works now: save it first. Scaling it down or deleting its "
    "Pod works only after the rescue."
)


def worth_naming(evidence: tuple[ObjectGroup, ...]) -> tuple[ObjectGroup, ...]:
    """Return the groups, or none if together they have almost nothing of what was counted."""
    return evidence if sum(each.percent for each in evidence) >= _ALMOST_NOTHING else ()


def describe_main_source(
    evidence: tuple[ObjectGroup, ...], preposition: str, by: str = ", written by"
) -> str:
    """Return a blank and the first group with its writer, if that has at least 80 %; else "".

    An example is " in secrets/ci, written by helm".
    """
    if not evidence or (group := evidence[0]).percent < _NEARLY_ALL:
        return ""
    # A deletion has left these old revisions, so their writer is not to blame.
    if group.is_left_by_deletion:
        return f" {preposition} deleted {group.location}"
    text = f" {preposition} {group.location}" + (
        f"{by} {group.writer_names}" if group.writer else ""
    )
    if kin := group.subgroup:
        share = "nearly all" if kin.percent > 95 else f"{kin.percent}%"
        text += f". By a sample, {share} of that is in {kin.describe(_plural(group))}"
    return text


def describe_present_writes(facts: DiagnosisFacts) -> str:
    """Give the watched writes as the cause of growth, or say that they explain too little of it."""
    watched = format_size(round(facts.bytes_per_second))
    if facts.unexplained_bytes_per_second:
        measured = format_size(round(facts.unexplained_bytes_per_second))
        return f"not known. etcd takes {measured} a second, and the writes that were seen explain {watched}."
    return f"{watched} are written a second{describe_main_source(facts.most_written_groups, 'to', ' by')}."


def is_kubernetes_controller(evidence: ObjectGroup) -> bool:
    """Whether the writer is a part of Kubernetes that only carries out what workloads ask for."""
    return any(map(_KUBERNETES_AGENTS.fullmatch, (evidence.writer, *evidence.other_writers)))


def _has_to_run(evidence: ObjectGroup) -> bool:
    """Return whether the writer must keep running, so that the reason for its writes is stopped instead."""
    is_kyverno = _KYVERNO in (evidence.writer, *evidence.other_writers)
    works_for_an_owner = (
        _issues_certificates(evidence) or submitters.workflow_runs_of(evidence) is not None
    )
    return is_kubernetes_controller(evidence) or is_kyverno or works_for_an_owner


def _issues_certificates(evidence: ObjectGroup) -> bool:
    """Whether cert-manager writes these objects for those who ask for certificates."""
    is_owned = (
        evidence.subgroup is not None and evidence.subgroup.owner_api_group == "cert-manager.io"
    )
    return (is_owned or resource_of(evidence) in _ISSUANCE) and evidence.writer.startswith(
        "cert-manager"
    )


def stop_writer_step(
    facts: DiagnosisFacts, evidence: tuple[ObjectGroup, ...], role: StepPurpose, otherwise: str = ""
) -> AdviceStep:
    """Return the step that says whom to stop. Without `evidence`, it says how to find that client.

    `otherwise` ends its first sentence. The default is "or etcd fills up.", and under NOSPACE "… again."
    """
    otherwise = (
        otherwise or f"or etcd fills {'again' if AlarmKind.NOSPACE in facts.alarms else 'up'}."
    )
    if not worth_naming(evidence):
        text = (
            f"Find the client that writes the most bytes, and end those writes, {otherwise} "
            "A longer watch shows it:"
        )
        command = facts.command("top", "--sort=bytes")
        return AdviceStep(text, command, role=role, effect=StepEffect.STOPS_WRITER)
    group = evidence[0]
    if group.percent < _LEAST_PERCENT or group.has_many_writers:
        places = format_list(dict.fromkeys(each.location for each in evidence))
        text = (
            f"Reduce the writes to {places}, {otherwise} No single writer has most of it. "
            "`storage scan --history` shows more, but misses deleted keys."
        )
    elif not group.writer:
        # In an application's etcd, that client is the application itself.
        end = "stop that client" if facts.is_kubernetes else "end the writes that are not needed"
        text = f"Find out who writes {group.location}, and {end}, {otherwise}"
    elif _has_to_run(group):
        text = _stop_workload(facts, group, otherwise)
    # `are_helm_release_secrets`: the Secrets that Helm keeps, one for each revision of a release.
    elif _may_be_needed(group) or group.are_helm_release_secrets:
        text = f"Find out why {group.writer_names} writes so much, and end that, {otherwise}"
    elif name_stoppable_clients(evidence) in _ANONYMOUS:
        text = f"Stop the client that writes {group.location} as {group.writer_names}, {otherwise}"
    else:
        text = f"Stop {name_stoppable_clients(evidence) or group.writer_names}, {otherwise}"
    return AdviceStep(text, role=role, effect=StepEffect.STOPS_WRITER)


def _stop_workload(facts: DiagnosisFacts, group: ObjectGroup, otherwise: str) -> str:
    """Say which workload to stop or fix, for a writer that has to keep running."""
    if _KYVERNO in (group.writer, *group.other_writers):
        return (
            f"End what makes kyverno write {group.location}, {otherwise} "
            "Leave kyverno running: while its webhooks are down, other clients can be refused."
        )
    if _issues_certificates(group):
        return _mend_certificates(group, otherwise)
    kin = group.subgroup or _stored_kin(facts, group)
    plural = _plural(group)
    rewrites = group in facts.most_history_groups or (
        facts.writes_are_mostly_updates and group in facts.most_written_groups
    )
    if group.workflow_runs and group.workflow_runs.runaway_runs:
        return submitters.describe_runaways_to_stop(
            group, group.workflow_runs, otherwise, is_history=rewrites
        )
    if runs := submitters.runs_to_blame_on_submitter(group):
        is_history = rewrites and not submitters.are_runs_added(facts, group)
        return submitters.describe_whom_to_stop(group, runs, otherwise, is_history=is_history)
    leave = f"Leave {group.writer_names} running: it only acts for workloads."
    # The sample for a purge (`purge_sample`) may have shown which client creates these objects.
    creator = group.purge_sample.creator if group.purge_sample else ""
    # The Pods of a deleted Job can lose their owner, and keep Kubernetes as their creator.
    if creator and not _KUBERNETES_AGENTS.fullmatch(creator):
        return f"Stop the client that creates {group.location} as {creator}, {otherwise}"
    if not (kin and kin.owner):
        objects = f"the {kin.describe(plural)}" if kin else group.location
        if plural not in ("pods", "events"):
            return (
                f"End what makes {group.writer_names} write {objects}, "
                f"{otherwise} Leave {group.writer_names} running."
            )
        return f"Mend or slow down the workload behind {objects}, {otherwise} {leave}"
    owner = kin.owner + (f" in namespace {kin.namespace}" if kin.namespace else "")
    if rewrites and not kin.finished_phases:
        return f"Mend {owner}, whose {plural} keep changing, {otherwise} {leave}"
    text = f"Stop {owner} from creating more {plural}, {otherwise}"
    # Under NOSPACE, the step that purges the failed objects comes first, and gives this hint itself.
    if "Failed" in kin.finished_phases and AlarmKind.NOSPACE not in facts.alarms:
        text += " `kubectl describe` on one of them shows why they fail."
    if plural == "pods" and kin.owner.startswith(_SCALED):
        text += " Scaling it to 0 also ends its running Pods."
    if kin.owner.startswith("CronJob/"):
        text += " To pause it, set its spec.suspend."
    return text


def _mend_certificates(group: ObjectGroup, otherwise: str) -> str:
    """Say which certificates to keep from being issued again and again."""
    owner = group.subgroup.owner if group.subgroup else ""
    which = owner if owner.startswith("Certificate/") else "Certificates"
    if not (group.subgroup and group.subgroup.owner_api_group):
        which = "certificates"  # Other clients can ask for them too.
    where = f" in namespace {name}" if (name := namespace_of(group)) else ""
    return (
        f"Keep {which}{where} from being issued again and again, {otherwise} "
        "Leave cert-manager running: it renews all other certificates."
    )


def _stored_kin(facts: DiagnosisFacts, written: ObjectGroup) -> Subgroup | None:
    """Return the name prefix of the largest stored objects as a subgroup, if the `written` ones have it too.

    A stored subgroup with an owner gives None: only a sample of the written objects may blame an owner.
    """
    for each in facts.largest_groups[:1]:
        if (kin := each.subgroup) and kin.name_prefix and each.resource == written.resource:
            is_alike = written.name.startswith(kin.name_prefix) and kin.namespace in (
                "",
                written.namespace,
            )
            return (
                Subgroup(kin.percent, name_prefix=kin.name_prefix)
                if is_alike and not kin.owner
                else None
            )
    return None


def _plural(evidence: ObjectGroup) -> str:
    return evidence.resource.rpartition("/")[2].partition(".")[0]


def stop_before_rescue(
    facts: DiagnosisFacts, evidence: tuple[ObjectGroup, ...]
) -> Iterator[AdviceStep]:
    """Yield a step that stops the writer before the rescue, if another fill could overload a member.

    NOSPACE may then be all that keeps the raft log from filling that member. It refuses every put, but accepts
    a plain deletion, such as that of the writer's RoleBinding.
    """
    # `refill_risk` says in words how another fill of the quota would overload a member; "" if it would not.
    if not facts.refill_risk:
        return
    if text := _advice_after_rescue(facts, evidence):
        text += f" If it fills etcd once more, {facts.refill_risk}."
        yield AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.STOPS_WRITER)
        return
    if (
        evidence
        and not name_stoppable_clients(evidence)
        and submitters.is_submitted_through_argo_server(evidence[0])
    ):
        # Argo's server has recorded itself as the submitter, instead of its client. The only RoleBinding that
        # a person would find is that of the server, which all its users need.
        text = _stop_workload(facts, evidence[0], "before the rescue.")
        text += f" If that client fills etcd once more, {facts.refill_risk}."
        yield AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.STOPS_WRITER)
        return
    who = name_stoppable_clients(evidence) or f"the client that {_describe_activity(evidence)}"
    text = f"Stop {who} first. If it fills etcd once more, {facts.refill_risk}."
    if facts.is_kubernetes:
        text += f" {_HOW_WHILE_FULL.format('its')}"
    text += "".join(map(submitters.describe_last_writer, evidence[:1]))
    yield AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.STOPS_WRITER)


def _describe_activity(evidence: tuple[ObjectGroup, ...]) -> str:
    """Say what a client does whose name is not known, such as "writes secrets/ci"."""
    group = next((each for each in evidence if each.percent >= _LEAST_PERCENT), None)
    if group is None:
        return "fills etcd"
    runs = submitters.workflow_runs_of(group)
    return (
        f"creates {submitters.describe_runs(group, runs)}" if runs else f"writes {group.location}"
    )


def _advice_after_rescue(facts: DiagnosisFacts, evidence: tuple[ObjectGroup, ...]) -> str:
    """Say what to stop right after the rescue, if the writer has to keep running; else "".

    Nothing can be scaled under NOSPACE, and Kubernetes must keep its rights.
    """
    if not (evidence and _has_to_run(evidence[0])) or name_stoppable_clients(evidence):
        return ""
    if submitters.is_submitter_unknown(evidence[0]):
        return ""
    text = _stop_workload(facts, evidence[0], "as soon as the rescue has ended.")
    return f"Be ready for this: {text}"


def stop_while_full(
    facts: DiagnosisFacts, evidence: tuple[ObjectGroup, ...]
) -> Iterator[AdviceStep]:
    """Yield the step that stops a writer under NOSPACE, before the rescue lets it write again.

    That needs a named client that need not run (`name_stoppable_clients`). If a person has to search for the
    writer first, the step follows the rescue, so as not to delay that. The workload behind a writer
    that has to run is stopped right after the rescue.
    """
    if text := _advice_after_rescue(facts, evidence[:1]):
        yield AdviceStep(text, effect=StepEffect.STOPS_WRITER)
    elif not name_stoppable_clients(evidence[:1]):
        yield stop_writer_step(facts, evidence, StepPurpose.FOLLOW_UP)
    else:
        yield stop_writer_step(facts, evidence, StepPurpose.CURE)
        # For workflow runs, that step's last sentence is about their controller, so "its" would point to that.
        how = _HOW_WHILE_FULL.format(
            "the client's" if submitters.workflow_runs_of(evidence[0]) else "its"
        )
        yield from [AdviceStep(how, role=StepPurpose.NOTE)] if facts.is_kubernetes else ()


def describe_refill_risk(survey: Survey, target: Target, history: int) -> str:
    """Say which member may lack the disk or memory for another fill of the quota, as `rescue` does; else "".

    `history` is the bytes of the old revisions. Their mean stands for a raft entry.
    """
    observation = replace(survey.observation, metrics=survey.latest_scrape.members)
    quota = smallest_quota(survey.quota(each.id) for each in observation.members)
    head = max((status.header.revision for _, _, status in survey.answers()), default=0)
    kept = head - (survey.compacted_revision or 0)
    entry = history / kept if history and kept > 0 else None
    overload = overload_to_warn_of(target, observation, quota, entry)
    return f"{overload.member} {overload.why}" if overload else ""


def name_stoppable_clients(evidence: tuple[ObjectGroup, ...]) -> str:
    """List in words the clients that can simply be stopped; "" if there is none.

    They are the writers of at least 30 % that need not run, and the submitters of such a share of workflow
    runs.
    """
    shares = [each for each in evidence if each.percent >= _LEAST_PERCENT]
    large = [
        each
        for each in shares
        if each.writer and not (_may_be_needed(each) or each.writer.startswith(DELETED))
    ]
    names = [name for each in large for name in (each.writer, *each.other_writers)]
    clients = [submitters.describe_submitting_client(each) for each in shares]
    who = [large[0].writer_names] if len(large) == 1 else names
    return format_list(dict.fromkeys(filter(None, (*who, *clients))))


def can_be_stopped(evidence: tuple[ObjectGroup, ...]) -> bool:
    """Whether a step can name what to stop: a client, a few runs, or the object that submits runs."""
    runs = (
        each.workflow_runs
        for each in evidence
        if each.workflow_runs and each.percent >= _LEAST_PERCENT
    )
    return bool(name_stoppable_clients(evidence)) or any(
        each.runaway_runs or each.submitter.name for each in runs
    )


def are_deletions(evidence: tuple[ObjectGroup, ...]) -> bool:
    """Whether nearly all that is written are deletions.

    That is false where new keys replace the deleted ones, as in a queue: the new keys then take at least half.
    """
    return sum(each.percent for each in evidence if each.writer == DELETED) >= _NEARLY_ALL


def excluding_deletions(evidence: tuple[ObjectGroup, ...]) -> tuple[ObjectGroup, ...]:
    """Return the groups of old revisions that writers have left, without those that a deletion has left.

    If the largest is of a deletion, the others count only from 30 % on.
    """
    min_percent = _LEAST_PERCENT if evidence and evidence[0].is_left_by_deletion else 0
    return tuple(
        each for each in evidence if not each.is_left_by_deletion and each.percent >= min_percent
    )


def _may_be_needed(evidence: ObjectGroup) -> bool:
    """Return whether one of the group's possible writers must not simply be stopped."""
    names = evidence.writer, *evidence.other_writers
    return _has_to_run(evidence) or any(each.startswith(_NEEDED_PREFIXES) for each in names)


def absorbed_history_finding(facts: DiagnosisFacts, member: MemberReport) -> Finding | None:
    """Return the finding for history that would fill etcd in an hour, if quota protection did not drop it."""
    pace = facts.growth_rates
    ago = facts.seconds_since_early_compaction
    # `saw_writes`: clients wrote while the diagnosis watched.
    if (
        not (
            pace
            and facts.has_quota_protection
            and facts.writes_are_mostly_updates
            and facts.saw_writes
        )
        or ago is None
    ):
        return None
    # Quota protection compacts again before the writes have filled the quota. Its status shows that some
    # minutes later. An older compaction therefore does not prove that it still works. So allow HISTORY_SECONDS
    # (ten minutes) of delay, and require that the history written in the rest of `ago` fits the quota.
    is_recent = (ago - USUAL_HISTORY_SECONDS) * pace.history_bytes_per_second < (member.quota or 0)
    # `seconds_until_full` takes the seconds of history that are kept.
    # With all, etcd is full in an hour; with none, not.
    is_history = pace.seconds_until_full(math.inf) < HOUR < pace.seconds_until_full(0)
    if (
        facts.alarms
        or member.usage >= 1
        or volume.nearly_full_volumes(facts)
        or not (is_recent and is_history)
    ):
        return None
    cost = "or history stays short, and watchers that fall behind must list again."
    return Finding(
        FindingLevel.AT_RISK,
        "quota protection absorbs a runaway writer, and etcd takes writes. It compacted early "
        f"{rough_duration(max(round(ago), 1))} ago. {member.name} has {member.size_of_quota}.",
        describe_present_writes(facts),
        facts.most_written_groups,
        (
            stop_writer_step(facts, facts.most_written_groups, StepPurpose.CURE, cost),
            *cures.history_steps(facts, is_pressing=False),
        ),
    )
