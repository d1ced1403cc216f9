"""What compression would save, by arithmetic that can be checked value by value."""

import random
from array import array
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression import frame
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.frame import MAX_PLAINTEXT_BYTES
from etcdmaint.compression.frame_size import gateway_frame_size
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.transformer import Identity, Transformer
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.health.room.pages import PagePacker
from etcdmaint.keyspace import Keyspace
from etcdmaint.rollout.rewrite.batch_plan import BatchForecast
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.savings.estimator import MIN_SIZES, Estimator, ResourceEstimate
from etcdmaint.storage.savings.forecast import FullestMemberSizes, forecast_file
from tests.unit.compression import objects
from tests.unit.compression.encryption.files import configured, keyed
from tests.unit.compression.objects import entry

PODS = [
    entry(b"/registry/pods/a/%d" % size, objects.protobuf(size=size))
    for size in (10, 100, 300, 700, 1000, 1500, 3000, 9000, 20_000)
]


def estimated(entries: list[KeyValue], encryption=None, *, include_secrets=False) -> Estimator:
    estimator = Estimator(
        ObjectReader(Keyspace(), encryption),
        min_size=1024,
        include_secrets=include_secrets,
        frame_size=gateway_frame_size,
        on_frame=None,
    )
    estimator.add(entries)
    return estimator


def policy(min_size: int) -> Policy:
    text = (
        "{apiVersion: apiserver.config.k8s.io/v1alpha1, kind: StorageCompressionConfiguration, "
        f"resources: [{{resources: ['*.*'], algorithm: Deflate, minSize: {min_size}}}]}}"
    )
    return Policy.load(text.encode(), stage=Stage.ALPHA, min_compatibility_version="1.38")


@pytest.mark.parametrize("min_size", MIN_SIZES)
def test_at_each_min_size_it_is_what_a_writer_would_have_stored(min_size: int) -> None:
    """The transformer itself is the truth."""
    writer = Transformer(policy(min_size).rule_for("", "pods"), Identity())
    stored = [len(writer.to_storage(each.value, each.key)) for each in PODS]
    at = estimated(PODS).savings[min_size]
    assert at.bare - at.framed == sum(len(each.value) for each in PODS) - sum(stored)
    assert at.values == sum(writer.to_storage(each.value, each.key) != each.value for each in PODS)


def test_what_does_not_compress_grows_by_nine_bytes() -> None:
    # Not whole as an object: as JSON, whose inside is not looked at.
    value = b'{"' + random.randbytes(5000) + b"}"
    at = estimated([entry(b"/registry/a.b/c/d/e", value)]).savings[1024]
    assert at.framed - at.bare == 9


def test_frames_damage_and_giants_are_told_and_not_compressed() -> None:
    giant = b'{"' + b" " * MAX_PLAINTEXT_BYTES + b"}"
    found = estimated(
        [
            entry(b"/registry/pods/a/framed", objects.DEFLATED),
            entry(b"/registry/pods/a/giant", giant),
            entry(b"/registry/pods/a/damaged", objects.DAMAGED_CHECKSUM),
            entry(b"/registry/pods/a/encrypted", b"k8s:enc:aesgcm:v1:k:x"),
        ]
    )
    row = found.rows["pods"]
    assert (row.values, row.framed, row.too_large_to_frame, row.unread) == (2, 1, 1, 2)
    assert found.savings[256].values == 0
    assert row.bytes == len(frame.decode(objects.DEFLATED)) + len(giant)


def test_an_encrypted_value_keeps_its_envelope() -> None:
    """What is compressed is the plaintext, what counts is what is stored."""
    plaintext = objects.protobuf(size=5000)
    key = b"/registry/secrets/a/s"
    encryption = EncryptionChain(configured(keyed("secretbox", "k")))
    stored = encryption.for_resource("", "secrets").to_storage(plaintext, key)
    at = estimated([entry(key, stored)], encryption, include_secrets=True).savings[256]
    assert at.bare == len(stored)
    assert at.framed == len(frame.encode(plaintext)) + 63


def test_secrets_are_left_out_unless_they_are_asked_for() -> None:
    secrets = [entry(b"/registry/secrets/a/s", objects.protobuf(size=5000))]
    without = estimated(secrets)
    assert without.rows == {}
    assert without.secrets_left_out == 1
    assert without.live.bytes == 8192, "they take their room all the same"
    assert estimated(secrets, include_secrets=True).savings[256].values == 1


