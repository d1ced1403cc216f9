"""Reads what a database says of its cluster, and the raft files next to it in a member's data directory.

Source: etcd's storage/schema (the buckets), api/snap (the names of files) and RecoverSnapshotBackend.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from etcdmaint.etcd.snapshot.ownership import WrongOwner, find_wrong_owner
from etcdmaint.etcd.snapshot.wal import WriteAheadLog, read_wal
from etcdmaint.etcd.types import Member

_RAFT_SNAPSHOT: Final = re.compile(r"[0-9a-f]{16}-([0-9a-f]{16})\.snap")


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberFiles:
    """A database, and the files next to it if it is `in_directory`.

    `applied_index` is the last raft index that the database has, and `raft_snapshot_index` that of the
    newest raft snapshot. `received_snapshot_db` names a database at that index, which a leader has
    sent. `error` says why the files next to the database could not be read.
    """

    has_checksum: bool
    revision: int
    members: tuple[Member, ...] = ()
    removed_member_ids: frozenset[int] = frozenset()
    applied_index: int = 0
    in_directory: bool = False
    raft_snapshot_index: int = 0
    received_snapshot_db: str = ""
    wal: WriteAheadLog | None = None
    error: str = ""
    release: str = ""
    """The minor release that the cluster runs, such as 3.6; "" if the database does not say."""
    wrong_owner: WrongOwner | None = None
    was_restored_by_root: bool = False
    """Whether etcd has not run on this directory since its restore, and the folder `member` belongs to root."""

    @property
    def is_removed(self) -> bool:
        """Whether the database lists the member of this directory as removed from its cluster."""
        return self.wal is not None and self.wal.member_id in self.removed_member_ids

    @property
    def is_behind_raft_snapshot(self) -> bool:
        """Whether the database is older than the newest raft snapshot, so that the log may not fill the gap."""
        return self.applied_index < self.raft_snapshot_index


def read_member_files(file: DatabaseFile) -> MemberFiles:
    """Read the members and the raft state, after `file.revisions` has ended. Damaged entries are left out."""
    bucket = file.read_small_bucket
    members = (_member(value) for value in bucket(b"members").values())
    removed = (re.fullmatch(rb"[0-9a-f]{1,16}", key) for key in bucket(b"members_removed"))
    index = bucket(b"meta").get(b"consistent_index")
    release = re.match(rb"\d+\.\d+", bucket(b"cluster").get(b"clusterVersion", b""))
    files = MemberFiles(
        has_checksum=file.is_snapshot,
        revision=file.newest_revision,
        members=tuple(sorted(filter(None, members), key=lambda member: member.name)),
        removed_member_ids=frozenset(int(key[0], 16) for key in removed if key),
        applied_index=int.from_bytes(index or b""),
        release=release[0].decode() if release else "",
    )
    # Only a member's `snap/db` has raft files next to it. One from an archive has a name other than its path.
    path = file.path.absolute()
    if path.parts[-2:] != ("snap", "db") or file.name != str(file.path):
        return files
    try:
        before = _times_written(path.parent)
        with_raft = _with_raft_files(files, path.parent)
        is_torn = with_raft.wal and with_raft.wal.fault and _times_written(path.parent) != before
    except OSError as error:
        return replace(files, error=f"{error.filename or path.parent}: {error.strerror}")
    # A running etcd can make the log look damaged, or the database look too old. Neither is a real fault then.
    if is_torn or (with_raft.is_behind_raft_snapshot and _has_applied_more(file, files)):
        return replace(files, error="etcd wrote to them while they were read")
    return with_raft


def _times_written(snap: Path) -> dict[Path, int]:
    """Return when each segment of the log was last written. Raises OSError."""
    segments = snap.parent.glob("wal/*.wal")
    return {path: path.stat().st_mtime_ns for path in segments if path.exists()}


def _has_applied_more(file: DatabaseFile, files: MemberFiles) -> bool:
    """Whether the database has gone on since its index was read, so that a raft snapshot may be newer."""
    if not (file.has_changed() or file.is_replaced()):
        return False
    try:
        with DatabaseFile.open(file.path, may_change=True) as now:
            index = now.read_small_bucket(b"meta").get(b"consistent_index")
    except InvalidInput:
        return True
    return int.from_bytes(index or b"") != files.applied_index


def _with_raft_files(files: MemberFiles, snap: Path) -> MemberFiles:
    """Return `files` with the log and the newest raft snapshot of the directory `snap`. Raises OSError."""
    wal = read_wal(snap.parent / "wal")
    indexes = {
        int(match[1], 16)
        for path in snap.iterdir()
        if (match := _RAFT_SNAPSHOT.fullmatch(path.name)) and path.stat().st_size
    }
    if wal and not wal.fault:
        # etcd ignores a snapshot that its log does not confirm.
        indexes = {index for index in indexes & wal.snapshot_indexes if index <= wal.commit_index}
    newest = max(indexes, default=0)
    sent = snap / f"{newest:016x}.snap.db"
    wrong_owner = None
    is_roots_restore = False
    # A database without any raft file was put there by hand, to be read.
    if wal or indexes:
        # A member publishes its client URLs at its first start.
        has_started = any(member.client_urls for member in files.members)
        is_roots_restore = bool(files.members) and not has_started and snap.stat().st_uid == 0
        wrong_owner = find_wrong_owner(snap.parent, was_restored_by_root=is_roots_restore)
    return replace(
        files,
        wrong_owner=wrong_owner,
        was_restored_by_root=is_roots_restore,
        in_directory=True,
        raft_snapshot_index=newest,
        received_snapshot_db=sent.name if sent.is_file() else "",
        wal=wal,
    )


def _member(value: bytes) -> Member | None:
    """Parse an entry of the bucket `members`; None if it is damaged."""
    try:
        stored = json.loads(value)
        return Member(
            int(stored["id"]),
            str(stored.get("name", "")),
            peer_urls=tuple(map(str, stored.get("peerURLs") or ())),
            client_urls=tuple(map(str, stored.get("clientURLs") or ())),
            is_learner=bool(stored.get("isLearner")),
        )
    except (ValueError, TypeError, KeyError, OverflowError, RecursionError):
        return None
