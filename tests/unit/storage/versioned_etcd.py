"""A fake member that keeps every revision, and is quick enough for long histories.

It loads what etcd 3.6 loads: the value of each key that it lists, and all since the start of a watch.
tests/etcd/diagnosis/test_old_revisions.py has the same workloads on real servers.
"""

import asyncio
from bisect import bisect_left, bisect_right
from contextlib import asynccontextmanager
from itertools import islice
from types import SimpleNamespace

from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd.types import Header, KeyValue, RangeResult
from etcdmaint.storage.usage import entry_file_bytes

# So few neighboring keys are looked up one by one.
_STRETCH = 16


class VersionedEtcd:
    """`loads` has the bytes that each request has loaded. `before_request` lets a test act meanwhile."""

    read_timeout = 5
    seconds = 0
    """The time that each request takes."""

    def __init__(self):
        self.revision = 1
        self.compacted = 0
        self.changes = []
        self.loads = []
        self.passed_keys = []
        """The keys that each request has passed in the index, also deleted ones. Writes wait meanwhile."""
        self.before_request = lambda: None
        self._by_key = {}
        self._keys = []
        self._blocks = {}

    def apply(self, transaction):
        """Write keys in one revision. A value of None deletes its key."""
        self.revision += 1
        for key, value in transaction:
            earlier = self._by_key.setdefault(key, [])
            if value is None:
                entry = KeyValue(key, b"", 0, 0, self.revision)
            elif earlier and earlier[-1].version:
                last = earlier[-1]
                entry = KeyValue(key, value, last.version + 1, last.create_revision, self.revision)
            else:
                entry = KeyValue(key, value, 1, self.revision, self.revision)
            if not (value and entry.version > 1):
                self._blocks.clear()
            earlier.append(entry)
            self.changes.append(entry)

    def write(self, key, value):
        self.apply([(key, value)])

    def compact(self):
        self.compacted = self.revision

    @property
    def in_use(self):
        kept = [each for each in self.changes if each.mod_revision > self.compacted]
        kept += filter(None, (self._at(key, self.compacted) for key in self._by_key))
        return sum(map(entry_file_bytes, kept))

    def _at(self, key, revision):
        entries = self._by_key.get(key, ())
        place = bisect_right(entries, revision, key=lambda each: each.mod_revision)
        return entries[place - 1] if place and entries[place - 1].version else None

    def _count(self, first, stop, revision):
        """Count the keys between two places, in aligned blocks whose births and deaths are sorted once."""
        total = 0
        while first < stop:
            size = min(first & -first or stop, 1 << (stop - first).bit_length() - 1)
            if (first, size) not in self._blocks:
                entries = [e for key in self._keys[first : first + size] for e in self._by_key[key]]
                self._blocks[first, size] = [
                    sorted(each.mod_revision for each in entries if each.version == version)
                    for version in (1, 0)
                ]
            births, deaths = self._blocks[first, size]
            total += bisect_right(births, revision) - bisect_right(deaths, revision)
            first += size
        return total

    def _entries(self, first, stop, revision):
        """Yield the keys between two places. Stretches of deleted keys are skipped by their count."""
        while first < stop:
            end = min(first + (first & -first or _STRETCH), stop)
            if end - first <= _STRETCH:
                yield from filter(None, (self._at(key, revision) for key in self._keys[first:end]))
            elif self._count(first, end, revision):
                middle = (first + end) // 2
                yield from self._entries(first, middle, revision)
                yield from self._entries(middle, end, revision)
            first = end

    async def range(
        self, key, end=b"", *, limit=0, revision=0, keys_only=False, count_only=False, **_
    ):
        self.before_request()
        await asyncio.sleep(self.seconds)
        if 0 < revision < self.compacted:
            raise RevisionCompacted("compacted")
        assert revision <= self.revision
        revision = revision or self.revision
        if len(self._keys) < len(self._by_key):
            self._keys = sorted(self._by_key)
        first = bisect_left(self._keys, key)
        stop = len(self._keys) if end == b"\0" else bisect_left(self._keys, end or key + b"\0")
        self.passed_keys.append(stop - first)
        total = self._count(first, stop, revision)
        entries = self._entries(first, stop, revision)
        entries = list(islice(entries, 0 if count_only else min(limit or total, total)))
        self.loads.append(sum(len(each.value) for each in entries))
        if keys_only:
            entries = [each._replace(value=b"") for each in entries]
        is_cut = not count_only and len(entries) < total
        return RangeResult(Header(1, 1, self.revision), tuple(entries), is_cut, total)

    @asynccontextmanager
    async def watch(self, *_, start_revision, **__):
        first = bisect_left(self.changes, start_revision, key=lambda each: each.mod_revision)
        loaded = self.changes[first:]
        self.loads.append(sum(len(each.value) for each in loaded))

        async def batches():
            yield SimpleNamespace(
                events=[SimpleNamespace(kv=each) for each in loaded[:1000]], is_continued=False
            )

        yield batches()

    async def lease_count(self, **_):
        return 0
