"""`storage estimate` over an etcd in memory: what compression saves, and what becomes of the file."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from etcdmaint.cli.commands import storage_estimate
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import Header, MemberStatus
from etcdmaint.storage.reading import ClusterScan
from etcdmaint.storage.scan import Scanner
from tests.unit.cli.commandline import CommandLine
from tests.unit.compression import objects
from tests.unit.members import figures
from tests.unit.storage.fake_etcd import FakeEtcd
from tests.unit.storage.memory import Alone, MemoryEtcd

MIB = 1 << 20


class Cluster(FakeEtcd):
    """Three members, of which the tightest has a file of 8 MiB and this `quota`."""

    def __init__(self) -> None:
        super().__init__()
        self.quota = 64 * MIB
        self.in_use = 6 * MIB
        self.memory = MemoryEtcd(chunk=50)

    async def statuses(self, _timeout: float) -> dict[int, MemberStatus]:
        sizes = {n: figures(n, 8 * MIB, self.in_use, 0)[:2] for n in (1, 2, 3)}
        return {n: MemberStatus(Header(9, n), "3.5.9", *sizes[n], 1, 5, 5, 2) for n in sizes}

    async def metrics(self, member_id: int, *, timeout: float) -> MemberMetrics:
        return MemberMetrics(
            quota=self.quota and figures(member_id, 0, 0, self.quota).db_size_quota
        )


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """100 Pods of 700 bytes and 100 of 5,000, and a Secret."""
    cluster = Cluster()
    memory = cluster.memory
    for number in range(100):
        memory.put(b"/registry/pods/small/%03d" % number, objects.protobuf(size=700))
        memory.put(b"/registry/pods/large/%03d" % number, objects.protobuf(size=5000))
    memory.put(b"/registry/secrets/a/s", objects.protobuf(size=5000))

    @asynccontextmanager
    async def opened(*_: object) -> AsyncIterator[Any]:
        source: Any = cluster.memory
        among: Any = cluster
        yield ClusterScan(
            among,
            Scanner(source, clock=source.clock, lock=Alone(), bytes_per_second=None),
            5.0,
            TERMINAL,
        )

    monkeypatch.setattr(storage_estimate, "open_scan", opened)
    return cluster


@pytest.fixture
def etcdmaint(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    return CommandLine(capsys, monkeypatch)


def estimated(etcdmaint: CommandLine, *arguments: str) -> dict[str, Any]:
    said = etcdmaint("storage", "estimate", "-o", "json", *arguments)
    assert said.code == 0, said.everything
    return json.loads(said.out)


@pytest.mark.parametrize(("min_size", "framed"), [(600, 200), (1024, 100), (6000, 0)])
def test_the_file_is_forecast_for_the_min_size_that_is_planned_for(
    cluster: Cluster, etcdmaint: CommandLine, min_size: int, framed: int
) -> None:
    found = estimated(etcdmaint, f"--min-size={min_size}")
    (pods,) = found["resources"]
    assert (pods["resource"], pods["values"], pods["framed"]) == ("pods", 200, framed)
    assert {row["minSize"]: row["framed"] for row in found["minSizes"]}[min_size] == framed
    file = found["file"]
    assert file["fill"] == {
        "used": 8 * MIB, "inUse": 6 * MIB, "quota": 64 * MIB, "quotaKnown": True
    }  # fmt: skip
    assert bool(file["written"]) is bool(framed)
    assert (file["then"] < file["live"]) is bool(framed)
    assert found["fits"]
    assert pods["medianSize"] == len(objects.protobuf(size=700))


def test_without_a_quota_that_is_known_nothing_is_said_to_fit(
    cluster: Cluster, etcdmaint: CommandLine
) -> None:
    cluster.quota = None
    assert estimated(etcdmaint)["fits"] is None
    assert estimated(etcdmaint, "--quota-backend-bytes=1Gi")["fits"] is True
    said = etcdmaint("storage", "estimate", "-o", "wide")
    assert "the quota is not known: give it with --quota-backend-bytes" in said.out
    assert "1 Secret is left out" in said.err


def test_the_advice_names_the_command_that_compresses(cluster, etcdmaint):
    cluster.in_use = MIB
    notes = etcdmaint("storage", "estimate").err
    assert "`etcdmaint compression enable pods` on Kubernetes 1.38 or later" in notes
    assert "An earlier release needs a gateway" in notes
    assert "compression lifts no limit" in notes
    assert "`etcdmaint gateway enable pods`" in etcdmaint("storage", "estimate", "--gateway").err
    assert "enable" not in etcdmaint("storage", "estimate", "--min-size=6000").err


@pytest.mark.parametrize("way", [(), ("--gateway",)])
def test_compression_is_advised_only_if_all_resources_together_save_a_tenth(
    cluster, etcdmaint, way
):
    flags = ("--include-secrets", *way)
    pods, secrets = estimated(etcdmaint, *flags)["resources"]
    cluster.in_use = 10 * (pods["savedBytes"] + secrets["savedBytes"])
    notes = etcdmaint("storage", "estimate", *flags).err
    assert "which is 10.0% of the" in notes
    assert "enable pods`" in notes
    cluster.in_use += 1
    notes = etcdmaint("storage", "estimate", *flags).err
    assert "which is 9.9% of the" in notes
    assert "enable" not in notes


@pytest.mark.parametrize(
    ("flags", "subject"),
    [
        (["--include-secrets"], "compression"),
        ([], "compressing the included values"),
        (["--include-secrets", "--resource=pods"], "compressing the included values"),
    ],
)
def test_a_saving_is_not_claimed_for_values_that_were_left_out(cluster, etcdmaint, flags, subject):
    notes = etcdmaint("storage", "estimate", "--min-size=6000", *flags).err
    assert notes.endswith(f"{subject} would save 0B, which is 0.0% of the 6Mi in use\n")


@pytest.mark.parametrize(
    ("keys", "note"),
    [([], "NO KEYS FOUND"), ([b"/app/a"], "no Kubernetes objects found below /registry")],
)
def test_nothing_is_said_to_fit_without_objects(cluster, etcdmaint, keys, note):
    cluster.memory = MemoryEtcd()
    for key in keys:
        cluster.memory.put(key, objects.protobuf(size=5000))
    said = etcdmaint("storage", "estimate")
    assert (said.out, note in said.err) == ("", True)
    assert estimated(etcdmaint)["fits"] is None


def test_values_that_cannot_be_read_are_not_said_to_fit(cluster, etcdmaint):
    cluster.memory.put(b"/registry/configmaps/a/b", b"k8s:enc:aesgcm:v1:key:" + bytes(5000))
    assert estimated(etcdmaint)["conclusion"] == "fits, without the values that could not be read"
