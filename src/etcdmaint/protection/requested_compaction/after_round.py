"""Waits for the end of a compaction, which etcd carries out after it has answered the request."""

import asyncio

from etcdmaint.compaction.election import (
    PHYSICAL_TIMEOUT_SECONDS,
    wait_for_compaction,
)
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.etcd.types import Member
from etcdmaint.health.backups import BackupState, backup_state


async def wait_until_freed(
    cluster: ClusterClient, timeout: float, reporter: Reporter
) -> list[Member]:
    """Wait until each voter has freed the compacted pages, which etcd does in the background.

    Return those whose file has reached its quota. Warns of one that does not answer, or streams a
    snapshot.
    """
    full_members: list[Member] = []

    async def wait_for(member: Member) -> None:
        try:
            voter = cluster.client(member.id)
            await voter.status(timeout=timeout)
            await wait_for_compaction([voter], PHYSICAL_TIMEOUT_SECONDS)
        except EtcdmaintError as error:
            reporter.print_note(
                f"warning: etcd member {member} may not have freed the pages yet: {error}"
            )
            return
        metrics = await cluster.metrics(member.id, timeout)
        if backup_state(metrics) is BackupState.YES:
            reporter.print_note(
                f"warning: etcd member {member} frees no page while its snapshot is read"
            )
        quota = (metrics.quota or 0) if metrics else 0
        db_size = (metrics.db_size or 0) if metrics else 0
        if quota > 0 and db_size >= quota:
            full_members.append(member)

    await asyncio.gather(*(wait_for(each) for each in cluster.members if not each.is_learner))
    return full_members
