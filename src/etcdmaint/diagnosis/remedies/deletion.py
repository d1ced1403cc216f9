"""Advises how to make room when current objects, and not old revisions, fill etcd. Does no I/O.

No compaction helps then: either objects are deleted, or the quota is raised. A deletion cannot be undone, and
under NOSPACE it may be refused, so `steps_against_excess_live_data` decides which of the two comes first.

The functions after it handle objects that a plain deletion would leave, and name the settings that keep objects
from piling up again. An ordinary deletion is worded in `purge_steps.py`.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis.analysis.groups import groups_to_purge, plural_of
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, ObjectGroup, StepPurpose
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.remedies import cures
from etcdmaint.diagnosis.remedies.purge_steps import deletion_steps, is_disposable, prefix_in_etcd
from etcdmaint.diagnosis.remedies.submitters import pruning_advice
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.versions import parse_version
from etcdmaint.purge.candidates.undeletable import Undeletable
from etcdmaint.quantities import format_list

# The API server marks these as being deleted: they have a grace period, or Kubernetes gives them a finalizer.
_UPDATED_BEFORE_DELETION = (
    "pods",
    "namespaces",
    "persistentvolumes",
    "persistentvolumeclaims",
    "customresourcedefinitions.apiextensions.k8s.io",
)
_HISTORY_MAX = AdviceStep(
    "Keep fewer revisions of each Helm release: give `helm upgrade` a low --history-max, or set that in the "
    "tool that runs Helm. 0 means no limit.",
    role=StepPurpose.PREVENTION,
)
_EVENT_TTL = AdviceStep(
    "New Events fill etcd again. Give each kube-apiserver a shorter --event-ttl (1h by default), or keep "
    "Events in an etcd of their own with --etcd-servers-overrides.",
    role=StepPurpose.PREVENTION,
)
_CLEANUP_ADVICE_BY_RESOURCE = {
    "pods": "Have finished Pods deleted sooner: lower kube-controller-manager's "
    "--terminated-pod-gc-threshold (12500 by default, and 0 keeps all).",
    "jobs": "Have finished Jobs and their Pods deleted sooner: give new Jobs a short "
    "spec.ttlSecondsAfterFinished.",
    "backups.velero.io": "Velero restores a deleted Backup from its storage. Remove it for good with "
    "`velero backup delete`, and shorten the ttl of its Schedule.",
}
_REQUESTS = "certificaterequests.cert-manager.io"
_ORDERS = "orders.acme.cert-manager.io"
_NO_FINALIZERS = '{"metadata":{"finalizers":null}}'


def why_nospace_blocks_deletion(facts: DiagnosisFacts, group: ObjectGroup) -> str:
    """Say why none of these objects can be deleted until NOSPACE is disarmed; "" if they can."""
    # `non_kubernetes_prefixes` are another application's keys, and no objects of Kubernetes.
    if AlarmKind.NOSPACE not in facts.alarms or group.resource in facts.non_kubernetes_prefixes:
        return ""
    for version in sorted({each.version for each in facts.members if each.version}):
        if (release := parse_version(version)) and (
            release < (3, 4, 20) or (3, 5, 0) <= release < (3, 5, 7)
        ):
            return f"etcd {version} refuses to delete objects under NOSPACE."
    first = groups_to_purge(facts, group)[0]
    # If there is a key prefix, `etcdmaint purge` deletes them directly in etcd, which writes nothing first.
    if plural_of(first) not in _UPDATED_BEFORE_DELETION or prefix_in_etcd(facts, group):
        return ""
    return f"The {first.resource} cannot be deleted under NOSPACE: each is written again first."


def why_undeletable(undeletable: Undeletable) -> str:
    """Say what keeps these objects in etcd, in a sentence."""
    if undeletable.orphaned:
        return (
            "Their CustomResourceDefinition is gone, so kubectl can neither list nor delete them."
        )
    return (
        f"By a sample, {undeletable.percent}% of their bytes are of objects that are deleted already, and "
        f"wait for the finalizer {format_list(undeletable.finalizers)}."
    )


def steps_against_excess_live_data(
    facts: DiagnosisFacts, excess: ObjectGroup, role: StepPurpose, needed: float
) -> list[AdviceStep]:
    """Return the steps for the group `excess`: a larger quota, a deletion, and what prevents a repeat.

    The first step has the `role`. The deletion comes first if it is harmless and possible now, and frees the
    `needed` bytes or takes the whole group. Otherwise the larger quota does. But while etcd takes writes,
    undeletable objects begin with the repair of their controller or definition.
    """
    nospace_armed = AlarmKind.NOSPACE in facts.alarms
    # This is set if the objects wait for a finalizer, or have lost their CustomResourceDefinition.
    undeletable = facts.undeletable
    prevention = certificate_request_limit_steps(facts, excess) or _prevention_steps(excess)

    # Nothing can be deleted yet, so the deletion follows the larger quota and the rescue that ends NOSPACE.
    obstacle = why_nospace_blocks_deletion(facts, excess)
    if obstacle or (nospace_armed and facts.is_stopped_members_file):
        when = (
            "To keep all data"
            if facts.is_stopped_members_file
            else f"{obstacle} To make room for that"
        )
        later = (
            _undeletable_object_steps(facts, excess, undeletable, StepPurpose.FOLLOW_UP)
            if undeletable
            else _after_rescue(facts, excess, needed)
        )
        return [cures.raise_quota_step(facts, when, role), *later, *prevention]

    alternative = StepPurpose.ALTERNATIVE
    if undeletable and not nospace_armed:
        # Repairing the controller or the definition loses nothing, so removal by force is offered last.
        raise_quota = cures.raise_quota_step(facts, "To gain time", alternative)
        repair, *forced_removal = _undeletable_object_steps(facts, excess, undeletable, role)
        return [repair, raise_quota, *forced_removal]
    if undeletable:
        removal = _undeletable_object_steps(facts, excess, undeletable, alternative)
        return [cures.raise_quota_step(facts, "To keep all data", role), *removal, *prevention]

    # To delete an object with a finalizer is a write at first, which NOSPACE refuses.
    may_be_refused = nospace_armed and excess.may_have_finalizers and plural_of(excess) != "events"
    # Without its old revisions, a Helm release cannot be rolled back.
    loses_rollbacks = excess.are_helm_release_secrets
    if is_disposable(facts, excess, needed) and not (may_be_refused or loses_rollbacks):
        deletion = deletion_steps(facts, excess, role, needed)
        return [
            *deletion,
            cures.raise_quota_step(facts, "To keep all data", alternative),
            *prevention,
        ]
    deletion = deletion_steps(facts, excess, alternative, needed)
    return [cures.raise_quota_step(facts, "To keep all data", role), *deletion, *prevention]


def _undeletable_object_steps(
    facts: DiagnosisFacts, group: ObjectGroup, undeletable: Undeletable, role: StepPurpose
) -> Iterator[AdviceStep]:
    """Yield the steps that remove objects which a plain deletion through the API server would leave.

    Either their CustomResourceDefinition is gone (they are *orphaned*), or they wait for a finalizer.
    """
    resource = group.resource.rpartition("/")[2]
    if undeletable.orphaned:
        # A full etcd cannot store the definition.
        if AlarmKind.NOSPACE not in facts.alarms:
            yield AdviceStep(
                f"Install the CustomResourceDefinition {resource} again. The objects are then served, and you "
                "can delete those that are not needed. `diagnose` then says how.",
                role=role,
                effect=StepEffect.DELETES,
                expected_bytes_gained=group.bytes,
            )
            role = StepPurpose.ALTERNATIVE
        yield AdviceStep(
            f"If no {resource} are needed in any namespace, save a snapshot with "
            f"`{facts.command_builder.etcdctl('snapshot', 'save', 'FILE')}`. Then delete all their keys with "
            f"`{facts.command_builder.etcdctl('del', '--prefix', undeletable.prefix)}`.",
            role=role,
            effect=StepEffect.DELETES,
            expected_bytes_gained=group.bytes,
        )
        return
    gain = group.bytes and group.bytes * undeletable.percent // 100
    yield AdviceStep(
        f"Start or repair the controller that removes the finalizer {format_list(undeletable.finalizers)}. "
        f"The deleted {resource} then go, and the others stay.",
        role=role,
        effect=StepEffect.DELETES,
        expected_bytes_gained=gain,
    )
    namespace = f"--namespace={group.namespace or 'NAMESPACE'}"
    commands = facts.command_builder.for_resource(group.resource)
    patch = commands.command_for_stored_cluster(
        "kubectl", "patch", resource, "NAME", namespace, "--type=merge", "--patch", _NO_FINALIZERS
    )
    yield AdviceStep(
        f"If that controller is gone for good, patch the {resource} that have a metadata.deletionTimestamp. "
        "This removes all their finalizers, also those of other controllers, and skips each cleanup: "
        f"`{patch}`.",
        kubeconfig_identity=commands.identity,
        role=StepPurpose.ALTERNATIVE,
        effect=StepEffect.DELETES,
        expected_bytes_gained=gain,
    )


def certificate_request_limit_steps(facts: DiagnosisFacts, group: ObjectGroup) -> list[AdviceStep]:
    """Return the step that limits cert-manager's finished requests, if the group is such, or their Orders."""
    if plural_of(group) not in (_REQUESTS, _ORDERS) or not (
        group.subgroup and group.subgroup.finished_phases
    ):
        return []
    text = "Give each Certificate a spec.revisionHistoryLimit."
    # A group's `purge_sample` is what a sample has shown of its disposable objects, such as their Certificates.
    samples = (each.purge_sample for each in (group, *facts.largest_groups) if each.purge_sample)
    if names := next((each.certificates for each in samples if each.certificates), ()):
        text += f" Nearly all old requests are for {format_list(names)}."
    text += " If one is issued again and again, check whether another Certificate has the same secretName."
    return [AdviceStep(text, role=StepPurpose.PREVENTION)]


