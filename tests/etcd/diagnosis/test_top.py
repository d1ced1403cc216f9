"""`etcdmaint top` beside a client that writes: who, what and how much; and a terminal that is given back."""

import asyncio
import json
import os
import pty
import select
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from etcdmaint.storage.source import ReaderSource
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import text
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints, patient
from tests.unit.compression import objects

pytestmark = pytest.mark.etcd

HEARTBEAT = objects.protobuf(size=500, more=objects.managed("flux-sidecar"))
LEASE = (
    b"k8s\x00"
    + objects.field(1, objects.field(2, b"Lease"))
    + objects.field(2, objects.field(2, objects.field(1, b"node-1_1234")))
)


@contextmanager
def writing(cluster: EtcdCluster) -> Iterator[None]:
    """Two writers, of which one writes nine times as often, however few rounds are seen."""
    ended = threading.Event()

    def write() -> None:
        number = 0
        while not ended.wait(0.05):
            number += 10
            name = b"/registry/configmaps/default/heartbeat-%02d"
            entries = [(name % (number % 30 + n), HEARTBEAT) for n in range(1, 10)]
            entries.append((b"/registry/leases/kube-system/l", LEASE))
            puts = [{"requestPut": {"key": text(k), "value": text(v)}} for k, v in entries]
            cluster.members[0].gateway.post("/v3/kv/txn", {"success": puts})

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        ended.set()
        writer.join()


def test_writers_are_ranked_with_their_objects(etcd_cluster_factory: EtcdClusterFactory) -> None:
    cluster = etcd_cluster_factory(size=1)
    command = [
        sys.executable,
        "-m",
        "etcdmaint",
        "top",
        endpoints(cluster),
        "--for=3s",
        "-o",
        "json",
    ]
    with writing(cluster):
        said = subprocess.run(command, capture_output=True, text=True, check=True, env=patient())
    found = json.loads(said.stdout)
    first, second, *others = found["rows"]
    assert not others
    assert (first["resource"], first["namespace"], first["name"], first["writer"]) == (
        "configmaps", "default", "heartbeat-*", "flux-sidecar",
    )  # fmt: skip
    assert first["objects"] == 27, "every tenth write is the Lease"
    assert (second["name"], second["writer"], second["objects"]) == ("l", "node-1", 1)
    assert 8 < first["writesPerSecond"] / second["writesPerSecond"] < 10
    assert found["shareSeen"] == 1
    assert first["bytesPerSecond"] > 500 * first["writesPerSecond"]
    with writing(cluster):
        command += ["--by=object", "--for=2s"]
        said = subprocess.run(command, capture_output=True, text=True, check=True, env=patient())
    first, *others = json.loads(said.stdout)["rows"]
    assert (first["resource"], first["name"], first["objects"]) == (
        "leases.coordination.k8s.io", "l", 1,
    )  # fmt: skip
    assert len(others) == 27


def test_on_a_terminal_it_is_drawn_anew_and_q_ends_it(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    cluster = etcd_cluster_factory(size=1)
    terminal, inner = pty.openpty()
    os.set_blocking(terminal, False)
    shown = bytearray()

    def shows(*words: bytes) -> bool:
        while select.select([terminal], [], [], 0)[0]:
            shown.extend(os.read(terminal, 1 << 16))
        return all(word in shown for word in words)

    with writing(cluster):
        process = subprocess.Popen(
            [sys.executable, "-m", "etcdmaint", "top", endpoints(cluster), "--interval=200ms"],
            # A group of its own in this session, as a shell would make one: else it could not be suspended.
            process_group=0, stdin=inner, stdout=inner, stderr=inner,
            env=patient(TERM="xterm", COLUMNS="100", LINES="20"),
        )  # fmt: skip
        try:
            wait_until(lambda: shows(b"\x1b[?1049h", b"flux-sidecar"), "the figures", 30.0)
            shown.clear()
            process.send_signal(signal.SIGWINCH)
            wait_until(lambda: shows(b"flux-sidecar"), "the figures again", 30.0)
            process.send_signal(signal.SIGTSTP)
            wait_until(
                lambda: os.waitpid(process.pid, os.WUNTRACED | os.WNOHANG)[0], "stopped", 30.0
            )
            assert shows(b"\x1b[?1049l"), "the shell has its screen"
            shown.clear()
            process.send_signal(signal.SIGCONT)
            wait_until(lambda: shows(b"\x1b[?1049h", b"flux-sidecar"), "it goes on", 30.0)
            os.write(terminal, b"q")
            assert process.wait(30.0) == 0
            assert shows(b"\x1b[?1049l"), "the screen is given back"
        finally:
            process.kill()
            process.wait()
            os.close(terminal)
            os.close(inner)


def test_a_reader_that_goes_away_ends_it(etcd_cluster_factory: EtcdClusterFactory) -> None:
    """As with `top | head -1`."""
    cluster = etcd_cluster_factory(size=1)
    process = subprocess.Popen(
        [sys.executable, "-m", "etcdmaint", "top", endpoints(cluster), "--interval=100ms"],
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=patient(),
    )  # fmt: skip
    assert process.stdout
    assert process.stderr
    with process:
        assert process.stdout.readline().startswith(b"WRITES/S")
        process.stdout.close()
        assert process.wait(30.0) == 1
        assert process.stderr.read() == b""


def test_it_goes_on_when_its_only_member_has_been_away(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    cluster = etcd_cluster_factory(size=1)
    (member,) = cluster.members
    command = [sys.executable, "-m", "etcdmaint", "top", endpoints(cluster), "--interval=200ms"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=patient()) as process:
        try:
            assert process.stdout
            assert any("seen at member" in line for line in process.stdout)
            member.kill()
            assert any("No member can be watched now" in line for line in process.stdout)
            member.start()
            assert any("seen at member" in line for line in process.stdout)
        finally:
            process.terminate()


def test_nothing_is_reported_before_the_watch_has_begun(
    etcd_cluster_factory, etcdmaint, monkeypatch
):
    """The member is chosen later than the first report is due, as on a busy machine."""
    choose = ReaderSource.reader

    async def late(source):
        await asyncio.sleep(0.5)
        return await choose(source)

    monkeypatch.setattr(ReaderSource, "reader", late)
    said = etcdmaint("top", endpoints(etcd_cluster_factory(size=1)), "--for=10ms")
    assert "seen at member etcd-0" in said.out
