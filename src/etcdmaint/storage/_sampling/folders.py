"""Takes another application's keys apart, so that no value stands for the keys of another folder.

Its folders are what resources are to Kubernetes. One request behind the end of a folder tells how many keys
that has, and which folder is next. If there is none, etcd has counted nothing.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import Final

from etcdmaint.compression.resources import OTHERS, Keyspace, folders, subtree
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage._sampling.parts import (
    FIRST_VALUES,
    MAX_COUNTED_KEYS,
    VALUES_PER_RESOURCE,
    RangeSampler,
    SampledRange,
)
from etcdmaint.storage._sampling.resource_finder import FOLDERS
from etcdmaint.storage.scan import Span

# The keys that etcd may count to find the folders of all applications.
_MOST_COUNTED: Final = 3 * MAX_COUNTED_KEYS
_DEEPEST: Final = 12
# What stands before the number in `17` or `job-17`, and a name with an ID.
_BEFORE_NUMBER, _ID = re.compile(rb"(?:[^\d/]*[-_.:])?(?=\d)"), re.compile(rb"\d.*\d")
_NO_END: Final = b"\0"


async def split_at_folders(
    reader: RangeSampler, found: dict[Span, list[SampledRange]], spans: list[Span]
) -> None:
    """Replace these spans of `found` by their folders. It has every key at any time. Raises EtcdError."""
    counted = splits = 0

    async def split(span: Span) -> list[Span]:
        """Ask once, and return the spans that may have further folders."""
        nonlocal counted, splits
        (start, end), (part,) = span, found[span]
        inner = (each for each in _kinds(part.read[-1].key) if end == _NO_END or each[1] < end)
        if part.count <= VALUES_PER_RESOURCE or not (kind := next(inner, None)):
            return []
        low, high, is_named = kind
        behind = await reader.part(high, end, FIRST_VALUES)
        if behind:
            counted, splits = counted + behind.count, splits + is_named
            part.count = max(part.count - behind.count, len(part.read))
        del found[span]
        part.end, is_apart = high, is_named or not behind
        if is_apart and (passed := sum(entry.key < low for entry in part.read)):
            # These were all read, and stand only for themselves.
            found[start, low] = [SampledRange(low, passed, part.read[:passed], part.sizes[:passed])]
            part = SampledRange(high, part.count - passed, part.read[passed:], part.sizes[passed:])
        start = max(start, low) if is_apart else start
        if behind and not (is_named and counted <= _MOST_COUNTED and splits <= FOLDERS):
            found[start, end] = [part, behind]
            return []
        parts = {(start, high): [part]} | ({(high, end): [behind]} if behind else {})
        found.update(parts)
        return [*parts]

    while spans:
        spans = sorted(spans, key=lambda span: -found[span][0].count)
        spans = [span for some in await reader.link.each(split, spans) for span in some]


async def split_at_heaviest(
    reader: RangeSampler, found: dict[Span, list[SampledRange]], span: Span
) -> None:
    """Tell apart the folder in which a divided span has shown most of its bytes. Raises EtcdError.

    Its first keys do not lead there if plain keys or a folder with an ID come before.
    """
    (start, end), parts, sizes = span, found[span], Counter[bytes]()
    for part in parts:
        for entry, size in zip(part.read, part.sizes, strict=True):
            sizes.update(dict.fromkeys(folders(entry.key, _DEEPEST), round(size * part.weight)))
    half = sum(part.size for part in parts) / 2
    folder = max((each for each in sizes if sizes[each] > half), key=len, default=b"")
    inside = [part for part in parts if part.read[-1].key.startswith(folder)]
    keys = sum(part.count for part in parts)
    is_cheap = keys - sum(part.count for part in inside) <= MAX_COUNTED_KEYS
    # One place stands only for itself.
    if len(folder) <= len(_holder(span)) or len(inside) <= 1 or not is_cheap:
        return
    low, high = max(start, folder), prefix_end(folder)
    high = high if end == _NO_END else min(high, end)
    before = await reader.part(start, low, FIRST_VALUES) if start < low else None
    behind = await reader.part(high, end, FIRST_VALUES) if high != end else None
    first, last = before.count if before else 0, keys - (behind.count if behind else 0)
    del found[span]
    found[low, high] = _cut(parts, (low, high), range(first, last))
    if before:
        found[start, low] = _cut(parts, (start, low), range(first)) or [before]
    if behind:
        found[high, end] = _cut(parts, (high, end), range(last, keys)) or [behind]


def _cut(parts: list[SampledRange], span: Span, places: range) -> list[SampledRange]:
    """Return what neighbouring parts have of a span, whose keys are at these places among theirs."""
    (start, end), kept, passed, taken = span, list[SampledRange](), 0, places.start
    for part in parts:
        passed += part.count
        rows = zip(part.read, part.sizes, strict=True)
        inside = [(kv, n) for kv, n in rows if start <= kv.key and (end == _NO_END or kv.key < end)]
        if inside:
            count = max(min(passed, places.stop) - taken, len(inside))
            kept.append(
                SampledRange(part.end, count, [kv for kv, _ in inside], [n for _, n in inside])
            )
            taken += count
    if kept:
        kept[-1].end = end
        kept[-1].count += max(places.stop - taken, 0)
    return kept


def _holder(span: Span) -> bytes:
    """Return the innermost folder that holds all of a span, or nothing."""
    start, end = span
    around = (each for each in folders(start, _DEEPEST) if _NO_END != end <= prefix_end(each))
    return max(around, key=len, default=b"")


def representative_key(key: bytes, span: Span) -> bytes:
    """Return a key of the same length that names no folder but those which hold all of the span."""
    folder, (start, end) = subtree(key), span
    if folder <= start < end <= prefix_end(folder):
        return key
    return (_holder(span) or OTHERS.encode()).ljust(len(key), b"0")


def is_mixed(keyspace: Keyspace, parts: list[SampledRange]) -> bool:
    """Whether these have several folders that were not told apart. Others may lie between them."""
    keys = (entry.key for part in parts for entry in part.read)
    seen = {subtree(key) for key in keys if not key.startswith(keyspace.owner(key).root)}
    return len(seen) > 1 and any(part.unread for part in parts)


def _kinds(key: bytes) -> Iterator[tuple[bytes, bytes, bool]]:
    """Yield the ranges around a key, the widest first: its folders, and the names that differ by a number.

    The last item is False for a folder with an ID, which is one of many that are alike.
    """
    above = b""
    for folder in (*folders(key, _DEEPEST), b""):
        if word := _BEFORE_NUMBER.match(key, len(above)):
            yield key[: word.end()] + b"0", key[: word.end()] + b":", True
        if folder:
            yield folder, prefix_end(folder), not (word or _ID.search(folder, len(above)))
        above = folder
