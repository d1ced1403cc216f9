"""Sends an early compaction, as an extra round of the election that API servers use.

Compactors compete by a compare-and-swap on the key compact_rev_key, and the winner of a *round* compacts. So
several replicas can run at once, and the API servers learn from the key which history is gone.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Collection

from etcdmaint.clock import Clock
from etcdmaint.compaction.election import (
    ALWAYS_COMPACTED,
    COMPACT_REV_KEY,
    ElectionState,
    RoundResult,
    announced_revision,
    read_key,
    run_round,
)
from etcdmaint.defrag.root_role import is_root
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
from etcdmaint.health.consistency import RECOUNT_AFTER_SECONDS, MembersDiffer, require_same_data

COMPARISON_TIMEOUT_SECONDS = 1.0
"""Seconds to compare the members' data. One that is being defragmented must not delay the round."""
# Seconds.
RETRY_SECONDS = 10.0
_RIGHTS_INTERVAL = 600.0


class EarlyCompactor:
    """Compacts one cluster early, and limits how often the costly checks before that are repeated."""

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
            never = Compare.mod_revision(COMPACT_REV_KEY, -1)
            await member.txn([never], [DeleteOp(COMPACT_REV_KEY)], timeout=self._timeout)
            # A test compaction makes writes wait for any long read, and root needs no test. Older etcd
            # releases let other users compact too. They count each refused `is_root` as a fault of their
            # own, so it is not asked again after a refusal.
            self._is_root = self._is_root and await is_root(member, self._timeout)
            if not self._is_root:
                with contextlib.suppress(RevisionCompacted):
                    await member.compact(ALWAYS_COMPACTED, timeout=self._timeout)
            self._rights_at = self._clock.monotonic() + _RIGHTS_INTERVAL
        except (PermissionDenied, AuthenticationRequired):
            raise
        except EtcdError:
            self._rights_at = self._clock.monotonic() + RETRY_SECONDS

    async def start_compaction(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        revision: int,
        silent: Collection[int],
        key_version: int | None,
    ) -> bool:
        """Start a compaction to this revision. Return False if compact_rev_key has another version now.

        Without a `key_version`, it leaves that key alone, and so costs the regular compactor no round.

        It first compares the data of all members except the `silent` ones, which do not answer. Raises
        EtcdError and MembersDiffer. A refusal is raised again for ten seconds, without asking etcd.
        """
        now = self._clock.monotonic()
        if self._refusal is not None and now < self._retry_at:
            raise self._refusal.with_traceback(None)
        # A thorough comparison counts each member's keys, which delays writes. So it is not made every time.
        thorough = now - self._compared_at > RECOUNT_AFTER_SECONDS
        try:
            await require_same_data(
                cluster, timeout=COMPARISON_TIMEOUT_SECONDS, skip=silent, thorough=thorough
            )
            won = await run_early_round(member, revision, key_version, thorough, self._timeout)
        except (MembersDiffer, PermissionDenied) as error:
            self._refusal = error
            self._retry_at = self._clock.monotonic() + RETRY_SECONDS
            raise
        if won and thorough:
            self._compared_at = now
        return won


async def run_early_round(
    member: MemberClient, revision: int, key_version: int | None, check_right: bool, timeout: float
) -> bool:
    """Run one round of the election, compact if it is won, and return whether it was.

    `check_right` first tests the right to compact: a winner without it would only block the others.
    """
    key, head = await read_key(member, timeout=timeout)
    if revision > head or key_version not in (None, key.version if key else 0):
        return False
    # `announced_revision` is the revision to which the last winner has announced its compaction.
    if key_version is None or (announced_revision(key, head) or 0) >= revision:
        # The key must not go back. The winner that wrote it may have died before it compacted.
        with contextlib.suppress(RevisionCompacted):
            await member.compact(revision, timeout=timeout)
            return True
        return False
    if check_right:
        with contextlib.suppress(RevisionCompacted):
            await member.compact(ALWAYS_COMPACTED, timeout=timeout)
    outcome = await run_round(member, ElectionState(key_version, revision), timeout=timeout)
    if outcome.error is not None:
        raise outcome.error
    return outcome.result in (RoundResult.WON, RoundResult.RAW)
