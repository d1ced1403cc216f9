"""Where a member's quota comes from."""

from dataclasses import replace

import pytest

from etcdmaint.cli.commands.defrag import _all_have_room
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import DesiredMember, Header, MemberStatus
from etcdmaint.health.room.members import quota_of, stated_quota
from tests.unit.storage.fake_etcd import FakeEtcd

STATUS = MemberStatus(Header(1, 1), "3.5.21", 1, 1, 1, 1, 1, 1)


@pytest.mark.parametrize(
    ("status", "page", "own", "stated", "quota"),
    [
        (1, 2, 3, 4, 1),
        (-1, 2, 3, 4, -1),
        (0, 2, 3, 4, 2),
        (0, None, 3, 4, 3),
        (0, None, None, 4, 4),
        (0, None, None, None, 0),
    ],
)
def test_what_a_member_reports_comes_before_what_is_stated(status, page, own, stated, quota):
    desired = DesiredMember(name="other", quota_bytes=9), DesiredMember(name="m1", quota_bytes=own)
    stated = stated_quota(Target(seeds=(), quota_bytes=stated, desired_members=desired), 1, "m1")
    reported = replace(STATUS, db_size_quota=status), MemberMetrics(quota=page)
    assert quota_of(*reported, stated) == quota


@pytest.mark.parametrize(("stated", "has_room"), [(None, False), (1 << 40, True)])
async def test_the_headline_of_defrag_goes_by_a_stated_quota(stated, has_room):
    etcd = FakeEtcd()
    etcd.quota = 0
    assert await _all_have_room(etcd, stated) is has_room
