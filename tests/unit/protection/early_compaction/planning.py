"""What the planner of early compaction is given."""

from etcdmaint.etcd.types import Header, MemberStatus
from etcdmaint.protection.early_compaction.growth import Retention

QUOTA = 1 << 30
DEFAULT = Retention(75, 10)


def status(revision, used, size=None):
    return MemberStatus(Header(1, 1, revision), "3.7.3", int(size or used), int(used), 1, 0, 0, 1)
