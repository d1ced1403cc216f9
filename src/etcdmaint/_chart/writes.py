"""Writes one decided change, with the owners of its fields."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

from etcdmaint._chart.change import ObjectChange, WantedObject
from etcdmaint._chart.fields import flatten, handed_back, handed_over, nest, owners
from etcdmaint._chart.model import CHART_MANAGER, RECORD_ANNOTATION
from etcdmaint._chart.report import JobLog, describe_overridden_fields, title
from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.policy import DEFRAG_POLICIES
from etcdmaint.kube.client import Conflict, Json, KubeApi, NotFound
from etcdmaint.kube.resources import SECRETS, ObjectRef

KINDS = {each.kind: each for each in (SECRETS, ETCD_CONNECTIONS, DEFRAG_POLICIES)}
_T = TypeVar("_T")
_RETRIES = 8
"""The operator's status writes change the objects' versions too."""


async def stored(api: KubeApi, wanted: Json) -> Json:
    """Read the object of the same kind and name; empty if there is none."""
    metadata = wanted["metadata"]
    try:
        return await api.get(KINDS[wanted["kind"]], metadata["namespace"], metadata["name"])
    except NotFound:
        return {}


async def retry_on_conflict(attempt: Callable[[], Awaitable[_T]]) -> _T:
    """Repeat an attempt that reads objects and writes them at the versions that it has read."""
    for _ in range(_RETRIES):
        with suppress(Conflict):
            return await attempt()
    return await attempt()


def header_of(made: Json) -> Json:
    """An object without its spec."""
    return {key: value for key, value in made.items() if key != "spec"}


def ref_of(it: WantedObject) -> ObjectRef:
    """The object's name in the API."""
    resource = KINDS[it.header["kind"]]
    return ObjectRef(resource, it.header["metadata"]["namespace"], it.header["metadata"]["name"])


async def write(api: KubeApi, change: ObjectChange) -> Json:
    """Raises Conflict if the object is no longer the one that the change was decided for."""
    it, ref, current = change.wanted, ref_of(change.wanted), change.wanted.before
    annotations = {RECORD_ANNOTATION: change.record.model_dump_json(exclude_defaults=True)}
    if change.taken_over:
        taking: Json = {"managedFields": handed_over(current, CHART_MANAGER, change.taken_over)}
        if change.interim_record:
            taking["annotations"] = {
                RECORD_ANNOTATION: change.interim_record.model_dump_json(exclude_defaults=True)
            }
        current = await api.merge(ref, {"metadata": taking | _version(current)})
    metadata = {**it.header["metadata"], "annotations": annotations, **_version(current)}
    spec = {"spec": nest(change.applied)} if change.applied else {}
    body = {**it.header, "metadata": metadata, **spec}
    after = await api.apply(ref.resource, ref.namespace, body, manager=CHART_MANAGER)
    if change.restored_owners:
        await retry_on_conflict(lambda: _hand_back(api, change))
    return after


def print_change(log: JobLog, change: ObjectChange, after: Json) -> None:
    """Name the fields that a write has changed, and the owners that it has overridden."""
    old, new = change.wanted.live, flatten(after["spec"])
    changed = ", ".join(path for path in sorted(old | new) if old.get(path) != new.get(path))
    outcome = f"changed: {changed}" if changed else "unchanged"
    log.print_line(f"{title(after)} {outcome if change.wanted.before else 'created'}")
    for text in describe_overridden_fields(change):
        log.print_note(f"warning: {title(after)}: {text}")


async def _hand_back(api: KubeApi, change: ObjectChange) -> None:
    """Otherwise a GitOps tool could neither change nor remove its restored fields."""
    if current := await stored(api, change.wanted.header):
        returned = {
            path: earlier
            for path, earlier in change.restored_owners.items()
            if CHART_MANAGER in owners(current, path)
        }
        managers = handed_back(current, CHART_MANAGER, returned)
        metadata = {"managedFields": managers, **_version(current)}
        await api.merge(ref_of(change.wanted), {"metadata": metadata})


def _version(obj: Json) -> Json:
    return {"resourceVersion": obj["metadata"]["resourceVersion"]} if obj else {}
