"""The configuration of examples/haproxy.yaml, in a real HAProxy beside each of three members."""

import contextlib
import os
import re
import shutil
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.controlplane import haproxy
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, Gateway
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server

pytestmark = pytest.mark.etcd


class Host:
    """A member and its proxy. All hosts are on loopback, so each has ports of its own."""

    def __init__(self, member, ports):
        self.member = member
        self.ports = {
            "2379": member.client_url.rpartition(":")[2],
            "2381": member.metrics_url.rpartition(":")[2],
            "2390": str(ports.take()),
            "2391": str(ports.take()),
        }

    def make_proxy(self, others):
        def moved(found):
            host = others[int(found[1])] if found[1] else self
            return ("127.0.0.1:" if found[1] else "") + host.ports[found[2]]

        *shell, script = haproxy.command(["HOST0", "HOST1"])
        script = re.sub(r"(?:HOST(\d):)?\b(23\d\d)\b", moved, script)
        command = [*shell, script.replace("0.0.0.0", "127.0.0.1")]
        log = self.member.log.with_suffix(".haproxy.log")
        self.proxy = Server("haproxy", command, log, os.environ | haproxy.environment())
        return self.proxy

    def connect(self, port="2390"):
        return contextlib.closing(Gateway(f"http://127.0.0.1:{self.ports[port]}"))

    def reached(self):
        """The ID of the member that a new connection leads to."""
        with self.connect() as gateway:
            return int(
                re.search(r'etcd_server_id{server_id="(\w+)"', gateway.get("/metrics")[1])[1], 16
            )

    def wait_for(self, state, *hosts):
        """Wait until the proxy says this, and leads to exactly the members of these hosts."""

        def holds():
            with contextlib.suppress(*UNANSWERED), self.connect("2391") as status:
                return status.get("/readyz")[1] == f"{state}\n" and {
                    self.reached() for _ in range(4)
                } == {each.member.id for each in hosts}

        self.proxy.wait_until(holds, state, 60.0, pause=0.2)


@pytest.fixture(params=["3.7", "3.5"])
def etcd(request, tmp_path):
    with EtcdCluster(tmp_path, version=request.param, metrics_urls=True) as cluster:
        yield cluster


@pytest.fixture
def hosts(etcd):
    with Ports() as ports, contextlib.ExitStack() as stack:
        hosts = [Host(member, ports) for member in etcd.members]
        for host in hosts:
            stack.enter_context(host.make_proxy([each for each in hosts if each is not host]))
        for host in hosts:
            host.wait_for("own member", host)
        yield hosts


def empty(member):
    """The manifest of `kubeadm init` names no other member, so it founds a new cluster."""
    member.kill()
    shutil.rmtree(member.data_dir)
    member.server.arguments.append(f"--initial-cluster={member.name}={member.peer_url}")
    member.start()


def test_no_write_reaches_an_emptied_member_while_another_passes(etcd, hosts):
    first, second, third = hosts
    etcd.fill(bytes_live=8 << 20, compact=False)
    etcd.etcdctl("move-leader", third.member.id_hex)
    with ThreadPoolExecutor() as pool, etcd.hold_snapshot(second.member):
        pool.submit(etcd.etcdctl, "defrag", member=second.member, timeout=300)
        second.wait_for("other members", first, third)
        empty(first.member)
        for host in (first, second):
            host.wait_for("other members", third)
            for number in range(4):
                key = f"{host.member.name}/{number}".encode()
                with host.connect() as gateway:
                    gateway.put(key, b"kept")
                assert third.member.gateway.get_value(key) == b"kept"
    second.wait_for("own member", second)
    first.wait_for("other members", second, third)


def test_a_lone_member_is_used_until_another_passes(hosts):
    first, second, third = hosts
    second.proxy.kill()
    third.proxy.kill()
    empty(first.member)
    first.wait_for("no member passes", first)
    with socket.create_connection(("127.0.0.1", first.ports["2390"]), timeout=60) as connection:
        connection.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
        assert b"200 OK" in connection.recv(4096)
        second.proxy.start()
        # The proxy must end this connection, or reading times out.
        with contextlib.suppress(ConnectionResetError):
            while connection.recv(4096):
                pass
    first.wait_for("other members", second)


def test_members_pass_with_authentication_and_under_nospace(etcd, hosts):
    first, second, third = hosts
    etcd.enable_auth()
    alarm = {"action": "ACTIVATE", "memberID": str(first.member.id), "alarm": "NOSPACE"}
    first.member.gateway.post("/v3/maintenance/alarm", alarm)
    first.member.kill()
    first.wait_for("other members", second, third)
    first.member.start()
    first.wait_for("own member", first)
