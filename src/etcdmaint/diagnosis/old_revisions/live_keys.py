"""Keeps the keys that exist now, and samples the old revisions that their updates have left.

Each update leaves the previous value in etcd's file until a compaction. Reading all those values would take too
long, but a key's `version` counts its writes, so its size and version tell roughly how much it has left.

`LiveKeys` collects the keys. Of a large resource, only a sample is known, in which each key stands for many.
`UpdateSampler` draws some keys by their guessed old bytes, and reads their old values. A key that is drawn with
the chance p counts 1 / p times, so a poor guess makes the estimate less precise, but not biased.
`estimate.py` averages several such estimates, which it calls rounds.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from contextlib import aclosing, suppress
from itertools import pairwise
from typing import Final, NamedTuple

from etcdmaint.diagnosis.old_revisions.draws import WeightedRows
from etcdmaint.diagnosis.old_revisions.key_history import (
    MIN_READS,
    KeyHistory,
    RevisionSample,
    scaled,
)
from etcdmaint.diagnosis.old_revisions.past_reader import PastReader
from etcdmaint.etcd.types import KeyValue, common_prefix, prefix_end
from etcdmaint.storage.sampling.estimate import ResourceSample
from etcdmaint.storage.sampling.parts import SampledRange
from etcdmaint.storage.scan import ALL_KEYS, Span
from etcdmaint.storage.usage import file_bytes
from etcdmaint.storage.writes.latest_changes import latest_changes
from etcdmaint.storage.writes.watch_cost import present_revision

FOLDS: Final = 4
"""Keys that stand for others are dealt into so many subsets (folds), and each round uses the next one.
If all rounds used the same keys, their spread would hide the error of that sample."""
# Before 3.7, etcd loads the value of each key that it lists. So lists are limited by the values' sizes too.
_PAGE_KEYS = 128
_PAGE_BYTES = 4 << 20
# A sample misses one busy key among thousands, so up to this many live keys are listed.
_LISTED_KEYS = 40_000
_LISTED_BYTES = 256 << 20
# So few rewritten keys are all looked up.
_FEW_KEYS = 64
# A round reads values of about this size in all, but at least `_MIN_DRAWS`.
_ROUND_BYTES = 4 << 20
_MIN_DRAWS = 8
# A key with this share of all guessed bytes is read anew in each round, because its error matters most.
_REREAD_ABOVE_SHARE = 0.1
# A key that seems to have most old bytes gets up to so many reads. Two cannot tell its writers' shares.
_READS_OF_TOP_KEY = 12
_LAST_WORD = re.compile(rb"[0-9A-Za-z]+\Z")


class LiveKey(NamedTuple):
    """A key without its value. It has about `size` bytes, and stands for `stands_for` keys."""

    entry: KeyValue
    size: int
    stands_for: int


class LiveKeys:
    """The `known` keys. They are all that exist, except in the `sampled` resources."""

    def __init__(self, sampled: Sequence[ResourceSample] = ()) -> None:
        self.known: dict[bytes, LiveKey] = {}
        self.sampled = [each for each in sampled if any(part.unread for part in each.parts)]
        self._just_deleted: list[bytes] = []

    def add(self, entry: KeyValue, stands_for: int = 1) -> None:
        """Note a key that was read with its value, and stands for `stands_for` keys."""
        bare = KeyValue(entry.key, b"", *entry[2:])
        self.known[entry.key] = LiveKey(bare, len(entry.key) + len(entry.value), stands_for)

    def is_sampled(self, key: bytes) -> bool:
        """Whether a key is in a resource of which only a sample is known."""
        return any(_contains(each.span, key) for each in self.sampled)

    def span_with_recent_deletions(self, span: Span) -> Span | None:
        """Return the part of a sampled resource in which `complete` has seen deletions, if it saw any.

        Earlier keys were probably deleted there too, so the search for deleted keys looks there separately.
        """
        deleted = [key for key in self._just_deleted if _contains(span, key)]
        if not deleted:
            return None
        # Earlier keys had other serial numbers, so the last word that these share is dropped.
        prefix = _LAST_WORD.sub(b"", common_prefix(min(deleted), max(deleted)))
        if prefix <= span[0]:
            return span
        end = prefix_end(prefix)
        return prefix, end if _contains(span, end) else span[1]

    async def complete(self, reader: PastReader, seconds: float, revisions: int) -> None:
        """Learn more keys of the sampled resources: a sample misses a few keys that have most writes.

        Small resources are listed. For the others, up to `revisions` of the latest revisions show the busiest
        keys, and where keys are deleted. Raises EtcdError.
        """
        if not self.sampled:
            return
        changes: list[KeyValue] = []

        async def watch() -> None:
            head = await present_revision(reader.member)
            windows = latest_changes(reader.member, head, revisions, bounded=True)
            async with aclosing(windows):
                async for window in windows:
                    # Each window includes the one before. Keep the latest, since time may run out.
                    changes[:] = window

        # A watch mostly waits for etcd, so it runs beside the lists.
        watching = asyncio.ensure_future(watch())
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._list_small_resources(reader)
                    if self.sampled:
                        await watching
        finally:
            watching.cancel()
            await asyncio.gather(watching, return_exceptions=True)
        self._just_deleted = [each.key for each in changes if not each.version]
        for entry in {each.key: each for each in changes}.values():
            if entry.version and self.is_sampled(entry.key):
                self.add(entry)

    async def _list_small_resources(self, reader: PastReader) -> None:
        keys_left = _LISTED_KEYS
        bytes_left = _LISTED_BYTES
        affordable = []
        for resource in sorted(self.sampled, key=lambda each: each.values):
            if resource.values <= keys_left and resource.bytes <= bytes_left:
                keys_left -= resource.values
                bytes_left -= resource.bytes
                affordable.append(resource)
        await reader.link.map_concurrently(
            lambda resource: self._list(reader, resource), affordable
        )

    async def _list(self, reader: PastReader, resource: ResourceSample) -> None:
        """Replace the sample of a resource by all its keys. An unfinished list changes nothing."""
        largest = max(size for part in resource.parts for size in part.sizes)
        limit = max(min(_PAGE_BYTES // max(largest, 1), _PAGE_KEYS), 1)
        mean_size = resource.bytes // resource.values

        async def list_span(span: Span) -> list[KeyValue]:
            start, end = span
            entries: list[KeyValue] = []
            while True:
                page = await reader.page((start, end), 0, limit)
                entries += page.kvs
                if not page.more:
                    return entries
                start = entries[-1].key + b"\0"

        for entries in await reader.link.map_concurrently(
            list_span, _spans(resource.span, resource.parts)
        ):
            for entry in entries:
                read = self.known.get(entry.key)
                self.known[entry.key] = LiveKey(entry, read.size if read else mean_size, 1)
        self.sampled = [each for each in self.sampled if each is not resource]


class UpdateSampler:
    """Draws live keys by a guess of their old bytes, and looks up the true ones. Raises EtcdError.

    `expected_bytes` is the size of all old revisions, including those of deleted keys.
    """

    def __init__(self, live: LiveKeys, history: KeyHistory, expected_bytes: int) -> None:
        self._history = history
        self._expected_bytes = expected_bytes
        self._looked_up: dict[bytes, RevisionSample] = {}
        kept = history.kept
        rewritten = [
            each
            for each in live.known.values()
            if each.entry.version > 1
            and each.entry.mod_revision > kept.oldest
            and each.entry.create_revision <= kept.head
        ]
        # Keys of one writer tend to have similar sizes and names.
        rewritten.sort(key=lambda each: (each.size.bit_length(), each.entry.key))
        guesses = [self._guess_old_bytes(each) for each in rewritten]
        self.guessed_bytes = sum(guesses)
        self._typical_size = sum(
            each.size * guess / self.guessed_bytes
            for each, guess in zip(rewritten, guesses, strict=True)
        )
        # No rewritten key stands for others, so one fold suffices.
        is_whole = all(each.stands_for == 1 for each in rewritten)
        self.is_exact = is_whole and len(rewritten) <= _FEW_KEYS and not live.sampled
        """Whether each round has every rewritten key."""
        self._folds = [
            self._keys_of_fold(rewritten, fold) for fold in range(1 if is_whole else FOLDS)
        ]

    async def sample(self, round_number: int, draws: int) -> RevisionSample:
        """Return one round's estimate, from about so many keys."""
        affordable = max(int(_ROUND_BYTES / max(self._typical_size, 1)), _MIN_DRAWS)
        rows = self._folds[round_number % len(self._folds)]
        count = _FEW_KEYS if self.is_exact else min(draws, affordable)
        drawn = rows.draw(count, self._history.random)
        samples = await self._history.reader.link.map_concurrently(self._look_up, drawn)
        return [row for sample in samples for row in sample]

    def _keys_of_fold(self, rewritten: list[LiveKey], fold: int) -> WeightedRows[LiveKey]:
        """Return the keys that stand for themselves, and one fold of those that stand for others too."""
        rows = [
            each if each.stands_for == 1 else each._replace(stands_for=each.stands_for * FOLDS)
            for place, each in enumerate(rewritten)
            if each.stands_for == 1 or place % FOLDS == fold
        ]
        return WeightedRows(rows, [self._guess_old_bytes(each) for each in rows])

    def _guess_old_bytes(self, key: LiveKey) -> float:
        """Guess the bytes of a key's old revisions, from its size and its updates since the compaction."""
        entry = key.entry
        life = max(entry.mod_revision - entry.create_revision, 1)
        kept_share = min((entry.mod_revision - self._history.kept.oldest) / life, 1)
        # Suppose that a quarter of its life is after the compaction. With even writes, a quarter of its
        # updates are kept, but after a recent burst nearly all. The square root lies in between, at a half.
        updates = max((entry.version - 1) * kept_share**0.5, 1)
        return float(key.stands_for * updates * file_bytes(key.size))

    async def _look_up(self, drawn: tuple[LiveKey, float]) -> RevisionSample:
        """Return a drawn key's old revisions, scaled to all keys that it stands for."""
        key, draw_factor = drawn
        name = key.entry.key
        # The sample of a key with a small share is reused in later rounds, to save requests.
        is_large_share = self._guess_old_bytes(key) > _REREAD_ABOVE_SHARE * self.guessed_bytes
        if is_large_share or name not in self._looked_up:
            last: KeyValue | None = key.entry
            if key.entry.mod_revision > self._history.kept.head:
                # Later writes are not in the size that is to be explained.
                last = await self._history.reader.key(name, self._history.kept.head, keys_only=True)
            reads = MIN_READS if is_large_share else 1
            if 2 * self._guess_old_bytes(key) > max(self.guessed_bytes, self._expected_bytes):
                reads = _READS_OF_TOP_KEY
            sample = await self._history.replaced_by_updates(last, reads) if last else []
            self._looked_up[name] = sample
        return scaled(self._looked_up[name], draw_factor * key.stands_for)


def _contains(span: Span, key: bytes) -> bool:
    return span[0] <= key and (key < span[1] or span[1] == ALL_KEYS[1])


def _spans(resource: Span, parts: Sequence[SampledRange]) -> list[Span]:
    """Divide a resource at its parts, because etcd counts the rest of a range for each page."""
    cuts = {part.end for part in parts if part.end > resource[0] and _contains(resource, part.end)}
    return list(pairwise([resource[0], *sorted(cuts), resource[1]]))
