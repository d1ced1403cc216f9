"""The findings on a member's directory.

tests/etcd/diagnosis/test_repairs.py follows their steps on real members.
"""

import pytest

from etcdmaint.diagnosis.facts import DiagnosisFacts, FindingLevel
from etcdmaint.diagnosis.findings.files import damaged_database_findings, intact_directory_findings
from etcdmaint.etcd.snapshot.data_directory import MemberFiles
from etcdmaint.etcd.snapshot.wal import WriteAheadLog
from etcdmaint.etcd.types import Member


def directory(members, wal, file_fault=""):
    """A database that has applied the entries up to 100."""
    files = MemberFiles(
        has_checksum=False,
        revision=9,
        members=tuple(Member(n + 1, f"etcd-{n}") for n in range(members)),
        applied_index=100,
        in_directory=True,
        wal=wal,
    )
    return DiagnosisFacts(members=(), file=files, file_fault=file_fault)


def advice(finding):
    return " ".join(step.text for step in finding.steps)


@pytest.mark.parametrize(("members", "way_out"), [(1, "--skip-hash-check"), (3, "member remove 1")])
def test_a_log_that_ends_before_the_database_is_no_all_clear(members, way_out):
    facts = directory(members, WriteAheadLog(member_id=1, last_index=60))
    (finding,) = intact_directory_findings(facts)
    assert finding.state is FindingLevel.AT_RISK
    assert "ends 40 entries before the database" in finding.summary
    assert "another folder than member/wal" in finding.steps[0].text
    assert "--skip-hash-check" in advice(finding)
    assert ("Keep this member stopped" in advice(finding)) is (members > 1)
    assert way_out in advice(finding)


@pytest.mark.parametrize(
    "wal",
    [
        pytest.param(WriteAheadLog(last_index=100, commit_index=90), id="an unsaved commit index"),
        pytest.param(WriteAheadLog(last_index=130), id="unapplied entries"),
        pytest.param(
            WriteAheadLog(last_index=7, snapshot_indexes={100}), id="the leader's snapshot"
        ),
        pytest.param(WriteAheadLog(last_index=7, fault="it is damaged"), id="a log read in part"),
    ],
)
def test_no_entries_are_called_missing_beside(wal):
    assert not list(intact_directory_findings(directory(3, wal)))


def test_a_damaged_member_of_three_is_replaced_before_anything_is_restored():
    facts = directory(3, WriteAheadLog(member_id=1, last_index=100), "2 pages are damaged")
    (finding,) = damaged_database_findings(facts)
    keep, replace, *_ = finding.steps
    assert keep.text.startswith("Keep a copy")
    assert "member remove 1" in replace.text


def test_the_damaged_database_of_an_only_member_is_not_offered_for_its_restore():
    facts = directory(1, WriteAheadLog(member_id=1, last_index=100), "2 pages are damaged")
    (finding,) = damaged_database_findings(facts)
    assert "Restore the newest intact backup" in advice(finding)
    assert "--skip-hash-check" not in advice(finding)


def test_without_the_list_of_members_the_restore_of_an_only_one_comes_before_a_lost_majority():
    facts = directory(0, WriteAheadLog(member_id=1, last_index=100), "the file ends after 8Ki")
    (finding,) = damaged_database_findings(facts)
    assert finding.steps[2].text.startswith(
        "If it is the only member: Restore the newest intact backup"
    )
