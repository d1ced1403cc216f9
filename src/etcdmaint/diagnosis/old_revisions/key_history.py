"""Looks up the past of single keys: when one was deleted, and what its old revisions hold.

A read from etcd only returns a key as it was at one given revision, and a busy key has thousands. So we find a
deletion by bisection, and read only a few old values, each of which stands for many. Their total number is
exact, because a key's `version` counts its writes since its creation.

The samplers in `live_keys.py` and `deleted_keys.py` choose the keys. They make several estimates, which may ask
for the same key again, so what was learned about a key is remembered.
"""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from math import isqrt
from random import Random
from typing import Final, NamedTuple

from etcdmaint.diagnosis.model.deletions import DeletionHistory
from etcdmaint.diagnosis.old_revisions.draws import KeptHistory
from etcdmaint.diagnosis.old_revisions.past_reader import PastReader
from etcdmaint.diagnosis.old_revisions.timeline import Timeline
from etcdmaint.etcd.types import KeyValue

RevisionSample = list[tuple[KeyValue, float]]
"""Old revisions, each with the number of revisions that it stands for."""

# Of a key with larger values, one revision is read where otherwise two are.
_LARGE_VALUE_BYTES = 128 << 10
MIN_READS: Final = 2
"""So many old values of a key may be read whatever they cost. For more, the cost is measured first."""
# That measurement reads values until it passes one of these limits. Each estimate may then read as many.
_TRIAL_SECONDS = 0.08
_TRIAL_BYTES = 1 << 20
# If one key's reads take longer, the member has become slow since the measurement.
_SLOW_SECONDS = 1.0
# An approximate deletion is off by less than the key's age divided by this.
_AGE_PER_ERROR = 5
# These two ages, in percent of the usual lifetime, are 17 points apart. That is less than a fifth of 92, so
# two reads suffice for a key that is alive at the first and gone at the second.
_FIRST_TRIES_PERCENT = (92, 109)


class KeyLife(NamedTuple):
    """The `last` revision of a key without its value, as it was at `alive_at`, and when it was deleted."""

    last: KeyValue
    alive_at: int
    deleted_at: int | None


def scaled(sample: RevisionSample, factor: float) -> RevisionSample:
    """Return the sample with each revision standing for `factor` times as many."""
    return [(entry, number * factor) for entry, number in sample]


