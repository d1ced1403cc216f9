"""Turns the largest objects of a diagnosis into the groups and conditions of a purge. Pure."""

from __future__ import annotations

from dataclasses import replace

from etcdmaint._purge.disposable import ROWS, DisposableKinds, Resource
from etcdmaint._purge.disposal import Disposal
from etcdmaint._purge.kin import SampledObject
from etcdmaint._purge.picks import ValueSample
from etcdmaint._purge.selection import Selection
from etcdmaint.compression.resources import BUILT_IN
from etcdmaint.diagnosis.findings import Evidence, Facts
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.quota import HEADROOM_LIMIT


def plural_of(most: Evidence) -> str:
    """The resource's name, without a prefix and without the group of Jobs."""
    return most.resource.rpartition("/")[2].removesuffix(".batch")


def resource_of(most: Evidence) -> Resource:
    """Their API group and plural."""
    name = plural_of(most)
    plural, _, group = name.partition(".")
    return BUILT_IN.get(name, (group, plural))


def namespace_of(most: Evidence) -> str:
    """The namespace that has most of them, or ""."""
    return most.namespace or (most.kin.namespace if most.kin else "")


def table_row(most: Evidence) -> DisposableKinds | None:
    """Their row in the table of what can be disposable. That of Secrets is only for Helm's."""
    if plural_of(most) == "secrets" and not most.is_of_helm:
        return None
    return ROWS.get(resource_of(most))


def selection_of(most: Evidence) -> Selection:
    """The conditions that take these objects, in their namespace."""
    selection = most.kin.selection if most.kin else Selection(writer=most.writer)
    row = table_row(most)
    if row and row.runs:
        # Their controller wrote all of them last.
        return replace(selection, writer="", creator=most.disposal.creator if most.disposal else "")
    return selection


def may_be_deleted(facts: Facts, most: Evidence) -> bool:
    """Whether these are the largest objects, or may be their Pods or their owners."""
    row = table_row(most)
    return most is facts.largest[0] or bool(row and (row.runs or row.parts))


def sample_to_judge(most: Evidence, picks: ValueSample) -> list[SampledObject]:
    """Return the sample of a group whose kind can be disposable. Raises KmsUnavailable."""
    if table_row(most) is None:
        return []
    sample = picks.selected(most.resource, namespace_of(most), selection_of(most))
    # Helm's step asks for the key of encrypted revisions.
    return [each for each in sample if each.outline or not most.is_of_helm]


def with_disposal(most: Evidence, disposal: Disposal) -> Evidence:
    """Add it. Objects whose finalizers keep them anyway do not decide how the others are deleted."""
    row = table_row(most)
    if disposal.percent and row and not row.finalizers:
        most = replace(most, may_have_finalizers=False)
    return replace(most, disposal=disposal)


def groups_of(facts: Facts, most: Evidence) -> tuple[Evidence, ...]:
    """What is purged for these objects. Finished owners and their Pods are one cause. Pods go first."""
    most = _whole_of(facts, most)
    ended = {plural_of(each): each for each in _beside(facts, most) if each.kin and each.kin.phases}
    pods = ended.get("pods")
    owners = ended.get("jobs") if most == pods else most
    if not (pods and pods.kin and owners and plural_of(owners) in ended):
        return (most,)
    is_apart = len({namespace_of(pods), namespace_of(owners)} - {""}) > 1
    are_theirs = pods.kin.owner_group == resource_of(owners)[0]
    return (pods, owners) if are_theirs and not is_apart else (most,)


def _beside(facts: Facts, most: Evidence) -> list[Evidence]:
    """The largest objects of the same cluster. Others that share this etcd have another prefix."""
    prefix = most.resource.rpartition("/")[0]
    return [each for each in facts.largest if each.resource.rpartition("/")[0] == prefix]


def _whole_of(facts: Facts, most: Evidence) -> Evidence:
    """Parts, such as cert-manager's Orders, go with their owners if those are disposable."""
    owner_group = most.kin.owner_group if most.kin else ""
    for each in _beside(facts, most) if owner_group else ():
        row = table_row(each)
        has_them = row and row.group == owner_group and resource_of(most) in row.parts
        is_together = namespace_of(each) in ("", namespace_of(most))
        if (
            has_them
            and is_together
            and disposable_percent(each)
            and _collector_follows(facts, each)
        ):
            return replace(each, bytes=(each.bytes or 0) + (group_bytes(most) or 0))
    return most


def _collector_follows(facts: Facts, owners: Evidence) -> bool:
    """It does not run under NOSPACE, so the owners alone must free enough for the rescue."""
    if AlarmKind.NOSPACE not in facts.alarms:
        return not facts.api_servers_down
    freed = disposable_bytes(owners) or 0
    quota = facts.fullest.quota if facts.fullest else None
    return (facts.live or 0) - freed < HEADROOM_LIMIT * (quota or 0)


def group_bytes(most: Evidence) -> int | None:
    """What the objects of `selection_of` take; None if that is not known."""
    return most.bytes and most.bytes * (most.kin.percent if most.kin else 100) // 100


def disposable_bytes(most: Evidence) -> int | None:
    """What a purge with --disposable is expected to free; None if that is not known."""
    size = group_bytes(most)
    return size and size * disposable_percent(most) // 100


def disposable_percent(most: Evidence) -> int:
    """The share of `group_bytes` that is expected to be disposable.

    Without a sample, only the kind tells: nearly all Events are, and all revisions of a release but the latest.
    """
    if most.disposal:
        return most.disposal.percent
    return 100 if plural_of(most) == "events" or most.is_of_helm else 0
