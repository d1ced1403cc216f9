"""What `diagnose` says where a volume ends before the quota, or has no room for a copy."""

import os
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdmaint.cli.diagnosis.failed_copies import failed_copies
from etcdmaint.diagnosis.facts import FindingLevel
from etcdmaint.diagnosis.model.pace import GrowthRates, RetentionEstimate
from etcdmaint.etcd.local.disk import MeasuredDisk, measure_directory
from etcdmaint.etcd.snapshot.data_directory import MemberFiles
from etcdmaint.storage.footprint import ByteRange
from tests.unit.diagnosis.diagnosing import FULL, MIB, commands, diagnosed, member
from tests.unit.diagnosis.volumes import on
from tests.unit.health.volumes import LEFTOVER, volume


def steps(diagnosis):
    return " ".join(step.text for finding in diagnosis.findings for step in finding.steps)


def pace(rate):
    return GrowthRates(100 * MIB, rate, 0, 0, RetentionEstimate(600, 600, ""))


@pytest.mark.parametrize(("free", "by_volume"), [(10, True), (500, True), (9000, False)])
def test_the_advice_enlarges_whichever_ends_first(free, by_volume):
    growing = on(volume(free=free), 110, 110)
    found = diagnosed(growing, live_bytes=105 * MIB, growth_rates=pace(MIB), seconds_until_full=100)
    assert growing.size_limit_bytes == min(110 + free, 2048) * MIB
    assert found.findings[0].state is FindingLevel.AT_RISK
    assert ("free on its volume" in found.findings[0].summary) is by_volume
    assert steps(found).count("nlarge the volume of m0") == by_volume
    assert ("--quota-backend-bytes" in steps(found)) is not by_volume


@pytest.mark.parametrize(("smallest", "by_volume"), [(512, False), (1024, True)])
def test_a_volume_is_not_blamed_if_another_members_quota_ends_first(smallest, by_volume):
    members = on(volume(free=500), 110, 110), member("m1", 110, 110, quota=smallest), member("m2")
    found = diagnosed(
        *members, live_bytes=105 * MIB, growth_rates=pace(MIB), seconds_until_full=100
    )
    assert ("The volume is full before the quota" in found.findings[0].summary) is by_volume


@pytest.mark.parametrize(("size", "state"), [(20, FindingLevel.WORKS), (800, FindingLevel.AT_RISK)])
def test_a_steady_etcd_is_at_risk_only_on_a_nearly_full_volume(size, state):
    found = diagnosed(on(volume(1024), size, size), live_bytes=size * MIB, growth_rates=pace(0))
    assert [each.state for each in found.findings] == [state]


def test_a_copy_that_has_filled_the_volume_is_named_and_not_advised_again():
    full = on(volume(free=0, leftovers=LEFTOVER), 48, 38, 48)
    found = diagnosed(full, alarms=FULL, live_bytes=37 * MIB)
    assert steps(found).startswith("Delete /data/member/snap/db.tmp.7 (20Mi)")
    assert commands(found) == []


@pytest.mark.parametrize(("live", "fits"), [(1, True), (37, False)])
def test_a_rescue_waits_for_a_larger_volume_only_if_the_live_data_does_not_fit(live, fits):
    found = diagnosed(on(volume(free=20), 48, 48, 48), alarms=FULL, live_bytes=live * MIB)
    assert ("Wait until the volume has room. Make etcd" in steps(found)) is not fits
    assert steps(found).startswith("Enlarge the volume") is not fits


@pytest.mark.parametrize(("free", "named"), [(None, True), (900, False)])
def test_a_failed_run_of_the_operator_counts_unless_the_disk_is_measured(free, named):
    found = diagnosed(
        on(volume(free=free), 48, 38, 48), alarms=FULL, member_ids_filled_by_defrag={1}
    )
    assert ("db.tmp.*" in steps(found)) is ("Wait until the volume" in steps(found)) is named


def test_a_failed_copy_counts_until_the_member_is_defragmented():
    def run(day, outcome, reason=""):
        row = {"name": "m0", "memberID": "a1", "outcome": outcome, "reason": reason}
        return {"status": {"members": [row | {"finishedAt": f"2026-01-0{day}T00:00:00Z"}]}}

    failed, skipped = run(2, "Failed", "NoDiskSpace"), run(3, "Skipped", "NoDiskSpace")
    assert failed_copies([failed, skipped, run(1, "Defragmented"), {}]) == {0xA1}
    assert failed_copies([run(4, "Defragmented"), failed]) == failed_copies([skipped]) == set()


