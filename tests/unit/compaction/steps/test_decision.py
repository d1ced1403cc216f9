"""The one decision on room. test_callers.py has what each caller makes of it."""

from dataclasses import replace

import pytest

from etcdmaint.compaction.steps.decision import (
    WORST_CASE_HISTORY,
    CompactionSpace,
    LimitedBy,
    allowed_compaction,
)
from etcdmaint.compaction.steps.step_size import HistoryToCompact
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import Header, Member, MemberStatus
from etcdmaint.health.room.disk import Disk
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.health.room.members import MemberDisk

MIB = 1 << 20
SMALL, LARGE = (
    ValueSizes.from_size_counts([(1000, 1000)]),
    ValueSizes.from_size_counts([(MIB, 900)]),
)
HISTORY = HistoryToCompact(1000, 1000)
# Each deleted revision copies three values of 1 MiB.
TIGHT = CompactionSpace(free_bytes=60 * MIB, in_use=900 * MIB, values=LARGE)
STATUS = MemberStatus(Header(1, 1), "3.7.0", 900 * MIB, 900 * MIB, 1, 1, 1, 1)


def disks(*free):
    return [MemberDisk(Member(1, "m"), Disk(STATUS, MemberMetrics(), n * MIB, 0)) for n in free]


CASES = {
    "no quota is known": ({"free_bytes": float("inf"), "in_use": None, "values": None}, 1000, None),
    "all that is in use fits": ({"free_bytes": 900 * MIB, "values": None}, 1000, None),
    "the values are not measured": ({"values": None}, 0, LimitedBy.QUOTA),
    "small values": ({"values": SMALL}, 1000, None),
    "large values": ({}, 20, LimitedBy.QUOTA),
    "they lie elsewhere": ({"neighbor_values": SMALL}, 1000, None),
    "half is left for later": ({"max_share_per_step": 0.5}, 10, LimitedBy.QUOTA),
    "one revision needs more than half": (
        {"max_share_per_step": 0.5, "free_bytes": 4 * MIB},
        1,
        LimitedBy.QUOTA,
    ),
    "one revision is too much": ({"free_bytes": 2 * MIB}, 0, LimitedBy.QUOTA),
    "a snapshot": ({"snapshot_in_progress": True}, 0, LimitedBy.SNAPSHOT),
    "a snapshot, and room": ({"snapshot_in_progress": True, "values": SMALL}, 1000, None),
    "full": ({"nospace_armed": True, "free_bytes": 0}, 1000, None),
    "full, with room on the disks": ({"nospace_armed": True, "disks": disks(1000)}, 1000, None),
    "full, and one disk is tight": (
        {"nospace_armed": True, "disks": disks(1000, 900)},
        0,
        LimitedBy.DISK,
    ),
    "full, with small values": (
        {"nospace_armed": True, "disks": disks(9), "values": SMALL},
        1000,
        None,
    ),
}


@pytest.mark.parametrize(("changes", "revisions", "limit"), CASES.values(), ids=CASES)
def test_the_decision(changes, revisions, limit):
    verdict = allowed_compaction(replace(TIGHT, **changes), HISTORY)
    assert (verdict.revisions, verdict.limited_by, bool(verdict.reason)) == (
        revisions,
        limit,
        bool(limit),
    )


def test_history_that_is_not_counted_is_not_divided():
    assert allowed_compaction(TIGHT, WORST_CASE_HISTORY).revisions == 0
    assert allowed_compaction(replace(TIGHT, values=SMALL), WORST_CASE_HISTORY).covers_all


@pytest.mark.parametrize(
    ("metrics", "fits"),
    [
        (MemberMetrics(), True),
        (MemberMetrics(snapshot_streams=1), False),
        (MemberMetrics(undercounts_grpc_calls=True), False),
        (None, False),
    ],
)
def test_a_disk_without_metrics_needs_room_for_the_copies_beside_a_snapshot(metrics, fits):
    disk = MemberDisk(Member(1, "m"), Disk(STATUS, metrics, 500 * MIB, 0))
    room = CompactionSpace(
        nospace_armed=True, disks=[disk], values=ValueSizes.from_size_counts([(MIB // 16, 14_400)])
    )
    assert allowed_compaction(room, HISTORY).covers_all is fits
