"""Records that are decoded together are what they are one by one, whatever is damaged."""

import random
import struct

import pytest

from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.snapshot import mvcc
from etcdmaint.etcd.snapshot.bolt import LEAF, LEAF_ELEMENT, PAGE_HEADER
from etcdmaint.etcd.snapshot.bolt_tree import Leaf
from etcdmaint.etcd.snapshot.leaf_decoder import LeafDecoder
from etcdmaint.etcd.types import KeyValue


def history(chance: random.Random, *, empty_values: float = 0.0) -> list[KeyValue]:
    """Creations, updates and deletions, some with a lease; the oldest first."""
    latest: dict[bytes, KeyValue] = {}
    entries = []
    for revision in range(2, 62):
        key = b"/%d/%d" % (chance.randrange(2), chance.randrange(15))
        before = latest.pop(key, None)
        if before and chance.random() < 0.3:
            entries.append(KeyValue(key, b"", 0, 0, revision, 0))
            continue
        value = b"" if chance.random() < empty_values else chance.randbytes(chance.randrange(1, 9))
        version, created = (before.version + 1, before.create_revision) if before else (1, revision)
        lease = chance.choice((0, 0, 7, -(1 << 62)))
        latest[key] = KeyValue(key, value, version, created, revision, lease)
        entries.append(latest[key])
    return entries


def leaves_of(entries: list[KeyValue]) -> list[Leaf]:
    """Five records a page, as etcd and bbolt lay them out; the last page first."""
    leaves = []
    for first in range(0, len(entries), 5):
        part, table, body = entries[first : first + 5], b"", b""
        for number, entry in enumerate(part):
            place = struct.pack(">QcQ", entry.mod_revision, b"_", 0)
            record = pb.KeyValue(**entry._asdict())
            if not entry.version:
                place, record = place + b"t", pb.KeyValue(key=entry.key)
            position = LEAF_ELEMENT.size * (len(part) - number) + len(body)
            table += LEAF_ELEMENT.pack(0, position, len(place), record.ByteSize())
            body += place + record.SerializeToString()
        leaves.append(
            (first, len(part), PAGE_HEADER.pack(first, LEAF, len(part), 0) + table + body)
        )
    return leaves[::-1]


def read(leaves: list[Leaf], prefix: bytes = b"") -> tuple[list, set[int]]:
    damaged = set[int]()
    batches = mvcc.revisions_in(leaves, prefix, damaged, salvaged=False, has_checksum=False)
    return list(batches), damaged


@pytest.mark.parametrize("prefix", [b"", b"/1/"])
def test_intact_records_are_decoded_together(prefix: bytes, monkeypatch) -> None:
    monkeypatch.delattr(LeafDecoder, "one_by_one")
    entries = history(random.Random(1))
    [((current, old), newest)], damaged = read(leaves_of(entries), prefix)
    latest = {entry.key: entry for entry in entries}
    wanted = [entry for entry in reversed(entries) if entry.key.startswith(prefix)]
    assert current == [entry for entry in wanted if entry.version and latest[entry.key] == entry]
    assert old == [entry for entry in wanted if entry not in current]
    assert (newest, damaged) == (61, set())


def test_the_result_is_that_of_decoding_one_by_one(monkeypatch) -> None:
    monkeypatch.setattr(mvcc, "_BATCH_BYTES", 800)
    chance, faults = random.Random(2), 0
    for _ in range(12):
        intact = leaves_of(history(chance, empty_values=0.02))
        for _ in range(50):
            leaves = intact.copy()
            offset, count, page = leaves[number := chance.randrange(len(leaves))]
            at = chance.randrange(PAGE_HEADER.size, len(page))
            byte = chance.choice((page[at] ^ 1 << chance.randrange(8), chance.randrange(256), 0))
            count += chance.choice((0,) * 20 + (1, -1, -count))
            leaves[number] = offset, count, page[:at] + bytes([byte]) + page[at + 1 :]
            quick = read(leaves)
            with monkeypatch.context() as patch:
                patch.setattr(LeafDecoder, "together", lambda *_: None)
                assert quick == read(leaves)
            faults += bool(quick[1])
    assert faults > 150
