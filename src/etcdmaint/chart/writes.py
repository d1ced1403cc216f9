"""Writes the objects of the Helm chart's Job to the API server, and manages who owns their fields.

The Job first decides an `ObjectChange` for each object, and `write` then carries it out by server-side apply. A
field's *owners* are its field managers in `managedFields`. The *record* is an annotation in which the Job
remembers what it has applied.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.defrag_policy import DEFRAG_POLICIES
from etcdmaint.chart.change import ObjectChange, WantedObject
from etcdmaint.chart.fields import flatten, handed_back, handed_over, nest, owners
from etcdmaint.chart.model import CHART_MANAGER, RECORD_ANNOTATION
from etcdmaint.chart.report import JobLog, describe_overridden_fields, title
from etcdmaint.kube.client import Conflict, Json, KubeApi, NotFound
from etcdmaint.kube.resources import SECRETS, ObjectRef

KINDS = {each.kind: each for each in (SECRETS, ETCD_CONNECTIONS, DEFRAG_POLICIES)}
_T = TypeVar("_T")
_RETRIES = 8
"""Conflicts are expected, because the operator's status writes also change the resourceVersion."""


async def stored(api: KubeApi, wanted: Json) -> Json:
    """Read the live object with the kind, namespace and name of `wanted`. Return {} if there is none."""
    metadata = wanted["metadata"]
    try:
        return await api.get(KINDS[wanted["kind"]], metadata["namespace"], metadata["name"])
    except NotFound:
        return {}


async def retry_on_conflict(attempt: Callable[[], Awaitable[_T]]) -> _T:
    """Call `attempt` until it raises no Conflict, nine times at most. Each call must read its objects again."""
    for _ in range(_RETRIES):
        with suppress(Conflict):
            return await attempt()
    return await attempt()


def header_of(manifest: Json) -> Json:
    """An object without its spec."""
    return {key: value for key, value in manifest.items() if key != "spec"}


def ref_of(wanted: WantedObject) -> ObjectRef:
    """Return the resource, namespace and name of the wanted object."""
    resource = KINDS[wanted.header["kind"]]
    return ObjectRef(
        resource, wanted.header["metadata"]["namespace"], wanted.header["metadata"]["name"]
    )


async def write(api: KubeApi, change: ObjectChange) -> Json:
    """Apply one change, and return the object as the apply has left it.

    Raises Conflict if an existing object has changed since the Job read it.
    """
    wanted = change.wanted
    ref = ref_of(change.wanted)
    current = change.wanted.before
    annotations = {RECORD_ANNOTATION: change.record.model_dump_json(exclude_defaults=True)}
    # First make the Job the owner of the fields that it takes over from other owners.
    if change.taken_over:
        takeover: Json = {"managedFields": handed_over(current, CHART_MANAGER, change.taken_over)}
        if change.interim_record:
            # Record the earlier owners in the same request, in case the Job dies before the apply.
            takeover["annotations"] = {
                RECORD_ANNOTATION: change.interim_record.model_dump_json(exclude_defaults=True)
            }
        current = await api.merge(ref, {"metadata": takeover | _precondition(current)})
    metadata = {**wanted.header["metadata"], "annotations": annotations, **_precondition(current)}
    spec = {"spec": nest(change.applied)} if change.applied else {}
    body = {**wanted.header, "metadata": metadata, **spec}
    after = await api.apply(ref.resource, ref.namespace, body, manager=CHART_MANAGER)
    if change.restored_owners:
        await retry_on_conflict(lambda: _hand_back(api, change))
    return after


def print_change(log: JobLog, change: ObjectChange, after: Json) -> None:
    """Name the fields that a write has changed, and the owners that it has overridden."""
    old = change.wanted.live
    new = flatten(after["spec"])
    changed = ", ".join(path for path in sorted(old | new) if old.get(path) != new.get(path))
    outcome = f"changed: {changed}" if changed else "unchanged"
    log.print_line(f"{title(after)} {outcome if change.wanted.before else 'created'}")
    for text in describe_overridden_fields(change):
        log.print_note(f"warning: {title(after)}: {text}")


async def _hand_back(api: KubeApi, change: ObjectChange) -> None:
    """Give the fields that the Job has restored after the mode `off` back to their earlier owners.

    Otherwise a GitOps tool could neither change nor remove those fields.
    """
    if current := await stored(api, change.wanted.header):
        returned = {
            path: earlier
            for path, earlier in change.restored_owners.items()
            if CHART_MANAGER in owners(current, path)
        }
        managers = handed_back(current, CHART_MANAGER, returned)
        metadata = {"managedFields": managers, **_precondition(current)}
        await api.merge(ref_of(change.wanted), {"metadata": metadata})


def _precondition(obj: Json) -> Json:
    """Return the metadata that makes a write fail if `obj` has changed, or {} for a new object."""
    return {"resourceVersion": obj["metadata"]["resourceVersion"]} if obj else {}
