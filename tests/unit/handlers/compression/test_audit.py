"""What the status says of what is stored, and what it must not say."""

import json
import random
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.custom_resources.compression import (
    AuditStatus,
    StorageCompressionConfiguration,
    StorageCompressionStatus,
)
from etcdmaint.clock import SystemClock
from etcdmaint.compression.frame import encode
from etcdmaint.errors import MemberUnreachable
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import KeyValue
from etcdmaint.handlers.compression.audit import run_audit, summarize_audit
from etcdmaint.keyspace import Keyspace
from etcdmaint.rollout.reconcile.audit_conditions import audited_condition, damaged_condition
from etcdmaint.storage.frames.count import FrameCount
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.statistics import StorageStatistics
from tests.unit.api.compression_cases import PODS, policy
from tests.unit.api.documents import stored
from tests.unit.compression.objects import NEWER
from tests.unit.kube.identity import protobuf
from tests.unit.rollout.states import FILE
from tests.unit.storage.fake_etcd import FakeEtcd

NOON = datetime(2026, 11, 30, 12, tzinfo=UTC)
BARE = protobuf()
FRAME = encode(BARE + b"x" * 4000)
STORED = encode(b"")


def counted(
    values: dict[str, bytes], revisions: tuple[int, ...] = (7,), finished: bool = True
) -> AuditStatus:
    """The summary of an audit of these keys below /registry/."""
    statistics = StorageStatistics(ObjectReader(Keyspace()), keep=0)
    statistics.add(
        KeyValue(f"/registry/{key}".encode("utf-8", "surrogateescape"), value, 1, 1, 7, 0)
        for key, value in sorted(values.items())
    )
    progress = ScanProgress(revisions=list(revisions), keys=len(values), finished=finished)
    return summarize_audit(
        statistics, progress, 0xAB, NOON, NOON + timedelta(seconds=5), FILE.policy
    )


def of(kind: str, number: int, value: bytes = BARE, first: int = 0) -> dict[str, bytes]:
    """So many values of a resource."""
    return {f"{kind}/ns/{index:06}": value for index in range(first, first + number)}


def forms(audit: AuditStatus) -> dict[str, tuple[int, int | None]]:
    return {each.form: (each.values, each.bytes) for each in audit.forms}


def test_values_are_counted_by_resource_and_form() -> None:
    audit = counted(
        {**of("pods", 3), **of("pods", 2, FRAME, 3), **of("example.com/widgets", 1, b'{"a":1}')}
    )
    assert [(each.resource, each.values, each.forms) for each in audit.resources] == [
        ("pods", 5, {"deflate": 2, "protobuf": 3}),
        ("widgets.example.com", 1, {"json": 1}),
    ]
    assert audit.values == 6
    assert audit.cluster_id == 0xAB
    assert audit.consistent
    assert (audit.first_revision, audit.last_revision) == (7, 7)


def test_a_count_of_several_revisions_is_not_called_consistent() -> None:
    audit = counted(of("pods", 1), revisions=(7, 9))
    assert not audit.consistent
    assert (audit.first_revision, audit.last_revision) == (7, 9)
    assert not counted(of("pods", 1), finished=False).consistent


def test_bytes_are_summed_only_over_resources_with_a_hundred_values() -> None:
    """And never given for a resource."""
    audit = counted({**of("pods", 100), **of("configmaps", 99), **of("leases", 120)})
    assert forms(audit) == {"protobuf": (319, 220 * len(BARE))}
    assert "bytes" not in json.dumps([each.to_wire() for each in audit.resources])


def test_bytes_of_few_values_are_not_told_even_among_many() -> None:
    """The size of one frame among a hundred values says how well it compresses."""
    audit = counted({**of("pods", 200), **of("pods", 99, FRAME, 200)})
    assert forms(audit) == {"protobuf": (200, 200 * len(BARE)), "deflate": (99, None)}
    audit = counted({**of("pods", 200), **of("pods", 100, FRAME, 200)})
    assert forms(audit)["deflate"] == (100, 100 * len(FRAME))
    assert "bytes" not in {*audit.to_wire(), *audit.to_wire()["resources"][0]}