def test_what_no_policy_reaches_is_left_out() -> None:
    keys = (b"/registry/ranges/serviceips", b"/registry/masterleases/1.2.3.4", b"other/key")
    found = estimated([entry(key, objects.protobuf(size=5000)) for key in keys])
    assert found.rows == {}
    assert found.live.bytes == 3 * 8192 - 4096


@given(st.lists(st.integers(0, 2_000_000), min_size=1, max_size=300), st.floats(0.01, 1.0))
def test_a_quantile_is_the_least_size_that_so_many_do_not_exceed(
    sizes: list[int], share: float
) -> None:
    row = ResourceEstimate("pods", True, {}, sizes=array("I", sizes))
    found = row.quantile(share)
    assert found in sizes
    assert sum(size <= found for size in sizes) >= share * len(sizes)
    assert sum(size < found for size in sizes) < share * len(sizes)


@pytest.mark.parametrize(
    ("size", "each"),
    [(100, 180), (1700, 2048), (2000, 4096), (3900, 4096), (9000, 10240), (200_000, 200_704)],
)
def test_a_leaf_takes_two_items_at_least_and_is_filled_to_nine_tenths(size: int, each: int) -> None:
    packer = PagePacker()
    for _ in range(1000):
        packer.add(size)
    assert packer.bytes / 1000 == pytest.approx(each, rel=0.01)


def test_nothing_takes_nothing() -> None:
    assert PagePacker().bytes == 0


GIB = 1 << 30


@pytest.mark.parametrize(
    ("fill", "live", "written", "batches", "conclusion"),
    [
        (FullestMemberSizes(1 * GIB, 1 * GIB, 8 * GIB), 1 * GIB, 1 * GIB, 0, "fits"),
        (FullestMemberSizes(7 * GIB, 1 * GIB, 8 * GIB), 1 * GIB, 1 * GIB, 1, "then 1 batch"),
        (FullestMemberSizes(7 * GIB, 6 * GIB, 8 * GIB), 2 * GIB, 2 * GIB, 1, "then 1 batch"),
        (FullestMemberSizes(7.9 * GIB, 3 * GIB, 8 * GIB), 3 * GIB, 0.1 * GIB, 1, "then 1 batch"),
        (FullestMemberSizes(7 * GIB, 6 * GIB, 8 * GIB), 6 * GIB, 3 * GIB, 3, "then 3 batches"),
        (
            FullestMemberSizes(7 * GIB, 7 * GIB, 8 * GIB),
            7.5 * GIB,
            3 * GIB,
            None,
            "raise the quota",
        ),
        (FullestMemberSizes(7.9 * GIB, 7 * GIB, 8 * GIB), 7.5 * GIB, 0, 0, "fits"),
        (FullestMemberSizes(7 * GIB, 7 * GIB, None), 7 * GIB, 3 * GIB, 0, "fits"),
        (FullestMemberSizes(7 * GIB, 7 * GIB, None, False), 7 * GIB, 3 * GIB, 0, "not known"),
    ],
)
def test_the_conclusion_follows_from_the_peak(
    fill: FullestMemberSizes, live: int, written: int, batches: int | None, conclusion: str
) -> None:
    """Rewriting writes everything once more before the old revisions can go."""
    found = forecast_file(
        fill, live=live, written=written, then=live - written // 2, values=10**6, sizes=ValueSizes()
    )
    assert found.batches == batches
    assert found.fits is {"fits": True, "not known": None}.get(conclusion, False)
    assert conclusion in found.conclusion
    assert found.peak == max(fill.used, fill.in_use + written)
    assert found.then == live - written // 2


def test_a_single_batch_is_not_called_too_large_to_fit_at_once():
    found = forecast_file(
        FullestMemberSizes(7 * GIB, GIB, 8 * GIB),
        live=GIB,
        written=GIB,
        then=GIB,
        values=1000,
        sizes=ValueSizes(),
    )
    in_one_batch = replace(found, batches=1, effort=BatchForecast(1).describe_effort(300))
    assert in_one_batch.conclusion.startswith("needs a compaction first")
