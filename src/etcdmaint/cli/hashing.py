"""Compares the members' checksums for a command."""

from __future__ import annotations

import uuid

from etcdmaint.cli.connection import ConnectionOptions
from etcdmaint.cli.terminal import TerminalRun
from etcdmaint.defrag.hashes import compare_hashes
from etcdmaint.defrag.rule import Rule
from etcdmaint.defrag.run import RunRequest
from etcdmaint.health.consistency import Comparison


async def compare_hashes_at(
    connection: ConnectionOptions, max_turn: float | None = None
) -> Comparison:
    """Compare as `defrag.hashes` does. `max_turn` is how many seconds one member may take."""
    request = RunRequest(
        name="a comparison of checksums", uid=str(uuid.uuid4()), rule=Rule(), max_turn=max_turn
    )
    deps = TerminalRun(connection, {}, quiet=True).dependencies(request)
    return await compare_hashes(deps, connect=connection.connect)
