"""How a gateway passes on calls that are cut off or have several messages. Both peers are in memory."""

import h2.events
import pytest

from etcdmaint.etcd.proto import etcd_pb2 as pb
from tests.unit.gateway.messages import KEY, PUT, policy, ranged, txn
from tests.unit.gateway.wire import ANSWERED, OK, Wire, message

FIRST, SECOND = (
    message(txn(request_range=pb.RangeRequest(key=key)).SerializeToString()) for key in (b"a", b"b")
)
CUT_OFF = message(PUT.SerializeToString())[:-1]
REQUESTS = {
    "no message": b"",
    "cut off in the length": FIRST[:3],
    "cut off in the message": CUT_OFF,
    "two messages": FIRST + SECOND,
    "the second is cut off": FIRST + CUT_OFF,
}


@pytest.fixture
async def wire():
    return await Wire(policy=policy("configmaps")).start()


def received(peer):
    """The bytes of the first call, and whether its stream has ended."""
    return peer.data(1), bool(peer.has(h2.events.StreamEnded, 1))


@pytest.mark.parametrize("data", REQUESTS.values(), ids=REQUESTS)
async def test_etcd_gets_every_byte_of_a_request_and_then_its_end(wire, data):
    stream = await wire.ask("KV/Txn", end=False)
    await wire.upload(wire.client, stream, data, end=True)
    assert received(wire.member) == (data, True)


async def test_a_request_stays_open_and_half_a_message_waits_for_its_rest(wire):
    stream = await wire.ask("KV/Txn", end=False)
    for part, passed in (FIRST, FIRST), (SECOND[:7], FIRST), (SECOND[7:], FIRST + SECOND):
        await wire.upload(wire.client, stream, part)
        assert received(wire.member) == (passed, False)


async def test_a_request_may_end_with_its_headers(wire):
    path = b"/etcdserverpb.KV/Txn"
    headers = {b":method": b"POST", b":scheme": b"http", b":path": path, b":authority": b"etcd"}
    wire.client.h2.send_headers(1, list(headers.items()), end_stream=True)
    await wire.settle()
    assert received(wire.member) == (b"", True)


async def test_the_trailers_of_a_request_end_it_and_begin_no_second_call(wire):
    stream = await wire.ask("KV/Txn", end=False)
    await wire.upload(wire.client, stream, FIRST)
    wire.client.h2.send_headers(stream, [(b"note", b"done")], end_stream=True)
    await wire.settle()
    assert received(wire.member) == (FIRST, True)
    assert len(wire.member.has(h2.events.RequestReceived)) == 1


async def test_a_later_message_may_not_sort_by_stored_values_either(wire):
    allowed, refused = (
        pb.RangeRequest(key=KEY, sort_target=target).SerializeToString()
        for target in (pb.RangeRequest.KEY, pb.RangeRequest.VALUE)
    )
    stream = await wire.ask("KV/Range", allowed, refused)
    assert refused not in wire.member.data(1)
    assert b"stores other values" in wire.client.headers(stream)[-1][b"grpc-message"]


@pytest.mark.parametrize("has_trailers", [True, False])
async def test_a_client_sees_that_an_answer_is_cut_off(wire, has_trailers):
    await wire.ask("KV/Range", pb.RangeRequest(key=KEY).SerializeToString())
    cut_off = message(ranged(b"bare"))[:-1]
    wire.member.h2.send_headers(1, ANSWERED)
    await wire.upload(wire.member, 1, cut_off, end=not has_trailers)
    if has_trailers:
        wire.member.h2.send_headers(1, OK, end_stream=True)
        await wire.settle()
    assert received(wire.client) == (cut_off, True)
