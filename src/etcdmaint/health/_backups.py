"""The one answer to "is a backup being read?": yes, no or unknown (docs/decisions/0106).

A backup is one long read of a member's file. Until it ends, a compaction frees no page, and a defragmentation
blocks the member. A snapshot on its way between two members counts too. Each caller chooses what it does on
each answer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable
from enum import Enum, auto
from typing import Final

from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics

# A range request can be open at a commit by chance. Where fsync is instant, etcd's previous read often is.
_COMMITS_TO_TRY: Final = 10
# Commits that take longer than this may be holding up writes.
_TRYING_SECONDS: Final = 1.0

HELD_SHARE: Final = 0.01
"""Compactions that leave this share of the quota more in use show that something holds the pages."""

Commit = Callable[[int], Awaitable[None]]
"""Returns once the member with this ID has committed to its file."""


class BackupState(Enum):
    """Whether a backup is being read."""

    YES = auto()
    NO = auto()
    UNKNOWN = auto()


def backup_of(page: MemberMetrics | None, *, after_commit: bool = False) -> BackupState:
    """Return what a member's /metrics tell. `after_commit`: the member has just committed to its file.

    A release that misses calls still shows the reads that were open at its last commit. If that was only
    etcd's own, no backup ran then. A backup begins after a commit of its own, so an older one proves nothing.
    """
    if page is None:
        return BackupState.UNKNOWN
    if page.has_snapshot:
        return BackupState.YES
    if not page.misses_calls or (after_commit and page.open_reads in (0, 1)):
        return BackupState.NO
    return BackupState.UNKNOWN


def backup_of_any(answers: Iterable[BackupState]) -> BackupState:
    """Return the answer for several members. It is no only if every one's is, and there is one."""
    distinct = set(answers)
    if BackupState.YES in distinct:
        return BackupState.YES
    return BackupState.NO if distinct == {BackupState.NO} else BackupState.UNKNOWN


async def ask_for_backups(
    cluster: ClusterClient, member_ids: Collection[int], commit: Commit | None = None
) -> dict[int, BackupState]:
    """Return the answer of each member whose /metrics can be read.

    `commit` is called only where it can settle one. Raises as that does.
    """
    pages = await asyncio.gather(*(cluster.metrics(each) for each in member_ids))
    answers = {}
    for member_id, page in zip(member_ids, pages, strict=True):
        if page is None:
            continue
        answers[member_id] = backup_of(page)
        if commit and answers[member_id] is BackupState.UNKNOWN:
            answers[member_id] = await _ask_after_commits(cluster, member_id, commit)
    return answers


async def _ask_after_commits(cluster: ClusterClient, member_id: int, commit: Commit) -> BackupState:
    loop = asyncio.get_running_loop()
    deadline = loop.time() + _TRYING_SECONDS
    for _ in range(_COMMITS_TO_TRY):
        await commit(member_id)
        answer = backup_of(await cluster.metrics(member_id), after_commit=True)
        if answer is not BackupState.UNKNOWN or loop.time() > deadline:
            return answer
    return BackupState.UNKNOWN
