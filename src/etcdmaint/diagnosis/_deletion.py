"""Advises deleting the objects that fill etcd: what a command takes, and what a full etcd refuses. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from etcdmaint.compression.resources import BUILT_IN
from etcdmaint.diagnosis import _cures, _volume
from etcdmaint.diagnosis._calls import Call, Verb
from etcdmaint.diagnosis.findings import Evidence, Facts, Role, Step
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.quantities import format_list
from etcdmaint.storage._undeletable import Undeletable

# With them go the objects and APIs that they define.
_NEVER_PURGED = (
    "customresourcedefinitions.apiextensions.k8s.io",
    "apiservices.apiregistration.k8s.io",
)
# The API server marks these as being deleted: they have a grace period, or Kubernetes gives them a finalizer.
_WRITTEN_FIRST = (
    "pods",
    "namespaces",
    "persistentvolumes",
    "persistentvolumeclaims",
    "customresourcedefinitions.apiextensions.k8s.io",
)
_HINTS = {
    "events": " New ones expire sooner with a shorter --event-ttl on each kube-apiserver (1h by default).",
    "pods": " kubectl selects those that have failed with --field-selector=status.phase=Failed.",
    "secrets": " Of Helm's sh.helm.release.v1.*, delete only those with the label status=superseded, and "
    "none of a release that is failed or pending.",
}
_HISTORY_MAX = Step(
    "Keep fewer revisions of each Helm release: give `helm upgrade` a low --history-max, or set that in the "
    "tool that runs Helm. 0 means no limit.",
    role=Role.PREVENTION,
)
# `helm list` would fetch and unpack every revision, in one request.
_LIST_RELEASES = "kubectl get secrets -A -L name,status -l 'owner=helm,status!=superseded'"
_NO_FINALIZERS = '{"metadata":{"finalizers":null}}'
_FINALIZERS = (
    " Those with a finalizer cannot be deleted under NOSPACE: they need a larger quota first."
)


def is_refused(facts: Facts, most: Evidence) -> bool:
    """Whether none of these objects can be deleted until NOSPACE is disarmed."""
    written = most.resource.rpartition("/")[2] in _WRITTEN_FIRST
    return written and most.resource not in facts.subtrees and AlarmKind.NOSPACE in facts.alarms


def why_undeletable(found: Undeletable) -> str:
    """Say what keeps these objects in etcd, in a sentence."""
    if found.orphaned:
        return (
            "Their CustomResourceDefinition is gone, so kubectl can neither list nor delete them."
        )
    return (
        f"By a sample, {found.percent}% of their bytes are of objects that are deleted already, and wait for "
        f"the finalizer {format_list(found.finalizers)}."
    )


def room_for_live_data(
    facts: Facts, excess: Evidence, role: Role, *, rescue_suffices: bool
) -> list[Step]:
    """A larger quota or a deletion: first the one that loses nothing which is still wanted."""
    armed, stuck = AlarmKind.NOSPACE in facts.alarms, facts.undeletable
    # A larger quota gains nothing on a full volume, and a stopped member has no API server.
    second = role if _volume.nearly_full(facts) else Role.ALTERNATIVE
    lasting = [_HISTORY_MAX] * excess.is_of_helm
    if is_refused(facts, excess) or (armed and facts.is_stopped):
        when = "To keep all data"
        if not facts.is_stopped:
            when = f"The {excess.resource} cannot be deleted under NOSPACE: each is written again first. "
            when += (
                "If the rescue leaves NOSPACE armed" if rescue_suffices else "To make room for that"
            )
            role = Role.FOLLOW_UP if rescue_suffices else role
        later = (
            _release(facts, excess, stuck, Role.FOLLOW_UP)
            if stuck
            else [deletion(facts, excess, Role.FOLLOW_UP)]
        )
        return [_cures.quota(facts, when, role), *later, *lasting]
    if stuck and not armed:
        more = _cures.quota(facts, "To gain time", Role.ALTERNATIVE)
        harmless, *lossy = _release(facts, excess, stuck, role)
        return [harmless, more, *lossy]
    less = _release(facts, excess, stuck, second) if stuck else [deletion(facts, excess, second)]
    return [_cures.quota(facts, "To keep all data", role), *less, *lasting]


def _release(facts: Facts, most: Evidence, found: Undeletable, role: Role) -> Iterator[Step]:
    """The steps that remove objects which no deletion through the API server would."""
    resource = most.resource.rpartition("/")[2]
    if found.orphaned:
        # A full etcd cannot store the definition.
        if AlarmKind.NOSPACE not in facts.alarms:
            yield Step(
                f"Install the CustomResourceDefinition {resource} again. The objects are then served, and you "
                "can delete those that are not needed. `diagnose` then says how.",
                role=role,
            )
            role = Role.ALTERNATIVE
        yield Step(
            f"If no {resource} are needed in any namespace, save a snapshot, and delete all their keys with "
            f"`etcdctl del --prefix {shlex.quote(found.prefix)}`.",
            role=role,
        )
        return
    yield Step(
        f"Start or repair the controller that removes the finalizer {format_list(found.finalizers)}. "
        f"The deleted {resource} then go, and the others stay.",
        role=role,
    )
    namespace = shlex.quote(most.namespace or "NAMESPACE")
    yield Step(
        f"If that controller is gone for good, patch the {resource} that have a metadata.deletionTimestamp. "
        "This removes all their finalizers, also those of other controllers, and skips each cleanup: "
        f"`kubectl patch {shlex.quote(resource)} "
        f"NAME --namespace={namespace} --type=merge --patch='{_NO_FINALIZERS}'`.",
        role=Role.ALTERNATIVE,
    )


def deletion(facts: Facts, most: Evidence, role: Role) -> Step:
    """A command is given for Helm's history, and for Events or custom resources of one namespace or writer."""
    resource, prefix = most.resource, facts.storage_prefix
    if most.resource in facts.subtrees:
        return Step(
            f"Have the application that owns {resource} remove what it no longer needs.", role=role
        )
    if "/" in resource:
        prefix, _, resource = resource.rpartition("/")
    plural = resource.partition(".")[0]
    scope = [f"--namespace={most.namespace}"] if most.namespace else []
    where = [f"--storage-prefix={prefix}"] if prefix else []
    text = f"Delete the {most.resource} that are not needed.{_HINTS.get(resource, '')}"
    if is_refused(facts, most) or (facts.is_stopped and AlarmKind.NOSPACE in facts.alarms):
        return Step(f"Only after the rescue: {text}", role=role)
    which = f" in namespace {most.namespace}" if most.namespace else " in any namespace"
    if most.is_of_helm and most.percent > 50:
        # Helm supersedes a revision before it stores the next as deployed, and also if a rollback fails.
        superseded = "--selector=owner=helm,status=superseded"
        return Step(
            f"Delete Helm's superseded revisions{which}. You can then no longer roll back to them. A release "
            "that is failed or pending may lose its last good revision: add ,name!=RELEASE to the selector for "
            f"each that has no deployed revision in `{_LIST_RELEASES}`. If Secrets are encrypted, add "
            "--encryption-config. It needs the API server. It counts them first, and asks:",
            facts.command("storage", "purge", resource, *scope, superseded, *where),
            Call(Verb.PURGE, resource=resource),
            role=role,
        )
    scope += [f"--writer={most.writer}"] if most.writer else []
    is_object = not resource.startswith(("(", "-"))
    if AlarmKind.NOSPACE in facts.alarms and is_object and resource != "events":
        text += _FINALIZERS
    built_in = plural in BUILT_IN and plural != "events"
    if built_in or resource in _NEVER_PURGED or not (is_object and scope) or most.percent <= 50:
        return Step(text, role=role)
    which += f" that {most.writer} wrote" if most.writer else ""
    return Step(
        f"{text} To keep some, add --older-than=DURATION or --selector=LABEL=VALUE. Without those, this "
        f"command deletes all of them{which}, needed or not. It needs the API server. It counts them first, "
        "and asks:",
        facts.command("storage", "purge", resource, *scope, *where),
        Call(Verb.PURGE, resource=resource),
        role=role,
    )
