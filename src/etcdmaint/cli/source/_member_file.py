"""Decides when `diagnose` reads the file of this host's member, and what the host says of a given file."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.scanning import Scope
from etcdmaint.diagnosis.file_examination import facts_of_member
from etcdmaint.diagnosis.findings import Facts
from etcdmaint.errors import EtcdError, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.discovery import endpoint_faults
from etcdmaint.etcd.reachability import Unreachable, why_unreachable
from etcdmaint.host._member_file import DATABASE, host_profile_of, quota_in_data_directory
from etcdmaint.host.clusters import HostCluster
from etcdmaint.host.profiles import INSTALLERS
from etcdmaint.host.root import exists

# systemd starts a server again after five seconds.
_POLL_SECONDS = 1.0
_GONE = (Unreachable.REFUSED, Unreachable.CLOSED)


def host_cluster(connection: ConnectionOptions) -> HostCluster | None:
    """Return what the host's files say of the etcd that is meant; None without a profile."""
    place = connection.place
    seeds = connection.target.seeds
    if place is None:
        return None
    return place.cluster_at(seeds) if seeds else place.cluster


def database_of(connection: ConnectionOptions) -> Path | None:
    """Return the file of this host's member; None if it has none, or --endpoints lead elsewhere."""
    cluster = host_cluster(connection)
    if cluster is None or cluster.data_dir is None:
        return None
    is_meant = any(each.is_local or each in cluster.endpoints for each in connection.target.seeds)
    database = cluster.data_dir / DATABASE
    return database if is_meant and exists(database) else None


def none_answers(error: EtcdmaintError) -> bool:
    """Whether every endpoint may be down. One that refuses a certificate or a password runs."""
    if not isinstance(error, EtcdError):
        return False
    return all(why_unreachable(each).may_be_down for each in endpoint_faults(error))


@asynccontextmanager
async def noting_exits(cluster: ClusterClient, exited: set[int]) -> AsyncIterator[None]:
    """Add to `exited` the ID of each member that answers meanwhile, and then is gone."""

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


def does_not_stay_up(connection: ConnectionOptions, facts: Facts, *, has_exited: bool) -> bool:
    """Whether a file may tell more than the members have. `has_exited`: one of them did meanwhile."""
    if connection.place is None:
        return False
    if INSTALLERS[connection.place.profile].one_process:
        # A plan for an etcd that runs would not get to its end.
        return has_exited or not facts.majority or not facts.measured
    return not facts.measured or (has_exited and (not facts.majority or facts.live is None))


async def examine_member(
    database: Path, scope: Scope, quota: int | None, *, by_namespace: bool
) -> Facts:
    """Read the file as `facts_of_member` does. Raises InvalidInput and KmsUnavailable."""
    if scope.chain is not None:
        await scope.chain.connect()
    return await asyncio.to_thread(
        facts_of_member,
        database,
        scope.keyspace,
        scope.decrypt_for,
        quota,
        by_namespace=by_namespace,
    )


def with_host_of(connection: ConnectionOptions, database: Path) -> ConnectionOptions:
    """Add the installer and the quota that belong to the database of --file. A given quota stays."""
    if connection.place is None and (place := host_profile_of(database)):
        connection = replace(connection, place=place, flags=f"--profile={place.profile}")
    cluster = host_cluster(connection)
    quota = (
        connection.target.quota_bytes
        or quota_in_data_directory(database)
        or (cluster and cluster.quota)
    )
    return replace(connection, target=replace(connection.target, quota_bytes=quota or None))
