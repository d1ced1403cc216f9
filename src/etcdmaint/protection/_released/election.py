"""How an earlier release started an early compaction, also without the election.

An *early compaction* is one that quota protection starts ahead of the regular one, because the quota is near.
Compactors *elect* one of them by a compare-and-swap on the *key* compact_rev_key. That write *announces* the
compaction to the API servers.

etcdmaint itself no longer calls this module. It stays for programs that use the released names, whose callers
choose whether to `announce`.
"""

from __future__ import annotations

from collections.abc import Collection

from etcdmaint.compaction.election import read_key
from etcdmaint.errors import PermissionDenied, RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.consistency import RECOUNT_AFTER, MembersDiffer, require_same_data
from etcdmaint.protection._early_compaction import election


class EarlyCompactor(election.EarlyCompactor):
    """Only holds the released method `compact`, and is never instantiated.

    `moved.with_moved_methods` puts a stand-in on the base class, which imports this method when it is asked
    for. So `self` is an instance of the base class.
    """

    async def compact(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        revision: int,
        silent: Collection[int],
        key_version: int | None = None,
        *,
        announce: bool = True,
    ) -> bool:
        """As `compact_early`. A refusal is raised again for ten seconds, without asking etcd."""
        now = self._clock.monotonic()
        if self._refusal is not None and now < self._retry_at:
            raise self._refusal.with_traceback(None)
        thorough = now - self._compared_at > RECOUNT_AFTER
        try:
            won = await compact_early(
                cluster,
                member,
                revision,
                timeout=self._timeout,
                silent=silent,
                thorough=thorough,
                key_version=key_version,
                announce=announce,
            )
        except (MembersDiffer, PermissionDenied) as error:
            self._refusal = error
            self._retry_at = self._clock.monotonic() + election.RETRY
            raise
        if won and thorough:
            self._compared_at = now
        return won


async def compact_early(
    cluster: ClusterClient,
    member: MemberClient,
    revision: int,
    *,
    timeout: float,
    silent: Collection[int] = (),
    thorough: bool = True,
    key_version: int | None = None,
    announce: bool = True,
) -> bool:
    """Start a compaction to this revision; False if another compactor came first.

    With `key_version`, that is also any compactor that has written the key since it had this version.
    Without `announce`, the key is not written. `thorough`: also count the members' keys, and check the
    right to compact. Raises EtcdError and MembersDiffer.
    """
    await require_same_data(cluster, timeout=election.COMPARISON, skip=silent, thorough=thorough)
    key, head = await read_key(member, timeout=timeout)
    version = key.version if key else 0
    if revision > head or key_version not in (None, version):
        return False
    if announce:
        return await election.run_early_round(member, revision, version, thorough, timeout)
    try:
        await member.compact(revision, timeout=timeout)
    except RevisionCompacted:
        return False
    return True
