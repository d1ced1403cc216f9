"""A balancer in front of real members, and a distant link to an API server."""

import asyncio
import contextlib
import math
import re
import threading
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import Future
from pathlib import Path

from etcdmaint.etcd.endpoint import Endpoint
from tests.controlplane.member import Member
from tests.etcd.dialling import at


class Relay:
    """A balancer: each connection goes to the next of its members, or of other addresses.

    `round_trip` is in seconds. All connections share the `rate`, in bytes a second for each direction.
    `received` counts the bytes that have come back.
    """

    def __init__(
        self,
        members: list[Member] | list[Endpoint],
        round_trip: float = 0.0,
        rate: float = math.inf,
    ) -> None:
        self.members = members
        self.round_trip, self.rate, self.received = round_trip, rate, 0
        self._free_at = [0.0, 0.0]
        self._turn = 0
        self._open: list[asyncio.StreamWriter] = []

    @contextlib.asynccontextmanager
    async def listening(self, host: str = "127.0.0.1") -> AsyncIterator[Endpoint]:
        """Its address, for as long as it is there."""
        server = await asyncio.start_server(self._serve, host, 0)
        try:
            yield Endpoint(host, server.sockets[0].getsockname()[1])
        finally:
            server.close()
            self.drop()

    def drop(self) -> None:
        """Break every connection."""
        for writer in self._open:
            writer.transport.abort()
        self._open.clear()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        member = self.members[self._turn % len(self.members)]
        self._turn += 1
        to = member if isinstance(member, Endpoint) else Endpoint("127.0.0.1", at(member).port)
        back, forth = await asyncio.open_connection(to.host, to.port)
        self._open += [writer, forth]
        async with asyncio.TaskGroup() as group:
            for direction, (source, sink) in enumerate(((reader, forth), (back, writer))):
                on_the_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(1024)
                group.create_task(self._send(source, on_the_way, direction))
                group.create_task(self._deliver(on_the_way, sink))

    async def _send(
        self, reader: asyncio.StreamReader, on_the_way: asyncio.Queue, direction: int
    ) -> None:
        now, data = asyncio.get_running_loop().time, True
        while data:
            data = b""
            with contextlib.suppress(ConnectionError):
                data = await reader.read(65536)
            self.received += direction * len(data)
            self._free_at[direction] = max(self._free_at[direction], now()) + len(data) / self.rate
            await on_the_way.put((self._free_at[direction] + self.round_trip / 2, data))

    async def _deliver(self, on_the_way: asyncio.Queue, writer: asyncio.StreamWriter) -> None:
        now, data = asyncio.get_running_loop().time, True
        while data:
            due, data = await on_the_way.get()
            await asyncio.sleep(due - now())
            if not writer.is_closing():
                writer.write(data)
                with contextlib.suppress(ConnectionError):
                    await writer.drain()
        writer.transport.abort()


@contextlib.contextmanager
def from_afar(
    kubeconfig: Path, copy: Path, round_trip: float = 0.2, rate: float = 20e6 / 8
) -> Iterator[Relay]:
    """Write a copy of a kubeconfig that leads to its API server through a relay, which has its own thread."""
    text, started = kubeconfig.read_text(), Future()
    ((host, port),) = set(re.findall(r"://([\d.]+):(\d+)", text))
    relay = Relay([Endpoint(host, int(port))], round_trip, rate)

    async def serve() -> None:
        async with relay.listening(host) as address:
            ended = asyncio.Event()
            started.set_result((address, asyncio.get_running_loop(), ended))
            await ended.wait()

    thread = threading.Thread(target=lambda: asyncio.run(serve()), daemon=True)
    thread.start()
    address, loop, ended = started.result(30)
    try:
        copy.write_text(text.replace(f"://{host}:{port}", f"://{host}:{address.port}"))
        yield relay
    finally:
        loop.call_soon_threadsafe(ended.set)
        thread.join()
