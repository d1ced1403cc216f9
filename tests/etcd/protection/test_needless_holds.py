"""What people do to a full etcd makes no hold, and a hold ends with its outage."""

import asyncio

import pytest

from etcdmaint.defrag.locking.tickets import FULL_TICKET_COUNT, read_tickets, record_hold
from tests.etcd.commandline import endpoints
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
    await record_hold(client, await read_tickets(client, **WAIT), **WAIT)


def compact(etcd):
    revision = etcd.members[0].gateway.status().revision
    etcd.etcdctl("compact", "--physical", str(revision))


def free_with_etcdctl(etcd):
    compact(etcd)
    etcd.etcdctl("defrag")
    etcd.etcdctl("alarm", "disarm")


def test_a_hold_that_etcdctl_has_ended_does_not_bind_in_the_next_outage(
    etcd_cluster_factory, etcdmaint
):
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    write_tickets(etcd)
    fill_with_history(etcd)
    assert tickets(etcd, hold).hold_is_recorded
    free_with_etcdctl(etcd)
    assert (etcdmaint("defrag", endpoints(etcd)).code, tickets(etcd).count) == (
        0,
        FULL_TICKET_COUNT,
    )
    fill_with_history(etcd)
    compact(etcd)
    said = etcdmaint("defrag", "--all", "--wait=0s", endpoints(etcd))
    assert (said.code, is_full(etcd)) == (0, False), said.everything
