"""Estimates from a sample what share of a group's bytes `storage purge --disposable` would delete.

`diagnose` should not advise a purge that frees almost nothing, but has no time to check every object as the
purge does. So it applies the purge's own rules to a sample, in which each object has the weight of the bytes
that it represents. The rules (`why_it_stays`) return an objection for an object that is not safe to delete: it
has not finished, for example, or its owner or a tool such as Helm would create it again.

There are two estimates. `disposable_share_by_lookups` reads owners and dependents from a running member.
`disposable_share_by_references` cannot, as for a snapshot file, and makes assumptions about them. Both are for
a deletion through the API server (`in_etcd=False`), where harmless finalizers are no obstacle.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final

from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import prefix_end
from etcdmaint.purge.candidates.kin import SampledObject
from etcdmaint.purge.definitions import DEFINITIONS
from etcdmaint.purge.outline import DeletionMetadata, OwnerReference
from etcdmaint.purge.safety.deletable import EVENTS
from etcdmaint.purge.safety.disposable import (
    CERTIFICATE,
    KIND_BY_RESOURCE,
    Ancestor,
    MissingOwner,
    Objection,
    ObjectionReason,
    why_it_stays,
)
from etcdmaint.purge.safety.helm_releases import HelmReleases, release_of, releases_of
from etcdmaint.purge.safety.relatives import OwnersAndDependents
from etcdmaint.storage.attribution import escaped
from etcdmaint.storage.object_reader import ObjectReader

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

_CERTIFICATES_DEFINITION: Final = Location(*DEFINITIONS, "", "certificates.cert-manager.io")
_MAX_CERTIFICATES_NAMED: Final = 3


@dataclass(frozen=True, slots=True)
class DisposableShare:
    """So many `percent` of a group's bytes are disposable, for a purge that names this `creator`.

    `objection` is the reason for which the largest part of the rest stays. `certificates` names the few
    Certificates of cert-manager that own nearly all disposable CertificateRequests, if there are such.
    """

    percent: int
    creator: str = ""
    objection: Objection | None = None
    certificates: tuple[str, ...] = field(default=(), compare=False)


def certificates_of(sample: Sequence[SampledObject]) -> set[Location]:
    """Return what the caller should read for the `certificates` of `disposable_share_by_references`.

    These are the Certificates that control sampled objects and, if there are any, their
    CustomResourceDefinition.
    """
    controllers = (
        (each.location, each.deletion_metadata.controller)
        for each in sample
        if each.deletion_metadata
    )
    certificates = {
        _certificate(at.namespace, owner)
        for at, owner in controllers
        if owner and _is_certificate(owner)
    }
    return certificates | {_CERTIFICATES_DEFINITION} if certificates else certificates


def _certificate(namespace: str, owner: OwnerReference) -> Location:
    return Location(owner.group, "certificates", namespace, owner.name)


def _is_certificate(owner: OwnerReference) -> bool:
    return (owner.group, owner.kind) == CERTIFICATE


def _find_certificate(
    location: Location, certificates: Mapping[Location, DeletionMetadata | None]
) -> Ancestor | MissingOwner:
    """Look up a Certificate among those that the caller has found. An unreadable one has the value None."""
    if certificates.get(_CERTIFICATES_DEFINITION) is None:
        # Without their definition here, the Certificates may be stored in another etcd.
        return MissingOwner.UNKNOWN
    if location not in certificates:
        return MissingOwner.GONE
    metadata = certificates[location]
    if metadata is None:
        return MissingOwner.UNKNOWN
    return Ancestor(has_finished=False, certificate_revision=metadata.certificate_revision)


def disposable_share_by_references(
    sample: Sequence[SampledObject],
    certificates: Mapping[Location, DeletionMetadata | None] | None,
    releases: HelmReleases | None,
) -> DisposableShare:
    """Estimate the disposable share without lookups. Each owner is assumed to exist, and to have finished.

    cert-manager's Certificates are the exception, if the caller has read them into `certificates`: a
    CertificateRequest is disposable once its Certificate has a later revision, which we cannot assume.
    Without `releases`, each Helm release is assumed to be deployed.
    """

    def find(namespace: str, owner: OwnerReference) -> Ancestor | MissingOwner:
        if certificates is not None and _is_certificate(owner):
            return _find_certificate(_certificate(namespace, owner), certificates)
        return Ancestor(has_finished=True)

    creator = _creator_of_most(sample)
    objections = [
        why_it_stays(each.location, each.deletion_metadata, find, creator=creator, in_etcd=False)
        or (releases.objection(each.location) if releases else None)
        for each in sample
    ]
    return _summarize(sample, objections, creator)


async def disposable_share_by_lookups(
    member: MemberClient,
    object_reader: ObjectReader,
    sample: Sequence[SampledObject],
    seconds: float,
) -> DisposableShare:
    """Estimate the disposable share by lookups in a member. Raises EtcdError and KmsUnavailable.

    It reads the sample's owners, and searches for Helm's deployed revisions and for dependents for at most
    `seconds`. A release that is not read by then is assumed to be deployed.
    """
    first = sample[0].location
    resource = (first.group, first.resource)
    has_one_namespace = all(each.location.namespace == first.namespace for each in sample)
    namespace = first.namespace if has_one_namespace else ""
    keyspace = object_reader.keyspace
    relatives = OwnersAndDependents(
        KIND_BY_RESOURCE[resource],
        namespace,
        object_reader,
        partial(member.range, serializable=True),
        namespaced=bool(first.namespace),
        creator=_creator_of_most(sample),
    )
    # First, ask for the objections that follow from the objects themselves and from their owners.
    objects = [(each.location, each.deletion_metadata) for each in sample]
    objections = await relatives.objections(objects, in_etcd=False)

    # Second, give `relatives` the Helm revisions and possible dependents, and let it link them to their owners.
    read_releases = set[Location]()
    # Events own nothing. If every object stays anyway, its dependents do not matter.
    if resource != EVENTS and not all(objections):
        reader = RangeReader(member, low_memory=True)
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                for release in releases_of(each.location for each in sample):
                    prefix = keyspace.key(release)
                    await _read_range(reader, relatives, prefix, prefix_end(prefix))
                    read_releases.add(release)
                await _read_dependents(reader, relatives, keyspace, resource, namespace)
        relatives.link_indirect_dependents()

    # Third, ask for the objections that follow from what was just read.
    def objection_of_others(location: Location) -> Objection | None:
        is_release_read = release_of(location) in read_releases
        of_helm = relatives.helm_releases.objection(location) if is_release_read else None
        return of_helm or relatives.objection_of_dependents(location)

    objections = [
        objection or objection_of_others(each.location)
        for each, objection in zip(sample, objections, strict=True)
    ]
    return _summarize(sample, objections, relatives.creator)


async def _read_dependents(
    reader: RangeReader,
    relatives: OwnersAndDependents,
    keyspace: Keyspace,
    resource: tuple[str, str],
    namespace: str,
) -> None:
    """Pass all possible dependents to `relatives`.

    The caller's time may not suffice. So PersistentVolumeClaims come first, because many workflow runs own one.
    """
    namespace_folder = f"{namespace}/".encode("utf-8", "surrogateescape") if namespace else b""
    claims = keyspace.prefix("", "persistentvolumeclaims") + namespace_folder
    await _read_range(reader, relatives, claims, prefix_end(claims))
    own_prefix = keyspace.prefix(*resource)
    for span in await relatives.spans_of_possible_dependents((own_prefix, prefix_end(own_prefix))):
        await _read_range(reader, relatives, *span)


async def _read_range(
    reader: RangeReader, relatives: OwnersAndDependents, start: bytes, end: bytes
) -> None:
    async with aclosing(reader.read(start, end, 0)) as chunks:
        async for chunk in chunks:
            relatives.add_entries(chunk.entries)


def _creator_of_most(sample: Sequence[SampledObject]) -> str:
    """Return the client that `--creator` would have to name to free over half of the bytes, or "".

    If an object has no controller, only the client that has created it knows whether it would do so again. So
    the purge takes such an object only if `--creator` names that client. To find these objects, we ask the
    rules without a creator. They check the creator last, so we pretend that all owners are gone, which needs no
    lookup and keeps an owner's objection from coming first.
    """
    weights = Counter[str]()
    for each in sample:
        objection = why_it_stays(
            each.location,
            each.deletion_metadata,
            lambda *_: MissingOwner.GONE,
            creator="",
            in_etcd=False,
        )
        if objection and objection.reason is ObjectionReason.OTHER_CREATOR:
            weights[objection.about] += round(each.weight)
    half = sum(each.weight for each in sample) / 2
    return next((name for name, weight in weights.items() if weight > half), "")


def _summarize(
    sample: Sequence[SampledObject], objections: Sequence[Objection | None], creator: str
) -> DisposableShare:
    """Add up the weights by objection. With a `creator`, only its objects count as disposable."""
    disposable_weight = 0.0
    weight_by_objection = Counter[Objection]()
    weight_by_certificate = Counter[str]()
    for each, objection in zip(sample, objections, strict=True):
        if objection:
            weight_by_objection[objection] += round(each.weight)
        elif each.deletion_metadata and creator in ("", each.deletion_metadata.creator):
            disposable_weight += each.weight
            owner = each.deletion_metadata.controller
            if owner and _is_certificate(owner):
                name = escaped(f"{each.location.namespace}/{owner.name}")
                weight_by_certificate[name] += round(each.weight)
    percent = int(100 * disposable_weight / sum(each.weight for each in sample))
    objection = max(weight_by_objection, key=weight_by_objection.__getitem__, default=None)
    return DisposableShare(percent, creator, objection, _dominant_names(weight_by_certificate))


def _dominant_names(weights: Counter[str]) -> tuple[str, ...]:
    """Return the fewest names that have over nine tenths of the weight, or none if that takes too many."""
    for number in range(1, _MAX_CERTIFICATES_NAMED + 1):
        first = dict(weights.most_common(number))
        if 10 * sum(first.values()) > 9 * weights.total():
            return tuple(sorted(first))
    return ()
