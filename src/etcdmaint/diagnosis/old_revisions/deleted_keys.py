"""Estimates the old revisions of deleted keys, which etcd cannot list, from a random sample.

etcd can count and read keys as they were at any revision since its last compaction. If a range had more keys
then than the live keys that we know explain, the extra keys were deleted since, unless our sample of live
keys has missed them. Reading all of them would take too long.

So `find_folders` first gives each key prefix with deleted keys its own range, lest a few large values be lost
among many small ones. Then `sample` makes one estimate, of which `estimate.py` averages several. In each range:

1. `_candidates` counts the keys at random revisions, and finds the names of some extra keys there.
2. `_follow_some` draws a few of those, finds out when each was deleted, and reads its old revisions.

One rule keeps the estimate unbiased: whatever is drawn with the chance p is counted 1 / p times. A key that
lived for 1 % of the history exists at about 1 % of the drawn revisions. If we meet it at one of 20, it stands
for 100 / 20 = 5 such keys. The weights of a draw may be any positive guesses, and only affect the precision.
"""

from __future__ import annotations

from functools import partial
from itertools import pairwise
from statistics import fmean, median_low
from typing import NamedTuple

from etcdmaint.diagnosis.old_revisions.draws import WeightedRows
from etcdmaint.diagnosis.old_revisions.key_history import KeyHistory, RevisionSample, scaled
from etcdmaint.diagnosis.old_revisions.key_range import KeyRange
from etcdmaint.diagnosis.old_revisions.key_search import FoundKeys, KeyIndex, KeySearch
from etcdmaint.diagnosis.old_revisions.live_keys import LiveKeys
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.storage.sampling.estimate import CROWDED_KEYS, ResourceSample
from etcdmaint.storage.scan import ALL_KEYS, Span
from etcdmaint.storage.usage import entry_file_bytes

# Folders are looked for at so many revisions. Further ones stay in the ranges between those found.
_SURVEY_REVISIONS = 8
_MAX_FOLDERS = 12
# So many of the largest sampled resources are ranges from the start.
_LARGE_RESOURCES = 6
_TRIAL_REQUESTS = 16
# A count of more keys than this is slow, and holds up writes. So their range is divided into blocks.
_WIDE_KEYS = 40_000
_BLOCKS = 12
# So many keys of a range are followed to their exact end, to see whether they are written just before it.
_EXACT_LIVES = 3
# This share of the draws favors young keys, which may belong to a writer with shorter lives than those known.
_YOUNG_SHARE = 0.15


class _Candidate(NamedTuple):
    """A key that existed at a drawn `revision`, and is not among the known live keys."""

    entry: KeyValue
    revision: int
    stands_for: float
    """The product of the factors of all draws so far. `_follow` also multiplies by one for its lifetime."""


class _RevisionWithExtraKeys(NamedTuple):
    """A revision at which a range had so many more keys than the known live keys explain."""

    revision: int
    extra_keys: int


