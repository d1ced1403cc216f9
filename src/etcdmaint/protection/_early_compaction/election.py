"""Compacts ahead of time, as one more round of the compact_rev_key election.

API servers learn from that key what is gone, and its compare-and-swap lets several copies run.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Collection

from etcdmaint.clock import Clock
from etcdmaint.compaction.election import (
    ALWAYS_COMPACTED,
    KEY,
    Result,
    State,
    advertised,
    read_key,
    run_round,
)
from etcdmaint.defrag._root import is_root
from etcdmaint.errors import (
    AuthenticationRequired,
    EtcdError,
    EtcdmaintError,
    PermissionDenied,
    RevisionCompacted,
)
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import Compare, DeleteOp
from etcdmaint.health.consistency import RECOUNT_AFTER, MembersDiffer, require_same_data
from etcdmaint.moved import moved_names, with_moved_methods

__getattr__ = moved_names(__name__)

COMPARISON = 1.0
"""Seconds. A member that is being defragmented is silent, and must not delay the round."""
# Seconds.
RETRY = 10.0
_RIGHTS_INTERVAL = 600.0


@with_moved_methods
class EarlyCompactor:
    """Compacts one cluster, and keeps checks that load it from being repeated at every sample."""

    def __init__(self, clock: Clock, timeout: float) -> None:
        self._clock = clock
        self._timeout = timeout
        self._compared_at = self._retry_at = self._rights_at = -math.inf
        self._refusal: EtcdmaintError | None = None
        self._is_root = True

    async def check_rights(self, member: MemberClient) -> None:
        """Raise PermissionDenied unless this user may compact, and write the key. It changes nothing."""
        if self._clock.monotonic() < self._rights_at:
            return
        try:
            never = Compare.mod_revision(KEY, -1)
            await member.txn([never], [DeleteOp(KEY)], timeout=self._timeout)
            # A probe makes writes wait for any long read, and root needs none. Older releases let others
            # compact too. They count each refused question as a fault of their own, so it is asked once.
            self._is_root = self._is_root and await is_root(member, self._timeout)
            if not self._is_root:
                with contextlib.suppress(RevisionCompacted):
                    await member.compact(ALWAYS_COMPACTED, timeout=self._timeout)
            self._rights_at = self._clock.monotonic() + _RIGHTS_INTERVAL
        except (PermissionDenied, AuthenticationRequired):
            raise
        except EtcdError:
            self._rights_at = self._clock.monotonic() + RETRY

    async def hold_round(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        revision: int,
        silent: Collection[int],
        key_version: int,
    ) -> bool:
        """Start a compaction to this revision; False if compact_rev_key no longer has this version.

        Raises EtcdError and MembersDiffer. A refusal is raised again for ten seconds, without asking etcd.
        """
        now = self._clock.monotonic()
        if self._refusal is not None and now < self._retry_at:
            raise self._refusal.with_traceback(None)
        thorough = now - self._compared_at > RECOUNT_AFTER
        try:
            await require_same_data(cluster, timeout=COMPARISON, skip=silent, thorough=thorough)
            won = await run_early_round(member, revision, key_version, thorough, self._timeout)
        except (MembersDiffer, PermissionDenied) as error:
            self._refusal, self._retry_at = error, self._clock.monotonic() + RETRY
            raise
        if won and thorough:
            self._compared_at = now
        return won


async def run_early_round(
    member: MemberClient, revision: int, key_version: int, check_right: bool, timeout: float
) -> bool:
    """Return whether the round was won. A winner without the right to compact keeps the others from it."""
    key, head = await read_key(member, timeout=timeout)
    if revision > head or key_version != (key.version if key else 0):
        return False
    if (advertised(key, head) or 0) >= revision:
        # The key must not go back. The winner that wrote it may have died before it compacted.
        with contextlib.suppress(RevisionCompacted):
            await member.compact(revision, timeout=timeout)
            return True
        return False
    if check_right:
        with contextlib.suppress(RevisionCompacted):
            await member.compact(ALWAYS_COMPACTED, timeout=timeout)
    held = await run_round(member, State(key_version, revision), timeout=timeout)
    if held.error is not None:
        raise held.error
    return held.result in (Result.WON, Result.RAW)
