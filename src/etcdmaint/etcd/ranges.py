"""Reads all keys in a range from one member, page by page, at one revision and in bounded memory.

Plain paging has two problems. First, with each page etcd counts all keys that are left in the requested range,
so a whole keyspace takes quadratic time. `KeyWindow` therefore requests only a part of the range at a time.

Second, etcd limits a page by keys and not by bytes, and needs several times its size in memory to answer. So
`_PageSizer` chooses the number of keys from the values just read. Those say nothing about the next Kubernetes
resource, so a page ends with its resource, and the next resource begins with a small page. The RangeStream of
etcd 3.7 is not used, because after small values it loads thousands of keys at once, however large they are.

The caller decides what to do when a member or a revision goes away.
"""

from __future__ import annotations

import asyncio
import math
import re
from collections.abc import AsyncGenerator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from etcdmaint.errors import MessageTooLarge
from etcdmaint.etcd.types import Chunk, KeyValue, common_prefix, prefix_end

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

# Above so many keys that etcd has counted, a page is taken from a part of the range.
_PART_KEYS = 10_000
_FIRST_PAGE_KEYS = 8
# Large values can also follow small ones within a resource.
# So a page has only this many keys, unless the round trips would slow the read. With half as many, a scan of
# small values takes about a third longer.
_USUAL_PAGE_KEYS = 128
# A page may grow until it takes this many round trips to fetch and use. Waiting is then a third of the time.
_ROUND_TRIPS_PER_PAGE = 3
# So many values of etcd's largest default size still fit into an answer.
_CAREFUL_PAGE_KEYS = 16
# etcd's range_end for "up to the last key". Compare bounds with `_before`, which sorts this one last.
_NO_END = b"\0"
# The beginning of a resource's keys, such as /registry/pods/ or /registry/example.com/widgets/.
_RESOURCE = re.compile(rb"/[^/]*/(?:[^/.]*\.[^/]*/)?[^/]*/")
# Pages end with so many resources at most. Another application may have millions of such folders.
_MAX_RESOURCES = 500


class _PageLimits(NamedTuple):
    max_bytes: int
    max_keys: int


# About twice what kube-apiserver asks for at once.
_USUAL_LIMITS = _PageLimits(max_bytes=2 << 20, max_keys=1_000)
_LOW_MEMORY_LIMITS = _PageLimits(max_bytes=512 << 10, max_keys=250)


