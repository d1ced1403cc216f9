"""What one run reads of /metrics: `python -m tests.bench.bench_run_pages [--rounds=5] [--etcd=3.7]`.

The operator and `defrag --all` each defragment three members with TLS and 2 MB of data. The members advertise
a relay, which counts the connections that do not offer gRPC's h2, and the bytes that come back on them.
etcd counts the pages. A cell has the median of the rounds, and their range.
ETCDMAINT_BEFORE adds an earlier release.
"""

import argparse
import contextlib
import socket
import socketserver
import statistics
import subprocess
import tempfile
import threading
from dataclasses import asdict
from functools import partial
from pathlib import Path

from etcdmaint.defrag.run import Timing
from tests.bench.page import installations, table
from tests.cluster import objects
from tests.cluster.operators import OperatorProcess
from tests.cluster.secrets import put_secret
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls

PAGES = 'promhttp_metric_handler_requests_total{code="200"}'
PATIENCE = 300


class CountingRelay(socketserver.ThreadingTCPServer):
    """Stands before one member. `received` has a list of byte counts for each connection to its page."""

    daemon_threads = True

    def __init__(self, port, received):
        super().__init__(("127.0.0.1", 0), None)
        self._port = port
        self._received = received
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, near, _):
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self._port)) as far,
        ):
            for each in (near, far):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            hello = near.recv(1 << 16)
            sizes = []
            if hello and b"\x02h2" not in hello:
                self._received.append(sizes)
            far.sendall(hello)
            threading.Thread(target=pass_on, args=(near, far, []), daemon=True).start()
            pass_on(far, near, sizes)


def pass_on(source, sink, sizes):
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            sizes.append(len(data))
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def measure(cluster, received, run, rounds):
    """Return the cells for pages, handshakes and kB."""

    def pages():
        return sum(member.metrics()[PAGES] for member in cluster.members)

    samples = []
    for number in range(rounds):
        before = pages() + len(cluster.members)  # A page does not count itself.
        known = len(received)
        earlier = sum(map(sum, received))
        run(number)
        size = sum(map(sum, received)) - earlier
        samples.append((pages() - before, len(received) - known, size / 1000))
    return [
        f"{statistics.median(each):,.0f} ({min(each):,.0f} to {max(each):,.0f})"
        for each in zip(*samples, strict=True)
    ]


def command(python, cluster, _):
    at = "--endpoints=" + ",".join(member.advertised[0] for member in cluster.members)
    words = [python, "-m", "etcdmaint", "defrag", "--all", at, *cluster.tls.etcdctl_arguments()]
    done = subprocess.run(words, check=False, capture_output=True, text=True, timeout=PATIENCE)
    assert not done.returncode, done.stderr


@contextlib.contextmanager
def operator(python, cluster, plane, namespace):
    """Yield a function that has one EtcdDefrag carried out."""
    tls = cluster.tls
    files = {"ca.crt": tls.ca_file.read_bytes(), "tls.crt": tls.client.certificate}
    plane.api.create_namespace(namespace)
    put_secret(plane, namespace, "etcd", **files, **{"tls.key": tls.client.key})
    secrets = {"caSecretRef": {"name": "etcd"}, "clientCertSecretRef": {"name": "etcd"}}
    objects.connect(plane, namespace, [m.advertised[0] for m in cluster.members], tls=secrets)
    path = objects.path_of("etcdconnections", namespace, "etcd")

    def is_measured():
        return objects.condition(plane.api.request("GET", path), "Ready").get("status") == "True"

    def run(number):
        objects.ask(plane, namespace, name=f"run-{number}")
        phase = partial(objects.phase_of, plane, namespace, f"run-{number}")
        wait_until(lambda: phase() == "Complete", "the run is complete", PATIENCE, 0.2)

    options = {"user": "admin", "python": python, "timing": asdict(Timing())}
    with OperatorProcess(cluster.folder, plane, lease_namespace=namespace, **options):
        wait_until(is_measured, "the connection is ready", PATIENCE, 0.2)
        yield run
    plane.api.request("DELETE", path)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--etcd", default="3.7")
    given = parser.parse_args()
    received = []
    rows = []
    with contextlib.ExitStack() as stack:

        def advertise(_, url):
            relay = stack.enter_context(CountingRelay(int(url.rpartition(":")[2]), received))
            stack.callback(relay.shutdown)
            return [f"https://127.0.0.1:{relay.server_address[1]}"]

        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        settings = {"version": given.etcd, "tls": ClusterTls(folder / "tls")}
        cluster = stack.enter_context(EtcdCluster(folder / "etcd", advertise=advertise, **settings))
        cluster.fill(bytes_live=2_000_000, value_size=2000, compact=False)
        plane = stack.enter_context(ControlPlane(folder / "plane"))
        objects.install_crds(plane)
        cells = partial(measure, cluster, received, rounds=given.rounds)
        for name, python in installations().items():
            rows.append([f"{name}: `defrag --all`", *cells(partial(command, python, cluster))])
            with operator(python, cluster, plane, name.replace(" ", "-")) as run:
                rows.append([f"{name}: the operator", *cells(run)])
    print(table(("One run", "pages", "TLS handshakes", "kB"), rows))


if __name__ == "__main__":
    main()
