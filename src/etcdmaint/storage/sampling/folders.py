"""Divides the sample of an application other than Kubernetes by folder: a key prefix that ends in a slash.

A sampled value stands for the unread keys near it. If /app/jobs/ has small values and /app/logs/ large ones, a
value from one must not stand for keys of the other. So each folder should get a key range (a span) of its own.
`found` maps each span to its parts: subranges, each with a `count` of keys, of which the first were `read`.

etcd cannot list folders, but one request counts a range and reads its first values. For example, /app/ has
1,000 keys, and those that were read lie in /app/jobs/. A request for the rest of /app/ after that folder counts
300 keys. So /app/jobs/ has 700, and the values in the answer show the next folder.

`split_at_folders` repeats that step. `split_at_heaviest` later separates a large folder that it has missed.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import Final, NamedTuple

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


class _Folder(NamedTuple):
    """The key range of a folder, or of the names that differ only by a number, such as job-1 and job-2."""

    start: bytes
    end: bytes
    is_named: bool
    """False for a folder with an ID, such as /jobs/4711/. It is one of many alike, which are not separated."""


async def split_at_folders(
    reader: RangeSampler, found: dict[Span, list[SampledRange]], spans: list[Span]
) -> None:
    """Replace these spans of `found` by their folders. Raises EtcdError.

    `found` covers every key at all times, so the caller may cancel this and still use it.
    """
    splitter = _Splitter(reader, found)
    while spans:
        # Split the results again until none is left, the spans with the most keys first.
        spans = sorted(spans, key=lambda span: -found[span][0].count)
        results = await reader.link.map_concurrently(splitter.split, spans)
        spans = [span for result in results for span in result]


class _Splitter:
    """Splits spans of `found`, within limits on the number of folders and on the keys that etcd counts."""

    def __init__(self, reader: RangeSampler, found: dict[Span, list[SampledRange]]) -> None:
        self._reader = reader
        self._found = found
        self._counted_keys = 0
        self._named_folders = 0

    async def split(self, span: Span) -> list[Span]:
        """Split a span at the end of a folder with one request. Return the spans that may split further."""
        start, end = span
        (part,) = self._found[span]
        folder = _widest_folder(part.read[-1].key, ending_before=end)
        if part.count <= VALUES_PER_RESOURCE or folder is None:
            return []
        following = await self._reader.part(folder.end, end, FIRST_VALUES)
        # Nothing below awaits, so a cancellation cannot leave `found` with a hole.
        if following:
            self._counted_keys += following.count
            if folder.is_named:
                self._named_folders += 1
            part.count = max(part.count - following.count, len(part.read))
        del self._found[span]
        part.end = folder.end
        # A folder with an ID gets its own span only if no key follows. The next split then looks inside it.
        if folder.is_named or not following:
            part = self._split_off_earlier_keys(part, start, folder)
            start = max(start, folder.start)
        if not following:
            self._found[start, folder.end] = [part]
            return [(start, folder.end)]
        is_within_limits = self._counted_keys <= _MAX_FOLDER_KEYS and self._named_folders <= FOLDERS
        if not (folder.is_named and is_within_limits):
            self._found[start, end] = [part, following]
            return []
        self._found[start, folder.end] = [part]
        self._found[folder.end, end] = [following]
        return [(start, folder.end), (folder.end, end)]

    def _split_off_earlier_keys(
        self, part: SampledRange, start: bytes, folder: _Folder
    ) -> SampledRange:
        """Give the keys before the folder, which were all read, their own span. Return the rest of the part."""
        earlier = sum(entry.key < folder.start for entry in part.read)
        if not earlier:
            return part
        self._found[start, folder.start] = [
            SampledRange(folder.start, earlier, part.read[:earlier], part.sizes[:earlier])
        ]
        return SampledRange(
            folder.end, part.count - earlier, part.read[earlier:], part.sizes[earlier:]
        )


def _widest_folder(key: bytes, *, ending_before: bytes) -> _Folder | None:
    for folder in _ranges_around(key):
        if ending_before == _NO_END or folder.end < ending_before:
            return folder
    return None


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
    """Return these neighbouring parts, cut down to a span. `places` are its keys' indexes among theirs.

    For example, two parts of 100 keys and the places 70 to 150 give parts of 30 and 50 keys. A part with no
    read value in the span is dropped, and its keys count for the next part that is kept, or else the last.
    """
    start, end = span
    cut_parts = list[SampledRange]()
    part_end_index = 0
    assigned_up_to = places.start
    for part in parts:
        part_end_index += part.count
        rows = zip(part.read, part.sizes, strict=True)
        inside = [(kv, n) for kv, n in rows if start <= kv.key and (end == _NO_END or kv.key < end)]
        if inside:
            count = max(min(part_end_index, places.stop) - assigned_up_to, len(inside))
            cut_parts.append(
                SampledRange(part.end, count, [kv for kv, _ in inside], [n for _, n in inside])
            )
            assigned_up_to += count
    if cut_parts:
        cut_parts[-1].end = end
        cut_parts[-1].count += max(places.stop - assigned_up_to, 0)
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


def _ranges_around(key: bytes) -> Iterator[_Folder]:
    """Yield the ranges around a key, the widest first: its folders, and the names that differ by a number.

    For /app/job-17/log, these include /app/, all keys with /app/job- and a digit, and /app/job-17/.
    """
    above = b""
    for folder in (*key_folders(key, _MAX_DEPTH), b""):
        if word := _BEFORE_NUMBER.match(key, len(above)):
            # All names that go on with a digit: in ASCII, ":" follows "9".
            stem = key[: word.end()]
            yield _Folder(stem + b"0", stem + b":", is_named=True)
        if folder:
            has_id = word or _ID.search(folder, len(above))
            yield _Folder(folder, prefix_end(folder), is_named=not has_id)
        above = folder