def _prevention_steps(group: ObjectGroup) -> list[AdviceStep]:
    """Return the steps that keep such objects from piling up again, if any is known."""
    resource = plural_of(group)
    # These are the objects with most of the group's bytes. They may share an owner, or have finished.
    subgroup = group.subgroup
    # These Pods belong to Jobs, and not to one single Job. So the setting for Jobs is the one that helps.
    if (
        subgroup
        and subgroup.owner_api_group == "batch"
        and resource == "pods"
        and not subgroup.owner.startswith("Job/")
    ):
        resource = "jobs"
    # Objects of one owner have failed, so that owner may be why they pile up.
    owner_has_failures = subgroup and subgroup.owner and "Failed" in subgroup.finished_phases
    mend = (
        f"Mend {subgroup.owner} if its {resource} still fail."
        if subgroup and owner_has_failures
        else ""
    )
    if setting := pruning_advice(group):
        return [AdviceStep(text, role=StepPurpose.PREVENTION) for text in (mend, setting) if text]
    if (
        subgroup
        and subgroup.finished_phases
        and (text := _CLEANUP_ADVICE_BY_RESOURCE.get(resource))
    ):
        return [AdviceStep(f"{mend} {text}".lstrip(), role=StepPurpose.PREVENTION)]
    if group.are_helm_release_secrets:
        return [_HISTORY_MAX]
    return [_EVENT_TTL] if resource == "events" else []


def _after_rescue(facts: DiagnosisFacts, group: ObjectGroup, needed: float) -> list[AdviceStep]:
    """Return the steps of the deletion, worded for the time after the rescue."""
    after = facts if facts.is_stopped_members_file else replace(facts, alarms=frozenset())
    steps = deletion_steps(after, group, StepPurpose.FOLLOW_UP, needed)
    return [
        replace(each, text=f"Only after the rescue: {each.text}") for each in steps[:1]
    ] + steps[1:]
