"""What status.hosts of an EtcdConnection shows, and when that is worth a write."""

from dataclasses import replace
from datetime import timedelta

import pytest

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.errors import MemberUnreachable
from etcdmaint.etcd.host import Host, Size
from etcdmaint.handlers.clusters.connection import wanted_status
from etcdmaint.health.measurement import unreachable
from tests.unit.clock import settle
from tests.unit.handlers.clusters.looks import NOW, look, obj
from tests.unit.handlers.etcds import working
from tests.unit.kube.fakes import FakeApi

GIB = 1 << 30


def measured(memory=2 * GIB, at=NOW):
    found = look()
    host = Host(memory=Size(memory, SizeSource.MEASURED, at), snapshot_count=10000)
    return replace(found, hosts={found.members[0].member_id: host})


@pytest.mark.parametrize(("minutes", "age"), [(-3, "0m"), (90, "90m"), (330, "5h"), (60000, "41d")])
def test_each_size_is_shown_with_its_source_and_its_age(minutes, age):
    found = measured(1536 << 20, NOW - timedelta(minutes=minutes))
    (row,) = obj(found)["status"]["hosts"]
    assert row.pop("measuredAt")
    assert row == {
        "member": found.members[0].name,
        "memberID": f"{found.members[0].member_id:016x}",
        "memory": "1.5Gi",
        "memoryBytes": 1536 << 20,
        "memorySource": "Measured",
        "volume": "unknown",
        "snapshotCount": 10000,
        "age": age,
    }


def test_only_another_size_is_worth_a_write():
    stored, later = obj(measured()), NOW + timedelta(minutes=5)
    assert wanted_status(stored, measured(), later) is None
    assert wanted_status(stored, measured(at=later), later) is None
    assert wanted_status(stored, measured(GIB), later)["hosts"][0]["memory"] == "1Gi"


def test_the_sizes_stay_while_no_member_answers_unless_the_endpoints_are_edited():
    stored, silence = obj(measured()), unreachable(MemberUnreachable("down"))
    (row,) = wanted_status(stored, silence, NOW + timedelta(hours=3))["hosts"]
    assert (row["memory"], row["age"]) == ("2Gi", "3h")
    stored["spec"] = {"endpoints": ["another:2379"]}
    assert "hosts" not in wanted_status(stored, silence, NOW)


class OlderCrd(FakeApi):
    async def patch_status(self, ref, status, resource_version):
        await super().patch_status(ref, status, resource_version)
        stored = self._find(ref.resource, ref.namespace, ref.name)
        stored["status"].pop("hosts", None)
        return await self.get(ref.resource, ref.namespace, ref.name)


async def test_a_status_that_an_older_crd_prunes_is_not_written_at_each_measurement():
    async with working(OlderCrd()) as world:
        await world.connect()
        for _ in range(5):
            await world.clock.advance(30)
            await settle()
        assert len(world.policies.measured) > 5
        assert ["hosts" in status for _, _, status in world.api.writes] == [True]
