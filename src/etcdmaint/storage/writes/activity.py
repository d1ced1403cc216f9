"""Watches all of etcd, and counts the writes by resource, namespace and writer.

`follow` keeps one watch on one member, and feeds an `WriteActivity`. If counting takes more than a quarter of a
core, the watch pauses, and begins anew at the newest revision if it is too far behind.
`WriteActivity.share_seen` then says how much was seen, which is known because revisions are numbered
without gaps.

A *group* is the objects of one resource, namespace and writer. The *writer* is the client that wrote an object
last, as the object itself shows.
"""

from __future__ import annotations

import math
import time
from collections.abc import AsyncIterator, Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.clock import Clock
from etcdmaint.compression.resources import OTHERS_ROW_NAME, Keyspace, printable_text
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, WatchBatch, common_prefix
from etcdmaint.storage.groups import Group, GroupBy, Grouper
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.scan import ALL_KEYS, MAX_FAILURES, TRANSIENT_ERRORS
from etcdmaint.storage.source import ReaderSource
from etcdmaint.storage.writes.watch_cost import affordable_revisions, present_revision

DELETED: Final = "(deleted)"
"""Stands in for the writer of a deletion, which etcd does not record."""

# The share of one core that counting may take, gRPC included.
_CPU_SHARE = 0.25
# A watch may lag for so long before it is ended. Large writes cause shorter lags, and must not be left out.
_LAG_SECONDS = 10.0
_MAX_GROUPS = 2_000
_OTHERS: Final = Group(OTHERS_ROW_NAME)
_MOST_KEYS = 50_000
# Writes that have faded to less are forgotten.
_MIN_WRITES = 0.1


@dataclass(slots=True)
class Writes:
    """How many writes, and their bytes."""

    writes: float = 0
    bytes: float = 0

    def add(self, size: int) -> None:
        """Count one more write of `size` bytes."""
        self.writes += 1
        self.bytes += size

    def fade(self, left: float) -> None:
        """Multiply the counts by `left`, a share from 0 to 1."""
        self.writes *= left
        self.bytes *= left


@dataclass(slots=True)
class GroupWrites(Writes):
    """The writes of a group, and those of its keys as far as they are remembered."""

    keys: dict[bytes, Writes] = field(default_factory=dict)


def common_name(keys: Iterable[bytes], keyspace: Keyspace) -> str:
    """Return the object's name for one key. For several, return their names' common start and `*`."""
    names = [
        location.name if (location := keyspace.owner(key).locate(key)) else printable_text(key)
        for key in keys
    ]
    first = min(names, default="")
    last = max(names, default="")
    # What the first and the last have in common, all have.
    common = common_prefix(first, last)
    return printable_text(common.encode("utf-8", "surrogateescape")) + (
        "*" if len(names) > 1 else ""
    )