class DeletionSampler:
    """Samples deleted keys. Call `find_folders` once, and `sample` for each estimate. Raises EtcdError."""

    def __init__(self, live: LiveKeys, history: KeyHistory) -> None:
        self._index = KeyIndex(live)
        self._history = history
        self._kept = history.kept  # The revisions from the last compaction to the head.
        self._link = history.reader.link
        self._ranges: list[KeyRange] = []
        self._folder_searches = 0
        self.has_skipped_keys = False
        """Whether a resource has too many keys to be searched."""

    @property
    def has_covered_history(self) -> bool:
        """Whether the history is so short that each revision has probably been counted in each range."""
        return all(each.counts > 3 * self._kept.length for each in self._ranges)

    @property
    def has_found_keys(self) -> bool:
        """Whether any round has found old revisions."""
        return any(each.old_bytes for each in self._ranges)

    async def find_folders(self) -> None:
        """Divide all keys into the folders that show extra keys, and the ranges between them.

        A small trial then shows how long their keys live, which makes the rounds far more precise.
        """
        revisions = [
            self._kept.oldest,
            *self._kept.draw(_SURVEY_REVISIONS, self._history.random),
        ]
        # etcd counts a range by walking through its keys. So cut the largest resources out first, or each count
        # of a range that contains one would be slow.
        by_keys = sorted(self._index.live.sampled, key=lambda each: -each.values)
        resources = by_keys[
            : max(_LARGE_RESOURCES, sum(each.has_too_many_keys_to_count for each in by_keys))
        ]
        await self._link.map_concurrently(self._add_resource, resources)
        large = sorted(each.span for each in resources)
        edges = [ALL_KEYS[0], *(edge for span in large for edge in span), ALL_KEYS[1]]
        between = [span for span in zip(edges[::2], edges[1::2], strict=True) if span[0] != span[1]]
        await self._link.map_concurrently(
            lambda span: self._split_off_folders(span, revisions), between if large else [ALL_KEYS]
        )
        self._ranges.sort(key=lambda each: each.span)
        await self._link.map_concurrently(
            self._try_folder, [each for each in self._ranges if each.is_folder]
        )

    async def _add_resource(self, resource: ResourceSample) -> None:
        """Add the ranges of a resource of whose live keys we know only a sample.

        Most extra keys there are still alive, so the part that has just lost keys is a range of its own.
        The rest is left out if the resource shows no new keys, and has no fewer than at the oldest revision.
        A search there would find nothing, and be the slowest, since etcd walks through every key to count it.

        While etcd takes writes, a resource with very many keys is not counted, because that would hold up the
        writes. Only the part that has just lost keys is searched then, if that is much smaller.
        """
        start, end = resource.span
        oldest = self._kept.oldest
        with_deletions = self._index.live.span_with_recent_deletions(resource.span)
        spans = [with_deletions] if with_deletions else []
        if (
            resource.has_too_many_keys_to_count
            and not self._history.reader.may_search_crowded_resources
        ):
            self.has_skipped_keys = True
            small = (span for span in spans if self._live_keys_in(span) <= CROWDED_KEYS // 2)
            self._ranges += map(self._new_folder, small)
            return
        has_changed = any(entry.create_revision > oldest for entry in resource.entries)
        if not has_changed:
            keys_then, _ = await self._history.reader.count(resource.span, oldest)
            has_changed = keys_then > resource.values
        if has_changed and with_deletions:
            sides = [(start, with_deletions[0]), (with_deletions[1], end)]
            spans += [side for side in sides if side[0] != side[1]]
        elif has_changed:
            spans = [resource.span]
        folders = [self._new_folder(span) for span in spans]
        self._ranges += folders
        if resource.values > _WIDE_KEYS:
            for folder in folders:
                folder.blocks = await self._weighted_blocks(folder.span)

    def _live_keys_in(self, span: Span) -> int:
        """Estimate the number of live keys in a span."""
        known = self._index.live.known
        return sum(known[self._index.keys[at]].stands_for for at in self._index.places(span))

    async def _weighted_blocks(self, span: Span) -> WeightedRows[Span] | None:
        """Divide a span at known keys, and weigh the blocks by their keys in the middle of the history.

        Return None if one block has most of those, as with serial names: rounds without it would show nothing.
        """
        places = self._index.places(span)
        if len(places) < 2 * _BLOCKS:
            return None
        cuts = [self._index.keys[places[n * len(places) // _BLOCKS]] for n in range(1, _BLOCKS)]
        blocks = list(pairwise([span[0], *cuts, span[1]]))
        middle = self._kept.oldest + self._kept.length // 2
        count = partial(self._history.reader.count, revision=middle)
        counts = [keys for keys, _ in await self._link.map_concurrently(count, blocks)]
        if 2 * max(counts) >= sum(counts):
            return None
        # A block that was empty then may have had keys at another time.
        return WeightedRows(blocks, [keys + fmean(counts) / 4 for keys in counts])

    async def _try_folder(self, folder: KeyRange) -> None:
        """Follow a few keys of a folder, only to learn their lives and sizes. The sample is dropped."""
        candidates = await self._candidates(folder, _TRIAL_REQUESTS)
        await self._follow_some(folder, candidates, _EXACT_LIVES)

    async def _split_off_folders(self, span: Span, revisions: list[int]) -> None:
        """Cut one folder with extra keys out of a span, and go on with what lies before and behind it."""
        whole = KeyRange(span)
        extra_counts = await self._link.map_concurrently(
            partial(self._count_extra_keys, whole, span), revisions
        )
        with_extra_keys = _revisions_with_extra_keys(revisions, extra_counts)
        found: FoundKeys = []
        if with_extra_keys and self._folder_searches < _MAX_FOLDERS:
            self._folder_searches += 1
            # One key is enough to name a folder, so search the revision that has the fewest.
            revision, extra_keys = min(with_extra_keys, key=lambda each: each.extra_keys)
            found = await self._search(whole, span, revision, extra_keys)
        if not found:
            self._ranges.append(whole)
            return
        key = found[0][0].key
        start, end = _folder_span(key, span)
        folder = self._new_folder((start, end))
        if entry := await self._history.reader.key(key, revision):
            folder.largest_value = max(folder.largest_value, entry_file_bytes(entry))
        self._ranges.append(folder)
        sides = [(span[0], start)] if start > span[0] else []
        sides += [(end, span[1])] if end != span[1] else []
        # The other revisions had no extra keys in the whole span.
        revisions = [revision for revision, _ in with_extra_keys]
        await self._link.map_concurrently(
            lambda side: self._split_off_folders(side, revisions), sides
        )

    def _new_folder(self, span: Span) -> KeyRange:
        """Return the range for a folder. Its largest known value limits how many keys one request may list."""
        known = self._index.live.known
        sizes = (known[self._index.keys[at]].size for at in self._index.places(span))
        return KeyRange(span, is_folder=True, largest_value=max(sizes, default=0))

    async def sample(self, requests: int, draws: int) -> RevisionSample:
        """Return one estimate, for which about so many `requests` find keys, and `draws` keys are followed."""
        all_bytes = sum(each.old_bytes for each in self._ranges)
        all_weights = sum(each.effort_weight for each in self._ranges)

        async def sample_range(key_range: KeyRange) -> RevisionSample:
            share = key_range.effort_weight / all_weights
            if all_bytes:
                # Ranges in which little was found yet keep a part of the effort: they may hide a burst.
                share = (share + key_range.old_bytes / all_bytes) / 2
            candidates = await self._candidates(key_range, requests * share)
            return await self._follow_some(key_range, candidates, 1 + round(draws * share))

        samples = await self._link.map_concurrently(sample_range, self._ranges)
        return [row for sample in samples for row in sample]

    async def _candidates(self, key_range: KeyRange, requests: float) -> list[_Candidate]:
        """Sample the extra keys of a range at drawn revisions, with about so many requests."""
        kept = self._kept
        span = key_range.span
        block_factor = 1.0
        if key_range.blocks:
            ((span, block_factor),) = key_range.blocks.draw(1, self._history.random)
        # Keys that are older than the history are all there at its start, and count only there.
        first_keys = await self._keys_at_oldest_revision(key_range, span)
        candidates = [_Candidate(entry, kept.oldest, number) for entry, number in first_keys]
        count_requests, searches = key_range.plan(requests, self._history.reader.quickest_seconds)
        revisions = sorted(kept.draw(min(count_requests, kept.length), self._history.random))
        extra_counts = await self._link.map_concurrently(
            partial(self._count_extra_keys, key_range, span), revisions
        )
        with_extra_keys = _revisions_with_extra_keys(revisions, extra_counts)
        # Not all of these revisions can be searched. Prefer those that have many keys and are rarely drawn.
        # `kept.chance(a, b)` is the chance that one drawn revision is at least a, and below b.
        guesses = [
            extra_keys / kept.chance(revision, revision + 1)
            for revision, extra_keys in with_extra_keys
        ]
        # Add a quarter of the mean to each weight, so that a revision with few keys keeps a fair chance: they
        # may be the short-lived ones.
        floor = fmean(guesses) / 4 if guesses else 0
        weighted_revisions = WeightedRows(with_extra_keys, [guess + floor for guess in guesses])

        async def new_keys_at(row: tuple[_RevisionWithExtraKeys, float]) -> list[_Candidate]:
            (revision, extra_keys), revision_factor = row
            found = await self._search(key_range, span, revision, extra_keys)
            new = [
                (entry, search_factor)
                for entry, search_factor in found
                if entry.create_revision > kept.oldest
            ]
            new = await self._without_live(new, key_range.page_keys)
            # The search has drawn the key among those of its revision, and that revision was drawn too.
            # Each counted revision estimates the whole history, so the division takes their mean.
            return [
                _Candidate(entry, revision, search_factor * revision_factor / len(revisions))
                for entry, search_factor in new
            ]

        for found in await self._link.map_concurrently(
            new_keys_at, weighted_revisions.draw(searches, self._history.random)
        ):
            candidates += found
        return [each._replace(stands_for=each.stands_for * block_factor) for each in candidates]

    async def _follow_some(
        self, key_range: KeyRange, candidates: list[_Candidate], draws: int
    ) -> RevisionSample:
        """Follow up to `draws` candidates, and return their old revisions, scaled to stand for all of them.

        The range records the bytes that were found, and the largest value.
        """
        drawn = self._weigh_candidates(key_range, candidates).draw(draws, self._history.random)
        followed = await self._link.map_concurrently(partial(self._follow, key_range), drawn)
        sample = [row for rows in followed for row in rows]
        key_range.old_bytes += sum(entry_file_bytes(entry) * number for entry, number in sample)
        if sample and key_range.is_folder:
            largest = max(entry_file_bytes(entry) for entry, _ in sample)
            key_range.largest_value = max(key_range.largest_value, largest)
        return sample

    async def _keys_at_oldest_revision(self, key_range: KeyRange, span: Span) -> FoundKeys:
        """Sample the extra keys that a span of the range had at the oldest kept revision."""
        oldest = self._kept.oldest
        extra_keys = await self._count_extra_keys(key_range, span, oldest)
        found = await self._search(key_range, span, oldest, extra_keys)
        return await self._without_live(found, key_range.page_keys)

    async def _count_extra_keys(self, key_range: KeyRange, span: Span, revision: int) -> int:
        """Count the keys that a span of a range had at a revision, and that are not known."""
        count, seconds = await self._history.reader.count(span, revision)
        extra_keys = count - self._index.count_at(span, revision)
        key_range.quickest_count_seconds = min(key_range.quickest_count_seconds, seconds)
        key_range.counts += 1
        if extra_keys > 0:
            key_range.counts_with_extra_keys += 1
        return extra_keys

    async def _search(
        self, key_range: KeyRange, span: Span, revision: int, extra_keys: int
    ) -> FoundKeys:
        """Sample the extra keys that a span had at a revision, and record what that has cost."""
        if extra_keys <= 0:
            return []
        reader = self._history.reader
        search = KeySearch(reader, self._index, revision, key_range.page_keys, self._history.random)
        found = await search.find(span, extra_keys)
        key_range.record_search(search.requests, search.listed_keys)
        return found

    async def _without_live(self, found: FoundKeys, page_keys: int) -> FoundKeys:
        """Drop keys that still exist, where only a sample of those is known. They would use up the draws."""
        maybe_live = sorted(
            entry.key for entry, _ in found if self._index.live.is_sampled(entry.key)
        )
        if not maybe_live:
            return found
        # List only one page of the present keys. `_follow` recognizes a live key that is not on it.
        span = (maybe_live[0], maybe_live[-1] + b"\0")
        page = await self._history.reader.page(span, self._kept.head, page_keys)
        live = {(entry.key, entry.create_revision) for entry in page.kvs}
        return [row for row in found if (row[0].key, row[0].create_revision) not in live]

    def _weigh_candidates(
        self, key_range: KeyRange, candidates: list[_Candidate]
    ) -> WeightedRows[_Candidate]:
        """Weigh the candidates by a guess of the old revisions that each stands for, to draw some of them.

        The guess is the key's writes so far (its `version`), divided by the chance that it exists at a drawn
        revision. That chance depends on its lifetime, which is not known yet. So two guesses are mixed: the key
        lives as long as those followed before (`usual`), or it is deleted at once (`if_dying_now`).
        """
        usual: list[float] = []
        if_dying_now: list[float] = []
        for entry, revision, stands_for in candidates:
            born = entry.create_revision
            # Such a key was looked for at the oldest revision, and not met by chance.
            if born <= self._kept.oldest:
                usual.append(stands_for)
                if_dying_now.append(stands_for)
                continue
            lives = key_range.likely_lifetimes(revision - born + 1)
            # The harmonic mean, since the guess divides by the life: lives of 10 and 90 give 18.
            life = round(len(lives) / sum(1 / each for each in lives))
            usual.append(stands_for * entry.version / self._kept.chance(born, born + life))
            if_dying_now.append(stands_for * entry.version / self._kept.chance(born, revision + 1))
        # Scale the second guesses, so that they add up to 15 % of the first.
        factor = _YOUNG_SHARE * sum(usual) / max(sum(if_dying_now), 1e-9)
        weights = [each + factor * young for each, young in zip(usual, if_dying_now, strict=True)]
        return WeightedRows(candidates, weights)

    async def _follow(self, key_range: KeyRange, drawn: tuple[_Candidate, float]) -> RevisionSample:
        """Return the old revisions of a drawn key, scaled by the inverse of its chance to be met."""
        (entry, revision, candidate_factor), draw_factor = drawn
        if self._index.live.is_sampled(entry.key):
            at_head = await self._history.reader.key(entry.key, self._kept.head, keys_only=True)
            if at_head and at_head.create_revision == entry.create_revision:
                return []  # The sample of live keys stands for it.
        is_new = entry.create_revision > self._kept.oldest
        born = max(entry.create_revision, self._kept.oldest)
        # An approximate end takes fewer requests, but could miss a last update.
        exactly = key_range.has_updates or len(key_range.lifetimes) < _EXACT_LIVES
        usual_life = median_low(key_range.likely_lifetimes(revision - born + 1))
        life = await self._history.find_end_of_life(entry, revision, usual_life, exactly=exactly)
        if is_new and life.deleted_at:
            key_range.lifetimes.append(life.deleted_at - born)
        key_range.has_updates |= life.last.version > 1
        sample = await self._history.replaced_by_updates(life.last)
        sample += await self._history.replaced_by_deletion(life)
        if is_new:
            # Now that its life is known, so is the chance that it exists at a drawn revision.
            candidate_factor /= self._kept.chance(
                entry.create_revision, life.deleted_at or self._kept.head
            )
        return scaled(sample, candidate_factor * draw_factor)


def _revisions_with_extra_keys(
    revisions: list[int], extra_counts: list[int]
) -> list[_RevisionWithExtraKeys]:
    pairs = zip(revisions, extra_counts, strict=True)
    return [_RevisionWithExtraKeys(revision, count) for revision, count in pairs if count > 0]


def _folder_span(key: bytes, within: Span) -> Span:
    """Return the keys with the same first two folders, such as a resource. An API group's name adds one."""
    names = key.split(b"/")[:-1]
    depth = 2 + key.startswith(b"/")
    if b"." in b"".join(names[depth - 1 : depth]):
        depth += 1
    prefix = b"".join(name + b"/" for name in names[:depth])
    if not prefix:
        return within
    end = prefix_end(prefix)
    return max(prefix, within[0]), end if within[1] == ALL_KEYS[1] else min(end, within[1])
