"""Finds the subgroup of a resource's objects that has most of its bytes, for `diagnose` to name. Pure.

A *subgroup* shares an owner, a finished phase, or the beginning of a name, such as "failed pods of
Deployment/web". It is defined by a `Selection`, so a purge with that selection deletes the group that was
named. The class `Subgroup` is such a subgroup. An object's `deletion_metadata.final_state` is the word with
which it has finished, such as Failed, or "".
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final, TypeVar

from etcdmaint.compression.resources import Location
from etcdmaint.purge.outline import DeletionMetadata
from etcdmaint.purge.selection import Selection
from etcdmaint.storage.attribution import escaped
from etcdmaint.storage.groups import attribution_of

_K = TypeVar("_K", bound=Hashable)

# Fewer objects are no group, and may be alike by chance.
_MIN_OBJECTS: Final = 8
_END_OF_WORD: Final = re.compile(r"[-.:]")
_HELM: Final = "Helm release "
# Any client of etcd can store a name with a comma, which would change the meaning of a selector.
_LABEL_VALUE: Final = re.compile(r"[A-Za-z0-9][\w.-]{0,62}", re.ASCII)


@dataclass(frozen=True, slots=True)
class SampledObject:
    """A sampled object, with the `weight` of bytes that it represents, in any unit.

    `deletion_metadata` is None if it cannot be read.
    """

    location: Location
    weight: float
    deletion_metadata: DeletionMetadata | None = None
    has_running_controller: bool = False
    """Whether its controller is a custom resource that has not finished."""

    @property
    def owner(self) -> str:
        """Its controller as KIND/NAME, or its Helm release; "" if it has none."""
        names = self.deletion_metadata.owner_names if self.deletion_metadata else ()
        return attribution_of(None, self.location).owner or next(iter(names), "")

    @property
    def owner_api_group(self) -> str:
        """The API group of its own controller."""
        return (
            owner.group
            if self.deletion_metadata and (owner := self.deletion_metadata.controller)
            else ""
        )


@dataclass(frozen=True, slots=True)
class Subgroup:
    """A subgroup that has so many `percent` of a sample's bytes. What its objects do not share is empty.

    `finished_phases` are the words with which they have finished. `name_prefix` begins their names.
    `owner_api_group` is the API group of most of their controllers.
    """

    percent: int
    owner: str = ""
    finished_phases: tuple[str, ...] = ()
    name_prefix: str = ""
    namespace: str = ""
    writer: str = ""
    owner_api_group: str = ""

    @property
    def selection(self) -> Selection:
        """The selection that takes the subgroup within its namespace.

        An owner replaces the `name_prefix`, because another owner's objects may have the same one. A
        Helm release is no ownerReference, so there the `name_prefix` stays.
        """
        owner = "" if self.owner.startswith(_HELM) else self.owner
        return Selection(
            writer=self.writer,
            finished=bool(self.finished_phases),
            owner=owner,
            name_prefix="" if owner else self.name_prefix,
        )

    @property
    def helm_release(self) -> str:
        """The release whose revisions they are, as their label `name` has it."""
        name = self.owner.removeprefix(_HELM)
        return name if name != self.owner and _LABEL_VALUE.fullmatch(name) else ""

    def describe(self, objects: str) -> str:
        """Describe what the sample has shown, such as `failed pods of Deployment/web`."""
        named = f" named {self.name_prefix}*" if self.name_prefix else ""
        whose = f" of {self.owner}" if self.owner else named
        ended = (
            "failed "
            if self.finished_phases == ("Failed",)
            else "finished "
            if self.finished_phases
            else ""
        )
        return f"{ended}{objects}{whose}"


def largest_subgroup(
    objects: Sequence[SampledObject],
    *,
    writer: str = "",
    by_name: bool = True,
    min_objects: int = _MIN_OBJECTS,
) -> Subgroup | None:
    """Return the narrowest subgroup with over half of the weight, or None.

    It takes the finished objects if they have over half, and else those of the `writer`. With `by_name`, it
    then narrows by owner, namespace and name prefix, each only where that keeps over half.
    """
    half = _weight(objects) / 2
    only_finished = Selection(finished=True)
    # Any phase, even the empty one, makes the selection take finished objects. The real ones are set below.
    group = (
        Subgroup(0, finished_phases=("",))
        if _weight(filter_by_selection(objects, only_finished)) > half
        else Subgroup(0, writer=writer)
    )
    members = filter_by_selection(objects, group.selection)
    if by_name:
        owner = _dominant_name(members, half, lambda each: each.owner)
        members = [each for each in members if owner in ("", each.owner)]
        namespace = _dominant_name(members, half, lambda each: each.location.namespace)
        members = [each for each in members if namespace in ("", each.location.namespace)]
        group = replace(group, owner=owner, name_prefix=escaped(_common_name_prefix(members, half)))
        in_namespace = (each for each in objects if namespace in ("", each.location.namespace))
        members = filter_by_selection(in_namespace, group.selection)
    is_group = (group.owner or group.name_prefix or group.finished_phases) and _weight(
        members
    ) > half
    if not is_group or len({each.location for each in members}) < min_objects:
        return None
    namespaces = {each.location.namespace for each in members}
    endings = {
        each.deletion_metadata.final_state
        for each in members
        if each.deletion_metadata and group.finished_phases
    }
    return replace(
        group,
        # 100 * the subgroup's weight / the whole weight.
        percent=int(50 * _weight(members) / half),
        finished_phases=tuple(sorted(endings)),
        namespace=escaped(namespaces.pop()) if len(namespaces) == 1 else "",
        owner_api_group=_dominant_name(
            members, _weight(members) / 2, lambda each: each.owner_api_group
        ),
    )


def filter_by_selection(
    objects: Iterable[SampledObject], selection: Selection
) -> list[SampledObject]:
    """Return the objects that a purge with this selection takes."""
    by_scope = {each: replace(selection, namespaced=each) for each in (False, True)}
    return [
        each
        for each in objects
        if by_scope[bool(each.location.namespace)].selects(each.location, each.deletion_metadata)
        and not (selection.finished and each.has_running_controller)
    ]


def _weight(objects: Iterable[SampledObject]) -> float:
    return sum(each.weight for each in objects)


def _weights(
    objects: Iterable[SampledObject], keys: Callable[[SampledObject], Iterable[_K]]
) -> Counter[_K]:
    """Add up the objects' weights under each of their `keys`."""
    weights = Counter[_K]()
    for each in objects:
        weights.update(dict.fromkeys(keys(each), each.weight))
    return weights


def _dominant_name(
    objects: Iterable[SampledObject], least: float, name: Callable[[SampledObject], str]
) -> str:
    """Return the `name` whose objects weigh more than `least`, or ""."""
    weights = _weights(objects, lambda each: [name(each)])
    return next((each for each, weight in weights.items() if weight > least), "")


def _common_name_prefix(objects: Sequence[SampledObject], least: float) -> str:
    """Return the longest prefix of whole words with over `least`, and 90 % of the best one's weight."""

    def beginnings(each: SampledObject) -> Iterable[str]:
        return (
            each.location.name[: end.end()]
            for end in _END_OF_WORD.finditer(each.location.name[:253])
        )

    weights = _weights(objects, beginnings)
    least = max(least, 0.9 * max(weights.values(), default=0))
    return max((name for name, weight in weights.items() if weight > least), key=len, default="")
