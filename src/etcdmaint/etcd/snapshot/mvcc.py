"""Decodes the revisions in etcd's database file, and tells each key's current value from its history.

etcd's bucket `key` maps a revision (the revision key) to a KeyValue in protobuf (the record). These lie in
bbolt's leaf pages, which we read from the newest to the oldest, so the first revision of a key is its current
one. A leaf has a header, then one element for each record, which says where its bytes are, and then the bytes.

A file can have millions of revisions, and can be damaged. So there are two decoders: `_Decoder.together` is
fast and gives up at anything unusual, and `_Decoder.one_by_one` then decodes that batch and finds the damage.
test_mvcc.py checks that they agree. Source: etcd's mvcc revision and KeyValue.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from itertools import pairwise, repeat
from operator import gt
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
_REVISION_KEY_BYTES = 17
_MAIN_REVISION: Final = struct.Struct(">Q")
_REVISION_KEY: Final = struct.Struct(">Q9x")
# A record begins with this byte, the length of its key (one byte below 128), and the key.
_KEY_TAG = 0x0A
_BATCH = 1 << 18
# The size of a leaf's header, and also that of each element.
_ELEMENT_BYTES = 16
# Protobuf leaves out fields that are 0 or empty. These are such fields, written out as a tag and a 0.
_NO_LEASE = b"\x30\x00"
# create_revision, mod_revision, version and value, which the record of a deletion lacks.
_EMPTY_FIELDS = b"\x10\x00\x18\x00\x20\x00\x2a\x00"


class Revisions(NamedTuple):
    """Some revisions: what keys hold now, and what is history. A deletion has version 0 and no value."""

    current: list[KeyValue]
    old: list[KeyValue]


def is_revision(key: bytes) -> bool:
    """Whether this is a key of the bucket."""
    return len(key) in (_REVISION_KEY_BYTES, _REVISION_KEY_BYTES + 1) and key[8:9] == b"_"


def revisions_in(
    leaves: Iterable[Leaf],
    prefix: bytes | tuple[bytes, ...],
    damaged: set[int],
    *,
    salvaged: bool,
    has_checksum: bool,
) -> Iterator[tuple[Revisions, int]]:
    """Yield the revisions of keys with this prefix in batches, each with the newest revision of any key.

    The offset of a leaf with a bad record is added to `damaged`. Leaves are `salvaged` if the bucket was lost
    and they were collected from all pages, including free ones, so that they may repeat revisions.
    """
    # Where a checksum covers them, the records of other keys need no parsing.
    skim = bool(prefix) and has_checksum and not salvaged
    decoder = _Decoder(prefix, damaged, salvaged=salvaged, skim=skim)
    keys_seen = set[int]()
    for batch in _batches(leaves):
        # `together` is the fast path. It returns None for a batch that has to be decoded one by one.
        entries = None if skim or salvaged else decoder.together(batch)
        if entries is None:
            entries = decoder.one_by_one(batch)
        current: list[KeyValue] = []
        old: list[KeyValue] = []
        for entry in entries:
            key = entry.key
            version = entry.version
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
        yield Revisions(current, old), decoder.newest


def _batches(leaves: Iterable[Leaf]) -> Iterator[list[Leaf]]:
    batch = []
    size = 0
    for leaf in leaves:
        batch.append(leaf)
        _offset, _count, page = leaf
        size += len(page)
        if size > _BATCH:
            yield batch
            batch = []
            size = 0
    yield batch


class _SplitLeaves(NamedTuple):
    revision_keys: list[bytes]
    records: list[bytes]
    deletion_indexes: list[int]


def _split_leaves(leaves: list[Leaf]) -> _SplitLeaves | None:
    """Cut leaves into revision keys and records, the newest first. None or struct.error means damage."""
    unpack_element = LEAF_ELEMENT.unpack_from
    revision_keys = []
    records = []
    deletions = []
    for _, count, page in leaves:
        length = len(page)
        position = -1
        # An element's revision key is `position` bytes after the element, and its record follows the key.
        for element_offset in range(_ELEMENT_BYTES * count, 0, -_ELEMENT_BYTES):
            _, position, key_size, record_size = unpack_element(page, element_offset)
            key_start = element_offset + position
            record_start = key_start + key_size
            record_end = record_start + record_size
            if record_end > length:
                return None
            if key_size == _REVISION_KEY_BYTES:
                records.append(page[record_start:record_end])
            elif key_size == _REVISION_KEY_BYTES + 1:
                deletions.append(len(records))
                records.append(page[record_start:record_end] + _EMPTY_FIELDS)
            else:
                return None
            revision_keys.append(page[key_start:record_start])
        # The first key must directly follow the last element, or else the count is wrong.
        if position != _ELEMENT_BYTES * count:
            return None
    return _SplitLeaves(revision_keys, records, deletions)


class _Decoder:
    """Decodes leaves in their order, in flat loops: without a call of ours for each of millions of revisions.

    `newest` is the newest revision so far, of any key. With `skim`, records of other keys than those with the
    prefix are not parsed. Revision keys that do not come in falling order are a sign of damage.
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
        """Return what `one_by_one` would, in half the time, by parsing all records as one message.

        KeyValueColumns has the fields of KeyValue, but each is `repeated`. So if records are joined and parsed
        as that, we get a list of all keys, a list of all values, and so on. These line up only if every record
        has every field. Where one does not, as with an empty value, or is damaged, this returns None and
        changes nothing.
        """
        try:
            if (split := _split_leaves(leaves)) is None:
                return None
            revision_keys, records, deletions = split
            # Most records have no lease. To tell which do, we put a lease of 0 before and after each record.
            columns = KeyValueColumns.FromString(_NO_LEASE.join([b"", *records, b""]))
        except (struct.error, DecodeError):
            return None
        leases = columns.lease[:]
        revisions = columns.mod_revision[:]
        # What follows each 0 is a record's own lease, or else the next 0. For two records, with the lease 7 and
        # with none, 0 7 0 0 gives 7 0.
        leases = [lease for before, lease in pairwise(leases) if before == 0]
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
        unmarked_keys = revision_keys.copy()
        for index in deletions:
            (revisions[index],) = _MAIN_REVISION.unpack_from(revision_keys[index])
            unmarked_keys[index] = revision_keys[index][:_REVISION_KEY_BYTES]
        if revisions != [main for (main,) in _REVISION_KEY.iter_unpack(b"".join(unmarked_keys))]:
            return None
        self._last_revision_key = revision_keys[-1]
        self.newest = max(self.newest, revisions[0])
        # `tuple.__new__` is faster than KeyValue's own constructor.
        entries = list(map(tuple.__new__, repeat(KeyValue), zip(*fields, strict=True)))
        if (prefix := self._prefix) == b"":
            return entries
        return [entry for entry in entries if entry.key.startswith(prefix)]

    def one_by_one(self, leaves: list[Leaf]) -> list[KeyValue]:
        """Return the revisions of keys with the prefix. Adds the offset of a bad record's leaf to `damaged`."""
        unpack_element = LEAF_ELEMENT.unpack_from
        revision_of = _MAIN_REVISION.unpack_from
        prefix = self._prefix
        damaged = self._damaged
        skim = self._skim
        previous_key = self._last_revision_key
        newest = self.newest
        entries = []
        # A new one for each batch: a message keeps the memory of all that it has parsed.
        kv = pb.KeyValue()
        for offset, count, page in leaves:
            position = 0
            for element_offset in range(_ELEMENT_BYTES * count, 0, -_ELEMENT_BYTES):
                try:
                    _, position, key_size, record_size = unpack_element(page, element_offset)
                    record_start = element_offset + position + key_size
                    revision_key = page[record_start - key_size : record_start]
                    # Skip the record of another key unparsed, if the newest revision is known, the record is in
                    # order, and its key begins at its third byte.
                    if (
                        skim
                        and newest
                        and revision_key < previous_key
                        and page[record_start] == _KEY_TAG
                        and page[record_start + 1] < 128
                        and not page.startswith(prefix, record_start + 2)
                    ):
                        previous_key = revision_key
                        continue
                    (revision,) = revision_of(revision_key)
                    kv.ParseFromString(page[record_start : record_start + record_size])
                except (struct.error, IndexError, DecodeError):
                    damaged.add(offset)
                    continue
                # A deletion is marked behind its revision, and has the key alone. `etcdutl snapshot restore
                # --bump-revision` marks the revision to go on from, without a key.
                is_put = key_size == _REVISION_KEY_BYTES
                # The record must end within the page, and a put must state the revision that it is stored
                # under.
                if record_start + record_size > len(page) or (
                    is_put and record_size and kv.mod_revision != revision
                ):
                    damaged.add(offset)
                    continue
                if self._salvaged:
                    if revision_key in self._seen_revisions:
                        continue
                    self._seen_revisions.add(revision_key)
                elif revision_key >= previous_key or not (
                    is_put or key_size == _REVISION_KEY_BYTES + 1
                ):
                    # A page that was written to the wrong place is intact in itself, but out of order.
                    damaged.add(offset)
                previous_key = revision_key
                newest = max(newest, revision)
                key = kv.key
                if record_size and key.startswith(prefix):
                    version = kv.version if is_put else 0
                    fields = (key, kv.value, version, kv.create_revision, revision, kv.lease)
                    entries.append(tuple.__new__(KeyValue, fields))
            # The count is wrong if the first key does not follow the last element, or an empty leaf has one.
            hides_element = not count and any(page[_ELEMENT_BYTES : 2 * _ELEMENT_BYTES])
            if position != _ELEMENT_BYTES * count or hides_element:
                damaged.add(offset)
        self._last_revision_key = previous_key
        self.newest = newest
        return entries
