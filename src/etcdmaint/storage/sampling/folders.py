"""Divides the keys of an application other than Kubernetes by folder, for `live_sample`.

A *folder* is a key prefix that ends in a slash. Folders are to such an application what resources are to
Kubernetes, so a value should not represent the keys of another folder. A *span* is a range of keys, and `found`
maps each span to its sampled parts. A *part* (`SampledRange`) is `count` neighbouring keys before its `end`.
Those that were `read`, with their `sizes`, represent all of them. `reader.part` counts a range and reads its
first values, with one request. It returns None for an empty range.

One request counts the keys from the end of a folder to the end of its span. The folder's count follows by
subtraction, and the values that were read show the next folder. If no key follows, the request is cheap.

A key's `grouping_folder` is the one of its folders under which reports group it.
`keyspace.owner(key).root` is the prefix of the Kubernetes cluster that a key belongs to, or else that of the
main cluster. `reader.link.each` calls a function for each item, several at once if round trips are long.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import Final

from etcdmaint.compression.resources import OTHERS_ROW_NAME, Keyspace, grouping_folder, key_folders
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.sampling.parts import (
    FIRST_VALUES,
    MAX_COUNTED_KEYS,
    VALUES_PER_RESOURCE,
    RangeSampler,
    SampledRange,
)
from etcdmaint.storage.sampling.resource_finder import FOLDERS
from etcdmaint.storage.scan import Span

# The keys that etcd may count to find the folders of all applications.
_MAX_FOLDER_KEYS: Final = 3 * MAX_COUNTED_KEYS
_MAX_DEPTH: Final = 12
# What stands before the number in `17` or `job-17`, and a name with an ID.
_BEFORE_NUMBER = re.compile(rb"(?:[^\d/]*[-_.:])?(?=\d)")
_ID = re.compile(rb"\d.*\d")
_NO_END: Final = b"\0"


async def split_at_folders(
    reader: RangeSampler, found: dict[Span, list[SampledRange]], spans: list[Span]
) -> None:
    """Replace these spans of `found` by their folders. Raises EtcdError.

    `found` covers every key at all times, so the caller may cancel this and still use it.
    """
    # For the limits: the keys that etcd has counted so far, and the splits at folders with a name of their own.
    counted = splits = 0

    async def split(span: Span) -> list[Span]:
        """Split a span at the end of a folder with one request. Return the spans that may split further."""
        nonlocal counted, splits
        start, end = span
        (part,) = found[span]
        # The folder is the widest range around the last read key that ends before the span does.
        inner = (
            each for each in _ranges_around(part.read[-1].key) if end == _NO_END or each[1] < end
        )
        if part.count <= VALUES_PER_RESOURCE or not (key_range := next(inner, None)):
            return []
        # `is_named` is False for a folder with an ID. `behind` is the keys of the span that follow the folder.
        low, high, is_named = key_range
        behind = await reader.part(high, end, FIRST_VALUES)
        if behind:
            counted = counted + behind.count
            splits = splits + is_named
            part.count = max(part.count - behind.count, len(part.read))
        del found[span]
        part.end = high
        # `part` now ends with the folder. If that `is_apart`, `part` and `start` also move up to its beginning.
        # A folder with an ID stays in one span with the keys that follow it. If there are none, it gets a span
        # of its own, and the next split looks inside it.
        is_apart = is_named or not behind
        if is_apart and (keys_before := sum(entry.key < low for entry in part.read)):
            # The keys before the folder were all read, and represent only themselves.
            found[start, low] = [
                SampledRange(low, keys_before, part.read[:keys_before], part.sizes[:keys_before])
            ]
            part = SampledRange(
                high, part.count - keys_before, part.read[keys_before:], part.sizes[keys_before:]
            )
        start = max(start, low) if is_apart else start
        # The folder is one of many alike, or a limit is reached: keep both parts in one span.
        if behind and not (is_named and counted <= _MAX_FOLDER_KEYS and splits <= FOLDERS):
            found[start, end] = [part, behind]
            return []
        parts = {(start, high): [part]} | ({(high, end): [behind]} if behind else {})
        found.update(parts)
        return [*parts]

    while spans:
        # Split the results again until none is left, the spans with the most keys first.
        spans = sorted(spans, key=lambda span: -found[span][0].count)
        spans = [span for some in await reader.link.map_concurrently(split, spans) for span in some]


async def split_at_heaviest(
    reader: RangeSampler, found: dict[Span, list[SampledRange]], span: Span
) -> None:
    """Give the folder with over half of a span's sampled bytes a span of its own. Raises EtcdError.

    `split_at_folders` misses that folder if plain keys or a folder with an ID come before it.
    """
    start, end = span
    parts = found[span]
    sizes = Counter[bytes]()
    for part in parts:
        for entry, size in zip(part.read, part.sizes, strict=True):
            sizes.update(
                dict.fromkeys(key_folders(entry.key, _MAX_DEPTH), round(size * part.weight))
            )
    half = sum(part.size for part in parts) / 2
    folder = max((each for each in sizes if sizes[each] > half), key=len, default=b"")
    inside = [part for part in parts if part.read[-1].key.startswith(folder)]
    keys = sum(part.count for part in parts)
    is_cheap = keys - sum(part.count for part in inside) <= MAX_COUNTED_KEYS
    # Do not split if the span is that folder already, only one part has shown it, or counting costs too much.
    if len(folder) <= len(_enclosing_folder(span)) or len(inside) <= 1 or not is_cheap:
        return
    low = max(start, folder)
    high = prefix_end(folder)
    high = high if end == _NO_END else min(high, end)
    before = await reader.part(start, low, FIRST_VALUES) if start < low else None
    behind = await reader.part(high, end, FIRST_VALUES) if high != end else None
    # Among the span's keys, the folder has the indexes from `first` up to `last`.
    first = before.count if before else 0
    last = keys - (behind.count if behind else 0)
    del found[span]
    found[low, high] = _cut(parts, (low, high), range(first, last))
    if before:
        found[start, low] = _cut(parts, (start, low), range(first)) or [before]
    if behind:
        found[high, end] = _cut(parts, (high, end), range(last, keys)) or [behind]


def _cut(parts: list[SampledRange], span: Span, places: range) -> list[SampledRange]:
    """Return these neighbouring parts, cut down to a span. `places` are its keys' indexes among theirs."""
    start, end = span
    cut_parts = list[SampledRange]()
    # As indexes among all keys: where the current part ends, and up to where `cut_parts` count the keys.
    passed = 0
    taken = places.start
    for part in parts:
        passed += part.count
        rows = zip(part.read, part.sizes, strict=True)
        inside = [(kv, n) for kv, n in rows if start <= kv.key and (end == _NO_END or kv.key < end)]
        if inside:
            count = max(min(passed, places.stop) - taken, len(inside))
            cut_parts.append(
                SampledRange(part.end, count, [kv for kv, _ in inside], [n for _, n in inside])
            )
            taken += count
    if cut_parts:
        cut_parts[-1].end = end
        cut_parts[-1].count += max(places.stop - taken, 0)
    return cut_parts


