"""Advises deleting the objects that fill etcd: what a command takes, and what a full etcd refuses. Pure."""

from __future__ import annotations

from etcdmaint.compression.resources import BUILT_IN
from etcdmaint.diagnosis._calls import Call, Verb
from etcdmaint.diagnosis.findings import Evidence, Facts, Step
from etcdmaint.etcd.types import AlarmKind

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
}
_FINALIZERS = (
    " Those with a finalizer cannot be deleted under NOSPACE: they need a larger quota first."
)


def is_refused(facts: Facts, most: Evidence) -> bool:
    """Whether none of these objects can be deleted until NOSPACE is disarmed."""
    written = most.resource.rpartition("/")[2] in _WRITTEN_FIRST
    return written and most.resource not in facts.subtrees and AlarmKind.NOSPACE in facts.alarms


def deletion(facts: Facts, most: Evidence) -> Step:
    """A command is given only for the Events or custom resources of one namespace or writer."""
    resource, prefix = most.resource, facts.storage_prefix
    if most.resource in facts.subtrees:
        return Step(f"Have the application that owns {resource} remove what it no longer needs.")
    if "/" in resource:
        prefix, _, resource = resource.rpartition("/")
    plural = resource.partition(".")[0]
    scope = [f"--namespace={most.namespace}"] if most.namespace else []
    scope += [f"--writer={most.writer}"] if most.writer else []
    text = f"Delete the {most.resource} that are not needed.{_HINTS.get(resource, '')}"
    if is_refused(facts, most):
        return Step(f"Only after the rescue: {text}")
    is_object = not resource.startswith(("(", "-"))
    if AlarmKind.NOSPACE in facts.alarms and is_object and resource != "events":
        text += _FINALIZERS
    built_in = plural in BUILT_IN and plural != "events"
    if built_in or resource in _NEVER_PURGED or not (is_object and scope) or most.percent <= 50:
        return Step(text)
    which = f" in namespace {most.namespace}" if most.namespace else " in any namespace"
    which += f" that {most.writer} wrote" if most.writer else ""
    scope += [f"--storage-prefix={prefix}"] if prefix else []
    return Step(
        f"{text} To keep some, add --older-than=DURATION or --selector=LABEL=VALUE. Without those, this "
        f"command deletes all of them{which}, needed or not. It needs the API server. It counts them first, "
        "and asks:",
        facts.command("storage", "purge", resource, *scope),
        Call(Verb.PURGE, resource=resource),
    )
