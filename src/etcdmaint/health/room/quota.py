"""The shares of a member's quota at which etcdmaint warns and acts."""

from fractions import Fraction

HEADROOM_LIMIT = Fraction(9, 10)
"""From this share of its quota on, a member has no headroom: NOSPACE is not disarmed."""

NEARLY_FULL_SHARE = Fraction(4, 5)
"""Above this share the check Space fails, early enough to act while etcd still accepts writes."""

# etcd arms NOSPACE when the file and one request together exceed the quota.
_LARGEST_REQUEST = 3 << 19


def is_full(size: int | None, quota: int | None) -> bool:
    """Whether a file is known to be within one request of its quota. A negative quota is none."""
    return size is not None and 0 < (quota or 0) <= size + _LARGEST_REQUEST


def is_well_below_quota(size: int | None, quota: int | None) -> bool:
    """Whether a file is known to be well below its quota. A negative quota is none."""
    if size is None or not quota:
        return False
    return quota < 0 or (size <= NEARLY_FULL_SHARE * quota and size + _LARGEST_REQUEST < quota)
