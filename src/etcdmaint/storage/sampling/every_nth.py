"""Corrects the sample of a resource whose sizes are uneven: lists its keys, and reads every nth value.

The first sample divides a resource into key ranges (`SampledRange`, here called parts). Of each it knows the
`count` of keys, and has `read` the first values. Those can mislead: a part mostly begins at the first key of a
namespace, and Helm's large Secrets sort late in theirs. So this file draws values from a list of the keys.

Helm keeps one Secret for each revision of a release. A long history of those becomes a part of its own, and is
not listed to its end. Before 3.7, etcd loads the value of each listed key, so lists are limited in bytes.
"""

from __future__ import annotations

import math
import random
from itertools import groupby
from typing import Final

from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.groups import HELM_KEY
from etcdmaint.storage.sampling.parts import MAX_COUNTED_KEYS, RangeSampler, SampledRange

# One of so many keys is drawn, within these limits for a resource.
_KEYS_PER_DRAW = 96
_MIN_DRAWS = 40
_MAX_DRAWS = 224
# What is listed with one request, and of a resource.
_PAGE_KEYS = 128
_PAGE_BYTES = 8 << 20
_MAX_LISTED_KEYS = 10_000
_MAX_LISTED_BYTES = 96 << 20
# The revisions that Helm keeps by default, and how many are read of a longer history.
_USUAL_HISTORY = 10
_READ_OF_HISTORY = 4
_CONCURRENT_PARTS: Final = 3
_NO_END: Final = b"\0"


async def every_nth(
    reader: RangeSampler, parts: list[SampledRange], *, uneven: bool
) -> list[SampledRange]:
    """Return these parts with other values, and one more for each long Helm history. Raises EtcdError.

    A part without a key of Helm keeps its values, unless the sizes are known to be `uneven`.
    """
    keys = sum(part.count for part in parts)
    new_parts = list[SampledRange]()
    # The keys for each value that is read: 96 among 9,600 keys, but 25 among 1,000, to have 40 values.
    keys_per_draw = keys / min(max(keys // _KEYS_PER_DRAW, _MIN_DRAWS), _MAX_DRAWS)

    async def resample(part: SampledRange) -> None:
        share = _share_to_list(resampled=new_parts, original=parts)
        lister = _Lister(reader, part, keys_per_draw)
        new_parts.extend(await lister.parts(share, uneven=uneven) if part.unread > 0 else [part])

    # Each finished part improves the mean size that limits the later lists. So the first two go alone, and the
    # others a few at a time.
    for group in (
        parts[:1],
        parts[1:2],
        *(parts[n : n + _CONCURRENT_PARTS] for n in range(2, len(parts), _CONCURRENT_PARTS)),
    ):
        await reader.link.map_concurrently(resample, group)
    return new_parts


def _share_to_list(*, resampled: list[SampledRange], original: list[SampledRange]) -> float:
    """Return the share of the keys that may be listed, by the best mean size that is known so far.

    For example, 96 MiB of 50 KiB values are about 2,000 keys, or a fifth of 10,000.
    """
    measured = [each for each in resampled if not each.is_helm_history] or original
    mean_bytes = sum(each.size for each in measured) / sum(each.count for each in measured)
    return min(_MAX_LISTED_BYTES / mean_bytes, _MAX_LISTED_KEYS) / sum(
        each.count for each in original
    )


class _Lister:
    """Reads one value for each `keys_per_draw` keys of one part."""

    def __init__(self, reader: RangeSampler, part: SampledRange, keys_per_draw: float) -> None:
        self._reader = reader
        self._part = part
        self._keys_per_draw = keys_per_draw
        self._random = random.Random(part.end)  # noqa: S311  # the same keys each time
        # Replaces `part`. `_list_page` takes the long histories out of its count, and `_draw` fills it.
        self._drawn = SampledRange(end=part.end, count=part.count, read=[], sizes=[])
        self._histories: list[SampledRange] = []
        self._next_key = part.read[0].key
        self._keys_counted_by_etcd = 0

    async def parts(self, share: float, *, uneven: bool) -> list[SampledRange]:
        """List this share of the keys, and return the part with values drawn from them, and its histories."""
        drawn = self._drawn
        keys = list[bytes]()
        has_more = True
        page_keys = min(_PAGE_KEYS, math.ceil(_PAGE_BYTES * self._part.count / self._part.size))
        while has_more and len(keys) < share * drawn.count:
            has_more = await self._list_page(keys, page_keys)
            # For each page, etcd counts the rest of the part. Past the limit on that, go on only if a long
            # history was found, since there may be more.
            if self._keys_counted_by_etcd >= MAX_COUNTED_KEYS and not self._histories:
                break
        if not (uneven or self._histories or any(HELM_KEY in key for key in keys)):
            return [self._part]
        await self._draw(keys, min(math.ceil(drawn.count / self._keys_per_draw), len(keys)))
        drawn.count = max(drawn.count, len(drawn.read))  # keys may have come since it was counted
        return [each for each in (drawn, *self._histories) if each.read]

    async def _list_page(self, keys: list[bytes], limit: int) -> bool:
        """Add the next keys, except those of long histories. Return whether there are more."""
        end = self._part.end
        page = await self._reader.range(self._next_key, end, limit=limit, keys_only=True)
        self._keys_counted_by_etcd += page.count
        for release, group in groupby((each.key for each in page.kvs), _release_prefix):
            names = list(group)
            self._next_key = names[-1] + b"\0"
            # A history is long if it fills a page, or has more revisions than both the usual ten and half the
            # keys per draw. A long one becomes a part of its own, and the listing skips its rest.
            is_long = len(names) >= limit or len(names) > max(
                _USUAL_HISTORY, self._keys_per_draw / 2
            )
            if not (release and is_long):
                keys += names
                continue
            self._next_key = (
                prefix_end(release) if end == _NO_END else min(prefix_end(release), end)
            )
            if history := await self._reader.part(names[0], self._next_key, _READ_OF_HISTORY):
                history.is_helm_history = True
                self._histories.append(history)
                self._drawn.count -= history.count
        return page.count > len(page.kvs) and self._next_key != end

    async def _draw(self, keys: list[bytes], number: int) -> None:
        """Divide these keys into `number` equal slices, and read one random key of each."""
        slices = (
            keys[len(keys) * n // number : len(keys) * (n + 1) // number] for n in range(number)
        )
        reader = self._reader
        drawn = map(self._random.choice, slices)
        for part in await reader.link.map_concurrently(
            lambda key: reader.part(key, key + b"\0", 1), drawn
        ):
            if part:
                self._drawn.read += part.read
                self._drawn.sizes += part.sizes


def _release_prefix(key: bytes) -> bytes:
    """Return what the keys of all revisions of a Helm release begin with, or nothing for another key."""
    stem = key.rstrip(b"0123456789")
    return stem if HELM_KEY in stem and stem.endswith(b".v") else b""
