"""What is observed of one member, for the rules of `_checks.quota`."""

import math
from dataclasses import dataclass, field

from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.health._filling import seconds_until_full
from etcdmaint.health._leases import LeaseSample
from etcdmaint.target import Fields


@dataclass(frozen=True, slots=True)
class FileGrowth:
    """A file that grows by `rate` bytes a second beside `fragmented` free bytes, `spare` below its quota."""

    spare: float = math.inf
    fragmented: int = 0
    rate: float = 0.0

    @property
    def full_in(self) -> float:
        """The seconds until it reaches the quota."""
        return seconds_until_full(self.spare, live_rate=self.rate)


@dataclass(frozen=True, slots=True, kw_only=True)
class TransferInputs:
    """Leadership is to move first. `leases` is None if they cannot be read, and `watched` is in seconds.

    With `may_stay`, the leader may be `blocked` for so many seconds instead. `history` is what is
    written until the next compaction.
    """

    leases: LeaseSample | None
    file_full_in: float = math.inf
    may_stay: bool = False
    blocked: float = 0.0
    watched: float = math.inf
    history: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberInputs:
    """One member, just before a defragmentation of `expected` seconds."""

    name: str
    sizes: MemberSizes
    member_id: int = 0
    expected: float = 0.0
    due: bool = True
    of_policy: bool = False
    waits_for_writes: bool = False
    dry_run: bool = False
    full: bool = False
    """Whether NOSPACE is armed."""
    burst: bool = False
    write_rate: float = 0.0
    uncompacted: float = 0.0
    """The seconds that the defragmentation and the next compaction may take."""
    files: tuple[FileGrowth, ...] = ()
    """Those of all voters."""
    compaction_wait: float | None = None
    """How much longer the member's compaction may be waited for; None if there is none."""
    fields: Fields = field(default_factory=Fields)
    """How advice names the settings."""
