"""Works out which sizes count for each member's host, from what is stated and what is measured."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.etcd.host import Host, Size
from etcdmaint.health.observation import Observation
from etcdmaint.target import Target


def hosts_of(target: Target, observation: Observation) -> dict[int, Host]:
    """Return the host of each member, by member ID.

    Of a stated and a measured size, the smaller counts, so a size that was pasted from an example does no
    harm. The smallest measured host stands for those that are not measured.
    """
    measured = {
        member.id: host
        for member in observation.members
        if (host := _measured(target, observation, member.id))
    }
    others = Host(
        memory=_of_other_member(each.memory for each in measured.values()),
        volume=_of_other_member(each.volume for each in measured.values()),
        snapshot_count=max(
            filter(None, (h.snapshot_count for h in measured.values())), default=None
        ),
        memory_with_api_server=min(
            filter(None, (each.memory_with_api_server for each in measured.values())), default=None
        ),
    )
    return {
        member.id: _with_stated(target, measured.get(member.id, others))
        for member in observation.members
    }


def _measured(target: Target, observation: Observation, member_id: int) -> Host | None:
    status = observation.status(member_id)
    here = target.measure_host(status) if status and target.measure_host else None
    return here or target.hosts.get(member_id)


def _with_stated(target: Target, host: Host) -> Host:
    memory, volume = (
        Size(size, SizeSource.STATED) if size else None
        for size in (target.memory_size, target.volume_size)
    )
    shared = host.memory_with_api_server
    if memory and (shared or (target.controllers and not host.memory)):
        shared = min(memory.bytes, shared or memory.bytes)
    return Host(
        memory=_smallest((memory, host.memory)),
        volume=_smallest((volume, host.volume)),
        snapshot_count=host.snapshot_count or target.snapshot_count,
        memory_with_api_server=shared,
    )


def _of_other_member(sizes: Iterable[Size | None]) -> Size | None:
    size = _smallest(sizes)
    return size and replace(size, source=SizeSource.OTHER_MEMBER)


def _smallest(sizes: Iterable[Size | None]) -> Size | None:
    return min(filter(None, sizes), key=lambda size: size.bytes, default=None)
