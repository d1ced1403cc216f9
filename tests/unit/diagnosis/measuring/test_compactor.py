"""What `diagnose` advises where history stays, and when it names the role root."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from etcdmaint.api.custom_resources.connection import EtcdConnectionStatus
from etcdmaint.diagnosis.conclusions import findings_of
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.measuring.compactor import history_stays
from etcdmaint.diagnosis.measuring.reported import with_reported
from etcdmaint.diagnosis.planning.plan import plan_of
from etcdmaint.health.check_result import CheckName
from tests.unit.diagnosis.diagnosing import MIB, etcd, member
from tests.unit.health.surveys import NOW, survey

PASSED = CheckName.COMPACTION.passed("140 revisions are kept")
FAILED = CheckName.COMPACTION.failed("this etcd has never been compacted")


def facts(check=PASSED, **changes):
    members = (replace(member("etcd-0", 500, 500), quota=2048 * MIB),)
    return DiagnosisFacts(
        members=members,
        quorum_read_succeeded=True,
        checks=(check,),
        **{"live_bytes": MIB} | changes,
    )


@pytest.mark.parametrize(
    ("known", "pages", "stays"),
    [
        (facts(), {}, False),
        (facts(FAILED), {}, True),
        (facts(revisions_if_never_compacted=140), {}, True),
        (facts(revisions_if_never_compacted=140, live_bytes=400 * MIB), {}, False),
        (facts(live_bytes=None), {"compacted_revision": -1}, True),
        (facts(compaction_only_announced=True), {}, True),
        (facts(is_kubernetes=True), {"last_compaction_unix_time": NOW - 400}, False),
        (facts(is_kubernetes=True), {"last_compaction_unix_time": NOW - 1000}, True),
        (facts(), {"last_compaction_unix_time": NOW - 1000}, False),
    ],
)
def test_history_stays_if_much_of_it_should_be_gone(known, pages, stays):
    seen = survey()
    members = {n: replace(each, **pages) for n, each in seen.latest_scrape.members.items()}
    seen = replace(seen, latest_scrape=replace(seen.latest_scrape, members=members))
    assert history_stays(known, seen) is stays


@pytest.mark.parametrize("check", [PASSED, FAILED])
@pytest.mark.parametrize("authenticated", [True, False])
def test_the_role_root_is_named_once_and_only_with_authentication(check, authenticated):
    found = findings_of(facts(check, compactor_may_lack_root=authenticated))
    assert sum("role root" in each.summary.partition(". ")[0] for each in found) == authenticated


@pytest.mark.parametrize(
    ("reason", "only_announced", "fails"),
    [
        ("CompactionStalled", True, True),
        ("CompactionStalled", False, False),
        ("WonLast", True, False),
    ],
)
def test_the_operators_stall_fails_the_check_while_etcd_still_shows_it(
    reason, only_announced, fails
):
    conditions = [{"type": "Compacting", "status": "False", "reason": reason}]
    status = EtcdConnectionStatus.from_object({"status": {"conditions": conditions}})
    told = with_reported(facts(compaction_only_announced=only_announced), status, datetime.now(UTC))
    assert told.checks[0].has_failed is fails


def test_an_api_server_with_a_long_interval_is_not_said_to_leave_etcd_uncompacted():
    (found,) = [
        each for each in findings_of(facts(compactor_may_lack_root=True)) if "root" in each.summary
    ]
    assert found.summary.startswith("this etcd shows no recent compaction;")


@pytest.mark.parametrize(
    ("urgent", "beginnings"),
    [
        (True, ["Drop all history", "See who should"]),
        (False, ["See who should", "Unless etcd keeps this history on purpose: Drop all history"]),
    ],
)
def test_history_is_dropped_before_a_look_only_if_that_is_urgent(urgent, beginnings):
    steps = plan_of(findings_of(facts(replace(FAILED, urgent=urgent)))).steps
    assert [
        step.text[: len(text)] for step, text in zip(steps[:2], beginnings, strict=True)
    ] == beginnings


@pytest.mark.parametrize("check", [PASSED, FAILED, replace(FAILED, urgent=False)])
@pytest.mark.parametrize("denied", [True, False])
def test_a_user_that_etcd_has_denied_gets_the_role_root_first(check, denied):
    steps = plan_of(findings_of(facts(check, our_user_lacks_root=denied))).steps
    giving = [each.number for each in steps if "Give the etcd user the role root" in each.text]
    assert giving == [1] * denied


def test_the_role_root_also_goes_before_the_compaction_of_a_worse_finding():
    nearly_full = etcd(1900, 1900, 20, 1850, compactor_may_lack_root=True, our_user_lacks_root=True)
    first, *later = plan_of(findings_of(nearly_full)).steps
    assert first.text.startswith("Give the etcd user the role root")
    assert any(each.command.startswith("etcdmaint compact") for each in later)
