"""What a plan says of deleted objects, from the writes to the steps. The member is a fake."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup, StepPurpose
from etcdmaint.diagnosis.measuring.contents import ContentsReader
from etcdmaint.keyspace import Keyspace, Location
from etcdmaint.purge.candidates.disposal_by_references import disposable_share_by_references
from etcdmaint.purge.candidates.kin import SampledObject, Subgroup
from etcdmaint.purge.outline import deletion_metadata_of
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.diagnosis.diagnosing import FULL, MIB, member
from tests.unit.storage.versioned_etcd import VersionedEtcd

NEARLY_FULL = DiagnosisFacts(members=(member(size=90, in_use=90, quota=100),), is_kubernetes=True)
OLD, NEW = range(41), range(100, 141)
MANY, NEXT = range(1000, 2100), range(3000, 4100)


class Reports(VersionedEtcd):
    """It has the `OLD` reports from before its compaction."""

    def __init__(self, key):
        super().__init__()
        self.key = key
        self.create(OLD)
        self.compacted = self.revision

    def create(self, numbers, **metadata):
        managers = [{"manager": "scanner", "time": "2027-01-01T00:00:00Z"}]
        value = {"metadata": metadata | {"managedFields": managers}, "spec": "x" * 9000}
        for number in numbers:
            self.write(self.key % number, json.dumps(value).encode())

    def mark(self, numbers):
        self.create(numbers, deletionTimestamp="2027-01-02T00:00:00Z")

    def delete(self, numbers):
        for number in numbers:
            self.write(self.key % number, None)

    def replace_in_turn(self, numbers):
        for number in numbers:
            self.create([number + 10_000])
            self.delete([number])

    def create_notes(self, numbers):
        for number in numbers:
            self.write(b"/registry/a.io/notes/web/n-%d" % number, b"{}")

    def delete_notes(self, numbers):
        for number in numbers:
            self.write(b"/registry/a.io/notes/web/n-%d" % number, None)

    def compact(self, _):
        self.compacted = self.revision

    def loop(self, numbers):
        value = {"metadata": {"managedFields": [{"manager": "looper"}]}, "spec": "x" * 9000}
        for _ in numbers:
            self.write(b"/registry/b.io/locks/etl/lock", json.dumps(value).encode())


async def told(changes, key=b"/registry/a.io/reports/etl/r-%d", **facts):
    """The cause and the steps. Sizes are scaled."""
    etcd, unknown = Reports(key), []
    etcd.write(b"/registry/namespaces/etl", b"{}")
    for change, numbers in changes:
        getattr(etcd, change)(numbers)
    reader = ContentsReader(etcd, etcd.in_use, ObjectReader(Keyspace()), 10, unknown)
    history = SimpleNamespace(compacted_revision=etcd.compacted, revision=etcd.revision)
    found = await reader.add_to(NEARLY_FULL, history, None)
    assert unknown == []
    scaled = replace(
        NEARLY_FULL,
        live_bytes=MIB,
        history_bytes=89 * MIB,
        most_history_groups=found.most_history_groups,
        **facts,
    )
    diagnosis = conclude(scaled, 1.0)
    return diagnosis.findings[0].cause, " ".join(each.text for each in diagnosis.plan.steps)


DELETIONS = {
    "at once": [("delete", OLD)],
    "after a mark": [("mark", OLD), ("delete", OLD)],
    "of a part": [("create", MANY), ("create", NEXT), ("compact", ()), ("delete", MANY)],
    "held by finalizers": [("mark", OLD)],
    "held beside new keys of others": [("create_notes", NEW), ("mark", OLD)],
}
WRITES = {
    "short lives": [("create", NEW), ("delete", NEW)],
    "a queue": [("create", NEW), ("delete", OLD)],
    "a queue after another deletion": [
        ("create", MANY),
        ("create_notes", range(2000)),
        ("compact", ()),
        ("delete_notes", range(2000)),
        ("replace_in_turn", MANY),
    ],
    "a batch that ends with its deletion": [
        (change, range(100, 1300)) for change in ("create", "delete")
    ],
    "a large set that replaces the last": [
        ("create", MANY),
        ("compact", ()),
        ("create", NEXT),
        ("delete", MANY),
    ],
    "a smaller set that replaces the last": [
        ("create", range(10_000, 15_000)),
        ("compact", ()),
        ("create", range(20_000, 24_000)),
        ("delete", range(10_000, 15_000)),
    ],
    "rewrites": [("create", OLD)],
    "rewrites before a deletion": [("create", OLD)] * 4 + [("delete", OLD)],
    "rewrites of marked objects": [("mark", OLD)] * 4,
}


@pytest.mark.parametrize("name", DELETIONS)
async def test_a_deletion_is_no_write_of_the_former_writer(name):
    cause, steps = await told(DELETIONS[name])
    assert cause == "old revisions of deleted reports.a.io/etl/r-*."
    assert "scanner" not in steps
    assert "Keep history short" not in steps


@pytest.mark.parametrize("name", WRITES)
async def test_turnover_and_rewrites_are_the_work_of_their_writer(name):
    cause, steps = await told(WRITES[name])
    assert cause.endswith("written by scanner.")
    assert "Stop scanner" in steps


@pytest.mark.parametrize("key", [b"r-%d", b"/r-%d", b"/mill/r-%d"])
async def test_turnover_is_told_from_a_deletion_in_any_layout_of_keys(key):
    turnover, _ = await told(WRITES["a large set that replaces the last"], key)
    deletion, _ = await told(DELETIONS["of a part"], key)
    assert "deleted" not in turnover
    assert "deleted" in deletion


@pytest.mark.parametrize(("rewrites", "is_named"), [(35, True), (8, False)])
async def test_a_deletion_hides_no_writer_of_a_large_share(rewrites, is_named):
    _, steps = await told([("loop", range(rewrites)), ("delete", OLD)])
    assert "scanner" not in steps
    assert ("Stop looper," in steps) is is_named
    assert ("Keep history short" in steps) is is_named
    assert "Reduce the writes" not in steps


async def test_a_writer_that_nospace_may_hold_back_is_still_named():
    assert "Stop scanner" in (await told(DELETIONS["at once"], alarms=FULL))[1]


def request(number, certificate):
    at = Location("cert-manager.io", "certificaterequests", "web", f"r-{number}")
    owner = {"apiVersion": "cert-manager.io/v1", "kind": "Certificate", "name": certificate}
    value = {
        "metadata": {
            "ownerReferences": [owner | {"controller": True, "uid": certificate}],
            "annotations": {"cert-manager.io/certificate-revision": "1"},
        },
        "status": {
            "certificate": "e30=",
            "conditions": [{"type": "Ready", "status": "True", "reason": "Issued"}],
        },
    }
    return SampledObject(at, 1000, deletion_metadata_of(at, json.dumps(value).encode()))


@pytest.mark.parametrize(("certificates", "is_named"), [(3, True), (30, False)])
@pytest.mark.parametrize("is_order_first", [False, True])
def test_old_requests_get_a_limit_and_their_few_certificates_are_named(
    certificates, is_named, is_order_first
):
    sample = [request(n, f"c{n % certificates}") for n in range(60)]
    definition = Location(
        "apiextensions.k8s.io", "customresourcedefinitions", "", "certificates.cert-manager.io"
    )
    disposal = disposable_share_by_references(
        sample, {definition: sample[0].deletion_metadata}, releases=None
    )
    kin = Subgroup(99, finished_phases=("Issued",), owner_api_group="cert-manager.io")
    orders = ObjectGroup(
        "orders.acme.cert-manager.io", "web", "", "", 900, 44 * MIB, 49, subgroup=kin
    )
    requests = replace(
        orders, resource="certificaterequests.cert-manager.io", purge_sample=disposal
    )
    largest = (orders, requests) if is_order_first else (requests, orders)
    steps = conclude(
        replace(NEARLY_FULL, live_bytes=89 * MIB, history_bytes=0, largest_groups=largest), 1.0
    ).plan.steps
    (text,) = (each.text for each in steps if each.role is StepPurpose.PREVENTION)
    assert "revisionHistoryLimit" in text
    assert ("are for web/c0, web/c1, web/c2." in text) is is_named
