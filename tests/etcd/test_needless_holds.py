"""What people do to a full etcd makes no hold, and a hold ends with its outage."""

import asyncio
import math

import pytest

from etcdmaint.defrag._locking.tickets import SUPPLY, leave_to_a_person, read_tickets
from tests.etcd.aged_twins import renew
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import connect
from tests.etcd.dialling import client_of
from tests.etcd.full_members import fill_with_history
from tests.etcd.protecting import is_full, write_tickets

pytestmark = pytest.mark.etcd

QUOTA = 8 << 20
WAIT = {"timeout": 60}


def tickets(etcd, change=None):
    """Return the tickets after a change."""

    async def main():
        async with client_of(etcd.members[0]) as client:
            if change:
                await change(client)
            return await read_tickets(client, **WAIT)

    return asyncio.run(main())


async def hold(client):
    await leave_to_a_person(client, await read_tickets(client, **WAIT), **WAIT)


def compact(etcd):
    revision = etcd.members[0].gateway.status().revision
    etcd.etcdctl("compact", "--physical", str(revision))


def free_with_etcdctl(etcd):
    compact(etcd)
    etcd.etcdctl("defrag")
    etcd.etcdctl("alarm", "disarm")


@pytest.mark.parametrize("version", ["3.7", "3.5"])
def test_writes_that_a_restarted_member_refuses_are_no_large_entry(version, etcd_cluster_factory):
    etcd = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=QUOTA)
    (member,) = etcd.members

    async def forecast():
        async with await connect(etcd, **WAIT) as cluster:
            return (await cluster.metrics(member.id)).log.forecast.assumed

    fill_with_history(etcd)
    member.stop()
    member.start()
    etcd.leader()
    renew(etcd, 600)
    assert asyncio.run(forecast()) == math.inf
    free_with_etcdctl(etcd)
    member.gateway.put(b"/registry/leases/one", b"x" * 300)
    assert asyncio.run(forecast()) < 1000 * (100_000 if version == "3.5" else 10_000)


def test_a_hold_that_etcdctl_has_ended_does_not_bind_in_the_next_outage(
    etcd_cluster_factory, etcdmaint
):
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    write_tickets(etcd)
    fill_with_history(etcd)
    assert tickets(etcd, hold).left_to_a_person
    free_with_etcdctl(etcd)
    assert (etcdmaint("defrag", endpoints(etcd)).code, tickets(etcd).count) == (0, SUPPLY)
    fill_with_history(etcd)
    compact(etcd)
    said = etcdmaint("defrag", "--all", "--wait=0s", endpoints(etcd))
    assert (said.code, is_full(etcd)) == (0, False), said.everything
