"""Warns before a command compacts a full etcd, if that could fill a disk. It refuses nothing.

A compaction copies the values next to the revisions that it deletes, so etcd's file can grow.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from etcdmaint.cli.progress import working
from etcdmaint.clock import SystemClock
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.health._member_room import read_members
from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._rescue.copies import why_disk_may_fill
from etcdmaint.protection._rescue.live_data import LiveData
from etcdmaint.target import Target

# Counting adds to the outage. After this long, the warning goes by the bytes in use.
_COUNTING_SECONDS = 10.0
# Without a stated size, only a member on this host matters. One that is down is not waited for.
_LOCAL_SECONDS = 1.0


async def disk_warning(
    cluster: ClusterClient,
    target: Target,
    timeout: float,
    *,
    counting_seconds: float = _COUNTING_SECONDS,
) -> str:
    """Return why a compaction could fill a known volume of a full etcd, or "". Times are in seconds."""
    survey = await read_members(cluster, timeout if target.volume_size else _LOCAL_SECONDS)
    if not survey.is_full:
        return ""

    async def count() -> ValueSizes | None:
        with suppress(EtcdmaintError, TimeoutError), working("measuring what a compaction copies"):
            async with asyncio.timeout(counting_seconds):
                member, _ = await ask_any(cluster, lambda voter: voter.status(timeout=timeout))
                return await LiveData(SystemClock(), timeout).count_values(member)
        return None

    return await why_disk_may_fill(target, survey, count)
