"""Decides when `diagnose` reads the database file of this host's member, and finds that file.

An etcd that is down or keeps exiting cannot be measured, but its file can. The file's path and the quota come
from the host profile: what an installer such as kubeadm or k3s has configured on this host.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Protocol

from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.measuring.snapshot_file import facts_of_member
from etcdmaint.errors import EtcdError, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.discovery import endpoint_faults
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.target import Target
from etcdmaint.host.clusters import HostCluster
from etcdmaint.host.known_places import HostProfile
from etcdmaint.host.member_file import DATABASE
from etcdmaint.host.profiles import INSTALLERS
from etcdmaint.host.root import exists
from etcdmaint.storage.scan_options import ScanOptions

# systemd starts a server again after five seconds.
_POLL_SECONDS = 1.0
_GONE = (UnreachableReason.REFUSED, UnreachableReason.CLOSED)


class EtcdAndHost(Protocol):
    """The etcd that the user has named, and this host's profile."""

    @property
    def target(self) -> Target:
        """Where that etcd is."""

    @property
    def host_profile(self) -> HostProfile | None:
        """What an installer has configured on this host."""


def host_cluster(connection: EtcdAndHost) -> HostCluster | None:
    """Return what the host's files say of the etcd that is meant. None without a host profile."""
    profile = connection.host_profile
    seeds = connection.target.seeds
    if profile is None:
        return None
    return profile.cluster_at(seeds) if seeds else profile.cluster


def local_member_database(connection: EtcdAndHost) -> Path | None:
    """Return the file of this host's member; None if it has none, or --endpoints lead elsewhere."""
    cluster = host_cluster(connection)
    if cluster is None or cluster.data_dir is None:
        return None
    is_meant = any(each.is_local or each in cluster.endpoints for each in connection.target.seeds)
    database = cluster.data_dir / DATABASE
    return database if is_meant and exists(database) else None


def none_answers(error: EtcdmaintError) -> bool:
    """Return whether every endpoint may be down. One that refuses a certificate or a password is up."""
    if not isinstance(error, EtcdError):
        return False
    return all(why_unreachable(each).may_be_down for each in endpoint_faults(error))


@asynccontextmanager
async def noting_exits(cluster: ClusterClient, exited: set[int]) -> AsyncIterator[None]:
    """Poll the members during the block. Add to `exited` each one that answers, and then is gone."""

    async def poll() -> None:
        answered = set[int]()
        while True:
            for member_id, answer in (await cluster.statuses(_POLL_SECONDS)).items():
                if not isinstance(answer, EtcdError):
                    answered.add(member_id)
                elif member_id in answered and why_unreachable(answer) in _GONE:
                    exited.add(member_id)
            await asyncio.sleep(_POLL_SECONDS)

    polling = asyncio.ensure_future(poll())
    try:
        yield
    finally:
        polling.cancel()
        await asyncio.wait([polling])


def exits_when_full(connection: EtcdAndHost) -> bool:
    """Return whether this host's etcd exits together with the controllers, which a full etcd makes exit."""
    return (
        connection.host_profile is not None
        and INSTALLERS[connection.host_profile.profile].etcd_in_controller_process
    )


def does_not_stay_up(connection: EtcdAndHost, facts: DiagnosisFacts, *, has_exited: bool) -> bool:
    """Return whether the members are down so much that this host's file may show more than they did.

    `has_exited` says that one of them has exited during the diagnosis. In `facts`, `members_with_sizes` are the
    members that have reported their sizes, `quorum_read_succeeded` says that a majority has answered a read,
    and `live_bytes` is the size of the current keys and values, if they were counted.
    """
    # Only a host profile leads to the file.
    if connection.host_profile is None:
        return False
    if exits_when_full(connection):
        # Even if etcd was measured, a plan that needs a running etcd would not get to its end.
        return has_exited or not facts.quorum_read_succeeded or not facts.members_with_sizes
    # Elsewhere an exit counts only if the majority or the size of the live data is missing too.
    return not facts.members_with_sizes or (
        has_exited and (not facts.quorum_read_succeeded or facts.live_bytes is None)
    )


async def examine_member(
    database: Path, scope: ScanOptions, quota: int | None, *, by_namespace: bool
) -> DiagnosisFacts:
    """Read the member's file in a thread, and return its facts. Raises InvalidInput and KmsUnavailable."""
    if scope.chain is not None:
        await scope.chain.connect()
    return await asyncio.to_thread(
        facts_of_member,
        database,
        scope.object_reader,
        quota,
        by_namespace=by_namespace,
    )
