"""Measures how much memory an etcd member on this host can have, and reads its --snapshot-count, from /proc.

A burst of writes can make etcd run out of memory, so callers compare its needs with this capacity. That is what
the member has now plus what the host can still give, within the limits of the member's process and cgroups.

The same burst also makes a kube-apiserver on this host grow, which would shrink the capacity just while the
burst is judged by it. So whatever API servers take beyond their usual size, which is their smallest of the last
six hours, still counts as available. All sizes are in bytes.
"""

from __future__ import annotations

import math
import os
import re
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.etcd.host import Host, HostCapacity, parse_snapshot_count
from etcdmaint.etcd.local.disk import LocalDisks, LocalMember
from etcdmaint.etcd.local.kept_log import measure_log
from etcdmaint.etcd.local.process_memory import (
    anonymous_memory,
    available_memory,
    cgroup_limits,
    cgroup_of,
    data_limit,
)
from etcdmaint.etcd.local.process_settings import etcd_settings, flags_of
from etcdmaint.etcd.types import MemberStatus

# k3s runs its API server in the process "k3s-server", and etcd too unless it uses another.
_API_SERVERS = (b"kube-apiserver", b"k3s-server")
_MEASURE_SECONDS = 1.0
_SEARCH_SECONDS = 30.0
# The usual size is the least of so many minutes.
_USUAL_MINUTES = 6 * 60
# An API server fills its caches within so many seconds of its start.
_WARM_UP_SECONDS = 300


@dataclass(slots=True)
class _UsualSize:
    """The least memory of the API servers in each recent minute, apart for those that have just started."""

    warm: dict[int, int] = field(default_factory=dict)
    starting: dict[int, int] = field(default_factory=dict)

    def note(self, minute: int, size: int, *, is_warm: bool) -> None:
        """Take one reading into account."""
        least = self.warm if is_warm else self.starting
        least[minute] = min(size, least.get(minute, size))

    def at(self, minute: int) -> int | None:
        """Return the usual size; None if no API server has run recently."""
        self.warm = _recent(self.warm, minute)
        self.starting = _recent(self.starting, minute)
        # A server that has just started is still too small, so it counts only if there is no other reading.
        return min((self.warm or self.starting).values(), default=None)


def _recent(size_by_minute: dict[int, int], minute: int) -> dict[int, int]:
    return {at: size for at, size in size_by_minute.items() if minute - at < _USUAL_MINUTES}


@dataclass(slots=True)
class _Watched:
    """What is kept of one member between two measurements."""

    usual: _UsualSize = field(default_factory=_UsualSize)
    process: Path | None = None
    api_servers: tuple[Path, ...] = ()
    snapshot_count: int | None = None
    host: Host | None = None
    searched_at: float = -math.inf
    measured_at: float = -math.inf