class _PageSizer:
    """Chooses how many `keys` the next request asks for. That never changes which keys are read in the end."""

    def __init__(self, limits: _PageLimits) -> None:
        self.keys = _FIRST_PAGE_KEYS
        self._limits = limits
        self._max_keys_for_latency = _USUAL_PAGE_KEYS
        # Pages stay small for so many more keys, because those were too large for one answer.
        self._oversized_keys_left = 0

    def start_resource(self) -> None:
        """Go back to a small page, because nothing is known about the next resource's values."""
        self.keys = min(self.keys, _FIRST_PAGE_KEYS)

    def shrink(self) -> None:
        """Ask for far fewer keys, after an answer was too large."""
        self._oversized_keys_left = max(self._oversized_keys_left, self.keys)
        self.keys = max(min(self.keys // 8, _CAREFUL_PAGE_KEYS), 1)

    def adapt_to_latency(self, page_seconds: float, round_trip_seconds: float) -> None:
        """Allow a distant member larger pages, given how long a full page took to fetch and use.

        At a round trip of 1 ms, 128 keys in 10 ms stay 128. At 100 ms, 250 keys in 110 ms become 681.
        """
        keys = 0
        if page_seconds > 0:  # The loop's clock may be too coarse for a page.
            keys = int(self.keys * _ROUND_TRIPS_PER_PAGE * round_trip_seconds / page_seconds)
        self._max_keys_for_latency = min(max(keys, _USUAL_PAGE_KEYS), self._limits.max_keys)

    def adapt_to_values(self, page_keys: int, page_bytes: int) -> None:
        """Ask for as many keys as fit if they are like those just read, but grow at most fourfold."""
        self._oversized_keys_left -= page_keys
        fitting_keys = self._limits.max_bytes * page_keys // page_bytes
        max_keys = (
            _CAREFUL_PAGE_KEYS if self._oversized_keys_left > 0 else self._max_keys_for_latency
        )
        self.keys = max(1, min(fitting_keys, 4 * self.keys, max_keys))


class RangeReader:
    r"""Reads ranges of one member; `b"\0"` as the end is no end, as the start it is the first key.

    `timeout` is for each message, in seconds. Serializable reads are the member's own, perhaps
    behind the others. `low_memory` reads smaller pages. `keys_only`: values are left out.
    """

    def __init__(
        self,
        client: MemberClient,
        *,
        serializable: bool = True,
        timeout: float = 10.0,
        low_memory: bool = False,
        keys_only: bool = False,
    ) -> None:
        self.client = client
        self._keys_only = keys_only
        self._serializable = serializable
        self._timeout = timeout
        self._limits = _LOW_MEMORY_LIMITS if low_memory else _USUAL_LIMITS
        # Seconds of the quickest request for a page.
        self._round_trip_seconds = math.inf

    async def newest_revision(self, key: bytes = b"\0") -> int:
        """Return the cluster's newest revision, which this member then has too. `key` must be readable."""
        answer = await self.client.range(key, keys_only=True, timeout=self._timeout)
        return answer.header.revision

    async def count(self, start: bytes, end: bytes, revision: int = 0) -> int:
        """Return the number of keys in the range."""
        answer = await self.client.range(
            start,
            end,
            revision=revision,
            serializable=self._serializable,
            count_only=True,
            timeout=self._timeout,
        )
        return answer.count

    async def read(self, start: bytes, end: bytes, revision: int) -> AsyncGenerator[Chunk]:
        """Yield all keys of the range in their order, one page at a time.

        Close it (`aclosing`). Raises RevisionCompacted, also in the middle, and other EtcdErrors.
        """
        window = KeyWindow(start, end, _PART_KEYS)
        sizer = _PageSizer(self._limits)
        resource_end = _NO_END
        resources_left = _MAX_RESOURCES
        now = asyncio.get_running_loop().time
        # All keys before `window.position` have been yielded. It moves only past the keys of a page, or to the
        # end of a request for which etcd has no more, so no key is skipped.
        while True:
            if not _before(window.position, resource_end):
                sizer.start_resource()
                resource_end = _NO_END
                resources_left -= 1
            ends_with_resource = _before(resource_end, window.bound)
            began = now()
            try:
                answer = await self.client.range(
                    window.position,
                    resource_end if ends_with_resource else window.bound,
                    limit=sizer.keys,
                    revision=revision,
                    serializable=self._serializable,
                    keys_only=self._keys_only,
                    timeout=self._timeout,
                    bounded=sizer.keys > 1,
                )
            except MessageTooLarge:
                if sizer.keys == 1:
                    raise
                sizer.shrink()
                continue
            self._round_trip_seconds = min(self._round_trip_seconds, now() - began)
            if answer.kvs:
                chunk = _chunk(list(answer.kvs))
                window.advance_past([entry.key for entry in answer.kvs], answer.count)
                resource_end = (
                    _end_of_resource(answer.kvs[-1].key) if resources_left > 0 else _NO_END
                )
                page_bytes = chunk.size
                yield chunk
                # Free this page's memory before the next one arrives.
                del chunk
                # The last page of a window is not full, so its time says nothing about a full one.
                if answer.more:
                    sizer.adapt_to_latency(now() - began, self._round_trip_seconds)
                sizer.adapt_to_values(len(answer.kvs), page_bytes)
            if not answer.more:
                if ends_with_resource:
                    window.position = resource_end
                elif not window.widen():
                    return
            del answer


def _end_of_resource(key: bytes) -> bytes:
    """Return the first key behind this key's resource, or no end if it has none."""
    resource = _RESOURCE.match(key)
    return prefix_end(resource[0]) if resource else _NO_END


def _chunk(entries: list[KeyValue]) -> Chunk:
    return Chunk(entries, sum([len(entry[0]) + len(entry[1]) for entry in entries]))


class KeyWindow:
    """The part of a range from `position` up to but without `bound`, of about `max_keys` keys.

    The keys themselves show where a range can be cut. Those of the latest page share a prefix, and the keys
    with that prefix are about as many again, or ten times as many. When they are all read, the prefix is
    shortened by a byte: after `/pods/a12` comes the rest of `/pods/a1`.
    """

    __slots__ = ("_end", "_max_keys", "_prefix", "bound", "position")

    def __init__(self, start: bytes, end: bytes, max_keys: int) -> None:
        self.position = start
        self.bound = end
        self._end = end
        self._max_keys = max_keys
        self._prefix = b""

    def advance_past(self, keys: Sequence[bytes], counted: int) -> None:
        """Move past the `keys` of a page, and narrow the window if etcd has counted too many in it.

        `counted` is how many keys etcd found in the window, including these.
        """
        last = keys[-1]
        self.position = last + b"\0"
        if counted <= self._max_keys:
            return
        # Take the prefix from the last quarter of the page: its first keys may belong to another resource.
        late_key = keys[len(keys) * 3 // 4]
        prefix = common_prefix(late_key, last)
        narrower = prefix_end(prefix)
        if prefix and narrower != _NO_END and _before(narrower, self.bound):
            self._prefix = prefix
            self.bound = narrower

    def widen(self) -> bool:
        """Move past the bound once all below it is read, and widen the window. Return False at the end."""
        if self.bound == self._end:
            return False
        self.position = self.bound
        while self._prefix and not _before(self.position, self.bound):
            self._prefix = self._prefix[:-1]
            self.bound = prefix_end(self._prefix)
        if not self._prefix or not _before(self.bound, self._end):
            self._prefix = b""
            self.bound = self._end
        return True


def _before(left: bytes, right: bytes) -> bool:
    """Whether a bound comes before another."""
    return left != _NO_END and (right == _NO_END or left < right)
