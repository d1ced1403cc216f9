"""`etcdmaint storage estimate` against real etcd: what it foretells is what happens."""

import json
import random
from collections.abc import Iterator

import pytest

from etcdmaint.compression import frame
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.processes import wait_until
from tests.controlplane.quota import fill_exactly
from tests.etcd.commandline import endpoints
from tests.etcd.planting import plant
from tests.unit.cli.commandline import CommandLine, one_sentence
from tests.unit.compression import objects

pytestmark = pytest.mark.etcd

FAST = "--limit-rate=0"


def estimate(etcdmaint: CommandLine, cluster: EtcdCluster, *arguments: str) -> dict:
    said = etcdmaint("storage", "estimate", endpoints(cluster), FAST, "-o", "json", *arguments)
    assert said.code == 0, said.everything
    return json.loads(said.out)


def planted() -> dict[bytes, bytes]:
    """About 20 MB of sizes as clusters have them, half of each value random."""
    found, chance = {}, random.Random(11)
    for number in range(6000):
        size = int(chance.lognormvariate(7.0, 1.1))
        value = b'{"' + chance.randbytes(size // 4).hex().encode() + b"x" * (size // 2) + b"}"
        found[b"/registry/example.com/widgets/ns/%05d" % number] = value
    return found


@pytest.fixture(scope="module")
def filled(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[EtcdCluster, dict]]:
    values = planted()
    with EtcdCluster(
        tmp_path_factory.mktemp("estimate"), size=1, quota_backend_bytes=64 << 20
    ) as started:
        plant(started, values.items())
        settle(started)
        yield started, values


def settle(cluster: EtcdCluster) -> None:
    """Compact and defragment."""
    member = cluster.members[0]
    member.gateway.compact(member.gateway.put(b"settled", b""))
    cluster.etcdctl("defrag", member=member)
    wait_until(lambda: member.status().db_size, "an answer")


def test_every_figure_on_the_way_there_comes_true(
    filled: tuple[EtcdCluster, dict], etcdmaint: CommandLine
) -> None:
    """Rewrite everything as the policy would, and look at etcd's own file each time."""
    cluster, values = filled
    member = cluster.members[0]
    found = estimate(etcdmaint, cluster, "--gateway")
    file = found["file"]
    assert file["fill"]["quota"] == 64 << 20
    assert file["live"] == pytest.approx(member.status().db_size, rel=0.03)

    rewritten = {key: frame.encode(value) for key, value in values.items() if len(value) >= 1024}
    (at,) = [each for each in found["minSizes"] if each["minSize"] == 1024]
    assert at["framed"] == len(rewritten)
    saved = sum(len(values[key]) - len(new) for key, new in rewritten.items())
    # In another thread, ISA-L now and then compresses a value to a few bytes more or less.
    assert at["savedBytes"] == pytest.approx(saved, abs=100)
    plant(cluster, rewritten.items())
    wait_until(lambda: member.status().db_size >= file["peak"] * 0.97, "the peak", 60.0)
    assert member.status().db_size == pytest.approx(file["peak"], rel=0.03)
    member.gateway.compact(member.gateway.put(b"settled", b""))

    def compacted() -> bool:
        # Only a commit updates what etcd says of it.
        member.gateway.put(b"settled", b"")
        return member.status().db_size_in_use <= file["then"] * 1.4

    wait_until(compacted, "compacted", 60.0, pause=0.2)
    assert member.status().db_size_in_use >= file["then"] * 0.95
    settle(cluster)
    assert file["then"] == pytest.approx(member.status().db_size, rel=0.03)
    again = estimate(etcdmaint, cluster)
    assert again["resources"][0]["framedAlready"] == len(rewritten)
    assert again["file"]["written"] == 0
    assert again["fits"]


@pytest.mark.parametrize("version", ["3.6", "3.5"])
def test_a_nearly_full_etcd_is_told_how_many_batches(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine, version: str
) -> None:
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=16 << 20)
    value = b'{"' + random.randbytes(30_000).hex().encode() + b"}"
    gateway = cluster.members[0].gateway
    fill_exactly(
        cluster, lambda number: gateway.put(b"/registry/a.b/c/d/%04d" % number, value), 0.75
    )
    found = estimate(etcdmaint, cluster)
    assert not found["fits"]
    assert found["file"]["batches"] > 1
    assert "does not fit at once" in found["conclusion"]
    said = etcdmaint("storage", "estimate", endpoints(cluster), FAST)
    assert f"about {found['file']['batches']} batches" in said.out
    assert "quota" in said.out
    roomy = estimate(etcdmaint, cluster, "--quota-backend-bytes=1Gi")
    assert (roomy["file"]["fill"]["quota"], roomy["fits"]) == (1 << 30, True)


def test_secrets_are_a_matter_of_insisting_and_come_with_a_warning(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine
) -> None:
    cluster = etcd_cluster_factory(size=1)
    plant(cluster, [(b"/registry/secrets/a/s", objects.protobuf(size=9000))])
    said = etcdmaint("storage", "estimate", endpoints(cluster), FAST)
    assert "1 Secret is left out" in said.err
    assert "secrets " not in said.out
    said = etcdmaint("storage", "estimate", endpoints(cluster), FAST, "--include-secrets")
    assert "secrets " in said.out
    assert "the length of a compressed Secret tells how well its content compresses" in said.err


@pytest.mark.parametrize("size", ["63", "2Mi", "0"])
def test_a_min_size_that_no_policy_may_have_is_refused(etcdmaint: CommandLine, size: str) -> None:
    said = etcdmaint("storage", "estimate", f"--min-size={size}")
    assert said.code == 2
    assert "min-size" in one_sentence(said)
