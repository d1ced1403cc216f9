"""Names who wrote most of the latest revisions, in the moment before a compaction drops them."""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress

from etcdmaint.api.protection import IncidentCause
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.manual import read_history
from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis.evidence import of_writes
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.storage.activity import Activity
from etcdmaint.storage.scan import EVERYTHING

_SECONDS = 2.0
_MOST_BYTES = 8 << 20
_FIRST_REVISIONS, _MOST_REVISIONS = 4, 1000
_LEAST_SHARE = 0.001
"""Of the size in use. A whole history that has less explains nothing, as after another client's compaction."""
_LONGEST_NAME = 253


async def latest_writer(member: MemberClient, prefix: str) -> IncidentCause | None:
    """Read the latest revisions for at most two seconds and about 8 MiB; None if that shows nothing.

    The result has no value and no name of an object.
    """
    found, enough = None, 0.0
    with suppress(EtcdmaintError, TimeoutError):
        async with asyncio.timeout(_SECONDS):
            history, number = await read_history(member), _FIRST_REVISIONS
            most = min(_MOST_REVISIONS, history.kept - 1)
            if most < _MOST_REVISIONS:
                enough = min(_MOST_BYTES / 8, _LEAST_SHARE * (await member.status()).db_size_in_use)
            # etcd loads at once all that a watch begins with, so the watches grow step by step.
            while most > 0:
                found = await _read(member, prefix, history.revision, min(number, most))
                if number >= most or 5 * _bytes(found) > _MOST_BYTES:
                    break
                number *= 4
    if found is None or _bytes(found) <= enough:
        return None
    first = of_writes(found, bytes_of_all=0)[0]
    return IncidentCause(
        resource=first.resource[:_LONGEST_NAME],
        namespace=first.namespace[:_LONGEST_NAME] or None,
        writer=_without_names(first.writer, found)[:_LONGEST_NAME] or None,
        percent=first.percent,
    )


def _without_names(writer: str, found: Activity) -> str:
    """Remove what may name a Secret. Owners (Kind/name) and External Secrets put a name after a slash."""
    writer = writer.partition("/")[0]
    keys = (key for each in found.groups.values() for key in each.keys if b"/secrets/" in key)
    names = {key.rpartition(b"/")[2].decode(errors="replace") for key in keys}
    for name in sorted((each for each in names if each and each in writer), key=len, reverse=True):
        writer = re.sub(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", "*", writer)
    return writer


async def _read(member: MemberClient, prefix: str, head: int, number: int) -> Activity:
    found = Activity(SystemClock(), Keyspace(prefix.encode()), lambda _group, _resource: None)
    async with member.watch(
        *EVERYTHING, start_revision=head - number + 1, fragment=True
    ) as batches:
        async for batch in batches:
            found.add(event.kv for event in batch.events if event.kv.version)
            if _bytes(found) >= _MOST_BYTES or any(e.kv.mod_revision >= head for e in batch.events):
                break
    return found


def _bytes(found: Activity) -> float:
    return sum(each.bytes for each in found.groups.values())
