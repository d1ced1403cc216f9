"""Has the operator defragment the members for a command of compression."""

from __future__ import annotations

import click

from etcdmaint.cli.compression._gateway_api import REQUEST_TIMEOUT
from etcdmaint.cli.compression.object import CompressionObject
from etcdmaint.cli.source.connection import ConnectionOptions


async def defragment_members(connection: ConnectionOptions) -> str:
    """Return the name and the phase of the EtcdDefrag. Raises ClickException if it has failed."""
    from etcdmaint.api.vocabulary import Phase

    async with connection.kubernetes.api(REQUEST_TIMEOUT) as api:
        ended = await CompressionObject(api, connection.object_name).defragment()
    if not ended.endswith(Phase.COMPLETE):
        raise click.ClickException(f"{ended}; see `kubectl describe edf -A`, and run this again")
    return ended
