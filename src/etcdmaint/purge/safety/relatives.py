"""Reads the owners and the dependents of a purge's objects from etcd, and applies `disposable` to them.

The rules in `disposable` are pure. They need to know whether an object's owners may still act, and whether the
garbage collector would delete anything that must stay. `storage purge --disposable` and `diagnose` ask here.

An *objection* says why an object must stay. An object is *below* another if that owns it, at any depth.
"""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

from etcdmaint.compression.resources import Location
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.objects.finished import PODS
from etcdmaint.purge.definitions import DEFINITIONS, CustomResources, ReadRange
from etcdmaint.purge.outline import DeletionMetadata, OwnerReference
from etcdmaint.purge.safety import disposable
from etcdmaint.purge.safety.dependents import Dependent, Dependents
from etcdmaint.purge.safety.disposable import Ancestor, MissingOwner, Objection, Resource
from etcdmaint.purge.safety.helm_releases import HelmReleases
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.packed_rows import PackedRows
from etcdmaint.storage.scan import Span

_READS_AT_ONCE: Final = 16
# Saves memory: all Jobs of one schedule have an equal Ancestor, and so share one.
_shared_ancestor = lru_cache(maxsize=1024)(Ancestor)


class OwnersAndDependents(Dependents):
    """The owners and dependents of the objects of one `kind`, in one `namespace` or in all ("").

    Fill it in this order: pass the values in the ranges of `spans_of_possible_dependents` to `take`, call
    `link_indirect_dependents`, and pass each object of the purged resource to `add_purged_object`. `creator` is
    the client that `--creator` names, or "". Its coroutines raise EtcdError and KmsUnavailable.

    The inherited `take` decodes each value and calls `add`, which calls `_link` for an object with owners. The
    base class keeps two indexes. `_by_name` has the direct dependents of the purged kind, by their owner's
    namespace and name. `_by_uid` has dependents at any depth, by their owner's UID. `dependents_of` starts in
    `_by_name` and descends through `_by_uid`, so nothing is below any object while `_by_name` is empty.
    `_spellings` is the purged kind as given and in lower case: an ownerReference may have either.
    """

    def __init__(
        self,
        kind: str,
        namespace: str,
        object_reader: ObjectReader,
        read: ReadRange,
        *,
        namespaced: bool,
        creator: str,
    ) -> None:
        super().__init__(kind, namespace, object_reader, namespaced=namespaced)
        self.creator = creator
        # A name prefix can leave the deployed revision among the other keys, so `add` feeds this too.
        self.helm_releases = HelmReleases()
        self._read = read
        self._custom_resources = CustomResources(read, object_reader)
        self._keys_that_must_stay = set[bytes]()
        # By namespace: how many objects of each resource could not be read.
        self._unreadable: defaultdict[str, Counter[Resource]] = defaultdict(Counter)
        self._owners: dict[str, Ancestor | MissingOwner] = {}
        self._unread_owners = set[tuple[str, OwnerReference]]()
        # The UIDs of the objects that one of the purged kind owns, at any depth.
        self._uids_below = set[str]()
        # Millions of objects can have owners of other kinds, and few of those are below one of ours.
        self._unlinked = PackedRows()

    async def spans_of_possible_dependents(self, own: Span) -> tuple[Span, ...]:
        """Return the ranges of keys in which dependents can be, apart from the purged resource's `own`.

        An owner has no dependent in another namespace, so those keys are left out.
        """
        if not self._namespace:
            return self.spans_without(own)
        elsewhere: list[Span] = []
        for folder in await self._folders():
            inside = folder + f"{self._namespace}/".encode("utf-8", "surrogateescape")
            elsewhere += [(folder, inside), (prefix_end(inside), prefix_end(folder))]
        slots = asyncio.Semaphore(_READS_AT_ONCE)

        async def has_keys(span: Span) -> bool:
            async with slots:
                return bool((await self._read(*span, count_only=True)).count)

        # Most are empty, and a scan would ask for one after the other.
        candidates = self.spans_without(own, elsewhere=elsewhere)
        used = await asyncio.gather(*map(has_keys, candidates))
        return tuple(span for span, is_used in zip(candidates, used, strict=True) if is_used)

    async def _folders(self) -> list[bytes]:
        """Return the key prefix of every built-in and custom resource."""
        folders = self._keyspace.built_in_prefixes()
        prefix = self._keyspace.prefix(*DEFINITIONS)
        for entry in (await self._read(prefix, prefix_end(prefix), keys_only=True)).kvs:
            plural, _, group = entry.key.removeprefix(prefix).partition(b".")
            folders.append(b"%s%s/%s/" % (self._keyspace.root, group, plural))
        return [*folders, prefix]

    def add(
        self, location: Location, entry: KeyValue, deletion_metadata: DeletionMetadata | None
    ) -> None:
        """Record an object as a dependent. A Job or a workflow run is also cached as a possible owner."""
        super().add(location, entry, deletion_metadata)
        self.helm_releases.add(location, deletion_metadata)
        resource = (location.group, location.resource)
        if deletion_metadata is None:
            self._unreadable[location.namespace if self._namespaced else ""][resource] += 1
            return
        if deletion_metadata.owners and not disposable.may_go_with_its_owner(
            location, deletion_metadata, creator=self.creator
        ):
            self._keys_that_must_stay.add(entry.key)
        # `row.creation_starts_work` marks the kinds whose creation starts work: Pods, Jobs and workflow runs.
        # Cache the last two as owners: there can be one for each Pod, and each lookup would be a
        # request of its own.
        row = disposable.RULE_BY_RESOURCE.get(resource)
        if row and row.creation_starts_work and resource != PODS:
            name = _owner_key(
                location.namespace,
                location.group,
                disposable.KIND_BY_RESOURCE[resource],
                location.name,
            )
            self._owners[name] = _ancestor(deletion_metadata)

    def _is_below(self, owners: tuple[OwnerReference, ...]) -> bool:
        """Return whether any of these owners is of the purged kind, or is known to be a dependent of one."""
        return any(each.kind in self._spellings or each.uid in self._uids_below for each in owners)

    def _link(
        self, location: Location, dependent: Dependent, owners: tuple[OwnerReference, ...]
    ) -> None:
        """Index a dependent of the purged kind.

        Keep any other for `link_indirect_dependents`: its owner may come later.
        """
        if self._is_below(owners):
            self._uids_below.add(dependent.uid)
            super()._link(location, dependent, owners)
        else:
            self._unlinked.extend([(*dependent, tuple(each.uid for each in owners))])

    def link_indirect_dependents(self) -> None:
        """Find the dependents that were taken before their owners, and forget all unrelated objects.

        They go only into `_by_uid`. None has an owner of the purged kind, or `_link` would have indexed it at
        once.
        """
        uids_before = 0
        linked = set[bytes]()
        # Each pass can find one more level of dependents.
        while uids_before < len(self._uids_below):
            uids_before = len(self._uids_below)
            for key, revision, uid, size, owners in self._unlinked:
                if key not in linked and not self._uids_below.isdisjoint(owners):
                    linked.add(key)
                    self._uids_below.add(uid)
                    for owner in owners:
                        self._by_uid[owner].append(Dependent(key, revision, uid, size))
        self._unlinked = PackedRows()

    def add_purged_object(
        self, location: Location, entry: KeyValue, deletion_metadata: DeletionMetadata | None
    ) -> None:
        """Record an object of the purged resource only if another one may own it. There can be millions."""
        self.helm_releases.add(location, deletion_metadata)
        if deletion_metadata is None or self._is_below(deletion_metadata.owners):
            self.add(location, entry, deletion_metadata)

    async def objections(
        self, objects: Sequence[tuple[Location, DeletionMetadata | None]], *, in_etcd: bool
    ) -> list[Objection | None]:
        """Return the result of `why_it_stays` for each object.

        That function cannot read. So the owners that it has asked for are read, and it is called again, until
        none is missing.
        """
        while True:
            results = [
                disposable.why_it_stays(*each, self._find, creator=self.creator, in_etcd=in_etcd)
                for each in objects
            ]
            if not self._unread_owners:
                return results
            await self._custom_resources.learn_kinds(owner for _, owner in self._unread_owners)
            await asyncio.gather(*(self._read_owners() for _ in range(_READS_AT_ONCE)))

    def objection_of_dependents(self, location: Location) -> Objection | None:
        """Return the objection to deleting an object because of its dependents. Call it after the scan."""
        keys = (
            each.key
            for each in self.dependents_of(location)
            if each.key in self._keys_that_must_stay
        )
        needed = set(filter(None, map(self._keyspace.resource, keys)))
        return disposable.why_its_dependents_keep_it(
            needed, self._unreadable.get(location.namespace, ())
        )

    @property
    def may_have_dependents(self) -> bool:
        """Whether any object has a dependent, or may have one."""
        return bool(self._by_name or self._unreadable)

    def count_dependents(
        self, objects: Iterable[Location]
    ) -> tuple[Counter[Resource], Counter[Resource]]:
        """Count the dependents of these objects, and the unreadable objects that may be among them."""
        keys = set[bytes]()
        namespaces = set[str]()
        for at in objects if self.may_have_dependents else ():
            keys.update(each.key for each in self.dependents_of(at))
            namespaces.add(at.namespace)
        unreadable = Counter[Resource]()
        for namespace in namespaces:
            unreadable.update(self._unreadable.get(namespace))
        return Counter(filter(None, map(self._keyspace.resource, keys))), unreadable

    def _find(self, namespace: str, owner: OwnerReference) -> Ancestor | MissingOwner:
        """Return a cached owner. An unread one is queued for `_read_owners`, and counts as unknown."""
        name = _owner_key(namespace, owner.group, owner.kind, owner.name)
        if name not in self._owners:
            self._unread_owners.add((namespace, owner))
        return self._owners.get(name, MissingOwner.UNKNOWN)

    async def _read_owners(self) -> None:
        while self._unread_owners:
            namespace, owner = self._unread_owners.pop()
            may_exist, outline = await self._custom_resources.owner(namespace, owner)
            missing = MissingOwner.UNKNOWN if may_exist else MissingOwner.GONE
            name = _owner_key(namespace, owner.group, owner.kind, owner.name)
            self._owners[name] = _ancestor(outline) if outline else missing


def _owner_key(namespace: str, group: str, kind: str, name: str) -> str:
    """Return an owner's key in the cache. One string takes less memory than a tuple of its parts."""
    return f"{namespace}/{group}/{kind}/{name}"


def _ancestor(deletion_metadata: DeletionMetadata) -> Ancestor:
    return _shared_ancestor(
        disposable.has_finished(deletion_metadata),
        deletion_metadata.owners,
        deletion_metadata.certificate_revision,
    )
