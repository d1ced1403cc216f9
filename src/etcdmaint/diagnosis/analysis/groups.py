"""Works out what a purge of a diagnosis's largest objects would select, and what it would free. Pure.

A *group* is an `ObjectGroup`: objects of one resource. Its `subgroup` is the *subgroup* that has most
of its bytes, and shares an owner, a finished phase or a name prefix. Objects are *disposable* if deleting them
is known to set nothing off. The examinations use this file to judge the groups, and `remedies/` to advise their
deletion.

`facts.largest_groups` are the largest groups. A `disposable_kind_of` describes a kind that can be disposable:
it `creation_starts_work` if creating an object starts work, as with a Job, and its `disposable_dependents` are
the resources that are deleted with it. In a subgroup, `finished_phases` are the words with which its objects
have finished, and `owner_api_group` is the API group of their owners.
"""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.compression.resources import BUILT_IN_RESOURCES
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.purge.candidates.disposal import DisposableShare
from etcdmaint.purge.candidates.kin import SampledObject
from etcdmaint.purge.candidates.picks import ValueSample
from etcdmaint.purge.safety.disposable import RULE_BY_RESOURCE, DisposableKinds, Resource
from etcdmaint.purge.selection import Selection


def plural_of(group: ObjectGroup) -> str:
    """Return the group's resource, without a storage prefix and without the suffix ".batch" of Jobs."""
    return group.resource.rpartition("/")[2].removesuffix(".batch")


def resource_of(group: ObjectGroup) -> Resource:
    """Return the API group and the plural of the group's resource."""
    name = plural_of(group)
    plural, _, api_group = name.partition(".")
    return BUILT_IN_RESOURCES.get(name, (api_group, plural))


def namespace_of(group: ObjectGroup) -> str:
    """Return the namespace that has most of the group's objects, or ""."""
    return group.namespace or (group.subgroup.namespace if group.subgroup else "")


def disposable_kind_of(group: ObjectGroup) -> DisposableKinds | None:
    """Return the group's row in the table of kinds that can be disposable, or None.

    Secrets have that row only if they are Helm's.
    """
    if plural_of(group) == "secrets" and not group.are_helm_release_secrets:
        return None
    return RULE_BY_RESOURCE.get(resource_of(group))


def selection_of(group: ObjectGroup) -> Selection:
    """Return the conditions of a purge that select the group, or its subgroup, within its namespace."""
    selection = group.subgroup.selection if group.subgroup else Selection(writer=group.writer)
    row = disposable_kind_of(group)
    if row and row.creation_starts_work:
        # Their controller wrote all runs last, so the writer would not narrow the selection.
        return replace(
            selection, writer="", creator=group.purge_sample.creator if group.purge_sample else ""
        )
    return selection


def may_be_deleted(facts: DiagnosisFacts, most: ObjectGroup) -> bool:
    """Return whether the advice may be to delete the group `most`, so that it is worth a closer look.

    That is so for the largest group, and for kinds that may be its Pods or its owners, such as Jobs.
    """
    row = disposable_kind_of(most)
    return most is facts.largest_groups[0] or bool(
        row and (row.creation_starts_work or row.disposable_dependents)
    )


def sample_to_judge(most: ObjectGroup, picks: ValueSample) -> list[SampledObject]:
    """Return the sampled objects of the group `most`, from which to estimate how much of it is disposable.

    The list is empty if no object of this kind can be. Raises KmsUnavailable.
    """
    if disposable_kind_of(most) is None:
        return []
    sample = picks.selected(most.resource, namespace_of(most), selection_of(most))
    # Leave out Helm's Secrets that cannot be read: the advice for Helm asks for the encryption key.
    return [each for each in sample if each.deletion_metadata or not most.are_helm_release_secrets]