class LocalHosts:
    """Measures for the members that `disks` finds, at most once a second for each."""

    def __init__(self, disks: LocalDisks, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._disks = disks
        self._monotonic = monotonic
        self._watched: dict[int, _Watched] = {}

    def measure(self, status: MemberStatus) -> Host | None:
        """Return the host of the member that gave this status; None if it is elsewhere, or cannot be read."""
        watched = self._watched.setdefault(status.header.member_id, _Watched())
        now = self._monotonic()
        if watched.host and now - watched.measured_at < _MEASURE_SECONDS:
            return watched.host
        if (member := self._disks.find(status)) is None:
            return None
        if member.process != watched.process or now - watched.searched_at >= _SEARCH_SECONDS:
            watched.process = member.process
            watched.searched_at = now
            watched.api_servers = tuple(self._api_servers(member))
            count = _settings(member).get("--snapshot-count", "")
            watched.snapshot_count = parse_snapshot_count(count)
        watched.host = _measure(member, watched, int(now // 60))
        watched.measured_at = now
        return watched.host

    def _api_servers(self, member: LocalMember) -> Iterator[Path]:
        """Yield the API servers on this host, except those that are seen to use only another etcd on it."""
        others = (each for each in self._disks.members if _cluster_id(each) != _cluster_id(member))
        foreign_ports = {port for each in others for port in _client_ports(each)}
        foreign_ports -= _client_ports(member)
        for process in member.process.parent.glob("[0-9]*"):
            with suppress(OSError):
                is_server = process == member.process and member.is_embedded
                is_server |= (process / "comm").read_bytes().startswith(_API_SERVERS)
                if is_server and not _uses_only(process, foreign_ports):
                    yield process


def _measure(member: LocalMember, watched: _Watched, minute: int) -> Host | None:
    """Return the member's memory capacity; None if /proc cannot be read.

    For example, the host has 3 GiB available, the member uses 1 GiB, and an API server has grown from its usual
    2 GiB to 4. Then the member and that growth share 3 + 1 + 2 = 6 GiB. If the member's own container is
    limited to 4 GiB, its capacity is at most those 4.
    """
    process = member.process
    host_available = available_memory(process.parent)
    member_bytes = anonymous_memory(process)
    if host_available is None or member_bytes is None:
        return None
    server_sizes = {each: size for each in watched.api_servers if (size := anonymous_memory(each))}
    if server_sizes:
        watched.usual.note(
            minute, sum(server_sizes.values()), is_warm=all(map(_is_warm, server_sizes))
        )
    usual_server_bytes = watched.usual.at(minute)
    # This is negative while an API server restarts, which will take its usual size again.
    server_growth = sum(server_sizes.values()) - (usual_server_bytes or 0)
    # Of a process that is an API server too, only the growth can be the member's.
    if process in server_sizes:
        member_bytes = 0
    shared_capacity = host_available + member_bytes + server_growth
    member_capacity = data_limit(process) or shared_capacity
    server_cgroups = [cgroup_of(each) for each in server_sizes]
    for cgroup in cgroup_limits(process):
        # As for the host: what the cgroup can still give, plus what the member has of it.
        cgroup_capacity = cgroup.limit - cgroup.unreclaimable_bytes + member_bytes
        has_api_server = any(path and path.is_relative_to(cgroup.path) for path in server_cgroups)
        if has_api_server:
            shared_capacity = min(shared_capacity, cgroup.limit, cgroup_capacity + server_growth)
        else:
            member_capacity = min(member_capacity, cgroup.limit, cgroup_capacity)
    return Host(
        memory=HostCapacity(max(1, min(member_capacity, shared_capacity)), SizeSource.MEASURED),
        snapshot_count=watched.snapshot_count,
        memory_with_api_server=None if usual_server_bytes is None else max(1, shared_capacity),
        measure_log=partial(measure_log, member),
    )


def _is_warm(process: Path) -> bool:
    """Whether the process has run for long enough to have its usual size."""
    with suppress(OSError, ValueError, IndexError):
        # Field 22 is its start. The second field is its name, which may have blanks.
        started = int((process / "stat").read_bytes().rpartition(b")")[2].split()[19])
        uptime = float(process.with_name("uptime").read_text().split()[0])
        return uptime - started / os.sysconf("SC_CLK_TCK") >= _WARM_UP_SECONDS
    return False


def _settings(member: LocalMember) -> dict[str, str]:
    # k3s writes the file `config` into etcd's data directory.
    file = member.database.parents[2] / "config" if member.is_embedded else None
    return etcd_settings(member.process, file)


def _client_ports(member: LocalMember) -> set[str]:
    urls = _settings(member).get("--listen-client-urls", "http://localhost:2379")
    return {url.rpartition(":")[2] for url in urls.split(",")}


def _cluster_id(member: LocalMember) -> int:
    cluster_id, _member_id = member.ids
    return cluster_id


def _uses_only(api_server: Path, loopback_ports: set[str]) -> bool:
    """Whether all etcd servers of this API server are on this host's loopback address, at these ports."""
    flags = flags_of(api_server)
    urls = flags.get("--etcd-servers", "").split(",")
    urls += re.findall(r"[#;]([^,;]*)", flags.get("--etcd-servers-overrides", ""))
    found = (
        re.fullmatch(r"https?://(?:127\.0\.0\.1|localhost|\[::1\]):(\d+)", url) for url in urls
    )
    return all(match is not None and match[1] in loopback_ports for match in found)
