"""Targets whose volumes have a fake measurement."""

from etcdmaint.etcd.local.disk import MeasuredDisk
from etcdmaint.etcd.target import Target
from tests.unit.health.observations import MIB

LEFTOVER = (("/data/member/snap/db.tmp.7", 20 * MIB),)


def volume(stated=None, free=None, wal=0, leftovers=(), member_id=1):
    """A target with a fake measurement of one member. Sizes are in MiB."""
    found = {} if free is None else {member_id: MeasuredDisk(free * MIB, wal * MIB, leftovers)}
    size = stated and stated * MIB
    return Target(seeds=(), volume_size=size, measure_disk=lambda s: found.get(s.header.member_id))
