"""Defines the inputs of the pure rules in `defrag/checks/quota.py`. Sizes are in bytes, and times in seconds.

A run builds them from its observations (`write_load.py`), and `diagnose` from its own.
"""

import math
from dataclasses import dataclass, field

from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.etcd.target import SettingNames
from etcdmaint.health.leadership.leases import LeaseSample
from etcdmaint.health.room.filling import seconds_until_full


@dataclass(frozen=True, slots=True)
class FileGrowth:
    """A member's file that grows although it has free pages, because those are too fragmented for the writes.

    `spare` is the bytes between the file's size and its quota, `fragmented` the free bytes that the writes do
    not use, and `rate` the growth in bytes a second. The defaults describe a file that does not grow.
    """

    spare: float = math.inf
    fragmented: int = 0
    rate: float = 0.0

    @property
    def full_in(self) -> float:
        """The seconds until it reaches the quota."""
        return seconds_until_full(self.spare, live_rate=self.rate)


@dataclass(frozen=True, slots=True, kw_only=True)
class TransferInputs:
    """What decides whether leadership moves before the leader is defragmented."""

    leases: LeaseSample | None
    """A sample of the leases, or None if they cannot be read."""
    file_full_in: float = math.inf
    """The time until the leader's file reaches its quota."""
    may_stay: bool = False
    """Whether the leader may be defragmented in place instead."""
    blocked: float = 0.0
    """For how long the leader would then be blocked."""
    watched: float = math.inf
    """For how long the leases have been watched."""
    history: float = 0.0
    """The bytes that clients will write until the next compaction."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberInputs:
    """The state of one member, just before a defragmentation of `expected` seconds."""

    name: str
    sizes: MemberSizes
    member_id: int = 0
    expected: float = 0.0
    due: bool = True
    """Whether the member is to be defragmented, and was not skipped."""
    of_policy: bool = False
    """Whether an EtcdDefragPolicy created the run."""
    waits_for_writes: bool = False
    dry_run: bool = False
    full: bool = False
    """Whether NOSPACE is armed."""
    burst: bool = False
    """Whether early compaction is absorbing a burst of writes."""
    write_rate: float = 0.0
    """The bytes that clients write a second."""
    uncompacted: float = 0.0
    """The seconds that the defragmentation and the next compaction may take."""
    files: tuple[FileGrowth, ...] = ()
    """The growth of each voter's file."""
    compaction_wait: float | None = None
    """How much longer the member's compaction may be waited for; None if there is none."""
    fields: SettingNames = field(default_factory=SettingNames)
    """How advice names the settings."""
