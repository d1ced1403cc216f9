"""Reads the workflow runs that own the objects of a diagnosis, to name who submits them.

The runs are those of Argo or Tekton, and can be owned by further runs. So `contents.py` (for a member) and
`file_examination.py` (for a file) repeat three steps: `unread_runs`, read those, and `with_runs`. An *outline*
is the few fields of an object that a diagnosis needs.

A group's `workflow_runs.unread_runs` are the owners that still have to be read. A resource with a "/"
has the prefix of another cluster in this etcd. `facts.largest_groups`, `most_written_groups` and
`most_history_groups` are the groups with the most live data, present writes and old revisions.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdmaint.compression.resources import Location
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.purge.outline import DeletionMetadata, deletion_metadata_of
from etcdmaint.purge.safety.helm_releases import HelmReleases
from etcdmaint.storage.object_reader import ObjectReader

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient
    from etcdmaint.etcd.link import RequestPipeline
    from etcdmaint.etcd.snapshot.database_file import DatabaseFile

Outlines = Mapping[Location, DeletionMetadata | None]
"""The objects that exist. One that cannot be read has None."""


def unread_runs(facts: DiagnosisFacts) -> set[Location]:
    """Return the runs whose submitter a plan may name. Those of another cluster in this etcd are left out."""
    groups = (*facts.largest_groups, *facts.most_written_groups[:1], *facts.most_history_groups[:1])
    ours = (
        each.workflow_runs for each in groups if each.workflow_runs and "/" not in each.resource
    )
    return {location for runs in ours for location in runs.unread_runs}


def with_runs(facts: DiagnosisFacts, owners: Outlines) -> DiagnosisFacts:
    """Add what was read of the `unread_runs`."""

    def completed(groups: tuple[ObjectGroup, ...]) -> tuple[ObjectGroup, ...]:
        return tuple(
            replace(each, workflow_runs=each.workflow_runs.with_owners(owners))
            if each.workflow_runs and "/" not in each.resource
            else each
            for each in groups
        )

    return replace(
        facts,
        largest_groups=completed(facts.largest_groups),
        most_written_groups=completed(facts.most_written_groups),
        most_history_groups=completed(facts.most_history_groups),
    )


async def read_from_member(
    client: MemberClient,
    link: RequestPipeline,
    object_reader: ObjectReader,
    wanted: Collection[Location],
) -> Outlines:
    """Read these objects. Raises EtcdError and KmsUnavailable."""
    outlines = {}

    async def read(location: Location) -> None:
        key = object_reader.keyspace.key(location)
        for entry in (await client.range(key, serializable=True)).kvs:
            outlines[location] = deletion_metadata_of(location, object_reader.plaintext(entry))

    await link.map_concurrently(read, sorted(wanted))
    return outlines


def read_from_file(
    file: DatabaseFile, object_reader: ObjectReader, wanted: Collection[Location]
) -> Outlines:
    """Read these objects in one more pass. Raises InvalidInput and KmsUnavailable."""
    keyspace = object_reader.keyspace
    keys = {keyspace.key(location): location for location in wanted}
    folders = tuple({keyspace.prefix(location.group, location.resource) for location in wanted})
    # A member that has written meanwhile may have used the pages again, which would look like damage.
    if not keys or (file.may_change and file.has_changed()):
        return dict.fromkeys(wanted)
    outlines = {
        location: deletion_metadata_of(location, object_reader.plaintext(entry))
        for revisions in file.revisions(folders)
        for entry in revisions.current
        if (location := keys.get(entry.key))
    }
    # A damaged page may have held the others.
    return dict.fromkeys(wanted) | outlines if file.fault() else outlines


def read_releases_from_file(
    file: DatabaseFile, object_reader: ObjectReader, wanted: Collection[Location]
) -> HelmReleases | None:
    """Read the revisions of these Helm releases in one more pass. Return None if the file cannot tell.

    Raises InvalidInput and KmsUnavailable.
    """
    if not wanted or (file.may_change and file.has_changed()):
        return None
    keyspace = object_reader.keyspace
    releases = HelmReleases()
    for revisions in file.revisions(tuple(map(keyspace.key, wanted))):
        for entry in revisions.current:
            if location := keyspace.locate(entry.key):
                releases.add(
                    location, deletion_metadata_of(location, object_reader.plaintext(entry))
                )
    return None if file.fault() else releases
