"""Estimates by a sample how much of a group is disposable.

This only chooses the advice. A purge checks every object.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final

from etcdmaint._purge.definitions import DEFINITIONS
from etcdmaint._purge.deletable import EVENTS
from etcdmaint._purge.disposable import (
    CERTIFICATE,
    KINDS,
    Ancestor,
    MissingOwner,
    Objection,
    Reason,
    why_it_stays,
)
from etcdmaint._purge.kin import SampledObject
from etcdmaint._purge.outline import Outline, Owner
from etcdmaint._purge.relatives import Relatives
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.attribution import escaped

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

_DEFINITION: Final = Location(*DEFINITIONS, "", "certificates.cert-manager.io")
_NAMED: Final = 3


@dataclass(frozen=True, slots=True)
class Disposal:
    """So many `percent` of a group's bytes are disposable, for a purge that names this `creator`.

    `objection` keeps most of the rest. `certificates` are the few that have most of the disposable requests.
    """

    percent: int
    creator: str = ""
    objection: Objection | None = None
    certificates: tuple[str, ...] = field(default=(), compare=False)


def certificates_of(sample: Sequence[SampledObject]) -> set[Location]:
    """Return the Certificates that `disposal_by_references` needs for these objects, and their definition."""
    controllers = ((each.at, each.outline.controller) for each in sample if each.outline)
    found = {
        _certificate(at.namespace, owner)
        for at, owner in controllers
        if owner and (owner.group, owner.kind) == CERTIFICATE
    }
    return found | {_DEFINITION} if found else found


def _certificate(namespace: str, owner: Owner) -> Location:
    return Location(owner.group, "certificates", namespace, owner.name)


def disposal_by_references(
    sample: Sequence[SampledObject], certificates: Mapping[Location, Outline | None] | None = None
) -> Disposal:
    """Estimate it where lookups are slow. Each owner is taken to exist, and to have finished.

    `certificates` has those of `certificates_of` that may exist, with None for one that cannot be read.
    """

    def find(namespace: str, owner: Owner) -> Ancestor | MissingOwner:
        if certificates is None or (owner.group, owner.kind) != CERTIFICATE:
            return Ancestor(has_finished=True)
        if certificates.get(_DEFINITION) is None:
            return MissingOwner.UNKNOWN  # As for a purge: another etcd may have them.
        if (at := _certificate(namespace, owner)) not in certificates:
            return MissingOwner.GONE
        outline = certificates[at]
        return Ancestor(False, revision=outline.revision) if outline else MissingOwner.UNKNOWN

    creator = _creator_of_most(sample)
    objections = [
        why_it_stays(each.at, each.outline, find, creator=creator, in_etcd=False) for each in sample
    ]
    return _summed(sample, objections, creator)


async def disposal_in(
    member: MemberClient,
    keyspace: Keyspace,
    decrypt_for: Callable[[str, str], Decrypt | None],
    sample: Sequence[SampledObject],
    seconds: float,
) -> Disposal:
    """Look up the owners of a sample, and its dependents for `seconds`. Raises EtcdError and KmsUnavailable."""
    first = sample[0].at
    resource = (first.group, first.resource)
    is_together = all(each.at.namespace == first.namespace for each in sample)
    namespace = first.namespace if is_together else ""
    relatives = Relatives(
        KINDS[resource],
        namespace,
        keyspace,
        decrypt_for,
        partial(member.range, serializable=True),
        namespaced=bool(first.namespace),
        creator=_creator_of_most(sample),
    )
    objects = [(each.at, each.outline) for each in sample]
    objections = await relatives.objections(objects, in_etcd=False)
    if resource != EVENTS and not all(objections):
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await _read_dependents(member, relatives, keyspace, resource, namespace)
        relatives.link_others()
    objections = [
        objection or relatives.objection_of_dependents(each.at)
        for each, objection in zip(sample, objections, strict=True)
    ]
    return _summed(sample, objections, relatives.creator)


async def _read_dependents(
    member: MemberClient,
    relatives: Relatives,
    keyspace: Keyspace,
    resource: tuple[str, str],
    namespace: str,
) -> None:
    """The time may not suffice for all. So volume claims come first: many runs own one."""
    reader = RangeReader(member, low_memory=True)

    async def read(start: bytes, end: bytes) -> None:
        async with aclosing(reader.read(start, end, 0)) as chunks:
            async for chunk in chunks:
                relatives.take(chunk.entries)

    inside = f"{namespace}/".encode("utf-8", "surrogateescape") if namespace else b""
    claims = keyspace.prefix("", "persistentvolumeclaims") + inside
    await read(claims, prefix_end(claims))
    own = keyspace.prefix(*resource)
    for span in await relatives.others((own, prefix_end(own))):
        await read(*span)


def _creator_of_most(sample: Sequence[SampledObject]) -> str:
    """The client that has created over half of the bytes, if those objects need it named; else ""."""
    weights = Counter[str]()
    for each in sample:
        found = why_it_stays(
            each.at, each.outline, lambda *_: MissingOwner.GONE, creator="", in_etcd=False
        )
        if found and found.reason is Reason.OTHER_CREATOR:
            weights[found.about] += round(each.weight)
    half = sum(each.weight for each in sample) / 2
    return next((name for name, weight in weights.items() if weight > half), "")


def _summed(
    sample: Sequence[SampledObject], objections: Sequence[Objection | None], creator: str
) -> Disposal:
    going = 0.0
    staying = Counter[Objection]()
    certificates = Counter[str]()
    for each, objection in zip(sample, objections, strict=True):
        if objection:
            staying[objection] += round(each.weight)
        elif each.outline and creator in ("", each.outline.creator):
            going += each.weight
            if (owner := each.outline.controller) and (owner.group, owner.kind) == CERTIFICATE:
                certificates[escaped(f"{each.at.namespace}/{owner.name}")] += round(each.weight)
    percent = int(100 * going / sum(each.weight for each in sample))
    objection = max(staying, key=staying.__getitem__, default=None)
    return Disposal(percent, creator, objection, _few_with_most(certificates))


def _few_with_most(weights: Counter[str]) -> tuple[str, ...]:
    """The fewest names that have over nine tenths of the weight; none if that takes too many."""
    for number in range(1, _NAMED + 1):
        first = dict(weights.most_common(number))
        if 10 * sum(first.values()) > 9 * weights.total():
            return tuple(sorted(first))
    return ()
