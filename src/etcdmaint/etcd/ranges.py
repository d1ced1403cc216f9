"""Reads all keys in a range from one member, at one revision and in bounded memory.

It asks for *pages*: answers with a limited number of keys. With each page etcd counts what is left of the
requested range, so paging through a whole keyspace takes quadratic time. `KeyWindow` therefore requests only a
part of the range at a time. The caller decides what to do when a member or a revision goes away.

etcd takes no limit in bytes, and needs several times a page's size to answer. A page is sized by the values
before it, which say nothing about another resource. So it ends with its resource, and the next one begins with
a small page. The RangeStream of etcd 3.7 is not used: after small values it loads thousands of keys at once,
however large they are.
"""

from __future__ import annotations

import asyncio
import math
import re
from collections.abc import AsyncGenerator, Sequence
from typing import TYPE_CHECKING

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
# The most bytes and keys of a page: about twice what kube-apiserver asks for at once, and with `low_memory`.
_PAGE = (2 << 20, 1_000)
_SMALL_PAGE = (512 << 10, 250)
# A page may grow until it takes this many round trips to fetch and use. Waiting is then a third of the time.
_ROUND_TRIPS_PER_PAGE = 3
# So many values of etcd's largest default size still fit into an answer.
_CAREFUL_PAGE_KEYS = 16
_NO_END = b"\0"
# The beginning of a resource's keys, such as /registry/pods/ or /registry/example.com/widgets/.
_RESOURCE = re.compile(rb"/[^/]*/(?:[^/.]*\.[^/]*/)?[^/]*/")
# Pages end with so many resources at most. Another application may have millions of such folders.
_MAX_RESOURCES = 500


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
        self._page = _SMALL_PAGE if low_memory else _PAGE
        # Seconds of the quickest request for a page.
        self._round_trip = math.inf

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
        max_bytes, max_keys = self._page
        # `keys` is what the next request asks for. `key_limit` bounds it by the member's distance.
        key_limit = _USUAL_PAGE_KEYS
        keys = _FIRST_PAGE_KEYS
        # Pages stay small for so many more keys, which were too large for one answer.
        refused = 0
        resource_end = _NO_END
        resources_left = _MAX_RESOURCES
        now = asyncio.get_running_loop().time
        while True:
            if not _before(window.position, resource_end):
                keys = min(keys, _FIRST_PAGE_KEYS)
                resource_end = _NO_END
                resources_left -= 1
            ends_with_resource = _before(resource_end, window.bound)
            began = now()
            try:
                answer = await self.client.range(
                    window.position,
                    resource_end if ends_with_resource else window.bound,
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
                window.advance_past([entry.key for entry in answer.kvs], answer.count)
                refused -= len(answer.kvs)
                resource_end = (
                    _end_of_resource(answer.kvs[-1].key) if resources_left > 0 else _NO_END
                )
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
            if not answer.more:
                if ends_with_resource:
                    window.position = resource_end
                elif not window.widen():
                    return
            del answer

    def _keys_for_distance(self, keys: int, seconds: float) -> int:
        """Return how many keys a page may have, if `keys` took `seconds` to fetch and use.

        At a round trip of 1 ms, 128 keys in 10 ms stay 128. At 100 ms, 250 keys in 110 ms become 681.
        """
        if seconds <= 0:  # The loop's clock may be too coarse for a page.
            return _USUAL_PAGE_KEYS
        return max(int(keys * _ROUND_TRIPS_PER_PAGE * self._round_trip / seconds), _USUAL_PAGE_KEYS)


def _end_of_resource(key: bytes) -> bytes:
    """Return the first key behind this key's resource, or no end if it has none."""
    resource = _RESOURCE.match(key)
    return prefix_end(resource[0]) if resource else _NO_END


def _chunk(entries: list[KeyValue]) -> Chunk:
    return Chunk(entries, sum([len(entry[0]) + len(entry[1]) for entry in entries]))


class KeyWindow:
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

    def advance_past(self, keys: Sequence[bytes], counted: int) -> None:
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
