"""Counting: by resource and form, in a memory that does not grow with what is counted."""

import os
import random
from collections.abc import AsyncGenerator
from pathlib import Path

import pytest

from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.stored_value import ValueContent
from etcdmaint.etcd.types import Chunk, KeyValue
from etcdmaint.keyspace import OTHERS_ROW_NAME, Keyspace
from etcdmaint.storage import statistics as module
from etcdmaint.storage.bounded_counts import ValueCount
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.scan import Scanner, ScanProgress
from etcdmaint.storage.statistics import StorageStatistics
from tests.unit.compression import objects
from tests.unit.compression.encryption.files import configured, keyed
from tests.unit.compression.objects import entry
from tests.unit.storage.memory import Alone, MemoryEtcd

POLICY = Policy.load(
    b"""
apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
resources:
  - {resources: [events], algorithm: None}
  - {resources: ["*.*"], algorithm: Deflate, minSize: 1024}
""",
    stage=Stage.ALPHA,
    min_compatibility_version="1.38",
)
PLANTED = [
    (b"/registry/configmaps/a/1", objects.protobuf(size=100)),
    (b"/registry/configmaps/a/2", objects.protobuf(size=5000)),
    (b"/registry/configmaps/b/3", objects.DEFLATED),
    (b"/registry/configmaps/b/4", objects.STORED),
    (b"/registry/configmaps/b/5", objects.DAMAGED_CHECKSUM),
    (b"/registry/events/a/e", objects.protobuf(size=5000)),
    (b"/registry/example.com/widgets/a/w", objects.JSON),
    (b"/registry/pods/a/p", objects.NEWER),
    (b"/registry/pods/a/q", objects.MALFORMED),
    (b"/registry/pods/a/r", b""),
    (b"/registry/pods/a/s", b"what is this"),
    (b"/registry/ranges/serviceips", objects.protobuf(size=5000)),
    (b"/registry/masterleases/10.0.0.1", objects.protobuf()),
    (b"/registry/secrets/a/s", b"k8s:enc:aesgcm:v1:one:xxxx"),
    (b"/registry/secrets/a/t", b"k8s:enc:aesgcm:v1:two:xxxxx"),
    (b"/registry/unheard-of/x", b"12"),
    (b"compact_rev_key", b"77"),
]
ENTRIES = [entry(key, value) for key, value in PLANTED]


def counted(entries: list[KeyValue] = ENTRIES, **options: object) -> StorageStatistics:
    statistics = StorageStatistics(ObjectReader(Keyspace()), **options)
    statistics.add(entries)
    return statistics


def values(statistics: StorageStatistics) -> dict[str, dict[str, int]]:
    return {
        row.name: {str(form): count.values for form, count in row.forms.items()}
        for row in statistics
    }


WANTED = {
    "configmaps": {"protobuf": 2, "deflate frame": 1, "stored frame": 1, "checksum mismatch": 1},
    "events": {"protobuf": 1},
    "widgets.example.com": {"json": 1},
    "pods": {"newer format": 1, "malformed frame": 1, "empty": 1, "opaque": 1},
    "serviceipallocations": {"protobuf": 1},
    "apiServerIPInfo": {"protobuf": 1},
    "secrets": {"encrypted by aesgcm one": 1, "encrypted by aesgcm two": 1},
    "/registry/unheard-of/": {"opaque": 1},
    "compact_rev_key": {"opaque": 1},
}


def test_every_value_is_counted_where_it_belongs() -> None:
    statistics = counted()
    assert values(statistics) == WANTED
    assert statistics.total == ValueCount(len(PLANTED), sum(len(value) for _, value in PLANTED))


def test_the_order_of_the_keys_does_not_matter() -> None:
    shuffled = random.Random(7).sample(ENTRIES, len(ENTRIES))
    assert values(counted(shuffled)) == WANTED


def test_an_object_that_is_opaque_or_empty_is_damaged_and_another_key_is_not() -> None:
    """Under an object's key no serializer left that; compact_rev_key is no object."""
    statistics = counted()
    damaged = {row.name: row.damaged for row in statistics if row.damaged}
    assert damaged == {"configmaps": 1, "pods": 3}
    assert [record.key for record in statistics.damaged] == [
        b"/registry/configmaps/b/5",
        *(b"/registry/pods/a/" + name for name in (b"q", b"r", b"s")),
    ]
    assert statistics.damaged[0].mod_revision == 5


