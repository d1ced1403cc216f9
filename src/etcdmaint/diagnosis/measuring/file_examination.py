"""Gathers the `DiagnosisFacts` of a diagnosis from a snapshot, or from the database of a stopped member.

This serves `diagnose --file`, and a host whose member does not answer. The file is read whole, so its sizes
need no sample. `examination.py` does the same for a running etcd.

*Live* data are the current values, and `picks` a sample of them. A *group* is objects of one resource. Its
`kin` is the subgroup that shares an owner, a finished phase or a name prefix, and its `workflow_runs`
are the workflow runs of Argo or Tekton behind it.
Objects are *disposable* if deleting them is known to set nothing off.

A *frame* is a compressed value. `file` is the database, and `files` what is known of the member's files around
it, such as its write-ahead log. `file.fault()` describes the missing or damaged pages that reading has met.
`file.damage()` also covers the list of free pages, the checksum and the archive. Both are "" if all is well.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Keyspace, resource_display_name
from etcdmaint.diagnosis.analysis.groups import may_be_deleted, sample_to_judge, with_purge_sample
from etcdmaint.diagnosis.analysis.top_writers import top_by_bytes
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.measuring import counts as evidence
from etcdmaint.diagnosis.measuring import owners
from etcdmaint.diagnosis.model.ties import ActivityWithTies
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.local.disk import measure_directory
from etcdmaint.etcd.snapshot.data_directory import MemberFiles, read_member_files
from etcdmaint.etcd.snapshot.database_file import FILE_FLAG, DatabaseFile
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.quota import is_full
from etcdmaint.purge.candidates.disposal import certificates_of, disposable_share_by_references
from etcdmaint.purge.candidates.picks import ValueSample
from etcdmaint.purge.candidates.submitters import MAX_OWNER_DEPTH
from etcdmaint.purge.candidates.undeletable import waiting_for_finalizers
from etcdmaint.purge.safety.helm_releases import releases_of
from etcdmaint.quantities import format_count
from etcdmaint.storage.account import parts_of_buckets
from etcdmaint.storage.footprint import Footprint
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.usage import SpaceByOwner, entry_file_bytes

# How a compressed value begins. "k8s" is included, so that a value that damage has zeroed does not count.
_FRAME = b"\x00k8s"
_TRIES = 3


def facts_of_file(
    file: DatabaseFile,
    object_reader: ObjectReader,
    quota: int | None,
    *,
    by_namespace: bool,
) -> DiagnosisFacts:
    """Read a file whole, with every bucket. `by_namespace` fills `DiagnosisFacts.stored`.

    Raises InvalidInput.
    """
    keyspace = object_reader.keyspace
    live_usage = SpaceByOwner(object_reader)
    footprint = Footprint()
    old_writes = ActivityWithTies(SystemClock(), object_reader)
    old_bytes = 0
    frames = Counter[str]()
    picks = ValueSample(file.size, object_reader)
    for revisions in file.revisions():
        picks.add(revisions.current)
        live_usage.add_all(revisions.current)
        for entry in revisions.current:
            if entry[1][:4] == _FRAME and (resource := keyspace.resource(entry.key)):
                frames[resource_display_name(*resource)] += 1
        footprint.add_in_order(revisions.current)
        old_writes.add(revisions.old)
        old_bytes += sum(map(entry_file_bytes, revisions.old))
    in_use = file.bytes_in_use
    buckets = file.measure_other_buckets()
    live_size = footprint.estimate()
    other_buckets = parts_of_buckets(buckets)
    in_use += other_buckets.total()
    alarm_kinds = tuple(sorted({alarm.kind for alarm in file.alarms}))
    # Check the pages before the slow reading of the write-ahead log: etcd may use them again meanwhile.
    damage = file.damage()
    files = read_member_files(file)
    # Pages that could not be reached are not known to be free.
    is_whole = not file.fault()
    size = file.allocated_bytes if is_whole else file.size
    # A member that exits suddenly has not stored the alarm that its last request has armed.
    is_refusing = is_whole and not file.is_snapshot and is_full(size, quota)
    member = MemberReport(
        name=file.name,
        member_id=0,
        endpoint=None,
        role=None,
        db_size=size,
        db_size_in_use=in_use if is_whole else size,
        reclaimable=max(size - in_use, 0) if is_whole else None,
        quota=quota,
        alarms=alarm_kinds,
        defragmenting=None,
        error=None,
    )
    facts = DiagnosisFacts(
        members=(member,),
        alarms=frozenset(alarm_kinds).union([AlarmKind.NOSPACE] * is_refusing),
        file=files,
        data_directory_disk=measure_directory(file.path.absolute().parent)
        if files.in_directory
        else None,
        file_fault=damage,
        frames=frames,
        history_bytes=old_bytes,
        non_key_bytes=other_buckets,
        page_slack_bytes=max(in_use - other_buckets.total() - live_size.likely - old_bytes, 0),
        leases=buckets.get(b"lease", (0, 0))[0],
        most_history_groups=top_by_bytes(old_writes, old_bytes),
        unknown=tuple(_not_checked(file, files, quota)),
        storage_prefix=""
        if keyspace.root == Keyspace().root
        else keyspace.root.decode("utf-8", "surrogateescape"),
    )
    facts = evidence.with_live(facts, live_usage, (), live_size, by_namespace=by_namespace)
    if not facts.largest_groups:
        return facts
    largest = tuple(
        _with_kin(each, picks, file) if may_be_deleted(facts, each) else each
        for each in facts.largest_groups
    )
    facts = replace(
        facts,
        largest_groups=largest,
        undeletable=waiting_for_finalizers(picks, largest[0].resource),
    )
    # Follow the owners of workflow runs upwards, one level in each pass, to find who submits them.
    for _ in range(MAX_OWNER_DEPTH):
        if wanted := owners.unread_runs(facts):
            read = owners.read_from_file(file, object_reader, wanted)
            facts = owners.with_runs(facts, read)
    return facts


def facts_of_member(
    database: Path,
    object_reader: ObjectReader,
    quota: int | None,
    *,
    by_namespace: bool = True,
) -> DiagnosisFacts:
    """Read the file of a member that may start at any time, without a lock. Raises InvalidInput.

    Damage counts only in a file that has not changed. Otherwise it is read again, as is one that was replaced.
    """
    for _ in range(_TRIES):
        with DatabaseFile.open(database, may_change=True) as file:
            facts = facts_of_file(file, object_reader, quota, by_namespace=by_namespace)
            looks_damaged = facts.file_fault or file.fault()
            if not (file.is_replaced() or (looks_damaged and file.has_changed())):
                return facts
    raise InvalidInput(
        FILE_FLAG,
        f"{database} changed each time that it was read. Stop what starts etcd, and run this again",
    )


def _with_kin(group: ObjectGroup, picks: ValueSample, file: DatabaseFile) -> ObjectGroup:
    """Return the group with what its sampled objects have in common, and how much of it is disposable."""
    kin = picks.largest_subgroup(group.resource, group.namespace, group.writer)
    may_have_finalizers = picks.may_have_finalizers(group.resource, kin)
    runs = picks.workflow_runs(group.resource, group.namespace)
    group = replace(
        group, subgroup=kin, may_have_finalizers=may_have_finalizers, workflow_runs=runs
    )
    sample = sample_to_judge(group, picks)
    if not sample:
        return group
    object_reader = picks.object_reader_for(group.resource)
    wanted = certificates_of(sample)
    certificates = owners.read_from_file(file, object_reader, wanted)
    wanted_releases = releases_of(each.location for each in sample)
    releases = owners.read_releases_from_file(file, object_reader, wanted_releases)
    return with_purge_sample(group, disposable_share_by_references(sample, certificates, releases))


def _not_checked(file: DatabaseFile, files: MemberFiles, quota: int | None) -> Iterator[str]:
    """Yield the lines for `DiagnosisFacts.unknown`: what this file cannot show."""
    if len(files.members) > 1:
        yield "Who writes now, and whether the other members run and have a majority: a file does not tell."
    else:
        yield "Who writes now, and how the members are: a file does not tell."
    if quota is None:
        yield (
            "The quota: give it with --quota-backend-bytes. No configuration of etcd could be read, so the "
            "file may be full."
        )
    if file.fault():
        yield "What the missing or damaged pages held: all figures are of what could be read."
    if not file.is_snapshot:
        yield "Checksum: not checked, the file has none. A changed value would go unnoticed."
        if not (files.in_directory or file.damage()):
            yield (
                "Whether it is a member's own file, or a snapshot that has lost its end: etcdutl restores "
                "either only with --skip-hash-check."
            )
    if files.error:
        yield f"The raft snapshot and the write-ahead log: {files.error}."
    # Raft has committed these entries, but the database does not have them yet.
    elif files.wal and (unapplied := files.wal.commit_index - files.applied_index) > 0:
        entries = format_count(unapplied, "later entry", "later entries")
        yield f"What is in {entries} of the write-ahead log: all figures are of the database."
    elif not (files.in_directory or file.is_snapshot):
        yield (
            "The latest writes, and whether it fits its raft snapshot and write-ahead log: give the "
            "member's data directory, unpacked."
        )
