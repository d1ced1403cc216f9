"""How the members of a fake cluster differ: as halfway through an upgrade and a change of the quota.

Member 2, the tightest, is neither the first, the last nor the leader. It has the figures that a test states:
the smallest quota, the largest file and the most bytes in use. It also runs the oldest release.
A test that needs equal members says `alike=True` to its fake.
"""

from typing import NamedTuple

_NEWEST = "3.7.3"
# The release, the quota as a multiple, and the percent of the file and of the bytes in use.
_OTHERS = {1: ("3.7.1", 1.5, 90, 98), 3: (_NEWEST, 2, 95, 96)}


class Figures(NamedTuple):
    """Named as in a MemberStatus."""

    db_size: int
    db_size_in_use: int
    db_size_quota: int
    version: str


def figures(member_id: int, size: int, in_use: int, quota: int, *, alike: bool = False) -> Figures:
    """Those of one member, if the tightest has this file, these bytes in use and this quota."""
    if alike or member_id not in _OTHERS:
        return Figures(size, in_use, quota, _NEWEST if alike else "3.6.8")
    version, times, of_file, of_use = _OTHERS[member_id]
    used = in_use * of_use // 100
    return Figures(max(size * of_file // 100, used), used, int(quota * times), version)