class WriteActivity:
    """Counts changes by group, in bounded memory.

    `seen_revisions` is the number of revisions that were seen; others may have been skipped. `fault`
    says why the watch is interrupted, or is "".
    """

    def __init__(self, clock: Clock, object_reader: ObjectReader) -> None:
        self.keyspace = object_reader.keyspace
        self.groups: dict[Group, GroupWrites] = {}
        self.fault = ""
        self.net_new_bytes = 0.0
        """Bytes of new objects, less those of deleted ones, taken to be as large as others."""
        self.clock = clock
        self._since = clock.monotonic()
        self.last = 0
        """The newest revision that was counted or skipped."""
        self._keys = 0
        self._mean_size = 0.0
        # `_revisions` are all that were written meanwhile, seen or skipped.
        self.seen_revisions = self._revisions = 0.0
        self._grouper = Grouper(object_reader, GroupBy.WRITER)

    @property
    def seconds(self) -> float:
        """The seconds for which it has counted. `fade` shortens them as it does the counts."""
        return self.clock.monotonic() - self._since

    @property
    def share_seen(self) -> float:
        """How much of what was written has been seen, from 0 to 1."""
        return self.seen_revisions / self._revisions if self._revisions else 1.0

    @property
    def count_to_rate_factor(self) -> float:
        """The factor that turns a count into a rate per second, allowing for skipped revisions."""
        return 1 / max(self.seconds * self.share_seen, 0.001)

    @property
    def writes_per_second(self) -> float:
        """The estimated writes per second of all groups."""
        return self.count_to_rate_factor * sum(count.writes for count in self.groups.values())

    @property
    def bytes_per_second(self) -> float:
        """The estimated bytes per second that all groups write."""
        return self.count_to_rate_factor * sum(count.bytes for count in self.groups.values())

    def next_revision(self, newest: int) -> int:
        """Return the revision at which the next watch starts, or 0 to start at the present.

        It is 0 if catching up with `newest` would make etcd load too much at once.
        """
        missed = newest - self.last
        return self.last + 1 if self.last and missed <= affordable_revisions() else 0

    def skip_to(self, revision: int) -> None:
        """Note that the revisions up to this one were written, and will not be seen."""
        if 0 < self.last < revision:
            self._revisions += revision - self.last
            self.last = revision

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these changes, of which deletions have version 0. Raises KmsUnavailable."""
        for entry in entries:
            key, value, version, _, revision, _ = entry
            if revision > self.last:
                self._revisions += revision - self.last if self.last else 1
                self.last = revision
                self.seen_revisions += 1
            group = self._grouper.group(entry)
            if version == 0:
                group = Group(group.resource, group.namespace, DELETED)
            # Once `_MAX_GROUPS` are known, all further groups are counted together.
            if (count := self.groups.get(group)) is None:
                group = group if len(self.groups) < _MAX_GROUPS else _OTHERS
                count = self.groups.get(group) or self.groups.setdefault(group, GroupWrites())
            size = len(key) + len(value)
            count.add(size)
            if version == 0:
                self.net_new_bytes -= self._mean_size
            else:
                # A moving average over about 100 writes. Version 1 is a new key.
                self._mean_size += (size - self._mean_size) / 100 if self._mean_size else size
                self.net_new_bytes += size if version == 1 else 0
            if key_writes := count.keys.get(key):
                key_writes.add(size)
            elif self._keys < _MOST_KEYS:
                self._keys += 1
                count.keys[key] = Writes(1, size)

    def fade(self, left: float) -> None:
        """Multiply all counts by `left`, a share from 0 to 1, so that old writes count less and less."""
        self._since = self.clock.monotonic() - left * self.seconds
        self.seen_revisions *= left
        self._revisions *= left
        self.net_new_bytes *= left
        for count in self.groups.values():
            for each in (count, *count.keys.values()):
                each.fade(left)
            count.keys = {
                key: each for key, each in count.keys.items() if each.writes > _MIN_WRITES
            }
        self.groups = {
            group: each for group, each in self.groups.items() if each.writes > _MIN_WRITES
        }
        self._keys = sum(len(count.keys) for count in self.groups.values())


async def follow(
    source: ReaderSource,
    activity: WriteActivity,
    *,
    start_revision: int = 0,
    last_revision: float = math.inf,
    watching: Callable[[], object] = lambda: None,
) -> None:
    """Count all that is written, from a revision on or from now, and up to one. Raises EtcdError.

    If the member goes away, it goes on at another one, as soon as there is one. `watching` is called
    whenever etcd has confirmed a watch.
    """
    begun = False
    failures = 0
    while activity.last < last_revision:
        try:
            reader = await source.reader()
            while activity.last < last_revision:
                async with reader.client.watch(*ALL_KEYS, start_revision=start_revision) as changes:
                    begun = True
                    failures = 0
                    activity.fault = ""
                    watching()
                    rest_seconds = await _count_for_a_while(
                        reader.client, changes, activity, last_revision
                    )
                await activity.clock.sleep(rest_seconds)
                newest = await present_revision(reader.client)
                start_revision = activity.next_revision(newest)
                if not start_revision:
                    activity.skip_to(int(min(newest, last_revision)))
        except TRANSIENT_ERRORS as error:
            failures += 1
            # The error is transient: during an election, no member is fit to be read from. So retry, as a scan
            # does, unless no watch has ever begun or the failures go on.
            if not begun or failures > MAX_FAILURES:
                raise
            activity.fault = str(error)
            start_revision = 0
            await activity.clock.sleep(1.0)


async def _count_for_a_while(
    member: MemberClient,
    changes: AsyncIterator[WatchBatch],
    activity: WriteActivity,
    last_revision: float,
) -> float:
    """Count changes until that has used up one second's CPU share. Return the rest of that second.

    It also returns if the watch stays behind, as on a slow link or after Ctrl-Z: etcd would load all that the
    watch has missed.
    """
    clock = activity.clock
    second_began = clock.monotonic()
    cpu_at_start = time.process_time()
    asked_at = second_began
    newest = 0
    async for batch in changes:
        activity.add(event.kv for event in batch.events)
        if activity.last >= last_revision:
            return 0.0
        elapsed = clock.monotonic() - second_began
        if time.process_time() - cpu_at_start > _CPU_SHARE:
            return max(0.0, 1.0 - elapsed)
        if clock.monotonic() - asked_at > _LAG_SECONDS:
            # It has not reached the revision that was the newest ten seconds ago.
            if activity.last < newest:
                return 0.0
            newest = await present_revision(member)
            asked_at = clock.monotonic()
            # The watch has stood still for ten seconds, and has missed too much to catch up.
            if elapsed > _LAG_SECONDS and not activity.next_revision(newest):
                return 0.0
        if elapsed > 1.0:
            second_began = clock.monotonic()
            cpu_at_start = time.process_time()
    return 0.0
