"""Writes the advice on which client to stop when its writes fill etcd. Does no I/O.

Freeing space does not help for long while the writes go on. The writer is usually known by its field manager,
but cannot always be stopped: the kubelet, cert-manager or a workflow controller only act for others, and the
cluster needs them. For such a writer, the advice names the workload that makes it write.

Most functions take `groups`: the measured writes or objects, by resource and writer, the largest share first.
The file first describes those groups, and then says whom to stop (`stop_writer_step`). After that it decides
when to do so if etcd is full already: before or after the rescue, which compacts, defragments and disarms
NOSPACE, and so lets the writer write again.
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
# Kyverno's webhooks fail closed by default, so without it the API server can refuse other clients.
_KYVERNO = "kyverno"
_CERTIFICATE_ISSUANCE_RESOURCES = (
    ("cert-manager.io", "certificaterequests"),
    ("acme.cert-manager.io", "orders"),
    ("acme.cert-manager.io", "challenges"),
)
_SCALABLE_OWNERS = ("Deployment/", "ReplicaSet/", "StatefulSet/", "ReplicationController/")
# The names of many programs' binaries, and of Go's HTTP client.
_GENERIC_WRITER_NAMES = ("controller", "manager", "operator", "main", "Go-http-client")
# A writer with a smaller share is not blamed.
_MIN_BLAMED_PERCENT = 30
_NEARLY_ALL_PERCENT = 80
# Groups that together have a smaller share are not named.
_MIN_NAMED_PERCENT = 5
_HOW_TO_STOP_UNDER_NOSPACE = (
    "Deleting {} RoleBinding or ClusterRoleBinding works now: save it first. Scaling it down or deleting its "
    "Pod works only after the rescue."
)


def worth_naming(groups: tuple[ObjectGroup, ...]) -> tuple[ObjectGroup, ...]:
    """Return the groups, or none if together they have almost nothing of what was counted."""
    return groups if sum(each.percent for each in groups) >= _MIN_NAMED_PERCENT else ()


def describe_main_source(
    groups: tuple[ObjectGroup, ...], preposition: str, by: str = ", written by"
) -> str:
    """Return a blank and the first group with its writer, if that has at least 80 %; else "".

    An example is " in secrets/ci, written by helm".
    """
    if not groups or (group := groups[0]).percent < _NEARLY_ALL_PERCENT:
        return ""
    # A deletion has left these old revisions, so their writer is not to blame.
    if group.is_left_by_deletion:
        return f" {preposition} deleted {group.location}"
    text = f" {preposition} {group.location}" + (
        f"{by} {group.writer_names}" if group.writer else ""
    )
    if subgroup := group.subgroup:
        share = "nearly all" if subgroup.percent > 95 else f"{subgroup.percent}%"
        text += f". By a sample, {share} of that is in {subgroup.describe(_plural(group))}"
    return text


def describe_present_writes(facts: DiagnosisFacts) -> str:
    """Give the watched writes as the cause of growth, or say that they explain too little of it."""
    watched = format_size(round(facts.bytes_per_second))
    if facts.unexplained_bytes_per_second:
        measured = format_size(round(facts.unexplained_bytes_per_second))
        return f"not known. etcd takes {measured} a second, and the writes that were seen explain {watched}."
    return f"{watched} are written a second{describe_main_source(facts.most_written_groups, 'to', ' by')}."


def is_kubernetes_controller(group: ObjectGroup) -> bool:
    """Whether the writer is a part of Kubernetes that only carries out what workloads ask for."""
    return any(map(_KUBERNETES_AGENTS.fullmatch, (group.writer, *group.other_writers)))


def _acts_for_others(group: ObjectGroup) -> bool:
    """Whether the writer serves other workloads, so that one of those has to be stopped instead."""
    is_kyverno = _KYVERNO in (group.writer, *group.other_writers)
    works_for_an_owner = (
        _issues_certificates(group) or submitters.workflow_runs_of(group) is not None
    )
    return is_kubernetes_controller(group) or is_kyverno or works_for_an_owner


def _is_unsafe_to_stop(group: ObjectGroup) -> bool:
    """Whether the writer acts for others, or has a name like a part of the control plane."""
    # `other_writers` often wrote in the same second as `writer`, so the writes may be theirs.
    names = group.writer, *group.other_writers
    return _acts_for_others(group) or any(each.startswith(_NEEDED_PREFIXES) for each in names)


def _issues_certificates(group: ObjectGroup) -> bool:
    """Whether cert-manager writes these objects for those who ask for certificates."""
    is_owned = group.subgroup is not None and group.subgroup.owner_api_group == "cert-manager.io"
    return (
        is_owned or resource_of(group) in _CERTIFICATE_ISSUANCE_RESOURCES
    ) and group.writer.startswith("cert-manager")


def stop_writer_step(
    facts: DiagnosisFacts, groups: tuple[ObjectGroup, ...], role: StepPurpose, ending: str = ""
) -> AdviceStep:
    """Return the step that says whom to stop. Without `groups`, it says how to find that client.

    `ending` ends its first sentence. The default is "or etcd fills up.", and under NOSPACE "… again."
    """
    if not ending:
        is_full = AlarmKind.NOSPACE in facts.alarms
        ending = "or etcd fills again." if is_full else "or etcd fills up."
    if not worth_naming(groups):
        text = (
            f"Find the client that writes the most bytes, and end those writes, {ending} "
            "A longer watch shows it:"
        )
        command = facts.command("top", "--sort=bytes")
        return AdviceStep(text, command, role=role, effect=StepEffect.STOPS_WRITER)
    group = groups[0]
    if group.percent < _MIN_BLAMED_PERCENT or group.has_many_writers:
        places = format_list(dict.fromkeys(each.location for each in groups))
        text = (
            f"Reduce the writes to {places}, {ending} No single writer has most of it. "
            "`storage scan --history` shows more, but misses deleted keys."
        )
    elif not group.writer:
        # In an application's etcd, that client is the application itself.
        end = "stop that client" if facts.is_kubernetes else "end the writes that are not needed"
        text = f"Find out who writes {group.location}, and {end}, {ending}"
    elif _acts_for_others(group):
        text = _stop_workload(facts, group, ending)
    elif _is_unsafe_to_stop(group) or group.are_helm_release_secrets:
        text = f"Find out why {group.writer_names} writes so much, and end that, {ending}"
    elif name_stoppable_clients(groups) in _GENERIC_WRITER_NAMES:
        text = f"Stop the client that writes {group.location} as {group.writer_names}, {ending}"
    else:
        text = f"Stop {name_stoppable_clients(groups) or group.writer_names}, {ending}"
    return AdviceStep(text, role=role, effect=StepEffect.STOPS_WRITER)


def _stop_workload(facts: DiagnosisFacts, group: ObjectGroup, ending: str) -> str:
    """Say which workload to stop or fix, for a writer that has to keep running."""
    if _KYVERNO in (group.writer, *group.other_writers):
        return (
            f"End what makes kyverno write {group.location}, {ending} "
            "Leave kyverno running: while its webhooks are down, other clients can be refused."
        )
    if _issues_certificates(group):
        return _mend_certificates(group, ending)
    is_updated_now = facts.writes_are_mostly_updates and group in facts.most_written_groups
    is_rewritten = is_updated_now or group in facts.most_history_groups
    if group.workflow_runs and group.workflow_runs.runaway_runs:
        return submitters.describe_runaways_to_stop(
            group, group.workflow_runs, ending, only_old_revisions=is_rewritten
        )
    if runs := submitters.runs_to_blame_on_submitter(group):
        only_old = is_rewritten and not submitters.are_new_runs_arriving(facts, group)
        return submitters.describe_whom_to_stop(group, runs, ending, only_old_revisions=only_old)
    # The sample for a purge (`purge_sample`) may have shown which client creates these objects.
    creator = group.purge_sample.creator if group.purge_sample else ""
    # The Pods of a deleted Job can lose their owner, and keep Kubernetes as their creator.
    if creator and not _KUBERNETES_AGENTS.fullmatch(creator):
        return f"Stop the client that creates {group.location} as {creator}, {ending}"
    return _stop_owner(facts, group, ending, is_rewritten=is_rewritten)


def _stop_owner(
    facts: DiagnosisFacts, group: ObjectGroup, ending: str, *, is_rewritten: bool
) -> str:
    """Advise to stop or fix the owner of most of the objects. If none is known, describe the objects."""
    # The objects with most of the bytes, if they share an owner, a name prefix or a final phase.
    subgroup = group.subgroup or _stored_name_prefix(facts, group)
    plural = _plural(group)
    leave = f"Leave {group.writer_names} running: it only acts for workloads."
    if not (subgroup and subgroup.owner):
        objects = f"the {subgroup.describe(plural)}" if subgroup else group.location
        if plural not in ("pods", "events"):
            return (
                f"End what makes {group.writer_names} write {objects}, "
                f"{ending} Leave {group.writer_names} running."
            )
        return f"Mend or slow down the workload behind {objects}, {ending} {leave}"
    owner = subgroup.owner + (f" in namespace {subgroup.namespace}" if subgroup.namespace else "")
    if is_rewritten and not subgroup.finished_phases:
        return f"Mend {owner}, whose {plural} keep changing, {ending} {leave}"
    text = f"Stop {owner} from creating more {plural}, {ending}"
    # Under NOSPACE, the step that purges the failed objects comes first, and gives this hint itself.
    if "Failed" in subgroup.finished_phases and AlarmKind.NOSPACE not in facts.alarms:
        text += " `kubectl describe` on one of them shows why they fail."
    if plural == "pods" and subgroup.owner.startswith(_SCALABLE_OWNERS):
        text += " Scaling it to 0 also ends its running Pods."
    if subgroup.owner.startswith("CronJob/"):
        text += " To pause it, set its spec.suspend."
    return text


def _mend_certificates(group: ObjectGroup, ending: str) -> str:
    """Say which certificates to keep from being issued again and again."""
    owner = group.subgroup.owner if group.subgroup else ""
    which = owner if owner.startswith("Certificate/") else "Certificates"
    if not (group.subgroup and group.subgroup.owner_api_group):
        which = "certificates"  # Other clients can ask for them too.
    where = f" in namespace {name}" if (name := namespace_of(group)) else ""
    return (
        f"Keep {which}{where} from being issued again and again, {ending} "
        "Leave cert-manager running: it renews all other certificates."
    )


def _stored_name_prefix(facts: DiagnosisFacts, written: ObjectGroup) -> Subgroup | None:
    """Return the name prefix of the largest stored objects as a subgroup, if the `written` ones have it too.

    A stored subgroup with an owner gives None: only a sample of the written objects may blame an owner.
    """
    if not facts.largest_groups or facts.largest_groups[0].resource != written.resource:
        return None
    stored = facts.largest_groups[0].subgroup
    if not stored or not stored.name_prefix or stored.owner:
        return None
    if written.name.startswith(stored.name_prefix) and stored.namespace in ("", written.namespace):
        return Subgroup(stored.percent, name_prefix=stored.name_prefix)
    return None


def _plural(group: ObjectGroup) -> str:
    return group.resource.rpartition("/")[2].partition(".")[0]


def stop_before_rescue(
    facts: DiagnosisFacts, groups: tuple[ObjectGroup, ...]
) -> Iterator[AdviceStep]:
    """Yield the urgent step that stops the writer, only if filling etcd again could overload a member.

    NOSPACE may then be all that keeps the raft log from exhausting that member's disk or memory, so even an
    unknown client has to be found first. NOSPACE refuses every put, but accepts a plain deletion, such as that
    of the writer's RoleBinding. Without this risk, the stop can wait: see `stop_while_full`.
    """
    # `refill_risk` says in words how another fill of the quota would overload a member; "" if it would not.
    if not facts.refill_risk:
        return
    if text := _advice_after_rescue(facts, groups):
        text += f" If it fills etcd once more, {facts.refill_risk}."
        yield AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.STOPS_WRITER)
        return
    if (
        groups
        and not name_stoppable_clients(groups)
        and submitters.is_submitted_through_argo_server(groups[0])
    ):
        # Argo's server has recorded itself as the submitter, instead of its client. The only RoleBinding that
        # a person would find is that of the server, which all its users need.
        text = _stop_workload(facts, groups[0], "before the rescue.")
        text += f" If that client fills etcd once more, {facts.refill_risk}."
        yield AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.STOPS_WRITER)
        return
    who = name_stoppable_clients(groups) or f"the client that {_describe_activity(groups)}"
    text = f"Stop {who} first. If it fills etcd once more, {facts.refill_risk}."
    if facts.is_kubernetes:
        text += f" {_HOW_TO_STOP_UNDER_NOSPACE.format('its')}"
    if groups:
        text += submitters.describe_last_writer(groups[0])
    yield AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.STOPS_WRITER)


def _describe_activity(groups: tuple[ObjectGroup, ...]) -> str:
    """Say what a client does whose name is not known, such as "writes secrets/ci"."""
    group = next((each for each in groups if each.percent >= _MIN_BLAMED_PERCENT), None)
    if group is None:
        return "fills etcd"
    runs = submitters.workflow_runs_of(group)
    return (
        f"creates {submitters.describe_runs(group, runs)}" if runs else f"writes {group.location}"
    )


def _advice_after_rescue(facts: DiagnosisFacts, groups: tuple[ObjectGroup, ...]) -> str:
    """Say what to stop right after the rescue, if the writer has to keep running; else "".

    Nothing can be scaled under NOSPACE, and Kubernetes must keep its rights.
    """
    if not (groups and _acts_for_others(groups[0])) or name_stoppable_clients(groups):
        return ""
    if submitters.is_submitter_unknown(groups[0]):
        return ""
    text = _stop_workload(facts, groups[0], "as soon as the rescue has ended.")
    return f"Be ready for this: {text}"


def stop_while_full(facts: DiagnosisFacts, groups: tuple[ObjectGroup, ...]) -> Iterator[AdviceStep]:
    """Yield the steps that stop a writer under NOSPACE, where filling etcd again would overload no member.

    A known client is stopped before the rescue. The workload behind a writer that acts for others is stopped
    right after it. A writer that a person has to search for is left for later, so as not to delay the rescue.
    """
    if text := _advice_after_rescue(facts, groups[:1]):
        yield AdviceStep(text, effect=StepEffect.STOPS_WRITER)
    elif not name_stoppable_clients(groups[:1]):
        yield stop_writer_step(facts, groups, StepPurpose.FOLLOW_UP)
    else:
        yield stop_writer_step(facts, groups, StepPurpose.CURE)
        # For workflow runs, that step's last sentence is about their controller, so "its" would point to that.
        how = _HOW_TO_STOP_UNDER_NOSPACE.format(
            "the client's" if submitters.workflow_runs_of(groups[0]) else "its"
        )
        if facts.is_kubernetes:
            yield AdviceStep(how, role=StepPurpose.NOTE)


def describe_refill_risk(survey: Survey, target: Target, history: int) -> str:
    """Say which member may lack the disk or memory for another fill of the quota, as `rescue` does; else "".

    `history` is the bytes of the old revisions. Their mean stands for a raft entry.
    """
    observation = replace(survey.observation, metrics=survey.latest_scrape.members)
    quota = smallest_quota(survey.quota(each.id) for each in observation.members)
    newest_revision = max((status.header.revision for _, _, status in survey.answers()), default=0)
    kept_revisions = newest_revision - (survey.compacted_revision or 0)
    entry_bytes = history / kept_revisions if history and kept_revisions > 0 else None
    overload = overload_to_warn_of(target, observation, quota, entry_bytes)
    return f"{overload.member} {overload.why}" if overload else ""


def name_stoppable_clients(groups: tuple[ObjectGroup, ...]) -> str:
    """List in words the clients that can simply be stopped; "" if there is none.

    They are the writers of at least 30 % that need not run, and the submitters of such a share of workflow
    runs.
    """
    blamed = [each for each in groups if each.percent >= _MIN_BLAMED_PERCENT]
    stoppable = [
        each
        for each in blamed
        if each.writer and not (_is_unsafe_to_stop(each) or each.writer.startswith(DELETED))
    ]
    names = [name for each in stoppable for name in (each.writer, *each.other_writers)]
    submitting_clients = [submitters.describe_submitting_client(each) for each in blamed]
    writer_names = [stoppable[0].writer_names] if len(stoppable) == 1 else names
    return format_list(dict.fromkeys(filter(None, (*writer_names, *submitting_clients))))


def can_be_stopped(groups: tuple[ObjectGroup, ...]) -> bool:
    """Whether a step can name what to stop: a client, a few runs, or the object that submits runs."""
    runs = (
        each.workflow_runs
        for each in groups
        if each.workflow_runs and each.percent >= _MIN_BLAMED_PERCENT
    )
    return bool(name_stoppable_clients(groups)) or any(
        each.runaway_runs or each.submitter.name for each in runs
    )


def are_deletions(groups: tuple[ObjectGroup, ...]) -> bool:
    """Whether nearly all that is written are deletions.

    That is false where new keys replace the deleted ones, as in a queue: the new keys then take at least half.
    """
    return sum(each.percent for each in groups if each.writer == DELETED) >= _NEARLY_ALL_PERCENT


def excluding_deletions(groups: tuple[ObjectGroup, ...]) -> tuple[ObjectGroup, ...]:
    """Return the groups of old revisions that writers have left, without those that a deletion has left.

    If the largest is of a deletion, the others count only from 30 % on.
    """
    min_percent = _MIN_BLAMED_PERCENT if groups and groups[0].is_left_by_deletion else 0
    return tuple(
        each for each in groups if not each.is_left_by_deletion and each.percent >= min_percent
    )


def absorbed_history_finding(facts: DiagnosisFacts, member: MemberReport) -> Finding | None:
    """Return a finding if only early compactions keep a writer's old revisions from filling etcd in an hour.

    Quota protection, etcdmaint's service that makes these compactions, then hides the writer: etcd looks
    healthy, but its history is so short that watchers suffer.
    """
    rates = facts.growth_rates
    seconds_ago = facts.seconds_since_early_compaction
    if not rates or seconds_ago is None or not facts.has_quota_protection:
        return None
    if not (facts.saw_writes and facts.writes_are_mostly_updates):
        return None
    # While quota protection works, it compacts again before the writes have filled the quota, but its status
    # shows that some minutes late. So we allow for that delay, and ask whether the history that was written in
    # the remaining time fits the quota. With 30 minutes since the compaction and 10 of delay, 20 must fit.
    uncompacted_bytes = (seconds_ago - USUAL_HISTORY_SECONDS) * rates.history_bytes_per_second
    protection_keeps_up = uncompacted_bytes < (member.quota or 0)
    # The argument of `seconds_until_full` is how many seconds of history are kept: here all, and none.
    only_history_fills = rates.seconds_until_full(math.inf) < HOUR < rates.seconds_until_full(0)
    has_worse_problem = facts.alarms or member.usage >= 1 or volume.nearly_full_volumes(facts)
    if has_worse_problem or not (protection_keeps_up and only_history_fills):
        return None
    cost = "or history stays short, and watchers that fall behind must list again."
    return Finding(
        FindingLevel.AT_RISK,
        "quota protection absorbs a runaway writer, and etcd takes writes. It compacted early "
        f"{rough_duration(max(round(seconds_ago), 1))} ago. {member.name} has {member.size_of_quota}.",
        describe_present_writes(facts),
        facts.most_written_groups,
        (
            stop_writer_step(facts, facts.most_written_groups, StepPurpose.CURE, cost),
            *cures.history_steps(facts, is_pressing=False),
        ),
    )
