"""Each member's raft log has a count of its own. The members are fakes that only answer /metrics."""

import asyncio
from unittest.mock import Mock

import pytest

from etcdmaint.etcd.access import Access
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.metrics_finder import MetricsFinder
from tests.unit.defrag.pretended import timeless

MB = 10**6


@pytest.fixture
def read(monkeypatch):
    """Return the log of a member, which shows these counters when it is dialled."""
    pages, ours = [], Access()

    async def open_connection(*_, **__):
        reader = asyncio.StreamReader()
        reader.feed_data(pages.pop().encode())
        reader.feed_eof()
        return reader, Mock()

    async def read(address, logged, *, member_id=1, snapshots=0, access=ours):
        pages.append(
            "HTTP/1.0 200 OK\r\n\r\n"
            f'etcd_server_id{{server_id="{member_id:x}"}} 1\n'
            f"etcd_disk_wal_write_bytes_total {logged * MB}\n"
            f"etcd_snap_fsync_duration_seconds_count {snapshots}\n"
            "process_start_time_seconds 1\n"
        )
        urls = [Endpoint.parse(f"http://{address}")]
        return (await MetricsFinder(access, None).read(member_id, urls, 5)).log

    monkeypatch.setattr(asyncio, "open_connection", open_connection)
    return read


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(
            {"address": "127.0.0.1:1", "access": Access()}, id="the same ID in another cluster"
        ),
        pytest.param({"address": "127.0.0.1:1", "member_id": 2}, id="another ID at the address"),
    ],
)
def test_a_member_is_not_given_the_log_of_another(read, other):
    """Clusters from one manifest have the same member IDs."""

    async def main():
        return [
            await read("127.0.0.1:1", 3000),
            await read(logged=10, **other),
            await read("127.0.0.1:1", 3001),
            await read(logged=12, **other),
        ]

    assert [log.counted // MB for log in timeless(main())] == [3000, 10, 3001, 12]


def test_the_count_goes_on_from_one_connection_to_the_next(read):
    async def main():
        await read("127.0.0.1:1", 9000, snapshots=8)
        return await read("127.0.0.1:1", 9500, snapshots=8)

    assert timeless(main()).counted == 500 * MB


def test_a_released_log_is_counted_until_etcd_has_had_the_time_to_remove_it(read):
    async def main():
        await read("127.0.0.1:1", 3000)
        at_once = await read("127.0.0.1:1", 3000, snapshots=1)
        await asyncio.sleep(31)
        return at_once.released, (await read("127.0.0.1:1", 3000, snapshots=1)).released

    assert timeless(main()) == (3000 * MB, 0)
