"""Who `diagnose` says wrote the old revisions, in workloads with a known truth, on real servers."""

import asyncio
from collections import Counter
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest

from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.measuring.contents import ContentsReader
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import DeleteOp, PutOp
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from tests.etcd.planting import client_of
from tests.workloads import MIB, SHAPES, Workload, Writer, drawn

pytestmark = pytest.mark.etcd

HOUR = 3600
WRITERS = [
    Writer("amber", "/registry/pods/web", "jobs", 40_000, 10, 300, [(0, 0.6)]),
    Writer("birch", "/registry/pods/web", "updates", 10_000, 100, 400),
]


@pytest.fixture(autouse=True)
def on_a_busy_machine(monkeypatch):
    """There, even the count of a few keys can be slow enough to end the sample."""
    monkeypatch.setattr("etcdmaint.diagnosis.measuring.contents._MAX_STALL_SECONDS", HOUR)


@pytest.fixture
def without_haste(monkeypatch):
    """On a busy machine, time would end the sample or reduce its effort. The unit tests have these limits."""
    for limit in (
        "measuring.inventory._READ_SECONDS",
        "old_revisions.estimate._SLOW_SECONDS",
        "old_revisions.estimate._USUAL_SECONDS",
        "old_revisions.estimate._MAX_SECONDS",
    ):
        monkeypatch.setattr(f"etcdmaint.diagnosis.{limit}", HOUR)


async def write(client, transactions):
    """Send neighboring transactions side by side, unless they share a key."""
    calls = []
    keys = set()
    for transaction in transactions:
        if len(calls) == 16 or not keys.isdisjoint(key for key, _ in transaction):
            await asyncio.gather(*calls)
            calls.clear()
            keys.clear()
        keys.update(key for key, _ in transaction)
        operations = [PutOp(key, value) if value else DeleteOp(key) for key, value in transaction]
        calls.append(client.txn([], operations))
    await asyncio.gather(*calls)


async def examine(cluster, workload, meanwhile=None):
    """Return the verdict, and what is not known. `meanwhile` acts before each read of a past revision."""
    async with client_of(cluster) as client:
        compacted = 0
        await write(client, workload.before)
        if workload.before:
            compacted = (await client.status()).header.revision
            await client.compact(compacted, physical=True)
        await write(client, workload.after)
        await client.defragment(60, last_check=lambda: None)  # Its size in use is then up to date.
        status = await client.status()
        read = client.range

        async def interrupted(*span, revision=0, **options):
            if revision and meanwhile:
                await meanwhile(client)
            return await read(*span, revision=revision, **options)

        member = SimpleNamespace(
            range=interrupted, watch=client.watch, lease_count=client.lease_count, read_timeout=10
        )
        link = await RequestPipeline.measured(client)
        object_reader = ObjectReader(Keyspace())
        reader = ContentsReader(member, status.db_size_in_use, object_reader, HOUR, [], link)
        history = SimpleNamespace(compacted_revision=compacted, revision=status.header.revision)
        facts = await reader.add_to(DiagnosisFacts(members=()), history, None)
    return workload.verdict(facts.most_history_groups), " ".join(reader.unknown)


@pytest.mark.usefixtures("without_haste")
@pytest.mark.parametrize(("version", "seed"), [("3.7", 1), ("3.5", 2)])
async def test_the_largest_of_drawn_writers_is_named(etcd_cluster_factory, version, seed):
    cluster = etcd_cluster_factory(size=1, version=version)
    assert await examine(cluster, drawn(seed, 20 * MIB)) == ("right", "")


@pytest.mark.usefixtures("without_haste")
async def test_one_of_two_writers_of_a_resource_is_named_while_the_other_writes(
    etcd_cluster_factory,
):
    workload = Workload(WRITERS, Random(1))
    (busy,) = workload.before[-1]
    reads = count()

    async def keep_writing(client):
        if next(reads) % 4 == 0:
            await client.put(*busy)

    assert await examine(etcd_cluster_factory(size=1), workload, keep_writing) == ("right", "")


@pytest.mark.usefixtures("without_haste")
async def test_a_compaction_during_the_diagnosis_is_reported(etcd_cluster_factory):
    reads = count()

    async def compact(client):
        if next(reads) == 50:
            await client.compact((await client.status()).header.revision)

    workload = Workload(WRITERS, Random(1))
    verdict, unknown = await examine(etcd_cluster_factory(size=1), workload, compact)
    assert verdict == "silent"
    assert "etcd was compacted meanwhile" in unknown


@pytest.mark.soak
@pytest.mark.parametrize("shape", [name for name in SHAPES if "1 MB" not in name])
async def test_the_largest_writer_is_named_where_a_sample_is_hard_to_draw(
    etcd_cluster_factory, shape
):
    verdict, _ = await examine(etcd_cluster_factory(size=1), Workload(SHAPES[shape], Random(1)))
    assert verdict == "right"


@pytest.mark.soak
@pytest.mark.timeout(3600)
async def test_no_wrong_writer_is_named_in_sixty_drawn_workloads(etcd_cluster_factory):
    verdicts = Counter()
    for seed in range(60):
        cluster = etcd_cluster_factory(size=1, version=("3.5", "3.6", "3.7")[seed % 3])
        verdict, _ = await examine(cluster, drawn(seed, 40 * MIB, one_resource=seed % 4 == 0))
        verdicts[verdict] += 1
        cluster.stop()
    assert verdicts["wrong"] == 0
    assert verdicts["off"] <= 3
    assert verdicts["silent"] <= 6
