"""Reads all keys in a range from one member, at one revision and in bounded memory.

etcd 3.7 streams a range. An older one is asked for *pages*: answers with a limited number of keys. With each
page etcd counts what is left of the requested range, so paging through a whole keyspace takes quadratic time.
`Window` therefore requests only a part of the range at a time. The caller decides what to do when a member or a
revision goes away.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from typing import TYPE_CHECKING

from etcdmaint.errors import MessageTooLarge, RPCUnsupported
from etcdmaint.etcd.types import Chunk, KeyValue, common_prefix, prefix_end

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

# Above so many keys that etcd has counted, a page is taken from a part of the range.
_PART_KEYS = 10_000
_FIRST_PAGE_KEYS = 8
# etcd takes no limit in bytes, and loads a whole page even if large values follow small ones.
# So a page has only this many keys, unless the round trips to a distant member would slow the read.
_USUAL_PAGE_KEYS = 250
# The most bytes and keys of a page: about twice what kube-apiserver asks for at once, and with `low_memory`.
_PAGE = (2 << 20, 1_000)
_SMALL_PAGE = (512 << 10, _USUAL_PAGE_KEYS)
# A page may grow until it takes this many round trips to fetch and use. Waiting is then a third of the time.
_ROUND_TRIPS_PER_PAGE = 3
# So many values of etcd's largest default size still fit into an answer.
_CAREFUL_PAGE_KEYS = 16
_NO_END = b"\0"


class RangeReader:
    r"""Reads ranges of one member; `b"\0"` as the end is no end, as the start it is the first key.

    `timeout` is for each message, in seconds. Serializable reads are the member's own, perhaps
    behind the others. `low_memory` reads small pages also where etcd could stream: how much it streams
    at once is its own choice. `keys_only`: values are left out.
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
        self._streams = not low_memory
        self._page = _SMALL_PAGE if low_memory else _PAGE
        # Seconds of the quickest request for a page.
        self._round_trip = math.inf

    async def newest(self, key: bytes = b"\0") -> int:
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
        """Yield all keys of the range in their order, in chunks of a megabyte or a few.

        Close it (`aclosing`). Raises RevisionCompacted, also in the middle, and other EtcdErrors.
        """
        refused = 0
        if self._streams:
            parts = self.client.range_stream(
                start,
                end,
                revision=revision,
                serializable=self._serializable,
                keys_only=self._keys_only,
                timeout=self._timeout,
                bounded=True,
            )
            try:
                async with aclosing(parts):
                    async for entries in parts:
                        # etcd at most doubles the keys from one part to the next. So if the next is too large,
                        # its large values are among the next `refused` keys.
                        start = entries[-1].key + b"\0"
                        refused = 2 * len(entries)
                        yield _chunk(entries)
                return
            except RPCUnsupported:
                self._streams = False
            except MessageTooLarge:
                pass  # A new stream would grow into the same large values.
        async with aclosing(self._pages(start, end, revision, refused)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def _pages(
        self, start: bytes, end: bytes, revision: int, refused: int
    ) -> AsyncGenerator[Chunk]:
        """Read pages. They stay small for the next `refused` keys, which were too large for one answer."""
        window = Window(start, end, _PART_KEYS)
        max_bytes, max_keys = self._page
        # `keys` is what the next request asks for. `key_limit` bounds it by the member's distance.
        key_limit = _USUAL_PAGE_KEYS
        keys = _FIRST_PAGE_KEYS
        now = asyncio.get_running_loop().time
        while True:
            began = now()
            try:
                answer = await self.client.range(
                    window.position,
                    window.bound,
                    limit=keys,
                    revision=revision,
                    serializable=self._serializable,
                    keys_only=self._keys_only,
                    timeout=self._timeout,
                    bounded=keys > 1,
                )
            except MessageTooLarge:
                if keys == 1:
                    raise
                refused = max(refused, keys)
                keys = max(min(keys // 8, _CAREFUL_PAGE_KEYS), 1)
                continue
            self._round_trip = min(self._round_trip, now() - began)
            if answer.kvs:
                chunk = _chunk(list(answer.kvs))
                window.passed([entry.key for entry in answer.kvs], answer.count)
                refused -= len(answer.kvs)
                fitting = max_bytes * len(answer.kvs) // chunk.size
                yield chunk
                # Not held while the next one is waited for.
                del chunk
                # The last page of a window is not full, so its time says nothing about a full one.
                if answer.more:
                    key_limit = min(self._keys_for_distance(keys, now() - began), max_keys)
                allowed_keys = _CAREFUL_PAGE_KEYS if refused > 0 else key_limit
                # The next page has the keys that fit into `max_bytes` at this page's sizes, and grows at most
                # fourfold.
                keys = max(1, min(fitting, 4 * keys, allowed_keys))
            if not answer.more and not window.widen():
                return
            del answer

    def _keys_for_distance(self, keys: int, seconds: float) -> int:
        """Return how many keys a page may have, if `keys` took `seconds` to fetch and use.

        At a round trip of 1 ms, 250 keys in 10 ms stay 250. At 100 ms, 250 keys in 110 ms become 681.
        """
        if seconds <= 0:  # The loop's clock may be too coarse for a page.
            return _USUAL_PAGE_KEYS
        return max(int(keys * _ROUND_TRIPS_PER_PAGE * self._round_trip / seconds), _USUAL_PAGE_KEYS)


def _chunk(entries: list[KeyValue]) -> Chunk:
    return Chunk(entries, sum([len(entry[0]) + len(entry[1]) for entry in entries]))


class Window:
    """The part of a range from `position` up to but without `bound`, of about `most` keys.

    The keys themselves show where a range can be cut. Those of the latest page share a prefix, and the keys
    with that prefix are about as many again, or ten times as many. When they are all read, the prefix is
    shortened by a byte: after `/pods/a12` comes the rest of `/pods/a1`.
    """

    __slots__ = ("_end", "_most", "_prefix", "bound", "position")

    def __init__(self, start: bytes, end: bytes, most: int) -> None:
        self.position = start
        self.bound = end
        self._end = end
        self._most = most
        self._prefix = b""

    def passed(self, keys: Sequence[bytes], counted: int) -> None:
        """Move past the `keys` of a page, and narrow the window if etcd has counted too many in it.

        `counted` is how many keys etcd found in the window, including these.
        """
        last = keys[-1]
        self.position = last + b"\0"
        if counted <= self._most:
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