def with_purge_sample(most: ObjectGroup, disposal: DisposableShare) -> ObjectGroup:
    """Return the group `most` with `disposal`, the estimate of how much of it is disposable."""
    row = disposable_kind_of(most)
    # Unless this kind has harmless finalizers, a purge leaves every object that has a finalizer. So the
    # objects that it deletes have none.
    if disposal.percent and row and not row.harmless_finalizers:
        most = replace(most, may_have_finalizers=False)
    return replace(most, purge_sample=disposal)


def groups_to_purge(facts: DiagnosisFacts, group: ObjectGroup) -> tuple[ObjectGroup, ...]:
    """Return the groups that are purged to get rid of this one, in their order.

    Finished owners and their Pods are one cause, and the Pods go first.
    """
    group = _owners_instead_of_parts(facts, group)
    finished = {
        plural_of(each): each
        for each in _largest_of_same_cluster(facts, group)
        if each.subgroup and each.subgroup.finished_phases
    }
    pods = finished.get("pods")
    owners = finished.get("jobs") if group == pods else group
    if not (pods and pods.subgroup and owners and plural_of(owners) in finished):
        return (group,)
    is_apart = len({namespace_of(pods), namespace_of(owners)} - {""}) > 1
    are_theirs = pods.subgroup.owner_api_group == resource_of(owners)[0]
    return (pods, owners) if are_theirs and not is_apart else (group,)


def _largest_of_same_cluster(facts: DiagnosisFacts, group: ObjectGroup) -> list[ObjectGroup]:
    """Return the largest groups of this group's cluster. Other clusters in this etcd have another prefix."""
    prefix = group.resource.rpartition("/")[0]
    return [each for each in facts.largest_groups if each.resource.rpartition("/")[0] == prefix]


def _owners_instead_of_parts(facts: DiagnosisFacts, group: ObjectGroup) -> ObjectGroup:
    """Return the group's owners, with its bytes added, if deleting those removes it too; else the group.

    Parts, such as cert-manager's Orders, go with their owners if those are disposable.
    """
    owner_group = group.subgroup.owner_api_group if group.subgroup else ""
    for owners in _largest_of_same_cluster(facts, group) if owner_group else ():
        row = disposable_kind_of(owners)
        has_them = (
            row and row.group == owner_group and resource_of(group) in row.disposable_dependents
        )
        is_together = namespace_of(owners) in ("", namespace_of(group))
        if (
            has_them
            and is_together
            and disposable_percent(owners)
            and _collector_follows(facts, owners)
        ):
            return replace(owners, bytes=(owners.bytes or 0) + (group_bytes(group) or 0))
    return group


def _collector_follows(facts: DiagnosisFacts, owners: ObjectGroup) -> bool:
    """Return whether Kubernetes' garbage collector will get to delete the parts of these owners.

    It needs an API server. It does not run under NOSPACE, so the owners alone must free enough for the rescue.
    """
    if AlarmKind.NOSPACE not in facts.alarms:
        return not facts.api_servers_down
    freed = disposable_bytes(owners) or 0
    quota = facts.fullest.quota if facts.fullest else None
    return (facts.live_bytes or 0) - freed < HEADROOM_LIMIT * (quota or 0)


def group_bytes(group: ObjectGroup) -> int | None:
    """Return the bytes of the objects that `selection_of` selects; None if that is not known."""
    return group.bytes and group.bytes * (group.subgroup.percent if group.subgroup else 100) // 100


def disposable_bytes(group: ObjectGroup) -> int | None:
    """Return the bytes that a purge with --disposable is expected to free; None if that is not known."""
    size = group_bytes(group)
    return size and size * disposable_percent(group) // 100


def disposable_percent(group: ObjectGroup) -> int:
    """Return the percentage of `group_bytes` that is expected to be disposable.

    Without a sample, the kind decides: nearly all Events are, and all revisions of a Helm release but the
    latest.
    """
    if group.purge_sample:
        return group.purge_sample.percent
    return 100 if plural_of(group) == "events" or group.are_helm_release_secrets else 0
