"""Who writes, and how much: a watch on everything, counted by resource, namespace and writer.

One watch on one member. Where more is written than can be counted within a share of one core, the watch pauses,
and begins anew at the newest revision if it is too far behind. Then `Activity.share` says how much was seen:
revisions are numbered without gaps.
"""

from __future__ import annotations

import math
import time
from collections.abc import AsyncIterator, Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.clock import Clock
from etcdmaint.compression.resources import OTHERS, Keyspace, shown
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, WatchBatch, common_prefix
from etcdmaint.storage._watch_cost import affordable_revisions, present_revision
from etcdmaint.storage.groups import By, Group, Grouper
from etcdmaint.storage.scan import EVERYTHING, MOST_FAILURES, PASSING
from etcdmaint.storage.source import ClusterSource

DELETED: Final = "(deleted)"
"""Instead of a writer: a deletion does not tell whose it is."""

# Of one core; gRPC takes part of it.
_CPU_SHARE = 0.25
# A shorter lag is made by large writes, which must not be left out.
_LAG_SECONDS = 10.0
_MOST_GROUPS = 2_000
_OTHERS: Final = Group(OTHERS)
_MOST_KEYS = 50_000
# Writes that have faded to less are forgotten.
_FAINT = 0.1


@dataclass(slots=True)
class Writes:
    """How many writes, and their bytes."""

    writes: float = 0
    bytes: float = 0

    def add(self, size: int) -> None:
        """Count one more."""
        self.writes += 1
        self.bytes += size

    def fade(self, left: float) -> None:
        """Keep this share."""
        self.writes *= left
        self.bytes *= left


@dataclass(slots=True)
class GroupWrites(Writes):
    """The writes of a group, and those of its keys as far as they are remembered."""

    keys: dict[bytes, Writes] = field(default_factory=dict)


def common_name(keys: Iterable[bytes], keyspace: Keyspace) -> str:
    """The name of an object by its key, or what the names of several begin with, and `*`."""
    names = [at.name if (at := keyspace.owner(key).locate(key)) else shown(key) for key in keys]
    first, last = min(names, default=""), max(names, default="")
    # What the first and the last have in common, all have.
    common = common_prefix(first, last)
    return shown(common.encode("utf-8", "surrogateescape")) + ("*" if len(names) > 1 else "")


class Activity:
    """Counts changes, in bounded memory.

    `counted`: revisions, of which there were perhaps more. `fault`: why nothing can be seen now, "" if it can.
    """

    def __init__(
        self,
        clock: Clock,
        keyspace: Keyspace,
        decrypt_for: Callable[[str, str], Decrypt | None],
    ) -> None:
        self.keyspace = keyspace
        self.groups: dict[Group, GroupWrites] = {}
        self.fault = ""
        self.grown = 0.0
        """Bytes of new objects, less those of deleted ones, taken to be as large as others."""
        self.clock = clock
        self._since = clock.monotonic()
        self.last = 0
        """The newest revision that was counted or skipped."""
        self._keys = 0
        self._mean = 0.0
        self.counted = self._revisions = 0.0
        self._grouper = Grouper(keyspace, By.WRITER, decrypt_for)

    @property
    def seconds(self) -> float:
        """How long it has counted, less what has faded."""
        return self.clock.monotonic() - self._since

    @property
    def share(self) -> float:
        """How much of what was written has been seen, from 0 to 1."""
        return self.counted / self._revisions if self._revisions else 1.0

    @property
    def scale(self) -> float:
        """What turns a count into a rate per second, of all that was written."""
        return 1 / max(self.seconds * self.share, 0.001)

    @property
    def writes_per_second(self) -> float:
        """Of all groups."""
        return self.scale * sum(count.writes for count in self.groups.values())

    @property
    def bytes_per_second(self) -> float:
        """Of all groups."""
        return self.scale * sum(count.bytes for count in self.groups.values())

    def next_revision(self, newest: int) -> int:
        """Where to go on, if `newest` is not too far ahead to catch up; 0 for now."""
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
                self.counted += 1
            group = self._grouper.group(entry)
            if version == 0:
                group = Group(group.resource, group.namespace, DELETED)
            if (count := self.groups.get(group)) is None:
                group = group if len(self.groups) < _MOST_GROUPS else _OTHERS
                count = self.groups.get(group) or self.groups.setdefault(group, GroupWrites())
            size = len(key) + len(value)
            count.add(size)
            if version == 0:
                self.grown -= self._mean
            else:
                self._mean += (size - self._mean) / 100 if self._mean else size
                self.grown += size if version == 1 else 0
            if of_key := count.keys.get(key):
                of_key.add(size)
            elif self._keys < _MOST_KEYS:
                self._keys += 1
                count.keys[key] = Writes(1, size)

    def fade(self, left: float) -> None:
        """Keep this share of everything, so that what was long ago counts less and less."""
        self._since = self.clock.monotonic() - left * self.seconds
        self.counted *= left
        self._revisions *= left
        self.grown *= left
        for count in self.groups.values():
            for each in (count, *count.keys.values()):
                each.fade(left)
            count.keys = {key: each for key, each in count.keys.items() if each.writes > _FAINT}
        self.groups = {group: each for group, each in self.groups.items() if each.writes > _FAINT}
        self._keys = sum(len(count.keys) for count in self.groups.values())


async def follow(
    source: ClusterSource,
    activity: Activity,
    *,
    start_revision: int = 0,
    last_revision: float = math.inf,
    watching: Callable[[], object] = lambda: None,
) -> None:
    """Count all that is written, from a revision on or from now, and up to one. Raises EtcdError.

    Where the member goes away, it goes on at another one, as soon as there is one. `watching` is called
    whenever etcd has confirmed a watch.
    """
    begun, failures = False, 0
    while activity.last < last_revision:
        try:
            reader = await source.reader()
            while activity.last < last_revision:
                async with reader.client.watch(*EVERYTHING, start_revision=start_revision) as found:
                    begun, failures, activity.fault = True, 0, ""
                    watching()
                    rest = await _take(reader.client, found, activity, last_revision)
                await activity.clock.sleep(rest)
                newest = await present_revision(reader.client)
                start_revision = activity.next_revision(newest)
                if not start_revision:
                    activity.skip_to(int(min(newest, last_revision)))
        except PASSING as error:
            failures += 1
            # As a scan does: during an election no member is fit to be read from.
            if not begun or failures > MOST_FAILURES:
                raise
            activity.fault = str(error)
            start_revision = 0
            await activity.clock.sleep(1.0)


async def _take(
    member: MemberClient,
    changes: AsyncIterator[WatchBatch],
    activity: Activity,
    last_revision: float,
) -> float:
    """Count changes until that has taken its share of a second; return what is left of the second.

    A watch that stays behind ends too, as on a narrow link or after Ctrl-Z. etcd would load all it missed.
    """
    clock = activity.clock
    since, spent = clock.monotonic(), time.process_time()
    asked_at = since
    newest = 0
    async for batch in changes:
        activity.add(event.kv for event in batch.events)
        if activity.last >= last_revision:
            return 0.0
        passed = clock.monotonic() - since
        if time.process_time() - spent > _CPU_SHARE:
            return max(0.0, 1.0 - passed)
        if clock.monotonic() - asked_at > _LAG_SECONDS:
            if activity.last < newest:
                return 0.0
            newest = await present_revision(member)
            asked_at = clock.monotonic()
            if passed > _LAG_SECONDS and not activity.next_revision(newest):
                return 0.0
        if passed > 1.0:
            since, spent = clock.monotonic(), time.process_time()
    return 0.0
