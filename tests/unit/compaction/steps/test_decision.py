"""The one decision on room. test_callers.py has what each caller makes of it."""

from dataclasses import replace

import pytest

from etcdmaint.compaction.steps.decision import ANY_HISTORY, CompactionRoom, RoomLimit, decide_room
from etcdmaint.compaction.steps.step_size import Backlog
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
HISTORY = Backlog(1000, 1000)
# Each deleted revision copies three values of 1 MiB.
TIGHT = CompactionRoom(free=60 * MIB, in_use=900 * MIB, values=LARGE)
STATUS = MemberStatus(Header(1, 1), "3.7.0", 900 * MIB, 900 * MIB, 1, 1, 1, 1)


def disks(*free):
    return [MemberDisk(Member(1, "m"), Disk(STATUS, MemberMetrics(), n * MIB, 0)) for n in free]


CASES = {
    "no quota is known": ({"free": float("inf"), "in_use": None, "values": None}, 1000, None),
    "all that is in use fits": ({"free": 900 * MIB, "values": None}, 1000, None),
    "the values are not measured": ({"values": None}, 0, RoomLimit.QUOTA),
    "small values": ({"values": SMALL}, 1000, None),
    "large values": ({}, 20, RoomLimit.QUOTA),
    "they lie elsewhere": ({"beside": SMALL}, 1000, None),
    "half is left for later": ({"step_share": 0.5}, 10, RoomLimit.QUOTA),
    "one revision needs more than half": ({"step_share": 0.5, "free": 4 * MIB}, 1, RoomLimit.QUOTA),
    "one revision is too much": ({"free": 2 * MIB}, 0, RoomLimit.QUOTA),
    "a snapshot": ({"snapshot_is_read": True}, 0, RoomLimit.SNAPSHOT),
    "a snapshot, and room": ({"snapshot_is_read": True, "values": SMALL}, 1000, None),
    "full": ({"is_full": True, "free": 0}, 1000, None),
    "full, with room on the disks": ({"is_full": True, "disks": disks(1000)}, 1000, None),
    "full, and one disk is tight": (
        {"is_full": True, "disks": disks(1000, 900)},
        0,
        RoomLimit.DISK,
    ),
    "full, with small values": ({"is_full": True, "disks": disks(9), "values": SMALL}, 1000, None),
}


@pytest.mark.parametrize(("changes", "revisions", "limit"), CASES.values(), ids=CASES)
def test_the_decision(changes, revisions, limit):
    verdict = decide_room(replace(TIGHT, **changes), HISTORY)
    assert (verdict.revisions, verdict.limit, bool(verdict.reason)) == (
        revisions,
        limit,
        bool(limit),
    )


def test_history_that_is_not_counted_is_not_divided():
    assert decide_room(TIGHT, ANY_HISTORY).revisions == 0
    assert decide_room(replace(TIGHT, values=SMALL), ANY_HISTORY).is_all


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
    room = CompactionRoom(
        is_full=True, disks=[disk], values=ValueSizes.from_size_counts([(MIB // 16, 14_400)])
    )
    assert decide_room(room, HISTORY).is_all is fits
