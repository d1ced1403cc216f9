"""The deprecated commands `etcdmaint compact once`, `watch` and `status`."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import click

from etcdmaint.cli import console
from etcdmaint.cli.commands.compact import compact
from etcdmaint.cli.options import output_option
from etcdmaint.cli.signals import run
from etcdmaint.cli.source.connection import ConnectionOptions, with_connection
from etcdmaint.compaction.election import read_key
from etcdmaint.compaction.manual import History, read_history
from etcdmaint.etcd.cluster import ask_any
from etcdmaint.host.known_places import DEFAULT_ENDPOINT
from etcdmaint.quantities import format_duration, format_size

_OPTIONS = [each for each in compact.params if each.name != "watch"]


@click.command(params=_OPTIONS)
def once(**values: Any) -> Any:
    """Wait for an interval, then compact the history from before it."""
    return _compact(**values, watch=False)


@click.command(params=_OPTIONS)
def watch(**values: Any) -> Any:
    """Show when other clients compact, until Ctrl-C."""
    return _compact(**values, watch=True)


def _compact(**values: Any) -> Any:
    """Run `compact`, which unlike the old commands has no default endpoint."""
    if not any(values[name] for name in ("endpoints", "profile", "connection")):
        values["endpoints"] = (DEFAULT_ENDPOINT,)
    assert compact.callback is not None
    return compact.callback(**values)


@click.command()
@with_connection
@output_option(console.TABLE, console.JSON, console.YAML)
def status(connection: ConnectionOptions, style: str) -> None:
    """Show the key compact_rev_key, and how much history etcd keeps."""
    document = run(_read(connection))
    if style != console.TABLE:
        console.print_document(console.document_of(document), style)
        return
    version = document["key"]["version"]
    revision = document["key"]["revision"]
    compacted_at = document["compactedAt"]
    key = f"version {version}, says {'no revision' if revision is None else revision}"
    age = compacted_at and format_duration(
        max(0, round((datetime.now(UTC) - compacted_at).total_seconds()))
    )
    size = format_size(document["historyBytesEstimate"])
    in_use = format_size(document["dbSizeInUse"])
    for name, text in (
        ("compact_rev_key", key if version else "not there"),
        ("really compacted to", document["compactRevision"] or "nothing yet"),
        ("last compaction", f"{age} ago" if compacted_at else "not known"),
        ("last written by", document["lastWrittenBy"]),
        ("newest revision", document["revision"]),
        ("history", f"{document['historyRevisions']} revisions, about {size} of {in_use} in use"),
    ):
        console.print_line(f"{name}: {text}")


async def _read(connection: ConnectionOptions) -> dict[str, Any]:
    """Read compact_rev_key and the size of the history, and return the document of `compact status`."""
    timeout = connection.command_timeout
    async with await connection.open() as cluster:
        member, (key, _) = await ask_any(cluster, lambda voter: read_key(voter, timeout=timeout))
        history = await read_history(member, timeout=timeout)
        live = await member.range(b"\0", b"\0", count_only=True, timeout=timeout)
        in_use = (await member.status(timeout=timeout)).db_size_in_use
        metrics = await cluster.metrics(live.header.member_id, timeout=timeout)
    compacted_at = metrics.last_compaction if metrics else None
    return {
        "key": {
            "version": history.key_version,
            "revision": history.key_revision,
            "writtenAtRevision": key.mod_revision if key else None,
        },
        "compactRevision": history.compacted_revision,
        "compactedAt": datetime.fromtimestamp(compacted_at, UTC) if compacted_at else None,
        "lastWrittenBy": _writer(history),
        "revision": history.revision,
        "liveKeys": live.count,
        "historyRevisions": history.kept,
        # Assumes that all revisions have the same size: 300 old ones next to 100 live keys take three quarters.
        "historyBytesEstimate": in_use * history.kept // max(1, history.kept + live.count),
        "dbSizeInUse": in_use,
    }


def _writer(history: History) -> str:
    """Describe the last writer of the key; etcd does not record who it was."""
    if not history.key_version:
        return "nobody yet: there is no key"
    if history.key_revision is None:
        return "a client that is not a compactor: the key holds no revision"
    if history.compacted_revision > history.key_revision:
        return "a compactor, but etcd was compacted further without the election"
    if history.compacted_revision < history.key_revision:
        return "a compactor that has not completed its compaction"
    return "a compactor that completed its compaction"
