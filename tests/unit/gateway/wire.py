"""A relay between two peers that another implementation of HTTP/2 plays, without a network.

h2 is strict: it refuses whatever breaks the protocol, also on a stream that is over.
"""

import asyncio
from collections.abc import Iterable
from typing import Any

import h2.config
import h2.connection
import h2.events
import h2.settings
from hyperframe.frame import Frame

from etcdmaint.compression.gateway_policy import GatewayPolicy
from etcdmaint.gateway.compressor import ValueTransformer
from etcdmaint.gateway.http2.connection import Http2Connection
from etcdmaint.gateway.relay import Relay
from tests.unit.gateway.fakes import Recorder, Transport

Headers = list[tuple[bytes, bytes]]

ANSWERED: Headers = [(b":status", b"200"), (b"content-type", b"application/grpc")]
OK: Headers = [(b"grpc-status", b"0"), (b"grpc-message", b"")]


def message(body: bytes) -> bytes:
    """A gRPC message."""
    return b"\0" + len(body).to_bytes(4, "big") + body


class Peer:
    """One side, as h2 has it. `cut` is how many bytes arrive at a time."""

    def __init__(self, connection: Http2Connection, *, client: bool, cut: int = 1 << 20) -> None:
        config = h2.config.H2Configuration(client_side=client, header_encoding=None)
        self.h2 = h2.connection.H2Connection(config)
        self.connection = connection
        self.transport = Transport()
        self.cut = cut
        self.events: list[Any] = []
        self.late: list[Frame] = []
        self.auto_window = True
        connection.connection_made(self.transport)
        self.h2.initiate_connection()

    def deliver(self) -> bool:
        """Exchange what both have written; whether there was anything."""
        out = self.h2.data_to_send()
        for at in range(0, len(out), self.cut):
            if not self.connection.closed:
                self.connection.data_received(out[at : at + self.cut])
        data, self.transport.written = bytes(self.transport.written), bytearray()
        at = 0
        while at < len(data):
            frame, length = Frame.parse_frame_header(memoryview(data)[at : at + 9])
            part, at = data[at : at + 9 + length], at + 9 + length
            if self.h2.state_machine.state is h2.connection.ConnectionState.CLOSED:
                # h2 takes nothing more after a GOAWAY, which real clients do.
                frame.parse_body(memoryview(part)[9:])
                self.late.append(frame)
                continue
            for event in self.h2.receive_data(part):
                self.events.append(event)
                if isinstance(event, h2.events.DataReceived) and self.auto_window:
                    self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        return bool(out or data)

    def of(self, stream: int) -> list[Any]:
        """The events of a stream."""
        return [event for event in self.events if getattr(event, "stream_id", None) == stream]

    def data(self, stream: int) -> bytes:
        """What arrived on a stream."""
        return b"".join(e.data for e in self.of(stream) if isinstance(e, h2.events.DataReceived))

    def headers(self, stream: int) -> list[dict[bytes, bytes]]:
        """Headers and trailers that arrived on a stream."""
        kinds = (h2.events.RequestReceived, h2.events.ResponseReceived, h2.events.TrailersReceived)
        return [dict(event.headers) for event in self.of(stream) if isinstance(event, kinds)]

    def has(self, kind: type[Any], stream: int | None = None) -> list[Any]:
        """The events of one kind."""
        events = self.events if stream is None else self.of(stream)
        return [event for event in events if isinstance(event, kind)]


class Wire:
    """A client, a relay, a member."""

    def __init__(self, *, cut: int = 1 << 20, policy: GatewayPolicy | None = None) -> None:
        self.seen = Recorder()
        self.values = ValueTransformer("/registry", self.seen)
        self.values.apply_policy(policy, 7 if policy else 0)
        self.relay = Relay(self.values, self.seen, b"https")
        self.member = Peer(self.relay.member, client=False, cut=cut)
        self.client = Peer(self.relay.client, client=True, cut=cut)
        self._next = -1

    async def start(self) -> Wire:
        """Let all greet each other."""
        await self.settle()
        self.relay.client.send_settings(self.relay.member.max_concurrent_streams)
        await self.settle()
        return self

    async def settle(self) -> None:
        """Until nobody has anything to say."""
        quiet = 0
        while quiet < 3:
            busy = self.client.deliver() | self.member.deliver()
            # The relay sends nothing while it scans a large answer, but it has a next round due.
            busy |= any(
                side._scheduler._has_yielded for side in (self.relay.client, self.relay.member)
            )
            quiet = 0 if busy else quiet + 1
            await asyncio.sleep(0)

    async def ask(
        self,
        method: str,
        *bodies: bytes,
        end: bool = True,
        more: Iterable[tuple[bytes, bytes]] = (),
    ) -> int:
        """Begin a call; the number of its stream on the client's side."""
        self._next += 2
        headers = [
            (b":method", b"POST"),
            (b":scheme", b"http"),
            (b":path", f"/etcdserverpb.{method}".encode()),
            (b":authority", b"127.0.0.1:2379"),
            (b"content-type", b"application/grpc"),
            (b"te", b"trailers"),
            *more,
        ]
        self.client.h2.send_headers(self._next, headers)
        await self.upload(self.client, self._next, b"".join(map(message, bodies)), end=end)
        return self._next

    async def upload(self, peer: Peer, stream: int, data: bytes, *, end: bool = False) -> None:
        """Send data as the windows allow; the last of it ends the stream, as with grpc-go."""
        await self.settle()
        while data:
            size = min(
                peer.h2.local_flow_control_window(stream),
                peer.h2.max_outbound_frame_size,
                len(data),
            )
            if not size:
                before = len(data)
                await self.settle()
                assert peer.h2.local_flow_control_window(stream), (
                    f"stuck with {before} bytes to send"
                )
                continue
            part, data = data[:size], data[size:]
            peer.h2.send_data(stream, part, end_stream=end and not data)
            end = end and bool(data)
        if end:
            peer.h2.end_stream(stream)
        await self.settle()

    async def answer(self, stream: int, *bodies: bytes, trailers: Headers = OK) -> None:
        """Answer a call as etcd does."""
        self.member.h2.send_headers(stream, ANSWERED)
        await self.upload(self.member, stream, b"".join(map(message, bodies)))
        if not self.member.has(h2.events.StreamReset, stream):
            self.member.h2.send_headers(stream, trailers, end_stream=True)
            await self.settle()
