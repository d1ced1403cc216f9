"""`etcdmaint gateway disable`: stops compressing a resource, and writes its values back uncompressed.

It can be interrupted at any time, and run again.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.compacting import compact_until_now
from etcdmaint.cli.compression_object import RESOURCE
from etcdmaint.cli.connection import ConnectionOptions, with_connection
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.gateway_object import GatewayObject
from etcdmaint.cli.rewriting import (
    BARE,
    gateway_policy,
    rewrite_all,
    scope_of,
    with_history,
)
from etcdmaint.cli.scanning import ClusterReading, Scope, reading_cluster, watched
from etcdmaint.cli.signals import run
from etcdmaint.compression.resources import named
from etcdmaint.quantities import format_bytes, format_duration

if TYPE_CHECKING:
    from collections.abc import Iterable

    from etcdmaint.etcd.types import KeyValue


@click.command("disable")
@click.argument("resource", type=RESOURCE)
@partial(with_connection, kubernetes=True)
@with_history
@click.option("--yes", is_flag=True, help="Answer yes to every question.")
def disable(
    connection: ConnectionOptions, resource: tuple[str, str], history: float, yes: bool
) -> int:
    """Stop compressing a resource, and write its compressed values back as they were.

    Checks that etcd has room for them, has gateways stop compressing, writes every value back, waits until old
    revisions are compacted, and says whether API servers may read etcd directly again. Keep their flags until
    then.
    """
    return run(_disable(connection, resource, history, yes))


async def _disable(
    connection: ConnectionOptions, resource: tuple[str, str], history: float, yes: bool
) -> int:
    from etcdmaint.cli.apiserver import check_etcd
    from etcdmaint.storage.rewrite import ROOM, quota_usage

    name, scope = named(*resource), scope_of(connection, resource)
    async with reading_cluster(connection, scope, serializable=False) as etcd:
        async with connection.kubernetes.api() as api:
            await check_etcd(connection, etcd.cluster, api, scope.keyspace)
        frames, growth = await _count(scope, etcd)
        console.print_line(
            f"{frames} values of {name} are compressed. Uncompressed, they take {format_bytes(growth)} more."
        )
        usage = (await quota_usage(etcd.cluster, connection.target.quota_bytes)).share(growth)
    if growth and usage > ROOM:
        raise click.ClickException(
            f"a member of etcd would then use {usage:.0%} of its quota: first raise --quota-backend-bytes, or "
            "delete objects"
        )
    if not yes and not console.confirm(f"Stop compressing {name}, and write its values back?"):
        return ExitCode.DONE
    async with connection.kubernetes.api() as api:
        switch = GatewayObject(api, connection.object_name)
        if await switch.find() is not None:
            await switch.wait(
                await switch.deselect(name),
                lambda status: status.gateways is None or name not in status.gateways.verified,
            )
    # etcd compares the policy with each write: what it says is what counts, and not the object.
    async with await connection.open() as cluster:
        policy, _ = await gateway_policy(scope, cluster)
    if name in policy.compress:
        raise click.ClickException(
            f"the policy in etcd still compresses {name}, and no StorageCompressionConfiguration was found "
            "that says so: name its EtcdConnection by --connection. If the operator was uninstalled, run "
            "`etcdmaint storage rewrite --to bare`, which also removes the policy"
        )
    result = await rewrite_all(connection, scope, BARE)
    result.tell(wide=False)
    if result.damaged or not result.complete:
        console.print_note(f"compressed values of {name} are left: keep the API servers' flags")
        return ExitCode.FAILED
    # A `continue` token may read old revisions.
    console.print_note(
        "old revisions still have compressed values: waiting until they are compacted, which takes up to "
        f"{format_duration(2 * history)}"
    )
    await compact_until_now(connection, history)
    everything = Scope(scope.keyspace, bytes_per_second=scope.bytes_per_second).below_prefix
    async with reading_cluster(connection, everything, serializable=False) as etcd:
        policy, _ = await gateway_policy(scope, etcd.cluster)
        left = f"gateways compress {', '.join(policy.compress)}" if policy.compress else ""
        if not left and (frames := (await _count(everything, etcd))[0]):
            left = f"{frames} other values are compressed"
    if left:
        console.print_line(
            f"No value of {name} is compressed. Keep the API servers' flags: {left}."
        )
        return ExitCode.DONE
    console.print_line(
        "No value in etcd is compressed. Set --etcd-servers and --etcd-servers-overrides of each API server "
        "back to what they were, and then remove the gateways. Snapshots taken until now hold compressed "
        "values: after you restore one, run `etcdmaint storage rewrite --to bare` before an API server starts."
    )
    return ExitCode.DONE


async def _count(scope: Scope, etcd: ClusterReading) -> tuple[int, int]:
    """How many frames there are, and the bytes more that their plaintexts take."""
    from etcdmaint.compression.frame import FrameError, plaintext_length
    from etcdmaint.storage.scan import ScanProgress

    frames = growth = 0

    def take(entries: Iterable[KeyValue]) -> None:
        nonlocal frames, growth
        for kv in entries:
            if kv.value[:1] == b"\0":
                frames += 1
                with suppress(FrameError):
                    growth += plaintext_length(kv.value) - len(kv.value)

    progress = ScanProgress(scope.spans)
    async with watched(progress):
        await etcd.feed(progress, take)
    return frames, growth
