"""Says whether the members' hosts have room for clients to fill the quota once more. Does no I/O.

Quota protection asks that before it lets a writer go on. So do a scheduled defragmentation and a regular
compaction of a full etcd, which would let it go on too. They expect different fills, and treat an unknown size
differently. But they must agree on where a fill ends, and on what a given one does to each host.
"""

from dataclasses import dataclass
from typing import Self

from etcdmaint.defrag.members import answering_sizes
from etcdmaint.defrag.rule import UNKNOWN_QUOTA
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.fill_model import FillingWrites, NextFill, Overload
from etcdmaint.health.room.next_fill import overloads, smallest_quota
from etcdmaint.health.room.quota import HEADROOM_LIMIT


@dataclass(frozen=True, slots=True, kw_only=True)
class FillRoom:
    """The room in one observation of a cluster. The sizes are those of the members that have answered."""

    target: Target
    observation: ClusterStatus
    quota: int
    """The quota that ends a fill for all members; 0 if none is known to have one."""
    in_use_bytes: int
    """The largest dbSizeInUse."""
    db_sizes: tuple[int, ...]

    @classmethod
    def of(cls, target: Target, observation: ClusterStatus) -> Self:
        """Under NOSPACE, the largest file stands for a quota that is not known, as in 3.5 without /metrics."""
        sizes = answering_sizes(target, observation)
        db_sizes = tuple(each.db_size for each in sizes)
        assumed_quota = max(db_sizes) if observation.is_full else None
        quotas = (assumed_quota if each.quota == UNKNOWN_QUOTA else each.quota for each in sizes)
        return cls(
            target=target,
            observation=observation,
            quota=smallest_quota(quotas),
            in_use_bytes=max((each.db_size_in_use for each in sizes), default=0),
            db_sizes=db_sizes,
        )

    @property
    def full_files(self) -> int:
        """How many files exceed 90% of the quota; 0 if no quota is known."""
        if not self.quota:
            return 0
        return sum(each > HEADROOM_LIMIT * self.quota for each in self.db_sizes)

    def overloads(self, fill: NextFill, writer: FillingWrites) -> list[Overload]:
        """Return what each member lacks for this fill, with the overloads of unknown sizes last."""
        return overloads(self.target, self.observation, self.quota, fill, writer)
