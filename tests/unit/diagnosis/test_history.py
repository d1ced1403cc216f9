"""History stays where free pages suffice, and is named where it takes the space."""

import re
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from etcdmaint.cli.diagnosis.html_report import render
from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.diagnosis.facts import FindingLevel, ObjectGroup, StepPurpose
from etcdmaint.diagnosis.model.pace import HOUR, GrowthRates, RetentionEstimate
from etcdmaint.health.check_result import CheckName
from tests.unit.diagnosis.diagnosing import EVENTS, FULL, MIB, etcd
from tests.unit.diagnosis.volumes import on
from tests.unit.health.volumes import volume

READINGS = ObjectGroup("/gauges/", "", "/gauges/host-*", "", 60, 1160 * MIB, 100)
REPORTS = ObjectGroup("reports.example.com", "policy", "report-*", "warden", 40, 60 * MIB, 85)
A_WEEK = RetentionEstimate(
    168 * HOUR, 169 * HOUR, "it is compacted about every 1h", is_regular=True
)


def growth_rates(rate, kept):
    return GrowthRates(878 * MIB, 0, rate, 1160 * MIB, kept)


KEPT_ON_PURPOSE = etcd(
    1780, 1170, 10, 1160, most_history_groups=(READINGS,), growth_rates=growth_rates(2000, A_WEEK)
)


def verbs(facts):
    steps = conclude(facts, 1.0).plan.steps
    return [each.source.call.verb for each in steps if each.source.call]


def test_a_week_of_history_stays_if_a_defragmentation_makes_room():
    found = conclude(KEPT_ON_PURPOSE, 1.0)
    assert found.state is FindingLevel.AT_RISK
    assert found.findings[0].cause.startswith("free pages and old revisions.")
    assert found.plan.steps[0].command == "etcdmaint defrag"
    assert not re.search("etcdmaint compact|retention|quota-backend|writes", str(found.plan.steps))


@pytest.mark.parametrize(
    "change",
    [
        {"members": (on(volume(free=900), 1780, 1170),)},
        {"copy_is_too_large": True},
        {"is_kubernetes": True},
        {"revisions_if_never_compacted": 900_000},
        {
            "growth_rates": growth_rates(
                MIB // 8, RetentionEstimate(0, 4 * HOUR, "its last compaction was 2h ago")
            )
        },
    ],
    ids=["a tight disk", "a tight probe", "controllers", "never compacted", "writes refill it"],
)
def test_history_goes_first_where_its_copy_does_harm_or_gains_no_time(change):
    assert verbs(replace(KEPT_ON_PURPOSE, **{"growth_rates": None} | change)) == [
        "compact",
        "defrag",
    ]


@pytest.mark.parametrize(("live", "first"), [(500, "compact"), (1300, "defrag")])
def test_much_history_goes_first_in_kubernetes_also_if_live_data_alone_blocks_long(live, first):
    assert verbs(etcd(1850, 1400, live, 1400 - live, is_kubernetes=True))[0] == first


def test_the_compaction_of_another_finding_does_not_go_before_it():
    stalled = CheckName.COMPACTION.failed("nothing has compacted this etcd for 2h")
    assert verbs(replace(KEPT_ON_PURPOSE, checks=(stalled,))) == ["defrag", "compact"]


@pytest.mark.parametrize("alarms", [FULL, frozenset()], ids=["full", "nearly full"])
def test_what_no_key_explains_is_history_if_nothing_was_ever_dropped(alarms):
    found = conclude(etcd(2040, 2040, 2, 90, revisions_if_never_compacted=9000, alarms=alarms), 1.0)
    assert found.findings[0].cause.startswith("probably old revisions. Nothing has ever compacted")
    assert "--auto-compaction-retention" in str(found.plan.steps)
    assert "snapshot" not in str([part.sections for part in found.plan.parts])


@pytest.mark.parametrize(("old", "is_sure"), [(1, False), (590, True)])
def test_a_headline_says_probably_of_history_that_was_not_counted(old, is_sure):
    summary = (
        conclude(etcd(900, 900, 300, old, revisions_if_never_compacted=90_000), 1.0)
        .findings[0]
        .summary
    )
    assert ("history fills it" in summary, "probably" in summary) == (is_sure, not is_sure)


@pytest.mark.parametrize(
    ("old", "revisions"), [(90, 0), (0, 9000), (1, 20)], ids=["compacted", "no history", "few writes"]
)  # fmt: skip
@pytest.mark.parametrize("alarms", [FULL, frozenset()], ids=["full", "nearly full"])
def test_a_snapshot_is_only_a_detail_after_the_steps_that_make_room(alarms, old, revisions):
    found = conclude(
        etcd(2040, 2040, 2, old, revisions_if_never_compacted=revisions, alarms=alarms), 1.0
    )
    first, *_, last = found.plan.steps
    assert found.findings[0].cause == "not known."
    assert re.match("etcdmaint (rescue|compact)", first.command)
    assert "snapshot" not in str([part.sections for part in found.plan.parts])
    assert (last.role, "diagnose --file" in last.text) == (StepPurpose.DETAIL, True)


@pytest.mark.parametrize("writers", [(), (EVENTS,)], ids=["no writer", "a writer"])
def test_a_snapshot_is_offered_for_old_revisions_only_if_their_writer_is_not_known(writers):
    steps = conclude(
        etcd(2040, 2040, 40, 2000, most_history_groups=writers, alarms=FULL), 1.0
    ).plan.steps
    assert ("diagnose --file" in str(steps)) == (not writers)


def test_a_snapshot_can_wait_if_history_is_gone_already():
    steps = conclude(etcd(2040, 2040, 2, 0, just_compacted=True, alarms=FULL), 1.0).plan.steps
    assert ["snapshot save" in each.text for each in steps] == [False, True]


@pytest.mark.parametrize("size", [100, 900], ids=["nothing is wrong", "many free pages"])
@pytest.mark.parametrize(("live", "old"), [(20, 70), (70, 20)])
def test_the_writer_of_a_calm_etcd_is_named_if_history_outweighs_live_data(capsys, size, live, old):
    facts = etcd(size, 90, live, old, most_history_groups=(REPORTS,))
    found = conclude(facts, 1.0)
    found.print_for_people(wide=False)
    assert found.state is FindingLevel.WORKS
    for text in (capsys.readouterr().out, render(found, facts, datetime.now(UTC), of_file=False)):
        assert bool(re.search("Old revisions of reports.*by warden", text)) is (old > live)
