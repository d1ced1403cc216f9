"""Decodes the leaves of etcd's bucket `key`, which has every revision that is left, in their order.

They are read from the newest to the oldest: the first revision of a key is what the key holds now, and all
others are its history. Source: etcd's mvcc revision and KeyValue.

A *leaf* is a page of the file that stores *records*: each is one revision, as a KeyValue in protobuf. A `Leaf`
is (offset in the file, number of records, bytes). Leaves are *salvaged* if the bucket was lost, and they were
collected from all pages, including free ones.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from itertools import compress, repeat
from operator import gt, not_
from typing import Final, NamedTuple
from zlib import crc32

from google.protobuf.message import DecodeError

from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.proto.columns_pb2 import KeyValueColumns
from etcdmaint.etcd.snapshot.bolt import LEAF_ELEMENT
from etcdmaint.etcd.snapshot.bolt_tree import Leaf
from etcdmaint.etcd.types import KeyValue

# The bytes of a key of the bucket: the main revision (8), "_", and the sub-revision (8). A deletion has one
# more.
_REVISION = 17
_MAIN_REVISION: Final = struct.Struct(">Q")
_REVISION_KEY: Final = struct.Struct(">Q9x")
# A record begins with this byte, the length of its key (one byte below 128), and the key.
_KEY_TAG = 0x0A
_BATCH = 1 << 18
# Fields that etcd leaves out, written out: a lease of 0, and all that a deletion lacks but its revision.
_NO_LEASE = b"\x30\x00"
_DELETED = b"\x10\x00\x18\x00\x20\x00\x2a\x00"


class Revisions(NamedTuple):
    """Some revisions: what keys hold now, and what is history. A deletion has version 0 and no value."""

    current: list[KeyValue]
    old: list[KeyValue]


def is_revision(key: bytes) -> bool:
    """Whether this is a key of the bucket."""
    return len(key) in (_REVISION, _REVISION + 1) and key[8:9] == b"_"


def revisions_in(
    leaves: Iterable[Leaf],
    prefix: bytes | tuple[bytes, ...],
    damaged: set[int],
    *,
    salvaged: bool,
    has_checksum: bool,
) -> Iterator[tuple[Revisions, int]]:
    """Yield the revisions of keys with this prefix in batches, each with the newest revision of any key.

    The offset of a leaf with a bad record is added to `damaged`. `salvaged` leaves may repeat revisions.
    """
    # Where a checksum covers them, the records of other keys need no parsing.
    skim = bool(prefix) and has_checksum and not salvaged
    decoder = _Decoder(prefix, damaged, salvaged=salvaged, skim=skim)
    keys_seen = set[int]()
    for batch in _batches(leaves):
        # `together` is the fast path. It returns None for a batch that has to be decoded one by one.
        entries = None if skim or salvaged else decoder.together(batch)
        current, old = revisions = Revisions([], [])
        for entry in decoder.one_by_one(batch) if entries is None else entries:
            key = entry[0]
            version = entry[2]
            # 96 bits take less than half the memory of a key.
            fingerprint = hash(key) << 32 | crc32(key)
            if fingerprint in keys_seen:
                old.append(entry)
            elif version == 1:
                # The key was created here, so its next older revision, if any, is a deletion, which counts as
                # old anyway. It need not be remembered, which saves memory.
                current.append(entry)
            else:
                (current if version else old).append(entry)
                keys_seen.add(fingerprint)
        yield revisions, decoder.newest


def _batches(leaves: Iterable[Leaf]) -> Iterator[list[Leaf]]:
    batch = []
    size = 0
    for leaf in leaves:
        batch.append(leaf)
        size += len(leaf[2])
        if size > _BATCH:
            yield batch
            batch = []
            size = 0
    yield batch


class _Decoder:
    """Decodes leaves in their order, in flat loops: without a call of ours for each of millions of revisions.

    `newest` is the newest revision so far, of any key. With `skim`, records of other keys than those with the
    prefix are not parsed. A *revision key* is a record's key in the bucket; they must come in falling order.
    """

    def __init__(
        self, prefix: bytes | tuple[bytes, ...], damaged: set[int], *, salvaged: bool, skim: bool
    ) -> None:
        self.newest = 0
        self._prefix = prefix
        self._damaged = damaged
        self._salvaged = salvaged
        self._skim = skim
        self._last_revision_key = b"\xff"
        self._seen_revisions = set[bytes]()

    def together(self, leaves: list[Leaf]) -> list[KeyValue] | None:
        """Return what `one_by_one` would, in half the time: all records are parsed as one message.

        Returns None, and changes nothing, where a record is damaged or lacks a field, as with an empty value.
        """
        element = LEAF_ELEMENT.unpack_from
        revision_keys = []
        records = []
        deletions = []
        try:
            for _, count, page in leaves:
                length = len(page)
                position = -1
                # The page's header and each element take 16 bytes. An element's key is `position` bytes after
                # it.
                for at in range(16 * count, 0, -16):
                    _, position, key_size, value_size = element(page, at)
                    start = at + position
                    middle = start + key_size
                    end = middle + value_size
                    if end > length:
                        return None
                    if key_size == _REVISION:
                        records.append(page[middle:end])
                    elif key_size == _REVISION + 1:
                        deletions.append(len(records))
                        records.append(page[middle:end] + _DELETED)
                    else:
                        return None
                    revision_keys.append(page[start:middle])
                # The first key must directly follow the last element, or else the count is wrong.
                if position != 16 * count:
                    return None
            # Each record follows a lease of 0, and the next lease is its own, or the 0 of the next record.
            columns = KeyValueColumns.FromString(_NO_LEASE.join([b"", *records, b""]))
        except (struct.error, DecodeError):
            return None
        leases = columns.lease[:]
        revisions = columns.mod_revision[:]
        # Keep what follows each 0. For two records, with the lease 7 and with none, 0 7 0 0 gives 7 0.
        leases = list(compress(leases[1:], map(not_, leases)))
        keys = columns.key[:]
        values = columns.value[:]
        versions = columns.version[:]
        fields = (keys, values, versions, columns.create_revision[:], revisions, leases)
        if not revision_keys or any(len(each) != len(revision_keys) for each in fields):
            return None
        # Each revision key must be smaller than the one before it.
        if not all(map(gt, [self._last_revision_key, *revision_keys], revision_keys)):
            return None
        # A deletion takes its revision from its revision key. Every other record must agree with its own.
        written = revision_keys.copy()
        for index in deletions:
            (revisions[index],) = _MAIN_REVISION.unpack_from(revision_keys[index])
            written[index] = revision_keys[index][:_REVISION]
        if revisions != [main for (main,) in _REVISION_KEY.iter_unpack(b"".join(written))]:
            return None
        self._last_revision_key = revision_keys[-1]
        self.newest = max(self.newest, revisions[0])
        entries = list(map(tuple.__new__, repeat(KeyValue), zip(*fields, strict=True)))
        if (prefix := self._prefix) == b"":
            return entries
        return [entry for entry in entries if entry[0].startswith(prefix)]

    def one_by_one(self, leaves: list[Leaf]) -> list[KeyValue]:
        """Return the revisions of keys with the prefix. Adds the offset of a bad record's leaf to `damaged`."""
        element = LEAF_ELEMENT.unpack_from
        revision_of = _MAIN_REVISION.unpack_from
        prefix = self._prefix
        damaged = self._damaged
        skim = self._skim
        last = self._last_revision_key
        newest = self.newest
        entries = []
        # A new one for each batch: a message keeps the memory of all that it has parsed.
        kv = pb.KeyValue()
        for offset, count, page in leaves:
            position = 0
            for at in range(16 * count, 0, -16):
                try:
                    _, position, key_size, value_size = element(page, at)
                    middle = at + position + key_size
                    revision_key = page[middle - key_size : middle]
                    # Skip the record of another key unparsed, if the newest revision is known, the record is in
                    # order, and its key begins at its third byte.
                    if (
                        skim
                        and newest
                        and revision_key < last
                        and page[middle] == _KEY_TAG
                        and page[middle + 1] < 128
                        and not page.startswith(prefix, middle + 2)
                    ):
                        last = revision_key
                        continue
                    (revision,) = revision_of(revision_key)
                    kv.ParseFromString(page[middle : middle + value_size])
                except (struct.error, IndexError, DecodeError):
                    damaged.add(offset)
                    continue
                # A deletion is marked behind its revision, and has the key alone. `etcdutl snapshot restore
                # --bump-revision` marks the revision to go on from, without a key.
                is_put = key_size == _REVISION
                # The record must end within the page, and a put must state the revision that it is stored
                # under.
                if middle + value_size > len(page) or (
                    is_put and value_size and kv.mod_revision != revision
                ):
                    damaged.add(offset)
                    continue
                if self._salvaged:
                    if revision_key in self._seen_revisions:
                        continue
                    self._seen_revisions.add(revision_key)
                elif revision_key >= last or not (is_put or key_size == _REVISION + 1):
                    # Without this, a page that is in another's place would pass for what it is not.
                    damaged.add(offset)
                last = revision_key
                newest = max(newest, revision)
                key = kv.key
                if value_size and key.startswith(prefix):
                    version = kv.version if is_put else 0
                    fields = (key, kv.value, version, kv.create_revision, revision, kv.lease)
                    entries.append(tuple.__new__(KeyValue, fields))
            if position != 16 * count or (not count and any(page[16:32])):
                # The first key follows the last element, so the count is wrong.
                damaged.add(offset)
        self._last_revision_key = last
        self.newest = newest
        return entries
