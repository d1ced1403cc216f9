"""The client in a process that is short of CPU, and beside a member whose host is."""

import asyncio
import contextlib
import gc
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from etcdmaint import errors
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics_finder import MetricsFinder
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.transport.calls import MemberIdentity
from etcdmaint.etcd.transport.handshakes import PendingHandshakes
from tests.controlplane.tls import ClusterTls
from tests.etcd import crowded_loop
from tests.etcd.dialling import at, client_of, freeze, tls_of, until
from tests.etcd.relay import Relay

pytestmark = pytest.mark.etcd

SHORT = 0.3


@pytest.fixture
def member(etcd_cluster_factory):
    return etcd_cluster_factory(size=1).members[0]


def test_a_slow_loop_takes_many_results_in_each_pass(member):
    """If a new grpcio defeats `event_loop.py`, all but a few hundred results need a pass each."""
    command = [sys.executable, "-m", crowded_loop.__name__, member.client_url]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=240)
    assert int(done.stdout) < crowded_loop.CALLS / 10


def sockets_to(port):
    """Count this process's connections to a port."""
    own = set()
    for descriptor in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(OSError):
            own.add(str(descriptor.readlink()))
    tables = (Path("/proc/self/net", name) for name in ("tcp", "tcp6"))
    rows = [
        row.split() for each in tables if each.exists() for row in each.read_text().splitlines()
    ]
    return sum(row[2].endswith(f":{port:04X}") and f"socket:[{row[9]}]" in own for row in rows)


async def until_sockets(port, count):
    async def are_left():
        gc.collect()
        return sockets_to(port) == count

    await until(are_left)


async def time_out(client, member):
    await freeze(member)
    await client.status(timeout=SHORT)


async def time_out_in_a_stream(client, member):
    await freeze(member)
    await client.member_list(linearizable=False, timeout=SHORT)


async def meet_another_member(client, _):
    client.identity = MemberIdentity(1, 1)
    await client.member_list(linearizable=False)


async def be_refused(client, _):
    await client.range(b"key", revision=1000)


async def lose_a_watch(client, _):
    async with client.watch(b"key") as changes:
        await client.close()
        await anext(changes)


@pytest.mark.parametrize(
    ("fail", "connected"),
    [
        (time_out, False),
        (time_out, True),
        (time_out_in_a_stream, True),
        (meet_another_member, True),
        (be_refused, True),
        (lose_a_watch, True),
    ],
)
async def test_an_error_that_is_kept_holds_no_socket(member, fail, connected):
    port = at(member).port
    before = sockets_to(port)
    async with client_of(member) as client:
        if connected:
            await client.status()
            assert sockets_to(port) == before + 1
        with pytest.raises(errors.EtcdError) as kept:
            await fail(client, member)
    if not connected:
        # gRPC keeps the socket of a closed channel until its handshake has ended, or for 20 s.
        member.resume()
    await until_sockets(port, before)
    assert kept.value.__traceback__


class Door(Relay):
    """Passes on a connection only while it is `open`, or once that connection is let in."""

    def __init__(self, member):
        super().__init__([member])
        self.open = False
        self.waiting = []

    async def _serve(self, reader, writer):
        if not self.open:
            admitted = asyncio.Event()
            self.waiting.append((reader, admitted))
            self._open.append(writer)
            with contextlib.suppress(asyncio.CancelledError):
                await admitted.wait()
            if not admitted.is_set():
                return
        await super()._serve(reader, writer)

    async def let_in(self):
        """Admit those that wait, once a handshake is among them. A mere probe sends nothing."""

        async def has_handshake():
            return any(reader._buffer for reader, _ in self.waiting)

        await until(has_handshake)
        for _, admitted in self.waiting:
            admitted.set()


@contextlib.asynccontextmanager
async def behind_a_door(member, tls=None, **limits):
    door = Door(member)
    handshakes = PendingHandshakes(**limits)
    async with door.listening() as address:
        try:
            yield door, address, Access(tls=tls, handshakes=handshakes)
        finally:
            await handshakes.close()


async def attempt(address, access):
    """Whether a new client gets an answer within its short limit."""
    async with MemberClient(address, access, timeout=SHORT) as client:
        try:
            await client.status(timeout=30)
        except errors.MemberUnreachable:
            return False
    return True


async def test_a_later_attempt_uses_the_handshake_of_an_earlier_one(member):
    async with behind_a_door(member) as (door, address, access):
        assert not await attempt(address, access)
        await door.let_in()
        await until(lambda: attempt(address, access))
        # It was used once, and closed with its client.
        assert not await attempt(address, access)


async def test_without_the_operator_a_handshake_ends_with_its_attempt(member):
    async with behind_a_door(member) as (door, address, _):
        assert not await attempt(address, Access())
        await door.let_in()
        await until_sockets(address.port, 0)


async def test_a_handshake_that_hangs_does_not_hold_up_a_new_one(member):
    async with behind_a_door(member) as (door, address, access):
        assert not await attempt(address, access)
        door.open = True
        async with MemberClient(address, access) as client:
            assert (await client.status()).header.member_id == member.id


async def test_attempts_at_a_member_that_hangs_leave_one_connection(member):
    async with behind_a_door(member, kept=600) as (door, address, access):
        for _ in range(4):
            assert not await attempt(address, access)
        await door.let_in()
        await until_sockets(address.port, 1)
    await until_sockets(address.port, 0)


@pytest.mark.parametrize("finishes", [False, True])
async def test_a_handshake_that_nobody_uses_is_closed(member, finishes):
    limits = {"limit": 600, "kept": SHORT} if finishes else {"limit": 2 * SHORT}
    async with behind_a_door(member, **limits) as (door, address, access):
        assert not await attempt(address, access)
        if finishes:
            await door.let_in()

        async def is_closed():
            return not access.handshakes._unused

        await until(is_closed, 15)
        if not finishes:
            await door.let_in()
        await until_sockets(address.port, 0)


async def test_a_handshake_serves_no_other_credentials(etcd_cluster_factory, tmp_path):
    tls = ClusterTls(tmp_path / "tls")
    member = etcd_cluster_factory(size=1, tls=tls).members[0]
    async with behind_a_door(member, tls_of(tls)) as (door, plain, access):
        address = replace(plain, secure=True)
        assert not await attempt(address, access)
        await door.let_in()
        (unused,) = access.handshakes._unused.values()
        await unused.channel.channel_ready()
        anonymous = tls_of(tls, certificate=None, key=None)
        assert not await attempt(address, Access(tls=anonymous, handshakes=access.handshakes))
        assert await attempt(address, access)


async def test_a_page_counts_as_readable_after_a_timeout_but_not_after_a_refusal(member):
    access = Access()
    member_id = member.id
    async with await ClusterClient.connect(Target(seeds=(at(member),), access=access)) as cluster:
        assert await cluster.metrics(member_id)
    await freeze(member)
    # As a run does, this asks over another connection than the one that has read the page.
    finder = MetricsFinder(access, None)
    assert await finder.read(member_id, [at(member)], SHORT) is None
    assert member_id in access.memory.metrics_endpoints
    member.kill()
    assert await finder.read(member_id, [at(member)], 5) is None
    assert member_id not in access.memory.metrics_endpoints


async def test_a_page_does_not_count_as_readable_at_another_port(member):
    access = Access()
    member_id = member.id
    assert await MetricsFinder(access, None).read(member_id, [at(member)], 5)
    async with Door(member).listening() as silent:
        assert await MetricsFinder(access, silent.port).read(member_id, [at(member)], SHORT) is None
    assert member_id not in access.memory.metrics_endpoints
