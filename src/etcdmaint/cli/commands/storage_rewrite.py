"""`etcdmaint storage rewrite`: writes stored values again, compressed or uncompressed."""

from __future__ import annotations

from functools import partial

import click

from etcdmaint.cli import console
from etcdmaint.cli.compression.rewriting import BARE, FRAMED, Rewritten, rewrite_all
from etcdmaint.cli.compression.rewriting import HISTORY_SECONDS as HISTORY_SECONDS
from etcdmaint.cli.compression.rewriting import gateway_policy as gateway_policy
from etcdmaint.cli.compression.rewriting import with_history as with_history
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import output_option
from etcdmaint.cli.signals import run
from etcdmaint.cli.source.connection import ConnectionOptions, with_connection
from etcdmaint.cli.source.scanning import Scope, with_scope
from etcdmaint.errors import InvalidInput


@click.command("rewrite")
@partial(with_connection, changes=True)
@with_scope
@click.option(
    "--to",
    "form",
    type=click.Choice([BARE, FRAMED]),
    required=True,
    help="bare: uncompressed. framed: compressed, as the policy for gateways selects them.",
)
@click.option("--yes", is_flag=True, help="Answer yes to every question.")
@output_option()
def rewrite(connection: ConnectionOptions, scope: Scope, form: str, yes: bool, style: str) -> int:
    """Write stored values again, compressed or uncompressed.

    A value is written only if it has not changed since it was read, so API servers can go on. Each write costs
    etcd an old revision until the next compaction, and watchers an event. While etcd uses more than 70 % of its
    quota, the command waits for a compaction. Every member must answer. It can
    be interrupted at any time, and run again.

    --to bare needs --encryption-config for encrypted values, which keep their provider and key. It exits with 1
    if it could not read or decrypt a value. API servers that still compress write compressed values again.

    --to bare also takes these resources out of the gateways' policy in etcd. A running operator
    puts them back: where there is one, use `etcdmaint gateway disable`.
    """
    if connection.pods and form == FRAMED:
        raise InvalidInput(
            "--statefulset",
            "cannot be given with --to framed, because the clients of this etcd may not read compressed values",
        )
    what = "all values" if not scope.resources else "the values of --resource"
    how = {BARE: "Write {} back uncompressed?", FRAMED: "Compress {}?"}[form]
    if not yes:
        console.print_note(
            "each value that is written costs etcd an old revision, and watchers an event"
        )
        if form == BARE:
            console.print_note("gateways also stop compressing these values")
    if not yes and not console.confirm(how.format(what)):
        return ExitCode.DONE
    result = run(_rewrite(connection, scope, form))
    console.show(result, style)
    return ExitCode.DONE if result.complete and not result.damaged else ExitCode.FAILED


async def _rewrite(connection: ConnectionOptions, scope: Scope, form: str) -> Rewritten:
    if form == BARE:
        from etcdmaint.storage.gateway_keys import stop_compressing
        from etcdmaint.storage.scan import covers

        def chosen(prefix: bytes) -> bool:
            spans = scope.below_prefix.spans
            return covers(spans, prefix) or any(start.startswith(prefix) for start, _ in spans)

        async with await connection.open() as cluster:
            await stop_compressing(cluster, scope.keyspace.root.decode(), chosen)
    return await rewrite_all(connection, scope, form, encrypted=True)