def test_a_file_over_its_quota_is_not_called_calm():
    found = diagnosed(
        member(size=101, in_use=50, quota=100), live_bytes=45 * MIB, growth_rates=pace(0)
    )
    assert found.findings[0].summary == (
        "etcd has reached its quota. m0 has 101Mi of its quota of 100Mi. The next write can arm NOSPACE."
    )


def on_a_tight_volume(free, live, quota, **facts):
    tight = on(volume(free=free), 52, 51, quota)
    return diagnosed(
        replace(tight, disk=replace(tight.disk, wal=122 * MIB)),
        live_bytes=live * MIB,
        live_bytes_range=ByteRange(live * MIB, live * MIB, 51 * MIB),
        live_bytes_are_sampled=True,
        history_bytes=(51 - live) * MIB,
        **facts,
    )


@pytest.mark.parametrize(
    ("free", "refused", "waits"),
    [
        pytest.param(9, False, False, id="its own check passes"),
        pytest.param(9, True, True, id="its own check fails"),
        pytest.param(2, False, True, id="the smallest copy does not fit"),
    ],
)
def test_an_outage_waits_for_a_larger_volume_only_if_the_rescue_needs_it(free, refused, waits):
    found = on_a_tight_volume(free, live=2, quota=52, alarms=FULL, rescue_lacks_disk=refused)
    rescue = next(each for each in found.plan.steps if "etcdmaint rescue" in each.command)
    (enlarge,) = (each for each in found.plan.steps if "nlarge the volume" in each.text)
    assert (enlarge.number < rescue.number) is waits
    assert ("Wait until the volume has room." in rescue.warnings) is waits
    assert ("If the volume cannot grow" in steps(found)) is waits
    assert ("refuses if its copies do not fit" in str(rescue.notes)) is not waits


@pytest.mark.parametrize(("free", "waits"), [(9, False), (2, True)])
def test_without_an_outage_the_volume_comes_first(free, waits):
    found = on_a_tight_volume(free, live=2, quota=64)
    assert steps(found).startswith("Enlarge the volume")
    assert "compact" in commands(found)[0]
    assert ("Wait until the volume" in steps(found)) is waits


def test_a_larger_quota_comes_after_the_larger_volume():
    found = on_a_tight_volume(60, live=50, quota=52, alarms=FULL)
    assert "raise --quota-backend-bytes" in steps(found)
    assert steps(found).startswith("Enlarge the volume")


def stopped(disk, *members, **facts):
    files = MemberFiles(has_checksum=False, revision=9)
    return diagnosed(*members, file=files, data_directory_disk=disk, live_bytes=MIB, **facts)


@pytest.mark.parametrize(
    ("disk", "state", "deletes"),
    [
        (MeasuredDisk(0, MIB, LEFTOVER), FindingLevel.AT_RISK, True),
        (MeasuredDisk(40 * MIB, MIB), FindingLevel.AT_RISK, False),
        (MeasuredDisk(0), FindingLevel.AT_RISK, False),
        (MeasuredDisk(900 * MIB, MIB, LEFTOVER), FindingLevel.CHECKED, True),
    ],
)
def test_a_data_directory_tells_its_full_volume_and_a_copy_in_it(disk, state, deletes):
    found = stopped(disk)
    first = found.findings[0]
    assert first.state is state
    assert "VolumeFull.md" in steps(found)
    assert ("db.tmp.7 (20Mi)" in first.summary) is ("Unless etcd" in steps(found)) is deletes


@pytest.mark.parametrize("disk", [None, MeasuredDisk(40 * MIB), MeasuredDisk(62 * MIB, MIB)])
def test_a_volume_with_room_or_without_a_measurement_is_no_finding(disk):
    assert stopped(disk).findings[0].summary.startswith("no fault was found")


def test_a_full_volume_comes_before_the_rescue_of_a_stopped_member():
    found = stopped(MeasuredDisk(0, MIB), member(size=64, in_use=64, quota=64), alarms=FULL)
    assert steps(found).startswith("If the member runs on this volume, make room")


def test_a_data_directory_is_measured_if_its_file_system_tells_sizes(tmp_path, monkeypatch):
    for name in ("snap/db", "snap/db.tmp.7", "wal/0-0.wal"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(b"x" * 100)
    assert measure_directory(tmp_path / "gone") is None
    told = SimpleNamespace(f_blocks=9, f_frsize=512, f_bfree=2, f_bavail=2)
    monkeypatch.setattr(os, "statvfs", lambda _: told)
    found = measure_directory(tmp_path / "snap")
    assert (found.free_bytes, found.wal_bytes) == (1024, 100)
    assert [path for path, _ in found.failed_defrag_copies] == [str(tmp_path / "snap/db.tmp.7")]
    told.f_blocks = 0
    assert measure_directory(tmp_path / "snap") is None
