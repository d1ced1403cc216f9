"""What `diagnose` says of a snapshot, of a file that grows, and of a command that would be stopped."""

from dataclasses import replace

import pytest

from etcdmaint.cli.commands.defrag import defrag
from etcdmaint.cli.defrag.options import rule_from
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.diagnosis.facts import FindingLevel
from etcdmaint.diagnosis.model.calls import ADVISED_DEFRAG_RULE, AdvisedCall, AdvisedCommand
from etcdmaint.diagnosis.model.growth import MemberGrowth
from tests.unit.diagnosis.diagnosing import FULL, MIB, commands, diagnosed, member
from tests.unit.diagnosis.paces import DAY, seen


def beside_backup(size, full_in=40.0, snapshot=True, *, others=500, live=450, old=20, **facts):
    members = [member("m0", size, size), *[member("m1", others, others, quota=2048)] * bool(others)]
    growth = {"m0": MemberGrowth(5, 9 * MIB, 9 * MIB, full_in, snapshot)}
    members = [replace(each, lag=0) for each in members]
    return diagnosed(
        *members, live_bytes=live * MIB, history_bytes=old * MIB, growth=growth, **facts
    )


@pytest.mark.parametrize(
    ("how", "cause"),
    [
        ({}, "a snapshot is being read from m0"),
        ({"others": 1500, "live": 1450}, "a snapshot is being read from m0"),
        ({"others": 0}, "probably that a snapshot"),
        ({"snapshot": None}, "m0 grows faster than another member, as it does while a snapshot"),
    ],
)
def test_a_snapshot_that_fills_a_member_gets_a_deadline_and_no_command(how, cause):
    found = beside_backup(1800, **how)
    (finding,) = found.findings
    assert finding.cause.startswith(cause)
    assert "grown by 9Mi in 5s. If that goes on, etcd is full in about 40s" in finding.summary
    assert (found.state, commands(found)) == (FindingLevel.AT_RISK, [])


@pytest.mark.parametrize(
    ("full_in", "state"),
    [(60, FindingLevel.AT_RISK), (1800, FindingLevel.BUSY), (DAY, FindingLevel.WORKS)],
)
def test_a_backup_of_a_member_with_room_counts_by_its_growth(full_in, state):
    assert beside_backup(520, full_in).state is state


def test_a_full_etcd_is_rescued_after_the_backup():
    found = beside_backup(2048, alarms=FULL)
    assert "stop the backup" in found.findings[0].steps[0].text
    assert commands(found) == ["etcdmaint rescue --profile=kubeadm"]


def test_history_is_not_blamed_on_a_backup_and_not_compacted_beside_it():
    found = beside_backup(1800, others=1790, old=1300)
    assert found.findings[1].cause.startswith("old revisions")
    assert not any("compact" in each for each in commands(found))


def test_a_file_that_grows_is_never_said_not_to_fill():
    growth = {"m0": MemberGrowth(5, MIB, 0, 1700)}
    found, _, _ = seen(1200 / DAY, 1200, every=3600, ago=1800, uptime=9 * DAY, growth=growth)
    assert found.findings[0].summary.endswith("quota of 2Gi. m0's file has grown by 1Mi in 5s.")
    assert "file has grown by 1Mi" in diagnosed(live_bytes=MIB, growth=growth).findings[0].summary


def test_an_obstacle_stands_before_its_command():
    found = diagnosed(
        member(size=900), obstacles={AdvisedCall(AdvisedCommand.DEFRAG): "It is held."}
    )
    first, second, *_ = found.document()["findings"][0]["steps"]
    assert first == {"text": "It is held.", "command": "", "role": "warning"}
    assert second["command"] == "etcdmaint defrag --profile=kubeadm"


@pytest.mark.parametrize(
    "rule",
    [
        DefragRule(),
        ADVISED_DEFRAG_RULE,
        DefragRule(all=True),
        DefragRule(all=True, members=frozenset("ab")),
    ],
)
def test_the_printed_flags_give_the_rule_that_was_checked(rule):
    given = defrag.make_context("defrag", AdvisedCall(AdvisedCommand.DEFRAG, rule).run_flags).params
    assert rule_from(**{name: given[name] for name in rule_from.__kwdefaults__}) == rule


@pytest.mark.parametrize(
    ("file", "facts", "stopped"), [(0, {}, False), (4096, {}, True), (0, {"alarms": FULL}, True)]
)
def test_a_backup_of_a_large_file_goes_on_while_free_pages_take_the_writes(file, facts, stopped):
    growth = {"m0": MemberGrowth(5, file, 90_000, DAY, True)}
    found = diagnosed(member("m0", 1700, 400), live_bytes=390 * MIB, growth=growth, **facts)
    assert ("stop the backup" in str(found.document())) == stopped


def test_a_few_more_pages_than_another_member_are_no_sign_of_a_snapshot():
    members = [replace(each, lag=0) for each in (member("m0", 1800, 1800), member("m1", 600, 500))]
    growth = {
        "m0": MemberGrowth(5, MIB, MIB + 8192, 1200, None),
        "m1": MemberGrowth(5, 0, MIB, 7700, None),
    }
    found = diagnosed(*members, live_bytes=450 * MIB, history_bytes=20 * MIB, growth=growth)
    assert "m0 lacks a defragmentation, unless a snapshot" in found.findings[0].cause
    assert any("defrag" in each for each in commands(found))
