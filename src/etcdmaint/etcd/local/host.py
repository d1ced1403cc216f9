"""Measures the memory that a member on this host can have, and reads its --snapshot-count. It only reads.

The size is what the host can still give and what the member has, within the member's limits. A burst of writes
also makes an API server on this host grow. Its *growth* beyond its *usual* size is counted as available, so
that the burst does not shrink the size that it is judged by. All sizes are in bytes.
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
        self.warm, self.starting = (
            {at: size for at, size in least.items() if minute - at < _USUAL_MINUTES}
            for least in (self.warm, self.starting)
        )
        return min((self.warm or self.starting).values(), default=None)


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
        others = (each for each in self._disks.members if each.ids[0] != member.ids[0])
        foreign = {port for each in others for port in _client_ports(each)} - _client_ports(member)
        for process in member.process.parent.glob("[0-9]*"):
            with suppress(OSError):
                is_server = process == member.process and member.is_embedded
                is_server |= (process / "comm").read_bytes().startswith(_API_SERVERS)
                if is_server and not _loopback_ports(process) <= foreign:
                    yield process


def _measure(member: LocalMember, watched: _Watched, minute: int) -> Host | None:
    process = member.process
    available = available_memory(process.parent)
    own = anonymous_memory(process)
    if available is None or own is None:
        return None
    servers = {each: size for each in watched.api_servers if (size := anonymous_memory(each))}
    if servers:
        watched.usual.note(minute, sum(servers.values()), is_warm=all(map(_is_warm, servers)))
    usual = watched.usual.at(minute)
    # This is negative while an API server restarts, which will take its usual size again.
    growth = sum(servers.values()) - (usual or 0)
    # Of a process that is an API server too, only the growth can be the member's.
    if process in servers:
        own = 0
    shared = available + own + growth
    memory = data_limit(process) or shared
    groups = [cgroup_of(each) for each in servers]
    for each in cgroup_limits(process):
        room = each.limit - each.unreclaimable_bytes + own
        if any(group and group.is_relative_to(each.path) for group in groups):
            shared = min(shared, each.limit, room + growth)
        else:
            memory = min(memory, each.limit, room)
    return Host(
        memory=HostCapacity(max(1, min(memory, shared)), SizeSource.MEASURED),
        snapshot_count=watched.snapshot_count,
        memory_with_api_server=None if usual is None else max(1, shared),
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


def _loopback_ports(api_server: Path) -> set[str]:
    """Return the ports of an API server's etcd servers, with "" for any that is not on loopback."""
    flags = flags_of(api_server)
    urls = flags.get("--etcd-servers", "").split(",")
    urls += re.findall(r"[#;]([^,;]*)", flags.get("--etcd-servers-overrides", ""))
    found = (
        re.fullmatch(r"https?://(?:127\.0\.0\.1|localhost|\[::1\]):(\d+)", url) for url in urls
    )
    return {each[1] if each else "" for each in found}
