"""Corrects the sample of a resource whose sizes are uneven: lists its keys, and reads every nth value.

`live_sample` divides a resource into *parts*, ranges that begin at guessed names, and reads the first values of
each. Those can mislead: a guessed name mostly leads to the first key of a namespace, and Helm's large Secrets
sort late in theirs. A *Helm history* is the Secrets of all revisions of one release.

Before 3.7, etcd loads the value of each key that it lists. So the lists are limited by the values' sizes.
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
_STEP = 96
_MIN_DRAWS = 40
_MAX_DRAWS = 224
# What is listed with one request, and of a resource.
_PAGE_KEYS = 128
_PAGE_BYTES = 8 << 20
_LISTED_KEYS = 10_000
_LISTED_BYTES = 96 << 20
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
    step = keys / min(max(keys // _STEP, _MIN_DRAWS), _MAX_DRAWS)

    async def replace(part: SampledRange) -> None:
        measured = [each for each in new_parts if not each.is_helm_history] or parts
        mean_size = sum(each.size for each in measured) / sum(each.count for each in measured)
        # The share of the keys to list: 96 MiB of 50 KiB values are about 2,000 keys, or a fifth of 10,000.
        share = min(_LISTED_BYTES / mean_size, _LISTED_KEYS) / keys
        lister = _Lister(reader, part, step)
        new_parts.extend(await lister.parts(share, uneven=uneven) if part.unread > 0 else [part])

    # What the earlier parts have shown limits a list. So the first go alone, and then few at a time.
    for group in (
        parts[:1],
        parts[1:2],
        *(parts[n : n + _CONCURRENT_PARTS] for n in range(2, len(parts), _CONCURRENT_PARTS)),
    ):
        await reader.link.map_concurrently(replace, group)
    return new_parts


class _Lister:
    """Reads one value for each `step` keys of one part."""

    def __init__(self, reader: RangeSampler, part: SampledRange, step: float) -> None:
        self._reader = reader
        self._part = part
        self._step = step
        self._random = random.Random(part.end)  # noqa: S311  # the same keys each time
        self._drawn = SampledRange(part.end, part.count, [], [])
        self._histories: list[SampledRange] = []
        self._position = part.read[0].key
        self._counted = 0

    async def parts(self, share: float, *, uneven: bool) -> list[SampledRange]:
        """List this share of the keys, and return the part with values drawn from them, and its histories."""
        drawn = self._drawn
        keys = list[bytes]()
        more = True
        page = min(_PAGE_KEYS, math.ceil(_PAGE_BYTES * self._part.count / self._part.size))
        while more and len(keys) < share * drawn.count:
            more = await self._list(keys, page)
            # For each page, etcd counts the rest of the part. Past the limit on that, go on only if a long
            # history was found, since there may be more.
            if self._counted >= MAX_COUNTED_KEYS and not self._histories:
                break
        if not (uneven or self._histories or any(HELM_KEY in key for key in keys)):
            return [self._part]
        await self._draw(keys, min(math.ceil(drawn.count / self._step), len(keys)))
        drawn.count = max(drawn.count, len(drawn.read))  # keys may have come since it was counted
        return [each for each in (drawn, *self._histories) if each.read]

    async def _list(self, keys: list[bytes], limit: int) -> bool:
        """Add the next keys, except those of long histories. Return whether there are more."""
        end = self._part.end
        page = await self._reader.range(self._position, end, limit=limit, keys_only=True)
        self._counted += page.count
        for release, group in groupby((each.key for each in page.kvs), _release_prefix):
            names = list(group)
            self._position = names[-1] + b"\0"
            # A history is long if it fills a page, or has more revisions than both the usual ten and half a
            # step. A long one becomes a part of its own, and the listing skips its rest.
            if not release or len(names) <= min(max(_USUAL_HISTORY, self._step / 2), limit - 1):
                keys += names
                continue
            self._position = (
                prefix_end(release) if end == _NO_END else min(prefix_end(release), end)
            )
            if history := await self._reader.part(names[0], self._position, _READ_OF_HISTORY):
                history.is_helm_history = True
                self._histories.append(history)
                self._drawn.count -= history.count
        return page.count > len(page.kvs) and self._position != end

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
