"""Plays one writer on hosts of limited memory and disk, with `etcdmaint protect` or without.

`protect` is told no size. The default sizes are an eighth of those at a quota of 2 GiB.
"""

import contextlib
import os
import time
from dataclasses import dataclass, field

import pytest

from tests.controlplane import scale
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, Gateway
from tests.controlplane.memory import anonymous_memory, limit_heap, memory_cgroup, start_in
from tests.controlplane.ports import Ports
from tests.controlplane.processes import NotReady, wait_until
from tests.etcd.aged_twins import HOT, raft_snapshots
from tests.etcd.protecting import protect
from tests.etcd.twins import MIB, on_volume

NEEDS_ROOT = (pytest.mark.soak, pytest.mark.node)
"""The marks of a scene with a cgroup or a volume. `NODE=1 make soak` runs it, and it fails without root."""
GO_DEFAULTS = {"GOGC": "100"}
"""The other tests let a heap grow further."""
_HEARTBEAT = b"/registry/leases/kube-node-lease/one"
_LONGEST_OUTAGE = 180


@dataclass(frozen=True, kw_only=True)
class HostScene:
    """A client writes `total` bytes in values of `size`, at `rate` bytes a second.

    `live` is the share of the quota that other keys take. Each member has `memory` as its RLIMIT_DATA, or in a
    `cgroup`, and a `volume` if that is not 0. A `hidden` member has a program name by which no command finds
    it. Without `metrics`, its client URL serves only gRPC, as on k3s.
    """

    version: str = "3.7"
    members: int = 1
    quota: int = 256 * MIB
    live: float = 0.0
    memory: int
    cgroup: bool = False
    volume: int = 0
    hidden: bool = False
    metrics: bool = True
    size: int = 125_000
    heartbeat: bool = False
    rate: float = 25 * MIB
    total: int = 900 * MIB

    def start(self, folder, stack):
        """Return the running etcd."""
        volumes = [on_volume(self.volume, folder / str(n), stack) for n in range(self.members)]
        assert all(volumes) or not self.volume, "a volume needs root"
        cluster = EtcdCluster(
            folder,
            size=self.members,
            version=self.version,
            quota_backend_bytes=self.quota,
            data_dirs={n: each[0] for n, each in enumerate(volumes) if each},
            # Large writes must not cause an election on a busy machine.
            election_ms=5000 if self.members > 1 else 1000,
            extra_env=GO_DEFAULTS,
        )
        for member in cluster.members:
            self._place(member, folder, stack)
        stack.enter_context(cluster)
        if self.live:
            self._store_live_data(cluster)
        return cluster

    def _place(self, member, folder, stack):
        server = member.server
        # The flags depend on the program's name.
        server.arguments += scale.scaled(server.arguments)
        if self.hidden:
            (program := folder / f"store-{member.name}").symlink_to(server.arguments[0])
            server.arguments[0] = str(program)
        if not self.metrics:
            url = f"http://127.0.0.1:{stack.enter_context(Ports()).take()}"
            server.arguments.append(f"--listen-client-http-urls={url}")
            member.gateway = Gateway(url)
        if self.cgroup:
            start_in(server, stack.enter_context(memory_cgroup(self.memory)))
        else:
            limit_heap(server, self.memory)

    def _store_live_data(self, cluster):
        """An etcd in service has loaded its data long ago, and has dropped that log from memory."""
        (member,), batch = cluster.members, 0
        with _writer(member) as writer:
            while member.status().db_size < self.live * self.quota:
                keys = [b"/registry/pods/%d/%d" % (batch, n) for n in range(128)]
                writer.put(keys, b"y" * 1200)
                batch += 1
        member.stop()
        member.server.arguments.append("--snapshot-count=1")
        member.start()
        wait_until(
            lambda: member.gateway.put(_HEARTBEAT, b"") and raft_snapshots(member), "a snapshot"
        )
        member.stop()
        member.server.arguments.pop()
        member.start()


@dataclass
class Ending:
    """`peaks` has each server's most anonymous memory, in MiB. `said` is the log of `protect`."""

    written: int = 0
    refused: int = 0
    dead: list[str] = field(default_factory=list)
    peaks: dict[str, int] = field(default_factory=dict)
    restarts: bool = False
    load: int = 0
    said: str = field(default="", repr=False)


def play(scene, folder, *, protected):
    with contextlib.ExitStack() as stack:
        cluster = scene.start(folder, stack)
        # Nothing else tells the quota of such a member, and its unknown disk allows no rescue.
        is_silent = scene.version == "3.5" and scene.hidden and not scene.metrics
        flags = [f"--quota-backend-bytes={scene.quota}"] * is_silent
        guard = start_protect(cluster, stack, *flags) if protected else None
        writer, value = stack.enter_context(_writer(cluster.leader())), b"x" * scene.size

        def write():
            writer.put([HOT], value, timeout=20)
            if scene.heartbeat:
                writer.put([_HEARTBEAT], b"x", timeout=20)

        ending = run_away(scene, write, [member.server for member in cluster.members], guard)
        if guard:
            guard.kill()
        ending.restarts = not ending.dead and _restarts(cluster.members[0])
    print(scene, "protected" if guard else "twin", ending, ending.said, sep="\n")
    return ending


def _restarts(member):
    """A member that starts reads its whole log since the last raft snapshot into memory."""
    member.kill()
    try:
        member.start(timeout=_LONGEST_OUTAGE)
        member.server.wait_until(lambda: _has_caught_up(member), "caught up", _LONGEST_OUTAGE)
    except NotReady:
        if member.server.running:
            raise
    return member.server.running


def _has_caught_up(member):
    with contextlib.suppress(*UNANSWERED):
        status = member.status()
        return status.raft_applied_index >= status.raft_index


def start_protect(cluster, stack, *flags):
    guard = stack.enter_context(protect(cluster, "--keep=10s", "--keep-when-critical=2s", *flags))
    claims = ("The rescue is on", "A rescue cannot help", "is not known", "are not known")
    guard.wait_until(lambda: any(each in guard.log_text() for each in claims), "watching", 120)
    return guard


def run_away(scene, write, servers, guard, errors=UNANSWERED):
    """Call `write` at the scene's rate, until all is written, a server has died, or etcd is left full."""
    ending, due, accepted_at = Ending(), time.monotonic(), time.monotonic()
    while ending.written < scene.total and not ending.dead:
        try:
            write()
        except errors as error:
            if "space exceeded" in str(error):
                ending.refused += 1
                if not guard or _is_left_full(guard.log_text()):
                    break
            if time.monotonic() - accepted_at > _LONGEST_OUTAGE:
                raise
            time.sleep(0.2)  # A client backs off.
        else:
            ending.written, accepted_at = ending.written + scene.size, time.monotonic()
            # The pauses are the load itself. A writer catches up by at most a second.
            due = max(due, accepted_at - 1) + scene.size / scene.rate
            time.sleep(max(0.0, due - accepted_at))
        for server in servers:
            used = anonymous_memory(server) // MIB
            ending.peaks[server.name] = max(used, ending.peaks.get(server.name, 0))
        ending.dead = [server.name for server in servers if not server.running]
    ending.load, ending.said = round(os.getloadavg()[0]), guard.log_text() if guard else ""
    return ending


def _is_left_full(said):
    return said.rfind("Not rescued") > said.rfind("Rescued:")


def _writer(member):
    return BulkWriter(Gateway(member.client_url))
