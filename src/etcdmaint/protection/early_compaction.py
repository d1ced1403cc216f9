"""Compacts ahead of time, as one more round of the compact_rev_key election.

API servers learn from that key what is gone, and its compare-and-swap lets several copies run.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection

from etcdmaint.compaction.election import Result, State, advertised, read_key, run_round
from etcdmaint.errors import RevisionCompacted, RPCTimeout
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.consistency import require_same_data

_COMPARISON = 1.0
"""Seconds. A member that is being defragmented is silent, and must not delay the round."""


async def compact_early(
    cluster: ClusterClient,
    member: MemberClient,
    revision: int,
    *,
    timeout: float,
    silent: Collection[int] = (),
    thorough: bool = True,
) -> bool:
    """Compact to this revision; False if another compactor came first.

    `thorough`: also count the members' keys, and check the right to compact. A client that wins the election
    without that right would keep the others from compacting. Raises EtcdError and MembersDiffer.
    """
    await require_same_data(cluster, timeout=_COMPARISON, skip=silent, thorough=thorough)
    key, head = await read_key(member, timeout=timeout)
    if revision > head:
        return False
    if (advertised(key, head) or 0) >= revision:
        # The key must not go back. The winner that wrote it may have died before it compacted.
        with contextlib.suppress(RevisionCompacted):
            await member.compact(revision, physical=True, timeout=timeout)
        return False
    state = State(key.version if key else 0, revision, barred=thorough)
    held = await run_round(member, state, timeout=timeout)
    if held.error is not None:
        raise held.error
    if held.result not in (Result.WON, Result.RAW):
        return False
    # Asked again, the member answers when the pages are free: the next sample then shows the effect.
    with contextlib.suppress(RevisionCompacted, RPCTimeout):
        await member.compact(revision, physical=True, timeout=timeout)
    return True
