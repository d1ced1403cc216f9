"""Members on a volume of a given size."""

from dataclasses import replace

from etcdmaint.health.room.disk import disk_of
from tests.unit.diagnosis.diagnosing import MIB, member
from tests.unit.health.observations import status


def on(target, size, in_use, quota=2048):
    disk = disk_of(target, status(1, db_size=size * MIB, db_size_in_use=in_use * MIB))
    return replace(member(size=size, in_use=in_use, quota=quota), disk=disk)