@pytest.mark.parametrize(
    ("values", "saved"),
    [
        (of("pods", 3), (0, "0B")),
        (of("pods", 3, FRAME), (0, "<64Ki")),
        (of("pods", 40, FRAME), (128 << 10, "128Ki")),
        (of("secrets", 40, FRAME), (0, "unknown")),
        (of("pods", 40, FRAME) | of("secrets", 40, FRAME), (128 << 10, ">128Ki")),
        (of("pods", 1, b"k8s:enc:aescbc:v1:key1:x"), (0, "unknown")),
        (of("secrets", 1, b"k8s:enc:aescbc:v1:key1:x"), (0, "0B")),
    ],
)
def test_the_saving_is_coarse_and_says_when_values_are_left_out(values, saved):
    """The policy compresses Pods, and not Secrets."""
    audit = counted(values)
    assert (audit.saved_bytes, audit.saved) == saved


def test_no_key_and_no_name_of_an_object_is_told() -> None:
    """Of a Secret least of all."""
    audit = counted(
        {"secrets/ns/hunter2-password": FRAME[:-1], **of("secrets", 3), "secrets/ns/x": b"rubbish"}
    )
    told = json.dumps(audit.to_wire()) + damaged_condition(audit).message
    assert "hunter2" not in told
    assert "ns/" not in told
    assert audit.damaged == 2


def test_a_prefix_that_is_too_long_does_not_make_names_into_resources() -> None:
    """Below /registry/secrets/ns every key is the name of a Secret."""
    for prefix in (b"/registry/secrets/ns", b"/registry/secrets"):
        statistics = StorageStatistics(ObjectReader(Keyspace(prefix)), keep=0)
        statistics.add(
            KeyValue(b"/registry/secrets/ns/" + name, BARE, 1, 1, 7, 0)
            for name in (b"hunter2", b"my.hunter2")
        )
        progress = ScanProgress(revisions=[7], keys=2, finished=True)
        audit = summarize_audit(statistics, progress, 0xAB, NOON, NOON, None)
        assert "hunter2" not in json.dumps(audit.to_wire())
        assert sum(each.values for each in audit.resources) == 2


def test_beyond_a_hundred_resources_the_rest_is_one_row() -> None:
    values: dict[str, bytes] = {}
    for index in range(150):
        values |= of(f"group{index:03}.example/things", 150 - index)
    audit = counted(values)
    assert len(audit.resources) == 101
    assert audit.resources[0].values == 150
    rest = audit.resources[-1]
    assert (rest.resource, rest.values) == ("(others)", sum(range(1, 51)))
    assert audit.values == sum(each.values for each in audit.resources)


def test_encrypted_values_are_counted_by_provider_and_key() -> None:
    values = {
        **of("secrets", 3, b"k8s:enc:aescbc:v1:key1:xxxx"),
        **of("configmaps", 2, b"k8s:enc:kms:v2:vault:xxxx"),
    }
    audit = counted(values)
    assert [(each.provider, each.key_name, each.values) for each in audit.encryption] == [
        ("aescbc", "key1", 3),
        ("kms:v2", "vault", 2),
    ]
    many = {f"pods/ns/{n:02}": b"k8s:enc:aescbc:v1:key%02d:x" % n for n in range(30)}
    audit = counted(many)
    assert len(audit.encryption) == 21
    assert audit.encryption[-1].values == 10


def test_hostile_keys_and_values_make_a_status_that_can_be_written() -> None:
    hostile = {
        "a.b\udcff/\x1b[31m/ns/x": BARE,
        "\n/x": b"k8s:enc:\xff\x00:\x1b:" + b"k" * 300 + b":x",
        "pods/ns/x": b"k8s:enc:aescbc:v1:\x1b[0m" + b"\xc3" * 200 + b":x",
        "x" * 70: b"",
    }
    audit = counted(hostile)
    wire = json.dumps(audit.to_wire())
    assert "\\u001b" not in wire
    assert "\\ud" not in wire
    assert all(len(each.resource) <= 253 for each in audit.resources)
    assert all(len(each.key_name) <= 253 for each in audit.encryption)
    assert (
        StorageCompressionStatus.from_object({"status": {"lastAudit": audit.to_wire()}}).last_audit
        == audit
    )


@pytest.mark.parametrize(
    ("values", "status", "reason"),
    [
        (of("pods", 3), False, "NoneFound"),
        (of("pods", 3, FRAME[:-1]), True, "DamagedValues"),
        ({**of("pods", 3), "ranges/serviceips": b"\x00"}, True, "DamagedValues"),
    ],
)
def test_damage_is_a_condition(values: dict[str, bytes], status: bool, reason: str) -> None:
    verdict = damaged_condition(counted(values))
    assert (verdict.status, verdict.reason) == (status, reason)
    assert damaged_condition(None).status is None


