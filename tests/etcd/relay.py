"""A balancer in front of real members."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator

from etcdmaint.etcd.endpoint import Endpoint
from tests.controlplane.member import Member
from tests.etcd.dialling import at


class Relay:
    """A balancer: each connection goes to the next of its members."""

    def __init__(self, members: list[Member]) -> None:
        self.members = members
        self._turn = 0
        self._open: list[asyncio.StreamWriter] = []

    @contextlib.asynccontextmanager
    async def listening(self) -> AsyncIterator[Endpoint]:
        """Its address, for as long as it is there."""
        server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        try:
            yield Endpoint("127.0.0.1", server.sockets[0].getsockname()[1])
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
        back, forth = await asyncio.open_connection("127.0.0.1", at(member).port)
        self._open += [writer, forth]
        async with asyncio.TaskGroup() as group:
            group.create_task(self._copy(reader, forth))
            group.create_task(self._copy(back, writer))

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)
                await writer.drain()
        writer.transport.abort()
