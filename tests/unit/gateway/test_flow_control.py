"""Windows, budgets and turns, whatever the order in which two peers send and take."""

import asyncio
import random

import h2.events
import h2.exceptions
import h2.settings
import pytest

from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.gateway import buffering, relay
from tests.unit.gateway.fakes import Transport
from tests.unit.gateway.wire import ANSWERED, Peer, Wire, message

KEY = b"/registry/pods/default/a"
SIZES = (10, 1_000, 30_000, 60_000, 70_000, 150_000, 500_000)


def event(size: int) -> bytes:
    """A message of a watch."""
    change = pb.Event(kv=pb.KeyValue(key=KEY, value=bytes(size)))
    return message(pb.WatchResponse(events=[change]).SerializeToString())


def write(size: int) -> bytes:
    """A Txn."""
    put = pb.PutRequest(key=KEY, value=bytes(size))
    return message(pb.TxnRequest(success=[pb.RequestOp(request_put=put)]).SerializeToString())


class Sending:
    """What one peer still has to send, by stream, as far as the windows let it."""

    def __init__(self, peer: Peer, *, end: bool) -> None:
        self.peer = peer
        self.left: dict[int, bytearray] = {}
        self._end = end

    def go_on(self, choose: random.Random) -> None:
        """Send some of it, in frames of any size."""
        for stream, data in list(self.left.items()):
            while room := min(16_384, self.peer.h2.local_flow_control_window(stream), len(data)):
                room = choose.randint(1, room) if choose.random() < 0.3 else room
                # As grpc-go does, the last frame of a request ends it.
                last = self._end and room == len(data)
                self.peer.h2.send_data(stream, bytes(data[:room]), end_stream=last)
                del data[:room]
            if not data:
                del self.left[stream]


def answer(wire: Wire) -> None:
    """Have the member answer every request that is complete."""
    for ended in wire.member.has(h2.events.StreamEnded):
        wire.member.events.remove(ended)
        try:
            trailers = [*ANSWERED, (b"grpc-status", b"0")]
            wire.member.h2.send_headers(ended.stream_id, trailers, end_stream=True)
        except h2.exceptions.StreamClosedError:
            continue  # the client has given it up


@pytest.mark.parametrize("seed", range(12))
async def test_everything_arrives_and_nothing_stays_held(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Watches and writes of all sizes, a client that takes little and gives up some calls."""
    monkeypatch.setattr(buffering, "MAX_RESERVED_BYTES", 400_000)
    choose = random.Random(seed)
    wire = await Wire().start()
    wire.client.auto_window = False
    wire.client.h2.increment_flow_control_window(1 << 30)
    watches: dict[int, int] = {}
    for number in range(6):
        watches[await wire.ask("Watch/Watch", b"", end=False)] = 2 * number + 1
        wire.member.h2.send_headers(2 * number + 1, ANSWERED)
    expected = {stream: bytearray() for stream in watches}
    events, writes = Sending(wire.member, end=False), Sending(wire.client, end=True)
    for _ in range(200):
        stream = choose.choice(list(watches))
        what = choose.random()
        if what < 0.3:
            data = event(choose.choice(SIZES))
            events.left.setdefault(watches[stream], bytearray()).extend(data)
            expected[stream] += data
        elif what < 0.5:
            size = choose.choice((1, 1_000, 50_000, 300_000))
            wire.client.h2.increment_flow_control_window(size, stream)
        elif what < 0.55:
            call = await wire.ask("KV/Txn", end=False)
            writes.left[call] = bytearray(write(choose.choice(SIZES)))
        elif what < 0.57 and writes.left:
            call = choose.choice(list(writes.left))
            del writes.left[call]
            wire.client.h2.reset_stream(call, 8)
        events.go_on(choose)
        writes.go_on(choose)
        if choose.random() < 0.6:
            await wire.settle()
        answer(wire)
    for stream in watches:
        wire.client.h2.increment_flow_control_window(1 << 30, stream)
    for _ in range(300):
        await wire.settle()
        answer(wire)
        events.go_on(choose)
        writes.go_on(choose)
        if not events.left and not writes.left:
            break
    await wire.settle()
    answer(wire)
    await wire.settle()
    assert (events.left, writes.left) == ({}, {})
    assert wire.relay.buffered_bytes == 0
    for stream, number in watches.items():
        assert wire.client.data(stream) == expected[stream]
        state = wire.relay.member.streams[number]
        assert state.receive_window + state.ungranted_bytes == 65_535


async def test_every_stream_gets_its_part_of_a_narrow_connection() -> None:
    """etcd's clients begin with 64 KiB for all streams together."""
    wire = await Wire().start()
    wire.client.h2.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 1 << 30})
    await wire.settle()
    wire.client.auto_window = False
    streams = [await wire.ask("Maintenance/Snapshot") for _ in range(12)]
    for number in range(1, 24, 2):
        wire.member.h2.send_headers(number, ANSWERED)
    for _ in range(3):
        for number in range(1, 24, 2):
            wire.member.h2.send_data(number, bytes(16_000))
    await wire.settle()
    for _ in range(16):
        wire.client.h2.increment_flow_control_window(16_384)
        await wire.settle()
    received = [len(wire.client.data(stream)) for stream in streams]
    assert sum(received) == 65_535 + 16 * 16_384
    assert min(received) >= 16_000


