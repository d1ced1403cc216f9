"""When a member is worth defragmenting, and whether its volume has room for that (D20 to D22, D24).

Pure: a member's sizes go in, a decision comes out. The table is that of the EtcdDefrag page; where it says
"exceeds" the comparison is strict. Sizes are in bytes.
"""

from __future__ import annotations

from dataclasses import dataclass
from fractions import Fraction

# Defaults that an EtcdDefrag has as well: handed on to whoever speaks of rules.
from etcdmaint.api.vocabulary import DEFAULT_FREE_SPACE_ABOVE as DEFAULT_FREE_SPACE_ABOVE
from etcdmaint.api.vocabulary import DEFAULT_MIN_RECLAIM as DEFAULT_MIN_RECLAIM
from etcdmaint.health.room import disk_need
from etcdmaint.quantities import format_size

MIB = 1 << 20
UNKNOWN_QUOTA = 0
"""As etcd says it: no member has a quota of no bytes."""


@dataclass(frozen=True, slots=True)
class Rule:
    """When a member is due (D20, P40). Bytes, and shares of the quota and of the file.

    `members`: only these, by their names.
    """

    all: bool = False
    members: frozenset[str] = frozenset()
    free_space_above: int = DEFAULT_FREE_SPACE_ABOVE
    quota_usage_above: Fraction | None = None
    fragmentation_above: Fraction | None = None
    min_reclaim: int = DEFAULT_MIN_RECLAIM


@dataclass(frozen=True, slots=True)
class MemberSizes:
    """One member's own numbers, sampled just before the decision (D23).

    `quota` is None for no quota, `UNKNOWN_QUOTA` where nobody says what it is.
    """

    db_size: int
    db_size_in_use: int
    quota: int | None

    @property
    def reclaimable(self) -> int:
        """Bytes that a defragmentation can give back at most."""
        return max(0, self.db_size - self.db_size_in_use)


def evaluate(
    rule: Rule, sizes: MemberSizes, *, setting: str = "--fragmentation-above"
) -> tuple[bool, str]:
    """Whether the member is due, and why, in one sentence with the numbers (D20, D22, P40).

    One threshold that is exceeded is enough. `setting` says where a person sets `fragmentation_above`.
    """
    free = sizes.reclaimable
    told = f"{format_size(free)} reclaimable"
    if rule.all:
        return True, told if rule.members else f"{told}; rule.all"
    above = f"more than freeSpaceAbove {format_size(rule.free_space_above)}"
    if free > rule.free_space_above:
        return True, f"{told}, {above}"
    arms = []
    if rule.quota_usage_above is not None:
        arms.append(_quota_usage(rule.quota_usage_above, sizes))
    if rule.fragmentation_above is not None:
        arms.append(_fragmentation(rule.fragmentation_above, sizes))
    exceeded = [text for over, text in arms if over]
    if exceeded and free >= rule.min_reclaim:
        return True, f"{told}; {exceeded[0]}"
    if exceeded:
        told += f", less than minReclaim {format_size(rule.min_reclaim)}"
    elif not arms:
        told += f", not {above}"
    texts = [text for _, text in arms]
    if rule.fragmentation_above is None and free * 2 > sizes.db_size:
        # The usual alert on fragmentation fires here (P41).
        texts.append(f"{_free_percent(sizes)}% of the file is free: see {setting}")
    return False, "; ".join((told, *texts))


def is_fragmented(share: Fraction, sizes: MemberSizes) -> bool:
    """Whether more than this share of the file is free."""
    return sizes.reclaimable > share * sizes.db_size


def is_over_quota_share(share: Fraction, sizes: MemberSizes) -> bool:
    """Whether the file is larger than this share of its quota, where that is known and not unlimited."""
    quota = sizes.quota
    return quota is not None and quota != UNKNOWN_QUOTA and sizes.db_size > share * quota


def _fragmentation(share: Fraction, sizes: MemberSizes) -> tuple[bool, str]:
    over = is_fragmented(share, sizes)
    free = f"{_free_percent(sizes)}% of the file is free"
    return over, f"{free}, {'' if over else 'not '}over {float(share):.0%}"


def _free_percent(sizes: MemberSizes) -> int:
    return 100 * sizes.reclaimable // max(1, sizes.db_size)


def _quota_usage(share: Fraction, sizes: MemberSizes) -> tuple[bool, str]:
    if sizes.quota == UNKNOWN_QUOTA:
        return False, "the member's quota is not known: set quotaBackendBytes"
    if sizes.quota is None:
        return False, "the member has no quota"
    over = is_over_quota_share(share, sizes)
    usage = f"{format_size(sizes.db_size)} of {format_size(sizes.quota)} quota"
    return over, f"{usage} is {'' if over else 'not '}over {float(share):.0%}"


def still_due(rule: Rule, sizes: MemberSizes) -> bool:
    """The rule again after an interruption (D36): `all` counts as over 10 % of the file reclaimable."""
    if rule.all:
        return sizes.reclaimable * 10 > sizes.db_size
    return evaluate(rule, sizes)[0]


def effective_quota(status: int, *fallbacks: int | None) -> int | None:
    """The quota of a member in bytes, None for none, `UNKNOWN_QUOTA` for unknown (D21).

    `status` is StatusResponse.dbSizeQuota: positive is the quota, negative none at all, 0 unknown. The
    fallbacks are asked in their order (the member's metrics, the EtcdMember's option, the cluster's, the
    connection's). etcd's default is no answer: who does not tell the quota may well have set another.
    """
    for value in (status, *fallbacks):
        if value:
            return value if value > 0 else None
    return UNKNOWN_QUOTA


def lacking_room(
    sizes: MemberSizes, volume_size: int, *, urgent: bool = False, wal: int = 0
) -> str | None:
    """Why the volume has too little room for the copy that Defragment writes, or None (D24).

    `wal` is the size of the write-ahead log. If it is `urgent`, the reserve is no larger than the data in use.
    """
    need = disk_need(sizes.db_size, sizes.db_size_in_use, volume_size, wal, urgent=urgent)
    if need.total <= volume_size:
        return None
    log = f", the write-ahead log (about {format_size(need.wal)})" if need.wal else ""
    return (
        f"the file ({format_size(need.file)}), its copy ({format_size(sizes.db_size_in_use)} in use "
        f"and a tenth){log} and a reserve of {format_size(need.reserve)} need "
        f"{format_size(need.total)}, the volume has {format_size(volume_size)}"
    )