@dataclass(frozen=True, slots=True)
class KeyHistory:
    """Reads single keys at past revisions, and shows `deletions` what has replaced them. Raises EtcdError."""

    reader: PastReader
    kept: KeptHistory
    deletions: DeletionHistory
    random: Random
    _last_versions: dict[tuple[bytes, int], int] = field(default_factory=dict)
    """How often each sampled key was written, by its name and the revision that created it."""
    _timelines: dict[tuple[bytes, int], Timeline] = field(default_factory=dict)
    """What earlier reads have shown of each key, by its name and its last revision."""
    _affordable_reads: dict[bytes, int] = field(default_factory=dict)
    """How many old values of each key one estimate may read."""

    def stand_ins(self, sample: RevisionSample) -> set[bytes]:
        """Return the keys that only represent many others in a sample, and so must not be blamed by name.

        A key that was written 3 times, and whose sampled revisions count as 500, is such a stand-in. The
        limit is twice its own writes. A name that was met in several lives is none: it is created again and
        again.
        """
        numbers = defaultdict[bytes, float](float)
        for entry, number in sample:
            numbers[entry.key] += number if entry.version else 0
        lives = Counter(key for key, _ in self._last_versions)
        return {
            key
            for (key, _), writes in self._last_versions.items()
            if lives[key] == 1 and numbers[key] > 2 * writes
        }

    async def find_end_of_life(
        self, entry: KeyValue, seen_at: int, usual_life: int, *, exactly: bool
    ) -> KeyLife:
        """Find out how long a key has lived. One that was created again under the same name is another key.

        Unless it is followed `exactly`, the end of a key without updates is found to a fifth of its life.
        That takes two requests if it has had the `usual_life`.
        """
        before_birth = max(entry.create_revision, self.kept.oldest) - 1
        last = entry
        alive_at = seen_at
        gone_at = self.kept.head + 1
        # Bisect between `alive_at` and `gone_at`. First try just before and just after the usual end.
        guesses = [before_birth + usual_life * percent // 100 for percent in _FIRST_TRIES_PERCENT]
        while gone_at - alive_at > 1:
            is_close = _AGE_PER_ERROR * (gone_at - alive_at) < alive_at - before_birth
            is_deleted_without_updates = last.version == 1 and gone_at <= self.kept.head
            if is_close and is_deleted_without_updates and not exactly:
                return KeyLife(last, alive_at, (alive_at + gone_at + 1) // 2)
            # Try the geometric mean of the two ages, which finds a short life in a long history within a few
            # steps: alive at the age of 10 and gone at 100,000 gives 1,000, and then 100.
            age = isqrt((alive_at - before_birth) * (gone_at - before_birth))
            middle = max(before_birth + age, alive_at + 1)
            middle = next((guess for guess in guesses if alive_at < guess < gone_at), middle)
            then = await self.reader.key(entry.key, middle, keys_only=True)
            if then and then.create_revision == entry.create_revision:
                last = then
                alive_at = middle
            else:
                gone_at = middle
        return KeyLife(last, alive_at, gone_at if gone_at <= self.kept.head else None)

    async def replaced_by_updates(self, last: KeyValue, reads: int = 1) -> RevisionSample:
        """Sample the kept revisions of a key before its `last` one, at up to `reads` places in its life.

        A key's version counts its writes, so their number is exact. Its values are read because they may have
        grown, and because writers may have taken turns.
        """
        self._last_versions[last.key, last.create_revision] = last.version
        start = max(last.create_revision, self.kept.oldest)
        if last.mod_revision <= start:
            return []
        first_version = 1
        if last.create_revision < start:
            first = await self.reader.key(last.key, start, keys_only=True)
            first_version = (first or last).version
        unread = Timeline(start, first_version, last.mod_revision, last.version)
        timeline = self._timelines.setdefault((last.key, last.mod_revision), unread)
        updates = timeline.updates
        read_count = min(reads, updates)
        if read_count > MIN_READS:
            read_count = await self._measure_affordable_reads(last.key, timeline, read_count)
        entries = await self._read_old_values(
            last, timeline, first_version, read_count, with_large_neighbors=reads > 1
        )
        if updates == 1 and entries and last.create_revision <= self.kept.oldest:
            # That one update may only have marked the object as being deleted, so show it to `deletions`.
            update = await self.reader.key(last.key, last.mod_revision)
            self.deletions.add(entries[0], update or last)
        return [(entry, updates / len(entries)) for entry in entries]

    async def _read_old_values(
        self,
        last: KeyValue,
        timeline: Timeline,
        first_version: int,
        read_count: int,
        *,
        with_large_neighbors: bool,
    ) -> list[KeyValue]:
        """Read a random value from each of `read_count` equal parts of a key's updates, and its neighbor.

        If that is slow, later estimates read fewer values of this key.
        """
        clock = asyncio.get_running_loop().time
        began = clock()
        entries: list[KeyValue] = []
        for number in range(read_count):
            then = await self._read_after_share_of_updates(
                last.key, timeline, (number + self.random.random()) / read_count
            )
            if then is None:
                continue
            entries.append(then)
            if timeline.updates > 1 and (
                with_large_neighbors or len(then.value) < _LARGE_VALUE_BYTES
            ):
                # A write that another follows at once is hardly ever met by chance. So read the write
                # before this one too. The first write takes the last one as its neighbor.
                later = then if then.version > first_version else last
                entries += filter(None, [await self.reader.key(last.key, later.mod_revision - 1)])
        if clock() - began > _SLOW_SECONDS:
            self._affordable_reads[last.key] = MIN_READS
        return entries

    async def _measure_affordable_reads(self, key: bytes, timeline: Timeline, wanted: int) -> int:
        """Return how many old values of a key one estimate may read. The first call measures that.

        The values read here are discarded. A sample that stops at a limit would mostly end with a large value,
        and so overestimate the bytes.
        """
        if key not in self._affordable_reads:
            clock = asyncio.get_running_loop().time
            deadline = clock() + _TRIAL_SECONDS
            read_count = 0
            bytes_read = 0
            while read_count < wanted and clock() < deadline and bytes_read < _TRIAL_BYTES:
                then = await self._read_after_share_of_updates(key, timeline, self.random.random())
                read_count += 1
                bytes_read += len(then.value) if then else 0
            self._affordable_reads[key] = max(read_count, MIN_READS)
        return self._affordable_reads[key]

    async def _read_after_share_of_updates(
        self, key: bytes, timeline: Timeline, share: float
    ) -> KeyValue | None:
        """Read a key as it was after about this share of its updates, and note that in its timeline."""
        revision = timeline.revision_at(share)
        then = await self.reader.key(key, revision)
        if then:
            timeline.add(revision, then.version)
        return then

    async def replaced_by_deletion(self, life: KeyLife) -> RevisionSample:
        """Return the last revision of a deleted key with its value, and the record of its deletion."""
        if life.deleted_at is None:
            return []
        entry = await self.reader.key(life.last.key, life.alive_at) or life.last
        tombstone = KeyValue(entry.key, b"", 0, 0, life.deleted_at)
        self.deletions.add(entry, tombstone)
        return [(entry, 1.0), (tombstone, 1.0)]