def _enclosing_folder(span: Span) -> bytes:
    """Return the innermost folder that holds all of a span, or nothing."""
    start, end = span
    around = (each for each in key_folders(start, _MAX_DEPTH) if _NO_END != end <= prefix_end(each))
    return max(around, key=len, default=b"")


def representative_key(key: bytes, span: Span) -> bytes:
    """Return the key under which to count a value that represents others of its span.

    That is the key itself if its subtree holds the whole span. Otherwise it is a made-up key of the same
    length, which names only the folders that do.
    """
    folder = grouping_folder(key)
    start, end = span
    if folder <= start < end <= prefix_end(folder):
        return key
    # Digits add no folder, and a key without a folder is grouped by what precedes its digits.
    return (_enclosing_folder(span) or OTHERS_ROW_NAME.encode()).ljust(len(key), b"0")


def is_mixed(keyspace: Keyspace, parts: list[SampledRange]) -> bool:
    """Whether these parts have several folders that were not separated. Unseen ones may lie between."""
    keys = (entry.key for part in parts for entry in part.read)
    subtrees = {
        grouping_folder(key) for key in keys if not key.startswith(keyspace.owner(key).root)
    }
    return len(subtrees) > 1 and any(part.unread for part in parts)


def _ranges_around(key: bytes) -> Iterator[tuple[bytes, bytes, bool]]:
    """Yield the ranges around a key, the widest first: its folders, and the names that differ by a number.

    The last item is False for a folder with an ID, which is one of many that are alike.
    """
    above = b""
    for folder in (*key_folders(key, _MAX_DEPTH), b""):
        if word := _BEFORE_NUMBER.match(key, len(above)):
            # All names that go on with a digit: in ASCII, ":" follows "9".
            yield key[: word.end()] + b"0", key[: word.end()] + b":", True
        if folder:
            yield folder, prefix_end(folder), not (word or _ID.search(folder, len(above)))
        above = folder