def test_what_the_policy_would_have_stored_otherwise_is_stale() -> None:
    """Frames where none belong count as well; what cannot be read is undecided."""
    statistics = counted(rule_for=POLICY.rule_for)
    stale = {row.name: (row.stale.values, row.undecided) for row in statistics}
    assert stale["configmaps"] == (1, 1), "the long bare one; the damaged one is undecided"
    assert stale["events"] == (0, 0), "excluded by the first entry"
    assert stale["secrets"] == (0, 2)
    assert stale["serviceipallocations"] == (0, 0), "the API server's own stores have no policy"
    without = counted(rule_for=Policy.absent().rule_for)
    assert without.rows["configmaps"].stale.values == 1, "the deflated one; an escape never is"


def test_what_encryption_would_have_written_otherwise_is_stale_without_a_policy() -> None:
    encryption = EncryptionChain(configured(keyed("aesgcm", "k"), {"identity": {}}))
    key = b"/registry/secrets/a/encrypted"
    encrypted = encryption.for_resource("", "secrets").to_storage(objects.protobuf(), key)
    statistics = StorageStatistics(ObjectReader(Keyspace(), encryption))
    statistics.add([entry(key, encrypted), entry(b"/registry/secrets/a/plain", objects.protobuf())])
    assert statistics.rows["secrets"].stale.bytes == len(objects.protobuf())


def test_the_largest_and_the_most_written_are_kept_and_no_more() -> None:
    entries = [
        entry(b"/registry/pods/a/%03d" % number, b"x" * number, version=100 - number)
        for number in range(100)
    ]
    statistics = counted(random.Random(3).sample(entries, 100), top=3)
    assert [record.size for record in statistics.largest] == [99, 98, 97]
    assert [record.version for record in statistics.most_written] == [100, 99, 98]


def test_hostile_keys_and_values_do_not_grow_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdmaint.keyspace._MAX_ROWS", 50)
    monkeypatch.setattr(module, "_MOST_FORMS", 50)
    entries = [
        entry(b"/registry/a.b/%d/x" % number, b"k8s:enc:aesgcm:v1:%d:x" % number)
        for number in range(500)
    ]
    entries += [
        entry(b"/registry/pods/a/%d" % number, b"k8s:enc:aesgcm:v1:%d:x" % number)
        for number in range(500)
    ]
    statistics = counted(entries)
    assert len(statistics.rows) == 51
    assert max(len(row.forms) for row in statistics) <= 50 + len(ValueContent)
    assert statistics.total.values == 1000
    assert statistics.rows[OTHERS_ROW_NAME].total.values > 400


def resident() -> int:
    """Bytes of memory that this process has."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE")


class Endless(MemoryEtcd):
    """So many keys of any number of resources, made as they are read."""

    def __init__(self, keys: int) -> None:
        super().__init__()
        self._keys = keys
        self.resident: list[int] = []

    async def count(self, start: bytes, end: bytes, revision: int = 0) -> int:
        return self._keys

    async def read(self, start: bytes, end: bytes, revision: int) -> AsyncGenerator[Chunk]:
        value = objects.JSON
        for first in range(0, self._keys, 10_000):
            made = [
                KeyValue(
                    b"/registry/g%d.example.com/r/a/n-%d" % (number // 2, number),
                    value,
                    1,
                    2,
                    5,
                    0,
                )
                for number in range(first, first + 10_000)
            ]
            yield Chunk(made, sum(len(each.key) + len(each.value) for each in made))
            self.resident.append(resident())


@pytest.mark.slow
async def test_an_audit_of_many_keys_takes_no_more_memory_than_one_of_a_tenth() -> None:
    """By the reader that the command line and the operator share; the keys alone would be 7 MB."""
    etcd = Endless(100_000)
    statistics, progress = StorageStatistics(ObjectReader(Keyspace()), keep=100), ScanProgress()
    await Scanner(etcd, clock=etcd.clock, lock=Alone(), bytes_per_second=None).feed(
        progress, statistics.add
    )
    assert progress.consistent
    assert statistics.total.values == progress.keys == 100_000
    assert len(statistics.rows) == 5_001
    assert etcd.resident[-1] - etcd.resident[1] < 4 << 20


def test_control_characters_of_keys_are_escaped_in_names() -> None:
    hostile = b"/registry/a.\xff/b\xc2\x9b2J\xe2\x80\xae/x/y"
    keys = (b"/registry/\x1b[2J/x", b"\x1b]0;x\x07", hostile)
    statistics = counted([entry(key, b"") for key in keys])
    assert all(row.name.isprintable() for row in statistics)
    assert "b\\x9b2J\\u202e.a.\\xff" in statistics.rows
