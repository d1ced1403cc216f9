"""Describes what a member's host offers it. etcd reports none of this."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

from etcdmaint.api.vocabulary import SizeSource


@dataclass(frozen=True, slots=True)
class Size:
    """The bytes that a member can have, including those that it uses already."""

    bytes: int
    source: SizeSource
    measured_at: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Host:
    """The memory and the data volume of one member. What is not known is None."""

    memory: Size | None = None
    volume: Size | None = None
    snapshot_count: int | None = None
    """The member's --snapshot-count."""
    memory_with_api_server: int | None = None
    """The bytes that the member shares with the growth of a kube-apiserver on its host; None without one.

    That is more than `memory` if a container limits the member.
    """
