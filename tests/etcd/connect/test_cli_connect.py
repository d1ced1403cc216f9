"""`etcdmaint connect -o yaml` against real etcd: what is written down of it, without Kubernetes."""

import base64
from pathlib import Path

import pytest
import yaml

from tests.controlplane.certificates import LOOPBACK
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.tls import ClusterTls
from tests.etcd.commandline import endpoints
from tests.unit.cli.commandline import CommandLine, one_sentence

pytestmark = pytest.mark.etcd

PRINT = ("--name=shop/etcd", "-o", "yaml")


def access_to(cluster: EtcdCluster) -> list[str]:
    """The flags for a cluster with TLS."""
    assert cluster.tls is not None
    return [endpoints(cluster), *cluster.tls.etcdctl_arguments()]


def test_the_members_own_addresses_and_the_certificates_are_printed(
    etcdmaint: CommandLine, etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    tls = ClusterTls(tmp_path / "tls", server_names=[*LOOPBACK, "cp.example"])
    cluster = etcd_cluster_factory(
        size=2, tls=tls, advertise=lambda _, url: [url, url.replace("127.0.0.1", "cp.example")]
    )
    said = etcdmaint("connect", *access_to(cluster), *PRINT)
    assert said.code == 0, said.err
    assert "private key" in said.err
    authority, client, connection = yaml.safe_load(said.out)["items"]
    assert base64.b64decode(authority["data"]["ca.crt"]) == tls.ca_file.read_bytes()
    assert base64.b64decode(client["data"]["tls.key"]) == tls.client_key_file.read_bytes()
    assert connection["spec"] == {
        "endpoints": sorted(url.replace("127.0.0.1", "cp.example") for url in cluster.client_urls),
        "tls": {
            "caSecretRef": {"name": authority["metadata"]["name"], "key": "ca.crt"},
            "clientCertSecretRef": {"name": client["metadata"]["name"]},
        },
    }


def test_members_that_advertise_only_their_own_host_are_not_written_down(
    etcdmaint: CommandLine, etcd_cluster_factory: EtcdClusterFactory
) -> None:
    """As k0s has them: no Pod would reach them."""
    cluster = etcd_cluster_factory(size=1)
    said = etcdmaint("connect", endpoints(cluster), *PRINT)
    assert (said.code, said.out) == (1, "")
    assert f"advertises {cluster.client_urls[0]}, which no Pod can reach" in one_sentence(said)


def test_a_member_that_is_down_is_told_and_written_down_all_the_same(
    etcdmaint: CommandLine, etcd_cluster_factory: EtcdClusterFactory
) -> None:
    cluster = etcd_cluster_factory(
        advertise=lambda _, url: [url, url.replace("127.0.0.1", "cp.example")]
    )
    down = cluster.followers()[0]
    down.kill()
    said = etcdmaint("connect", endpoints(cluster), *PRINT, "--dial-timeout=5s")
    assert said.code == 0, said.err
    assert f"member {down.name} does not answer" in said.err
    (connection,) = yaml.safe_load(said.out)["items"]
    assert len(connection["spec"]["endpoints"]) == 3
