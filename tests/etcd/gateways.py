"""`etcdmaint gateway run` as a process, in front of a real etcd."""

import socket
import urllib.error
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Self

from etcdmaint.compression.gateway_policy import (
    GatewayPolicy,
    GatewayRecord,
    policy_key,
    records_prefix,
)
from etcdmaint.compression.policy_file import PolicyEntry, render
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.member import Member
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server, Startable
from tests.controlplane.tls import ClusterTls
from tests.nameless import NAMELESS


class GatewayProcess(Startable):
    """A gateway with one listener for each member of a cluster; ends with `stop` or `with`.

    It shows its clients the members' own certificates, where the cluster has TLS.
    """

    def __init__(
        self,
        folder: Path,
        cluster: EtcdCluster,
        *,
        members: Sequence[Member] = (),
        arguments: Sequence[str] = (),
    ) -> None:
        self._ports = Ports()
        self.port = self._ports.take()
        members = members or cluster.members
        scheme = "https" if cluster.tls else "http"
        self.urls = [f"{scheme}://127.0.0.1:{self._ports.take()}" for _ in members]
        tls = proxy_flags(cluster.tls) if cluster.tls else ["--allow-http"]
        command = [
            *NAMELESS,
            "etcdmaint",
            "gateway",
            "run",
            f"--endpoints={','.join(member.client_url for member in members)}",
            f"--listen={','.join(self.urls)}",
            f"--listen-address=127.0.0.1:{self.port}",
            "--log-format=json",
            *tls,
            *arguments,
        ]
        folder.mkdir(parents=True, exist_ok=True)
        self.server = Server("gateway", command, folder / f"gateway-{self.port}.log")

    def start(self, timeout: float = 60.0) -> Self:
        """Start it and wait until it has read the policy."""
        self.server.start()
        self.server.wait_until(lambda: self.page("readyz")[0] == 200, "ready", timeout)
        return self

    def page(self, name: str) -> tuple[int, str]:
        """The status and the text of a page; 0 while nothing listens."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/{name}", timeout=10) as got:
                return got.status, got.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()
        except OSError:
            return 0, ""

    def metric(self, series: str) -> float:
        """One sample of a scrape, by its name and labels as they are printed; 0 where it is not there."""
        for line in self.page("metrics")[1].splitlines():
            if line.startswith(series + " "):
                return float(line.rpartition(" ")[2])
        return 0.0

    def follow(self, revision: int) -> None:
        """Wait until it goes by the policy of this revision."""
        name = "etcdmaint_gateway_policy_revision"
        self.server.wait_until(lambda: self.metric(name) == revision, f"at policy {revision}")

    def record(self, cluster: EtcdCluster) -> GatewayRecord:
        """What it says of itself in etcd."""
        key = records_prefix("/registry") + f"{socket.gethostname()}-{self.port}".encode()
        data = cluster.leader().gateway.get_value(key)
        return GatewayRecord.parse(data or b"") or GatewayRecord("", "")

    def stop(self) -> None:
        """End it."""
        self.server.kill()
        self._ports.close()


def proxy_flags(tls: ClusterTls) -> list[str]:
    """The TLS flags of a proxy before etcd: `etcd grpc-proxy` has the same."""
    server = [flag for flag in tls.server_arguments() if flag != "--client-cert-auth"]
    return [*tls.etcdctl_arguments(), *server]


def policy(*compress: str, verify: Sequence[str] = ()) -> bytes:
    """What the operator would write."""
    names = (*compress, *verify)
    entries = [PolicyEntry(names, "Deflate")] if names else []
    return GatewayPolicy(render(entries), compress, owner="test").render()


def publish(cluster: EtcdCluster, data: bytes, prefix: str = "/registry") -> int:
    """Write the policy past the gateways, with a lease of its own as the operator does; its revision."""
    door = cluster.leader().gateway
    lease = int(door.post("/v3/lease/grant", {"TTL": 3600})["ID"])
    return door.put(policy_key(prefix), data, lease)
