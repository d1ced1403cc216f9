"""Works out which sizes count for each member's host, from what is stated and what is measured.

- Of a stated and a measured size, the smaller counts, so a size that was pasted from an example does no harm.
- A command's flag overrides both, because nothing can be edited in a full cluster.
- What a command measures on its own host replaces an earlier record of that host.
- For quota protection, the smallest size of another member stands in for one that is not measured.
  If none is measured, the former members do: a restore, or a rollout of new nodes, can change every ID.

`disk.disk_of` applies the first three to a volume.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.etcd.host import Host, HostCapacity, smallest_capacity
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.disk import disk_of, volume_of

OLD_SNAPSHOT_COUNT = 100_000
"""The default of --snapshot-count before etcd 3.6, which is the largest."""


def hosts_of(target: Target, observation: ClusterStatus) -> dict[int, Host]:
    """Return the host of each member as it counts for quota protection, by member ID."""
    target = with_other_volume(target, observation)
    measured = {each.id: _measured(target, observation, each.id) for each in observation.members}
    other = _other_member([host for host in measured.values() if host] or target.hosts.values())
    return {
        member_id: replace(
            _with_stated(target, _completed(host, other)),
            volume=_volume(target, observation, member_id),
        )
        for member_id, host in measured.items()
    }


def with_other_volume(target: Target, observation: ClusterStatus) -> Target:
    """Return the target in which the smallest measured volume stands in for those that are not measured."""
    measured = replace(target, volume_size=None, fallback_volume=None)
    volumes = (_volume(measured, observation, each.id) for each in observation.members)
    former = (each.volume for each in target.hosts.values())
    return replace(target, fallback_volume=_standing_in(volumes) or _standing_in(former))


def _volume(target: Target, observation: ClusterStatus, member_id: int) -> HostCapacity | None:
    if (status := observation.status(member_id)) is None:
        return volume_of(target, member_id)
    disk = disk_of(target, status, observation.metrics.get(member_id))
    return (disk.volume or HostCapacity(disk.size, SizeSource.MEASURED)) if disk else None


def _measured(target: Target, observation: ClusterStatus, member_id: int) -> Host | None:
    status = observation.status(member_id)
    here = target.measure_host(status) if status and target.measure_host else None
    return here or target.hosts.get(member_id)


def _other_member(hosts: Collection[Host]) -> Host:
    """Return the least memory and the longest log that any of these hosts has."""
    counts = [each.snapshot_count for each in hosts]
    shared = (each.memory_with_api_server for each in hosts)
    return Host(
        memory=_standing_in(each.memory for each in hosts),
        snapshot_count=max(n or OLD_SNAPSHOT_COUNT for n in counts) if any(counts) else None,
        memory_with_api_server=min(filter(None, shared), default=None),
    )


def _completed(host: Host | None, other: Host) -> Host:
    """Fill in what is not measured. A measured member without a count has etcd's default."""
    if host is None:
        return other
    return host if host.memory else replace(other, snapshot_count=host.snapshot_count)


def _with_stated(target: Target, host: Host) -> Host:
    # The larger count makes the longer log.
    count = max(filter(None, (target.snapshot_count, host.snapshot_count)), default=None)
    if "snapshot_count" in target.fields_set_by_flags:
        count = target.snapshot_count
    if not target.memory_size:
        return replace(host, snapshot_count=count)
    stated = HostCapacity(target.memory_size, SizeSource.STATED)
    shared = host.memory_with_api_server
    # Without a measurement, the controllers on the members' hosts show that an API server is there too.
    is_shared = bool(shared or (target.controllers and not host.memory))
    if "memory_size" in target.fields_set_by_flags:
        host = replace(host, memory=None)
        shared = None
    return replace(
        host,
        memory=smallest_capacity((stated, host.memory)),
        snapshot_count=count,
        memory_with_api_server=min(stated.bytes, shared or stated.bytes) if is_shared else None,
    )


def _standing_in(sizes: Iterable[HostCapacity | None]) -> HostCapacity | None:
    size = smallest_capacity(sizes)
    return size and replace(size, source=SizeSource.OTHER_MEMBER)
