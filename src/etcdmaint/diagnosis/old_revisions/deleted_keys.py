"""Estimates the old revisions of deleted keys, which etcd cannot list, from a random sample.

etcd can count and read keys as they were at any revision that it has kept. The *known* keys are the live ones
that were read earlier. Any other key that existed at a past revision is *unknown*: it was deleted since, unless
the sample of live keys has missed it. A *round* is one separate estimate; `estimate.py` averages several.
For each range of keys, a round takes three steps:

1. *Visit* random revisions: count the range's keys there. The *surplus* is the count less the known keys.
2. *Search* some visits that have a surplus (*hits*) for the unknown keys. Those found are *candidates*.
3. *Follow* some candidates to their deletion, and read their old revisions.

Each step takes only some items, so each item *stands for* 1 / its chance to be taken, and the factors multiply.
A key that lived for 1 % of the history is met by about 1 % of the visits. If one of 20 visits finds it, it
stands for 100 / 20 = 5 such keys. A key's *life* is counted in revisions.

Each folder with deleted keys is a range of its own, so that a few large values are not lost among many small
ones. `link.map_concurrently` maps a function over items, several at once if the member is far away.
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
_SURVEY_VISITS = 8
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
    """A key that a visit has found at a `revision`, and that stands for `number` keys of that visit."""

    entry: KeyValue
    revision: int
    number: float


class DeletionSampler:
    """Call `find_folders` once, and `sample` for each round. Raises EtcdError.

    `_kept` is the history that etcd has kept, from the revision `oldest` to `head`. Each `KeyRange` remembers
    what earlier visits have shown, and steers the effort by it:

    - `weight` is 4 once old revisions were found in it, and else 1.
    - `plan` divides some requests into a number of visits and of searches, by their costs so far.
    - `lives_from(age)` gives the lives of followed keys that got at least so old, or else twice the age.

    Any positive weights keep the estimate unbiased, since `WeightedRows.draw` returns each drawn item with the
    number that it stands for.
    """

    def __init__(self, live: LiveKeys, history: KeyHistory) -> None:
        self._index = KeyIndex(live)
        self._history = history
        self._kept = history.kept
        self._link = history.reader.link
        self._ranges: list[KeyRange] = []
        self._folders = 0
        self.has_skipped_keys = False
        """Whether a resource has too many keys to be searched."""

    @property
    def has_covered_history(self) -> bool:
        """Whether the history is so short that each revision has probably been visited in each range."""
        return all(each.visits > 3 * self._kept.length for each in self._ranges)

    @property
    def has_found_keys(self) -> bool:
        """Whether any round has found old revisions."""
        return any(each.old_bytes for each in self._ranges)

    async def find_folders(self) -> None:
        """Divide all keys into the folders that show unknown keys, and the ranges between them.

        A small trial then shows how long their keys live, which makes the rounds far more precise.
        """
        revisions = [self._kept.oldest, *self._kept.draw(_SURVEY_VISITS, self._history.random)]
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
            lambda span: self._divide(span, revisions), between if large else [ALL_KEYS]
        )
        self._ranges.sort(key=lambda each: each.span)
        await self._link.map_concurrently(
            self._try_folder, [each for each in self._ranges if each.is_folder]
        )

    async def _add_resource(self, resource: ResourceSample) -> None:
        """Add the ranges of a sampled resource, in which most keys that a search meets are still alive.

        So the part that has just lost keys is a range of its own. The rest is left out if the resource shows no
        new keys, and has no fewer than at the oldest revision. A search there would find nothing, and its
        counts would be the slowest, since etcd walks through every key of a span to count it.

        While etcd takes writes, a crowded resource is not counted at all. Only the part that has just lost keys
        is searched, if that is much smaller.
        """
        start, end = resource.span
        oldest = self._kept.oldest
        # The part of the resource in which the latest revisions have deleted keys, or None.
        turnover = self._index.live.turnover_in(resource.span)
        spans = [turnover] if turnover else []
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
        if has_changed and turnover:
            sides = [(start, turnover[0]), (turnover[1], end)]
            spans += [side for side in sides if side[0] != side[1]]
        elif has_changed:
            spans = [resource.span]
        folders = [self._new_folder(span) for span in spans]
        self._ranges += folders
        if resource.values > _WIDE_KEYS:
            for folder in folders:
                folder.blocks = await self._blocks(folder.span)

    def _live_keys_in(self, span: Span) -> int:
        """Estimate the number of live keys in a span."""
        known = self._index.live.known
        return sum(known[self._index.keys[at]].number for at in self._index.places(span))

    async def _blocks(self, span: Span) -> WeightedRows[Span] | None:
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

    async def _divide(self, span: Span, revisions: list[int]) -> None:
        """Cut one folder with unknown keys out of a span, and go on with what lies before and behind it."""
        whole = KeyRange(span)
        surpluses = await self._link.map_concurrently(partial(self._visit, whole, span), revisions)
        hits = [hit for hit in zip(revisions, surpluses, strict=True) if hit[1] > 0]
        found: FoundKeys = []
        if hits and self._folders < _MAX_FOLDERS:
            self._folders += 1
            # One unknown key is enough to name a folder, and the smallest surplus has the fewest to search.
            revision, surplus = min(hits, key=lambda hit: hit[1])
            found = await self._search(whole, span, revision, surplus)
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
        # The other revisions had no unknown keys in the whole span.
        revisions = [revision for revision, _ in hits]
        await self._link.map_concurrently(lambda side: self._divide(side, revisions), sides)

    def _new_folder(self, span: Span) -> KeyRange:
        """Return the range for a folder. Its largest known value limits how many keys one request may list."""
        known = self._index.live.known
        sizes = (known[self._index.keys[at]].size for at in self._index.places(span))
        return KeyRange(span, is_folder=True, largest_value=max(sizes, default=0))

    async def sample(self, requests: int, draws: int) -> RevisionSample:
        """Return one round's estimate, from visits of about so many `requests`, and `draws` followed keys."""
        all_bytes = sum(each.old_bytes for each in self._ranges)
        all_weights = sum(each.weight for each in self._ranges)

        async def sample_range(key_range: KeyRange) -> RevisionSample:
            share = key_range.weight / all_weights
            if all_bytes:
                # Ranges in which little was found yet keep a part of the effort: they may hide a burst.
                share = (share + key_range.old_bytes / all_bytes) / 2
            candidates = await self._candidates(key_range, requests * share)
            return await self._follow_some(key_range, candidates, 1 + round(draws * share))

        samples = await self._link.map_concurrently(sample_range, self._ranges)
        return [row for sample in samples for row in sample]

    async def _candidates(self, key_range: KeyRange, requests: float) -> list[_Candidate]:
        """Sample the unknown keys of a range at drawn revisions, with about so many requests."""
        kept = self._kept
        span = key_range.span
        blocks = 1.0
        if key_range.blocks:
            ((span, blocks),) = key_range.blocks.draw(1, self._history.random)
        # Keys that are older than the history are all there at its start, and count only there.
        first_keys = await self._first_keys(key_range, span)
        candidates = [_Candidate(entry, kept.oldest, number) for entry, number in first_keys]
        visits, searches = key_range.plan(requests, self._history.reader.quickest_seconds)
        revisions = sorted(kept.draw(min(visits, kept.length), self._history.random))
        surpluses = await self._link.map_concurrently(
            partial(self._visit, key_range, span), revisions
        )
        hits = [hit for hit in zip(revisions, surpluses, strict=True) if hit[1] > 0]
        # Not every hit can be searched. Prefer those with a large surplus, at a revision that is rarely drawn.
        # `kept.chance(a, b)` is the chance that one drawn revision is at least a, and below b.
        guesses = [surplus / kept.chance(revision, revision + 1) for revision, surplus in hits]
        # Add a quarter of the mean to each weight, so that a revision with few keys keeps a fair chance: they
        # may be the short-lived ones.
        floor = fmean(guesses) / 4 if guesses else 0
        drawn = WeightedRows(hits, [guess + floor for guess in guesses])

        async def new_keys_at(row: tuple[tuple[int, int], float]) -> list[_Candidate]:
            (revision, surplus), stands_for = row
            found = await self._search(key_range, span, revision, surplus)
            new = [(entry, n) for entry, n in found if entry.create_revision > kept.oldest]
            new = await self._without_live(new, key_range.page_keys)
            # The key stands for `n` keys of this hit, and the hit for `stands_for` hits. Each visit estimates
            # the whole history, so the division takes the mean of the visits.
            return [
                _Candidate(entry, revision, n * stands_for / len(revisions)) for entry, n in new
            ]

        for found in await self._link.map_concurrently(
            new_keys_at, drawn.draw(searches, self._history.random)
        ):
            candidates += found
        return [each._replace(number=each.number * blocks) for each in candidates]

    async def _follow_some(
        self, key_range: KeyRange, candidates: list[_Candidate], draws: int
    ) -> RevisionSample:
        """Follow up to `draws` candidates, and return their old revisions, scaled to stand for all of them.

        The range records the bytes that were found, and the largest value.
        """
        drawn = self._weighted(key_range, candidates).draw(draws, self._history.random)
        followed = await self._link.map_concurrently(partial(self._follow, key_range), drawn)
        sample = [row for rows in followed for row in rows]
        key_range.old_bytes += sum(entry_file_bytes(entry) * number for entry, number in sample)
        if sample and key_range.is_folder:
            largest = max(entry_file_bytes(entry) for entry, _ in sample)
            key_range.largest_value = max(key_range.largest_value, largest)
        return sample

    async def _first_keys(self, key_range: KeyRange, span: Span) -> FoundKeys:
        """Sample the unknown keys that a span of the range had at the oldest kept revision."""
        oldest = self._kept.oldest
        surplus = await self._visit(key_range, span, oldest)
        found = await self._search(key_range, span, oldest, surplus)
        return await self._without_live(found, key_range.page_keys)

    async def _visit(self, key_range: KeyRange, span: Span, revision: int) -> int:
        """Count the keys that a span of a range had at a revision, and that are not known."""
        count, seconds = await self._history.reader.count(span, revision)
        surplus = count - self._index.count_at(span, revision)
        key_range.count_seconds = min(key_range.count_seconds, seconds)
        key_range.visits += 1
        key_range.hits += surplus > 0
        return surplus

    async def _search(
        self, key_range: KeyRange, span: Span, revision: int, surplus: int
    ) -> FoundKeys:
        """Sample the `surplus` unknown keys that a span had at a revision, and record what that has cost."""
        if surplus <= 0:
            return []
        reader = self._history.reader
        search = KeySearch(reader, self._index, revision, key_range.page_keys, self._history.random)
        found = await search.find(span, surplus)
        key_range.count_search(search.requests, search.listed_keys)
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

    def _weighted(
        self, key_range: KeyRange, candidates: list[_Candidate]
    ) -> WeightedRows[_Candidate]:
        """Weigh the candidates by a guess of the old revisions that each stands for, to draw some of them.

        The guess is the key's writes so far (its `version`), divided by the chance that a visit meets it. That
        chance depends on its life, which is not known yet. So there are two guesses: it has the `usual` life of
        the keys that were followed, or it is deleted right after the visit (`if_dying_now`). A poor guess makes
        the estimate less precise, but not biased.
        """
        usual: list[float] = []
        if_dying_now: list[float] = []
        for entry, revision, number in candidates:
            born = entry.create_revision
            # Such a key was looked for at the oldest revision, and not met by chance.
            if born <= self._kept.oldest:
                usual.append(number)
                if_dying_now.append(number)
                continue
            lives = key_range.lives_from(revision - born + 1)
            # The harmonic mean, since the guess divides by the life: lives of 10 and 90 give 18.
            life = round(len(lives) / sum(1 / each for each in lives))
            usual.append(number * entry.version / self._kept.chance(born, born + life))
            if_dying_now.append(number * entry.version / self._kept.chance(born, revision + 1))
        # Scale the second guesses, so that they add up to 15 % of the first.
        factor = _YOUNG_SHARE * sum(usual) / max(sum(if_dying_now), 1e-9)
        weights = [each + factor * young for each, young in zip(usual, if_dying_now, strict=True)]
        return WeightedRows(candidates, weights)

    async def _follow(self, key_range: KeyRange, drawn: tuple[_Candidate, float]) -> RevisionSample:
        """Return the old revisions of a drawn key, scaled by the inverse of its chance to be met."""
        (entry, revision, number), stands_for = drawn
        if self._index.live.is_sampled(entry.key):
            at_head = await self._history.reader.key(entry.key, self._kept.head, keys_only=True)
            if at_head and at_head.create_revision == entry.create_revision:
                return []  # The sample of live keys stands for it.
        is_new = entry.create_revision > self._kept.oldest
        born = max(entry.create_revision, self._kept.oldest)
        # An approximate end takes fewer requests, but could miss a last update.
        exactly = key_range.has_updates or len(key_range.lives) < _EXACT_LIVES
        usual_life = median_low(key_range.lives_from(revision - born + 1))
        life = await self._history.follow(entry, revision, usual_life, exactly=exactly)
        if is_new and life.deleted_at:
            key_range.lives.append(life.deleted_at - born)
        key_range.has_updates |= life.last.version > 1
        sample = await self._history.replaced_by_updates(life.last)
        sample += await self._history.replaced_by_deletion(life)
        if is_new:
            # Now that its life is known, so is the chance that a visit meets it.
            number /= self._kept.chance(entry.create_revision, life.deleted_at or self._kept.head)
        return scaled(sample, number * stands_for)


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
