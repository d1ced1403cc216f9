"""Reads etcd's file without an etcd: a snapshot, or the `db` of a member that is stopped.

The file is a B+tree of bbolt. Its bucket `key` has every revision that is left, in their order, and is read
from the newest to the oldest: the first revision of a key is what the key holds now, all others are its
history. Nothing is written, and no lock is kept. Sources: bbolt's page and meta, etcd's mvcc revision and
KeyValue.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import stat
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple, Self

from google.protobuf.message import DecodeError

from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.messages import alarms_of, key_value
from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.types import Alarm, KeyValue
from etcdmaint.quantities import format_bytes

FIELD: Final = "--file"

# Of a page: its number, what it is, how many elements it has, and how many pages follow that belong to it.
_PAGE: Final = struct.Struct("<QHHI")
_BRANCH, _LEAF = 1, 2
# Magic number, version, page size, flags; root page and sequence of the top bucket; free list, end of the file
# in pages, transaction, checksum.
_META_PAGE: Final = struct.Struct("<4I6Q")
_MAGIC, _VERSION = 0xED0CDAED, 2
_BRANCH_ELEMENT: Final = struct.Struct("<IIQ")
_LEAF_ELEMENT: Final = struct.Struct("<4I")
_IS_BUCKET = 1
_PAGE_SIZES: Final = (4096, 8192, 16384, 32768, 65536)
_DEEPEST = 32

# A snapshot ends with the SHA-256 of what comes before it.
_DIGEST = hashlib.sha256().digest_size
_SECTOR = 512
_REVISION = 17
_BATCH = 1 << 20


class Revisions(NamedTuple):
    """Some revisions: what keys hold now, and what is history. A deletion has version 0 and no value."""

    current: list[KeyValue]
    old: list[KeyValue]


class _Damaged(Exception):
    """What lies here is no page, or not the one that it should be."""


@dataclass(slots=True)
class DatabaseFile:
    """One file, open for reading. `size` is that of the database, in bytes, without a snapshot's checksum.

    After `revisions` has ended, `newest` is the newest one, `in_use` is what pages with something in them take,
    and `damaged` has the byte at which each page begins that could not be read.
    """

    path: Path
    size: int
    is_snapshot: bool
    newest: int = 0
    in_use: int = 0
    damaged: set[int] = field(default_factory=set)
    salvaged: bool = False
    _descriptor: int = -1
    _page_size: int = 0
    _root: int = 0
    _end: int = 0
    _transaction: int = 0
    _at: int = 0
    _lost_metas: set[int] = field(default_factory=set)

    @classmethod
    def open(cls, path: Path) -> Self:
        """Open a file. Raises InvalidInput where it cannot be read, is none of etcd's, or is in use."""
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        except (OSError, ValueError) as error:
            why = error.strerror if isinstance(error, OSError) else "it is no name of a file"
            raise InvalidInput(FIELD, f"{path} cannot be read: {why}") from None
        found = os.fstat(descriptor)
        if not stat.S_ISREG(found.st_mode):
            os.close(descriptor)
            raise InvalidInput(FIELD, f"{path} cannot be read: it is no regular file")
        size = found.st_size
        digest = _DIGEST if size % _SECTOR == _DIGEST else 0
        file = cls(path, size - digest, bool(digest), _descriptor=descriptor)
        try:
            file._refuse_if_used()
            file._read_meta()
        except BaseException:
            file.close()
            raise
        return file

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file."""
        os.close(self._descriptor)

    def revisions(self) -> Iterator[Revisions]:
        """Read every revision that is left, the newest first. Raises InvalidInput if etcd has begun to write.

        Where a page is damaged, it goes on behind it: then a key may be missing, or seem to hold what it held
        before. Memory is needed for each key that was written more than once.
        """
        self.damaged, self.in_use, self.salvaged, self.newest = set(), 0, False, 0
        seen: set[int] = set()
        found, size = Revisions([], []), 0
        last = b"\xff"
        for key, value in self._revisions():
            # Without this, a page that is in another's place would pass for what it is not.
            if key >= last and not self.salvaged:
                self.damaged.add(self._at)
            last = key
            self.newest = max(self.newest, int.from_bytes(key[:8]))
            if not value:
                # `etcdutl snapshot restore --bump-revision` marks the revision to go on from, without a key.
                continue
            try:
                entry = _entry(key, value)
            except DecodeError:
                self.damaged.add(self._at)
                continue
            name = int.from_bytes(hashlib.blake2b(entry.key, digest_size=15).digest())
            if entry.version == 0 or name in seen:
                found.old.append(entry)
            else:
                found.current.append(entry)
            # A key that was created by its newest revision has at most a deletion before it.
            if entry.version != 1:
                seen.add(name)
            # What a small one takes beside its value counts too.
            size += len(value) + _BATCH // 1000
            if size > _BATCH:
                yield found
                found, size = Revisions([], []), 0
        self._refuse_if_changed()
        yield found

    def fault(self) -> str:
        """What is missing, after `revisions` has ended; "" for nothing."""
        whole = self._end * self._page_size
        if self.size < whole:
            text = f"the file ends after {format_bytes(self.size)} of {format_bytes(whole)}"
        elif damaged := self.damaged | self._lost_metas:
            text = f"{len(damaged)} pages are damaged, the first at byte {min(damaged)}"
        else:
            return ""
        more = ", and deleted ones may be shown" if self.salvaged else ""
        return f"{text}: keys may be missing, or shown as they were before{more}"

    @property
    def alarms(self) -> tuple[Alarm, ...]:
        """The alarms that were armed."""
        rows = []
        for key, _ in self._items(b"alarm"):
            with contextlib.suppress(DecodeError):
                rows.append(pb.AlarmMember.FromString(key))
        return alarms_of(rows)

    def other_buckets(self) -> dict[bytes, tuple[int, int]]:
        """Count the entries and the bytes of every bucket but `key`, such as `lease` and `authUsers`."""
        keys, found = self.in_use, {}
        for _, name, _ in list(self._below(self._root)):
            if name != b"key":
                # Each reading begins with the top page.
                self.in_use = -self._page_size
                found[name] = sum(1 for _ in self._items(name)), max(self.in_use, 0)
        self.in_use = keys
        return found

    def checksum_fault(self) -> str:
        """Read a snapshot whole and compare its checksum; "" if it is right, or there is none."""
        if not self.is_snapshot:
            return ""
        digest, position = hashlib.sha256(), 0
        while position < self.size:
            data = self._read(min(1 << 20, self.size - position), position)
            if not data:
                break
            digest.update(data)
            position += len(data)
        if self._read(_DIGEST, self.size) == digest.digest():
            return ""
        return "the checksum of the snapshot does not match: it was changed, or not copied whole"

    def _read(self, size: int, offset: int) -> bytes:
        """What the disk still gives."""
        try:
            return os.pread(self._descriptor, size, offset)
        except OSError:
            return b""

    def _revisions(self) -> Iterator[tuple[bytes, bytes]]:
        """What the bucket `key` has, or what is left of it where the way there is lost."""
        found = self._items(b"key")
        first = next(found, None)
        if first is None and self.damaged:
            self.salvaged = True
            yield from self._salvage()
        elif first is not None:
            yield first
            yield from found

    def _salvage(self) -> Iterator[tuple[bytes, bytes]]:
        """Each revision on any page that has some, the newest first. Pages that are free now have old ones."""
        pages = []
        for number in range(2, self.size // self._page_size):
            with contextlib.suppress(_Damaged):
                page, flags = self._page(number)
                first = next(_elements(page), None) if flags & _LEAF else None
                if first and len(first[1]) in (_REVISION, _REVISION + 1) and first[1][8:9] == b"_":
                    pages.append((first[1], number))
        self.in_use = 0
        met = set[bytes]()
        for _, number in sorted(pages, reverse=True):
            with contextlib.suppress(_Damaged):
                for _, key, value in _elements(self._page(number)[0]):
                    if key not in met:
                        met.add(key)
                        yield key, value

    def _items(self, bucket: bytes) -> Iterator[tuple[bytes, bytes]]:
        """The keys and values of a bucket, the last first."""
        for flags, name, value in self._below(self._root):
            if name == bucket and flags & _IS_BUCKET:
                root = int.from_bytes(value[:8], "little")
                # A small bucket lies in its own entry, as a page without a number.
                below = self._below(root) if root else _elements(value[16:])
                with contextlib.suppress(_Damaged):
                    for _, key, content in below:
                        yield key, content

    def _below(self, root: int) -> Iterator[tuple[int, bytes, bytes]]:
        """Each element of every leaf below a page, the last first; what is damaged is left out."""
        met = set[int]()
        left = [(root, 0)]
        while left:
            number, depth = left.pop()
            try:
                page, flags = self._page(number)
                if number in met or depth > _DEEPEST:
                    raise _Damaged
                if flags & _LEAF:
                    yield from _elements(page)
                    continue
                children = _children(page)
            except _Damaged:
                self.damaged.add(self._at)
                continue
            # Only branches: a page of them has a hundred others, and a circle leads through them.
            met.add(number)
            left += [(child, depth + 1) for child in children]
            self._read_ahead(children)

    def _page(self, number: int) -> tuple[bytes, int]:
        """A page with all that belongs to it, and what it is."""
        self._at = offset = number * self._page_size
        if number >= self._end:
            raise _Damaged
        try:
            # Two values of 2 KB already take two pages.
            page = os.pread(self._descriptor, 2 * self._page_size, offset)
            found, flags, _, more = _PAGE.unpack_from(page)
            if found != number or flags not in (_BRANCH, _LEAF) or number + more >= self._end:
                raise _Damaged
            size = (more + 1) * self._page_size
            if more > 1:
                page = os.pread(self._descriptor, size, offset)
        except (OSError, struct.error):
            raise _Damaged from None
        if len(page) < size or offset + size > self.size:
            raise _Damaged
        self.in_use += (more + 1) * self._page_size
        return page, flags

    def _read_ahead(self, pages: list[int]) -> None:
        """Have the disk read them together: one by one, each would be waited for."""
        if hasattr(os, "posix_fadvise"):
            for number in pages:
                if number < self._end:
                    offset = number * self._page_size
                    os.posix_fadvise(
                        self._descriptor, offset, self._page_size, os.POSIX_FADV_WILLNEED
                    )

    def _read_meta(self) -> None:
        metas = self._metas()
        if not metas:
            raise InvalidInput(
                FIELD,
                f"{self.path} is no database or snapshot of etcd, or its first pages are damaged",
            )
        self._transaction, self._page_size, self._root, self._end, _ = max(metas)
        # They take turns: without the newer one, the latest transaction is missing.
        self._lost_metas = {0, self._page_size} - {offset for *_, offset in metas}

    def _metas(self) -> list[tuple[int, int, int, int, int]]:
        """Of both pages that say where the tree is: transaction, page size, root, end in pages, offset."""
        found = []
        for offset in (0, *_PAGE_SIZES):
            data = self._read(_META_PAGE.size, offset + _PAGE.size)
            if len(data) < _META_PAGE.size:
                continue
            magic, version, size, _, root, _, _, end, number, checksum = _META_PAGE.unpack(data)
            intact = (magic, version, checksum) == (_MAGIC, _VERSION, _fnv(data[:-8]))
            if intact and offset in (0, size):
                found.append((number, size, root, end, offset))
        return found

    def _refuse_if_used(self) -> None:
        """Look whether an etcd has locked the file. The lock is not kept: it would stop an etcd that starts."""
        try:
            fcntl.flock(self._descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            raise InvalidInput(
                FIELD,
                f"{self.path} is in use by a running etcd: save a snapshot with `etcdctl snapshot save "
                "snapshot.db`, and read that",
            ) from None
        except OSError:
            # Not every file system has locks.
            return
        fcntl.flock(self._descriptor, fcntl.LOCK_UN)

    def _refuse_if_changed(self) -> None:
        self._refuse_if_used()
        if max(self._metas(), default=(0,))[0] != self._transaction:
            raise InvalidInput(
                FIELD, f"{self.path} was written to while it was read: read a snapshot instead"
            )


def _entry(key: bytes, value: bytes) -> KeyValue:
    """A revision, as the bucket `key` has it. Raises DecodeError, also if it has another one's value."""
    entry, revision = key_value(pb.KeyValue.FromString(value)), int.from_bytes(key[:8])
    if len(key) != _REVISION:
        # A deletion is marked behind its revision, and has the key alone.
        return KeyValue(entry.key, b"", 0, 0, revision)
    if entry.mod_revision != revision:
        raise DecodeError
    return entry


def _elements(page: bytes) -> Iterator[tuple[int, bytes, bytes]]:
    """Flags, key and value of each element of a leaf, the last first. Raises _Damaged."""
    try:
        _, _, count, _ = _PAGE.unpack_from(page)
        for at in range(_PAGE.size * count, 0, -_PAGE.size):
            flags, position, keys, values = _LEAF_ELEMENT.unpack_from(page, at)
            start = at + position
            middle = start + keys
            if middle + values > len(page):
                raise _Damaged
            yield flags, page[start:middle], page[middle : middle + values]
    except struct.error:
        raise _Damaged from None


def _children(page: bytes) -> list[int]:
    """The pages below a branch. Raises _Damaged."""
    _, _, count, _ = _PAGE.unpack_from(page)
    try:
        return [
            _BRANCH_ELEMENT.unpack_from(page, _PAGE.size + at * _BRANCH_ELEMENT.size)[2]
            for at in range(count)
        ]
    except struct.error:
        raise _Damaged from None


def _fnv(data: bytes) -> int:
    """FNV-1a with 64 bits."""
    number = 0xCBF29CE484222325
    for byte in data:
        number = (number ^ byte) * 0x100000001B3 & (1 << 64) - 1
    return number
