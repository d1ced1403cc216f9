"""Which quota to advise: one rule for `diagnose` and `rescue`. Pure.

A member is given as the size of its file and its quota, in bytes. A negative quota is none.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from fractions import Fraction

from etcdmaint.diagnosis.findings import Facts
from etcdmaint.health.quota import NEARLY_FULL, has_room

LARGEST_QUOTA = 8 << 30
"""etcd warns of a larger one."""
TARGET_USAGE = Fraction(7, 10)
"""What a file has above this share of its quota is missing. Just below 80 %, the finding soon returns."""

Files = Sequence[tuple[int, int]]


def files_of(facts: Facts) -> Files:
    """The members' sizes and quotas, where both are known."""
    return [(each.db_size or 0, each.quota) for each in facts.measured if each.quota]


def comparable_quota(quota: int | None) -> float:
    """A quota that can be compared: infinite for none, and 0 where it is not known."""
    return math.inf if (quota or 0) < 0 else quota or 0


def _next(quota: float) -> float:
    return min(2 * quota, LARGEST_QUOTA) if quota < LARGEST_QUOTA else 1.5 * quota


def shared_quota(files: Files) -> int:
    """The largest of the members' quotas that is a model for the others; 0 if none is known.

    One that only a minority has, and that is larger than would be advised, may be a slip.
    """
    quotas = sorted((quota for _, quota in files if quota), key=comparable_quota)
    if not quotas:
        return 0
    usual = comparable_quota(quotas[(len(quotas) - 1) // 2])
    return [each for each in quotas if comparable_quota(each) <= max(LARGEST_QUOTA, _next(usual))][
        -1
    ]


def shared_has_room(files: Files) -> bool:
    """Whether every file would have room in the `shared_quota`."""
    return all(has_room(size, shared_quota(files)) for size, _ in files)


def raised_quota(files: Files, present: int, needed: float) -> int:
    """The step after the `present` quota, or more if the `needed` bytes would nearly fill that."""
    size = max(_next(present), needed / NEARLY_FULL, shared_quota(files))
    # A member whose quota is lowered to this must keep room.
    size = max(
        [size, *(min(float(n / NEARLY_FULL), comparable_quota(quota)) for n, quota in files)]
    )
    return math.ceil(size / (1 << 20)) << 20
