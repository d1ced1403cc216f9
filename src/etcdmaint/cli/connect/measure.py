"""Measures the memory and the data volume that this host has for its etcd member, for `connect`.

A size is what the member can have: what is available, and what the member takes already. A wrong size is worse
than none, so a volume counts only if it is known to be that of the member's data directory.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.discovery import advertised_endpoints
from etcdmaint.etcd.endpoint import Endpoint, hosts_of
from etcdmaint.etcd.local.process_memory import available_memory, total_memory
from etcdmaint.etcd.raft_log import OPEN_SEGMENTS, WAL_SEGMENT_BYTES
from etcdmaint.etcd.types import Member, MemberStatus
from etcdmaint.host.addresses import is_on_this_host
from etcdmaint.host.clusters import HostCluster
from etcdmaint.host.member_setup import MemberSetup
from etcdmaint.host.profiles import INSTALLERS
from etcdmaint.host.volume import Volume, reported_volume, volume_of_data, volume_of_file
from etcdmaint.kube.targets.host_record import MemberRecord, VolumeRecord

PROC = Path("/proc")
# The kubelet's default of the eviction threshold memory.available.
_EVICTION_MEMORY = 100 << 20
# Kubespray's default of etcd_memory_limit, which applies to a Docker container on a host below that size.
_KUBESPRAY_LIMIT = 512 << 20
_KUBESPRAY_SMALL_HOST = 4096 << 20


@dataclass(frozen=True, slots=True)
class HostMeasurement:
    """The room of this host's member. `data_dir` is its folder, also if that could not be measured."""

    member: Member
    record: MemberRecord
    data_dir: str | None


async def measure_this_host(
    connection: ConnectionOptions, cluster: ClusterClient
) -> HostMeasurement | None:
    """Measure this host; None if no member of the cluster is known to run on it. Raises EtcdError, OSError."""
    place = connection.host_profile
    configured = place.cluster_at(connection.target.seeds) if place else None
    if not (place and configured and (setup := configured.setup)):
        return None
    if (member := _own_member(connection, cluster, setup)) is None:
        return None
    status = await cluster.client(member.id).status(timeout=connection.command_timeout)
    metrics = await cluster.metrics(member.id, connection.command_timeout)
    heap = (metrics and metrics.heap_goal_bytes) or None
    if (unused := available_memory(PROC)) is None:
        return None
    # Go's goal for the heap is twice what is in use, so the member has at least half of it already.
    available = max(1, unused + (heap or 0) // 2 - _EVICTION_MEMORY)
    limits = (available, *_memory_limits(connection, setup, status))
    now = datetime.now(UTC).replace(microsecond=0)
    volume = None
    if found := _volume(configured, setup):
        volume = VolumeRecord(
            bytes=found.free + status.db_size + OPEN_SEGMENTS * WAL_SEGMENT_BYTES,
            at=now,
            data_dir=str(setup.data_dir),
            kept_free=_kept_by_kubelet(found, INSTALLERS[place.profile].eviction_thresholds),
        )
    record = MemberRecord(
        at=now,
        memory=min(filter(None, limits)),
        memory_with_api_server=available if setup.beside_api_server else None,
        heap=heap,
        snapshot_count=setup.snapshot_count,
        volume=volume,
    )
    return HostMeasurement(member, record, str(setup.data_dir) if setup.data_dir else None)


def _own_member(
    connection: ConnectionOptions, cluster: ClusterClient, setup: MemberSetup
) -> Member | None:
    """Return the one member that has an address of this host, and that the configuration describes."""
    address_map = connection.target.access.address_map
    own = []
    for member in cluster.members:
        client_urls = advertised_endpoints(member)[0]
        if setup.advertised and set(setup.advertised).isdisjoint(client_urls):
            continue
        # Members can advertise a shared address to clients, but not to their peers.
        endpoints = [Endpoint(host) for host in hosts_of(member.peer_urls)] or client_urls
        if any(is_on_this_host(each, address_map, PROC) for each in endpoints):
            own.append(member)
    return own[0] if len(own) == 1 else None


def _memory_limits(
    connection: ConnectionOptions, setup: MemberSetup, status: MemberStatus
) -> list[int | None]:
    """Return the limits that may apply to the member's memory."""
    # Only a command on the host itself sees the member's process, and with that its real limits.
    measure_process = connection.target.measure_host
    if measure_process and (host := measure_process(status)) and host.memory:
        return [setup.memory_limit, host.memory.bytes]
    is_small = (total_memory(PROC) or 0) < _KUBESPRAY_SMALL_HOST
    is_limited = setup.has_env_file and is_small and _runs_docker()
    return [setup.memory_limit, _KUBESPRAY_LIMIT if is_limited else None]


def _runs_docker() -> bool:
    """Whether Docker listens on this host. The host's network shows that, without a further mount."""
    return b"/docker.sock" in (PROC / "net/unix").read_bytes()


def _volume(configured: HostCluster, setup: MemberSetup) -> Volume | None:
    """Return the file system of the data directory, by the first of the ways that this process has."""
    if setup.data_dir is None:
        return None
    if reported := reported_volume(setup.data_dir):
        return reported
    with suppress(OSError):
        if configured.data_dir:
            return volume_of_data(configured.data_dir)
    # The Jobs of k3s and RKE2 mount one file of the data directory.
    with suppress(OSError):
        if setup.config_in_data_dir:
            return volume_of_file(setup.config_in_data_dir)
    return None


def _kept_by_kubelet(volume: Volume, thresholds: tuple[float, ...]) -> int:
    """Return the free bytes below which the kubelet evicts Pods.

    A threshold that is crossed already does not count: the kubelet then has a lower one, as that of kind has,
    or it would not have started the Job's Pod.
    """
    sizes = (int(share * volume.total) for share in thresholds if volume.is_kubelets)
    return max((size for size in sizes if size <= volume.free), default=0)
