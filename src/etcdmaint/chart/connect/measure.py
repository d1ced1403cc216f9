"""Measures how much memory and disk space this host has for its etcd member, for `etcdmaint connect`.

The operator needs both sizes, but cannot see the host from its own Pod. Each is what the member can have in
all: what is free now, plus what the member uses already. This code runs either directly on the host, or in a
Job of the Helm chart, which sees only the few paths that are mounted into it.

A wrong size is worse than none. So nothing is measured unless exactly one member is known to run here, and a
volume counts only if it is known to hold that member's data directory.
"""

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from etcdmaint.chart.connect.connection import HostConnection
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.discovery import advertised_endpoints
from etcdmaint.etcd.endpoint import Endpoint, hosts_of
from etcdmaint.etcd.local.process_memory import available_memory, total_memory
from etcdmaint.etcd.raft_log import OPEN_SEGMENTS, WAL_SEGMENT_BYTES
from etcdmaint.etcd.types import Member, MemberStatus
from etcdmaint.host.addresses import is_on_this_host
from etcdmaint.host.member_setup import MemberSetup
from etcdmaint.host.profiles import INSTALLERS
from etcdmaint.host.volume import Volume, reported_volume, volume_of_data, volume_of_file
from etcdmaint.kube.targets.host_record import MemberRecord, VolumeRecord

PROC = Path("/proc")
# The kubelet's default of the eviction threshold memory.available.
_EVICTION_MEMORY_BYTES = 100 << 20
# Kubespray's default of etcd_memory_limit, which applies to etcd's Docker container on a small host.
_KUBESPRAY_LIMIT_BYTES = 512 << 20
_KUBESPRAY_SMALL_HOST_BYTES = 4096 << 20


@dataclass(frozen=True, slots=True)
class HostMeasurement:
    """The sizes of this host's member. `data_dir` is set even if its volume could not be measured."""

    member: Member
    record: MemberRecord
    data_dir: str | None


async def measure_this_host(
    connection: HostConnection, cluster: ClusterClient
) -> HostMeasurement | None:
    """Measure this host; None if no member of the cluster is known to run on it. Raises EtcdError, OSError."""
    # The installer's files on this host, such as kubeadm's manifests, say how the member is run.
    host_profile = connection.host_profile
    configured_etcd = host_profile.cluster_at(connection.target.seeds) if host_profile else None
    if host_profile is None or configured_etcd is None or configured_etcd.setup is None:
        return None
    setup = configured_etcd.setup
    if (member := _own_member(connection, cluster, setup)) is None:
        return None
    status = await cluster.client(member.id).status(timeout=connection.command_timeout)
    metrics = await cluster.metrics(member.id, connection.command_timeout)

    if (free_memory := available_memory(PROC)) is None:
        return None
    heap_goal = metrics.heap_goal_bytes if metrics else None
    # Go's goal for the heap is twice what is in use, so the member has at least half of the goal already.
    used_by_member = (heap_goal or 0) // 2
    usable_memory = max(1, free_memory + used_by_member - _EVICTION_MEMORY_BYTES)
    memory_limits = [limit for limit in _memory_limits(connection, setup, status) if limit]

    now = datetime.now(UTC).replace(microsecond=0)
    volume_record = None
    if volume := _data_volume(setup, visible_data_dir=configured_etcd.data_dir):
        # The member's own files: its database, and the segments that its write-ahead log allocates in advance.
        member_file_bytes = status.db_size + OPEN_SEGMENTS * WAL_SEGMENT_BYTES
        installer = INSTALLERS[host_profile.profile]
        volume_record = VolumeRecord(
            bytes=volume.free + member_file_bytes,
            at=now,
            data_dir=str(setup.data_dir),
            kept_free=_kept_by_kubelet(volume, installer.eviction_thresholds),
        )
    record = MemberRecord(
        at=now,
        memory=min([usable_memory, *memory_limits]),
        # etcd's own limits do not bind an API server, so the two together can use all of the host's memory.
        memory_with_api_server=usable_memory if setup.beside_api_server else None,
        heap=heap_goal or None,
        snapshot_count=setup.snapshot_count,
        max_wals=setup.max_wals,
        separate_log=setup.has_separate_log or None,
        volume=volume_record,
    )
    return HostMeasurement(member, record, data_dir=str(setup.data_dir) if setup.data_dir else None)


def _own_member(
    connection: HostConnection, cluster: ClusterClient, setup: MemberSetup
) -> Member | None:
    """Return the one member that has an address of this host, and that the configuration describes."""
    address_map = connection.target.access.address_map
    candidates = []
    for member in cluster.members:
        client_urls, _ = advertised_endpoints(member)
        if setup.advertised and set(setup.advertised).isdisjoint(client_urls):
            continue
        # Members can advertise a shared address to clients, but not to their peers.
        endpoints = [Endpoint(host) for host in hosts_of(member.peer_urls)] or client_urls
        if any(is_on_this_host(each, address_map, PROC) for each in endpoints):
            candidates.append(member)
    return candidates[0] if len(candidates) == 1 else None


def _memory_limits(
    connection: HostConnection, setup: MemberSetup, status: MemberStatus
) -> list[int | None]:
    """Return the limits, in bytes, that may apply to the member's memory. One that is not set is None."""
    # Only a command on the host itself sees the member's process, and with that its real limits.
    measure_process = connection.target.measure_host
    process = measure_process(status) if measure_process else None
    if process and process.memory:
        return [setup.memory_limit, process.memory.bytes + process.memory.heap_outside]
    # A Job cannot see the limit of a Docker container, so it assumes Kubespray's default where that applies.
    # Kubespray is the installer that configures etcd by a file of environment variables.
    is_kubespray = setup.has_env_file
    is_small_host = (total_memory(PROC) or 0) < _KUBESPRAY_SMALL_HOST_BYTES
    if is_kubespray and is_small_host and _runs_docker():
        return [setup.memory_limit, _KUBESPRAY_LIMIT_BYTES]
    return [setup.memory_limit]


def _runs_docker() -> bool:
    """Whether Docker listens on this host. The host's network shows that, without a further mount."""
    return b"/docker.sock" in (PROC / "net/unix").read_bytes()


def _data_volume(setup: MemberSetup, *, visible_data_dir: Path | None) -> Volume | None:
    """Return the file system that holds the member's data, or None if this process cannot see it.

    `setup.data_dir` is the data directory as the host names it. `visible_data_dir` is where this process
    would find that directory, which differs if the host's files are mounted below another root.
    """
    if setup.data_dir is None:
        return None
    # In a Job, only an init container mounts the data directory. It leaves its result in a file.
    if reported := reported_volume(setup.data_dir):
        return reported
    # On the host itself, the directory can be examined directly.
    if visible_data_dir:
        with suppress(OSError):
            return volume_of_data(visible_data_dir)
    # The Jobs for k3s and RKE2 mount etcd's configuration file, which lies in the data directory.
    if setup.config_in_data_dir:
        with suppress(OSError):
            return volume_of_file(setup.config_in_data_dir)
    return None


def _kept_by_kubelet(volume: Volume, thresholds: tuple[float, ...]) -> int:
    """Return the free bytes below which the kubelet evicts Pods, or 0 if it does not watch this volume.

    `thresholds` are the installer's defaults, as shares of the volume. One that is crossed already cannot be
    in force, because the kubelet would not have started the Job's Pod. It then has a lower one, as in kind.
    """
    if not volume.is_kubelets:
        return 0
    sizes = (int(share * volume.total) for share in thresholds)
    return max((size for size in sizes if size <= volume.free), default=0)
