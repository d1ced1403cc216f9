"""The TLS transport on loopback sockets, against asyncio's own."""

import asyncio
import random
import socket

import pytest

from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.gateway.server import TCP_USER_TIMEOUT, dial, server_tls
from etcdmaint.gateway.tls import TlsTransport, handshake
from tests.controlplane.tls import ClusterTls

DATA = random.Random(1).randbytes(8 << 20)


class Receiver(asyncio.Protocol):
    def __init__(self):
        self.data = bytearray()
        self.lost, self.writable = asyncio.Event(), asyncio.Event()
        self.writable.set()
        self.data_received = self.data.extend
        self.pause_writing, self.resume_writing = self.writable.clear, self.writable.set

    def connection_lost(self, exc):
        self.lost.set()


@pytest.fixture
async def connect(tmp_path):
    tls, peers = ClusterTls(tmp_path), asyncio.Queue()
    folder, context = tls.ca_file.parent, tls.client_context()
    context.set_alpn_protocols(["h2"])
    context.check_hostname = True
    serving = server_tls(folder / "server.crt", folder / "server.key", tls.ca_file)
    server = await asyncio.start_server(
        lambda *peer: peers.put_nowait(peer), "127.0.0.1", 0, ssl=serving
    )
    opened = []

    async def connected(name="127.0.0.1"):
        sock, ours = await dial(Endpoint(*server.sockets[0].getsockname())), Receiver()
        transport = TlsTransport(await handshake(sock, context, name), ours)
        reader, writer = await peers.get()
        opened.append((transport, writer))  # newer Pythons close a writer that nothing holds
        return transport, ours, reader, writer

    yield connected
    for transport, writer in opened:
        transport.abort()
        writer.transport.abort()
    server.close()
    await asyncio.sleep(0)


async def test_what_the_kernel_does_not_take_at_once_arrives_also_after_close(connect):
    transport, ours, reader, _ = await connect()
    transport.write(DATA)
    assert not ours.writable.is_set()
    assert await reader.readexactly(len(DATA)) == DATA
    assert ours.writable.is_set()
    transport.write(DATA)
    transport.write(b"end")
    transport.close()
    assert await reader.read() == DATA + b"end"
    await ours.lost.wait()


async def test_what_arrives_during_a_pause_is_delivered_afterwards(connect):
    transport, ours, reader, writer = await connect()
    transport.pause_reading()
    writer.write(DATA)
    transport.write(b"x")
    await reader.readexactly(1)
    assert not ours.data
    transport.resume_reading()
    writer.close()
    await ours.lost.wait()
    assert ours.data == DATA


async def test_a_peer_that_gives_up_during_a_pause_is_noticed(connect):
    transport, ours, _, writer = await connect()
    transport.pause_reading()
    writer.write(b"preface")
    writer.transport.abort()
    await ours.lost.wait()
    assert transport.get_extra_info("socket").fileno() == -1


async def test_a_member_with_another_name_is_refused(connect):
    with pytest.raises(OSError, match="mismatch"):
        await connect("other.example")


async def test_the_kernel_gives_up_a_silent_member_after_ten_seconds(connect):
    """The keepalive timeout of kube-apiserver's client."""
    sock = (await connect())[0].get_extra_info("socket")
    assert sock.getsockopt(socket.IPPROTO_TCP, TCP_USER_TIMEOUT) == 10_000