def test_frames_of_a_newer_release_ask_for_an_upgrade_and_not_for_a_restore() -> None:
    audit = counted({**of("pods", 3), **of("configmaps", 2, NEWER)})
    assert (audit.damaged, damaged_condition(audit).status) == (0, False)
    ref = {"name": "etcd", "kind": "EtcdConnection"}
    spec = StorageCompressionConfiguration.parse(stored(policy(PODS, clusterRef=ref))).spec
    verdict = audited_condition(spec, audit, None, "")
    assert (verdict.status, verdict.reason) == (False, "NewerFormat")
    assert "2 of 5 values" in verdict.message


def test_damage_names_resources_and_how_many() -> None:
    values: dict[str, bytes] = {}
    for index in range(7):
        values |= of(f"g{index}.example/things", 7 - index, FRAME[:-1])
    message = damaged_condition(counted(values)).message
    assert "28 of 28 values" in message
    assert "things.g0.example 7, things.g1.example 6" in message
    assert "and 2 more" in message


AWAY = MemberUnreachable("no member answers")
FOREIGN = "another API server's etcd"


@pytest.mark.parametrize(
    ("spec", "given", "status", "reason", "words"),
    [
        ({}, {}, True, "Consistent", "5 values at revision 7"),
        ({}, {"unproven": FOREIGN}, True, "Consistent", FOREIGN),
        ({}, {"audit": (7, 9)}, True, "SeveralRevisions", "revisions 7 to 9"),
        ({}, {"audit": None}, None, "AuditPending", ""),
        (
            {},
            {"failure": AWAY},
            False,
            "MemberUnreachable",
            "count of 2026-11-30T12:00:05Z is kept",
        ),
        ({"audit": {"interval": "0s"}}, {"failure": AWAY}, None, "AuditOff", "is kept"),
        ({"clusterRef": None}, {}, None, "NoClusterRef", ""),
    ],
)
def test_an_audit_is_told_with_what_it_is_worth(
    spec: Any, given: Any, status: bool | None, reason: str, words: str
) -> None:
    ref = {"clusterRef": {"name": "etcd", "kind": "EtcdConnection"}}
    parsed = StorageCompressionConfiguration.parse(stored(policy(PODS, **{**ref, **spec}))).spec
    revisions = given.get("audit", (7,))
    audit = counted(of("pods", 5), revisions) if revisions else None
    found = audited_condition(parsed, audit, given.get("failure"), given.get("unproven", ""))
    assert (found.status, found.reason) == (status, reason)
    assert words in found.message


def test_a_single_frame_is_named_among_more_resources_than_the_status_lists():
    values = of("example.com/widgets", 1, FRAME)
    for number in range(150):
        values |= of(f"example.com/r{number}", 2)
    rows = {row.resource: row.forms for row in counted(values).resources}
    assert (len(rows), rows["widgets.example.com"]) == (101, {"deflate": 1})


@pytest.mark.parametrize(("in_use", "reversible"), [(0.885, True), (0.892, False)])
async def test_reversible_counts_the_pages_of_the_uncompressed_values(in_use, reversible):
    """Their bytes are 0.6 % of the quota, and their pages 1.2 %."""
    etcd = FakeEtcd()
    for number in range(30):
        etcd.write(b"/registry/pods/ns/%d" % number, encode(b'{"a":"%s"}' % (b"x" * 2100)))
    etcd.fill(in_use)
    deps = SimpleNamespace(dial=AsyncMock(return_value=etcd), clock=SystemClock())
    audit = await run_audit(
        deps, Target(seeds=()), bytes_per_second=1 << 30, timeout=5, policy=None, gateways=False
    )
    assert audit.reversible is reversible


def test_the_growth_in_the_file_is_never_less_than_the_bytes_by_which_the_way_back_refuses():
    """These frames leave half of their pages unused, and the values fill theirs."""
    value = b'{"a":"%s"}' % (random.randbytes(1900).hex().encode() + b"x" * 4100)
    count = FrameCount(Keyspace())
    count.add(KeyValue(b"/registry/pods/ns/%d" % n, encode(value), 1, n, n) for n in range(100))
    assert count.file_growth == count.growth > 0
