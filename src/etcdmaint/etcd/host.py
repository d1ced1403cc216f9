"""Describes what a member's host offers it. etcd reports none of this."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.quantities import format_size

_ORIGINS = {
    SizeSource.STATED: "stated",
    SizeSource.MEASURED: "measured",
    SizeSource.POD: "from its Pod",
    SizeSource.OTHER_MEMBER: "that of another member",
}


@dataclass(frozen=True, slots=True)
class HostCapacity:
    """The bytes that a member can have, including those that it uses already."""

    bytes: int
    source: SizeSource
    measured_at: datetime | None = None
    kubelet_reserve_bytes: int = 0
    """The part of a volume's bytes that the kubelet wants free.

    Beyond that it deletes images and evicts Pods, but never a member. So a file and its copy may use them.
    """

    @property
    def origin(self) -> str:
        """A phrase that says where the size comes from, and so what a person has to correct."""
        if self.measured_at and self.source is SizeSource.MEASURED:
            return f"measured on {self.measured_at.astimezone(UTC):%Y-%m-%d at %H:%M} UTC"
        return _ORIGINS[self.source]

    def __str__(self) -> str:
        return f"{format_size(self.bytes)} ({self.origin})"


@dataclass(frozen=True, slots=True)
class MeasuredRaftLog:
    """The bytes of the entries that a member can have in memory, as its write-ahead log shows them."""

    bytes_since_snapshot: int
    bytes_for_followers: int = 0
    """Those of the entries before the last raft snapshot that etcd keeps for slow followers."""
    purged_entries: int = 0
    """How many of the entries for followers the disk does not have."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Host:
    """The memory and the data volume of one member. What is not known is None."""

    memory: HostCapacity | None = None
    volume: HostCapacity | None = None
    snapshot_count: int | None = None
    """The member's --snapshot-count."""
    memory_with_api_server: int | None = None
    """The bytes that the member shares with the growth of a kube-apiserver on its host; None without one.

    That is more than `memory` if a container limits the member.
    """
    measure_log: Callable[[], MeasuredRaftLog | None] | None = field(default=None, compare=False)
    """A function that measures the member's log, if the member runs on this host."""


def smallest_capacity(sizes: Iterable[HostCapacity | None]) -> HostCapacity | None:
    """Return the smallest of the sizes that are known, or None."""
    return min(filter(None, sizes), key=lambda size: size.bytes, default=None)


def parse_snapshot_count(text: str) -> int | None:
    """Read a --snapshot-count as Go does. Return None for etcd's default, which 0 also stands for."""
    try:
        # A leading 0 makes the number octal.
        count = int(text, 8 if text.isdecimal() and text.startswith("0") else 0)
    except ValueError:
        return None
    return count if 0 < count < 2**63 else None
