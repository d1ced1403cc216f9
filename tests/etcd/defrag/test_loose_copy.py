"""`defrag` leaves an etcd alone whose file would outgrow the quota."""

import asyncio

import pytest

from etcdmaint.etcd.types import PutOp
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.commandline import endpoints
from tests.etcd.planting import client_of

pytestmark = pytest.mark.etcd

QUOTA = 16 << 20
VALUE = bytes(2100)


async def pack_tightly(etcd):
    """Have compactions leave three values on two pages. Only with its history does the copy exceed QUOTA."""
    gateway = etcd.members[0].gateway
    async with client_of(etcd) as client:
        for batch in range(12):
            puts = [
                PutOp(b"/%s/%02d%03d" % (b"gone" if n % 4 == 3 else b"kept", batch, n), VALUE)
                for n in range(380)
            ]
            for first in range(0, len(puts), 100):
                await client.txn([], puts[first : first + 100])
            await client.delete_range(b"/gone/", b"/gone0")
            gateway.put(b"last", b"")
            revision = (await client.range(b"last")).header.revision
            gateway.post("/v3/kv/compaction", {"revision": revision, "physical": True})
        for _ in range(800):
            await client.txn([], [PutOp(b"/renewed", VALUE)])


def test_a_file_that_would_outgrow_its_quota_is_left_alone(tmp_path, etcdmaint):
    arguments = [f"--quota-backend-bytes={QUOTA}", "--unsafe-no-fsync"]
    with EtcdCluster(tmp_path / "etcd", size=1, extra_arguments=arguments) as etcd:
        asyncio.run(pack_tightly(etcd))
        gateway = etcd.members[0].gateway
        said = etcdmaint("defrag", endpoints(etcd), "--all")
        assert said.code == 1, said.everything
        assert "LiveDataTooLarge" in said.everything
        gateway.put(b"still", b"writable")
        gateway.post("/v3/maintenance/defragment", {})
        assert gateway.status().db_size > QUOTA
