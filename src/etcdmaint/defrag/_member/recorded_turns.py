"""Reads the history of defragmentations for advice, with a short timeout, since advice must not wait."""

from __future__ import annotations

from datetime import datetime
from functools import partial

from etcdmaint.defrag._duration.turn_limit import Turn, still_valid
from etcdmaint.defrag._member.turns import read_turns
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import ClusterClient, ask_any

_TIMEOUT_SECONDS = 2.0


async def read_turns_for_advice(cluster: ClusterClient, now: datetime) -> tuple[Turn, ...]:
    """Return the recent defragmentations of this etcd, or none if no voter gives them at once.

    Without records, a prediction uses the assumed rate of the disk.
    """
    try:
        _, turns = await ask_any(cluster, partial(read_turns, timeout=_TIMEOUT_SECONDS))
    except EtcdError:
        return ()
    return still_valid(turns, now)