async def test_a_client_that_is_gone_takes_the_members_connection_with_it() -> None:
    """Also one that goes while its member is dialled."""
    wire = Wire()
    joined = relay.Relay(wire.values, wire.seen, b"https")
    joined.client.connection_made(Transport())
    joined.client.connection_lost(None)
    late = Transport()
    joined.member.connection_made(late)
    assert late.closed


async def test_a_member_that_closes_after_its_answers_cuts_none_off() -> None:
    """As grpc-go does at the end of its graceful stop."""
    wire = await Wire().start()
    wire.client.auto_window = False
    body = pb.RangeResponse(kvs=[pb.KeyValue(key=KEY, value=bytes(100_000))] * 3)
    stream = await wire.ask("KV/Range", b"\x0a\x01a")
    await wire.answer(1, body.SerializeToString())
    wire.relay.member.connection_lost(None)
    await wire.settle()
    assert not wire.client.transport.closed
    relay_stream = wire.relay.client.streams[stream]
    wire.relay.client.data_received(b"\0\0\x04\x08\0\0\0\0\0\x00\x10\0\0")
    wire.relay.client.data_received(b"\0\0\x04\x08\0" + stream.to_bytes(4, "big") + b"\x00\x10\0\0")
    await wire.settle()
    assert relay_stream.closed
    assert wire.client.transport.closed


def test_no_message_waits_for_ever_while_smaller_ones_overtake() -> None:
    budget, allowed = buffering.BufferBudget(), []
    held = [budget.reserve(1 << 20, lambda _: None, progress=None) for _ in range(4)]
    budget.reserve(3 << 20, allowed.append, progress=None)
    for _ in range(10):
        held.append(budget.reserve(1 << 20, lambda _: None, progress=None))
        budget.release(held.pop(0))
    assert allowed == [3 << 20]


async def test_an_unread_stream_holds_up_no_other_and_takes_no_more(monkeypatch):
    monkeypatch.setattr(buffering, "MAX_RESERVED_BYTES", 100_000)
    monkeypatch.setattr(buffering, "STALLED_SECONDS", 0)
    wire, large = await Wire().start(), event(500_000)
    wire.client.auto_window = False
    wire.client.h2.increment_flow_control_window(1 << 30)
    unread, read = [await wire.ask("Watch/Watch", b"", end=False) for _ in range(2)]
    wire.client.h2.increment_flow_control_window(1 << 30, read)
    for stream in (1, 3):
        wire.member.h2.send_headers(stream, ANSWERED)
        await wire.upload(wire.member, stream, large)
    assert wire.client.data(read) == large
    assert wire.member.h2.local_flow_control_window(1) == 0
    assert wire.relay.buffered_bytes == len(large) - 65_535
    wire.client.h2.reset_stream(unread, 8)
    await wire.settle()
    assert wire.relay.buffered_bytes == 0


async def test_the_bandwidth_ping_of_grpc_go_is_answered_after_a_keepalive():
    wire, pings = await Wire().start(), [bytes((2, 4, 16, 16, 9, 14, 7, 7)), bytes(8)]
    for ping in pings:
        wire.client.h2.ping(ping)
    async with asyncio.timeout(10):
        while len(answers := wire.client.has(h2.events.PingAckReceived)) < 2:
            await wire.settle()
    assert [each.ping_data for each in answers] == pings[::-1]


async def test_a_large_answer_keeps_others_waiting_for_as_long_as_it_moves(monkeypatch):
    """Otherwise slow lists would add one whole answer to the memory each second."""
    monkeypatch.setattr(buffering, "MAX_RESERVED_BYTES", 100_000)
    loop = asyncio.get_running_loop()
    now = loop.time()
    monkeypatch.setattr(loop, "time", lambda: now)
    wire, large = await Wire().start(), event(500_000)

    async def second_may_come():
        nonlocal now
        await wire.settle()
        now += 1.1 * buffering.STALLED_SECONDS
        await asyncio.sleep(0)
        await wire.settle()
        return wire.member.h2.local_flow_control_window(3) > 65_535

    wire.client.auto_window = False
    wire.client.h2.increment_flow_control_window(1 << 30)
    for stream in (1, 3):
        await wire.ask("Watch/Watch", b"", end=False)
        wire.member.h2.send_headers(stream, ANSWERED)
        await wire.upload(wire.member, stream, large[:10])
    for part in (large[10:200_000], large[200_000:]):
        await wire.upload(wire.member, 1, part)
        assert not await second_may_come()
    wire.client.h2.increment_flow_control_window(100_000, 1)
    assert not await second_may_come()
    # kube-apiserver asks for progress also on a watch that it does not read.
    await wire.upload(wire.client, 1, message(b""))
    assert await second_may_come()
