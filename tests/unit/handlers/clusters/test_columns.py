"""What `kubectl get` shows of an EtcdConnection, and that it costs no write."""

from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.connection import ConnectionState
from etcdmaint.api.custom_resources.protection import FloodSource
from etcdmaint.errors import CredentialsUnavailable, MemberUnreachable, RPCTimeout
from etcdmaint.handlers.clusters.connection_status import status_if_worth_writing
from etcdmaint.health.check_result import Check, CheckName, CheckResult
from etcdmaint.health.measurement import unreachable
from etcdmaint.health.observation import ClusterStatus
from tests.unit.handlers.clusters.looks import MEMBERS, MIB, NOW, look, measured, obj, status

NO_TICKETS = Condition(False, "NoTickets", "The tickets are missing.")
FULL = {"errors": ("memberID:2 alarm:NOSPACE ",)}


@pytest.mark.parametrize(
    ("found", "size", "share"),
    [
        (look({2: status(2, db_size=1024 * MIB)}), "1Gi", "50%"),
        (look({2: status(2, db_size=91 * MIB, db_size_quota=100 * MIB)}), "91Mi", "91%"),
        (look({2: MemberUnreachable("gone")}), "90Mi", "2%"),
        (look({2: status(2, db_size=200 * MIB, db_size_quota=0)}, db_size_quota=0), "200Mi", None),
        (look(db_size=MIB, db_size_in_use=MIB), "1Mi", "0%"),
    ],
)
def test_the_size_is_that_of_the_member_that_is_nearest_to_its_quota(found, size, share):
    written = obj(found)["status"]
    assert (written["size"], written.get("quotaUsed")) == (size, share)


def test_a_remembered_size_is_not_shown_as_the_present_one():
    written = status_if_worth_writing(
        obj(look()), unreachable(CredentialsUnavailable("no Secret")), NOW
    )
    assert written["members"]
    assert not written.keys() & {"size", "quotaUsed"}
    assert written["message"].startswith(
        "Healthy=Unknown (NotMeasured): No member could be asked: no Secret."
    )


@pytest.mark.parametrize(
    ("members", "changes", "message"),
    [
        ({}, {}, "Member m1 leads, and no alarm is armed."),
        ({}, {"protected": NO_TICKETS}, "Protected=False (NoTickets): The tickets are missing."),
        (
            {},
            {
                "protected": Condition(True, "Braked", "An EtcdBrake denies new jobs."),
                "compacting": Condition(False, "CompactionStalled", "It has stalled."),
                "is_braked": True,
            },
            (
                "Protected=True (Braked): An EtcdBrake denies new jobs. "
                "Also Compacting=False (CompactionStalled)."
            ),
        ),
        (
            {},
            {
                "protected": Condition(True, "Braked", "A person's EtcdBrake denies new jobs."),
                "compacting": Condition(False, "CompactionStalled", "It has stalled."),
            },
            "Compacting=False (CompactionStalled): It has stalled. Also Protected=True (Braked).",
        ),
        (
            {},
            {"protected": Condition(True, "Braked", "A second writer cannot be braked.")},
            "Protected=True (Braked): A second writer cannot be braked.",
        ),
        (
            {},
            {"compacting": Condition(None, "Starting", "Soon.")},
            "Member m1 leads, and no alarm is armed.",
        ),
        (
            {},
            dict.fromkeys(("protected", "compacting"), Condition(False, "Paused", "It is paused.")),
            "Protected=False (Paused): It is paused.",
        ),
        (
            FULL,
            {"protected": Condition(False, "ProtectionHolds", "Stop the writer.")},
            (
                "Protected=False (ProtectionHolds): Stop the writer. "
                "Also Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed)."
            ),
        ),
        (
            FULL,
            {"protected": NO_TICKETS},
            (
                "Healthy=False (NoSpaceAlarm): The NOSPACE alarm is armed for m2. "
                "Also Protected=False (NoTickets), ChecksPassed=False (AlarmsFailed)."
            ),
        ),
    ],
)
def test_the_message_names_what_is_wrong(members, changes, message):
    found = look(alike=True, **members)
    for name, condition in changes.items():
        setattr(found, name, condition)
    assert obj(found)["status"]["message"] == message


def test_the_columns_cause_no_write():
    """The file grows by 1Mi every 30 s, which changes the column. Only 5 % are worth a write."""
    stored, written = {"metadata": {"name": "etcd", "generation": 1}}, []
    for step in range(12):
        found = look(db_size=(100 + step) * MIB)
        if new := status_if_worth_writing(stored, found, NOW + timedelta(seconds=30 * step)):
            stored["status"] = new
            written.append(new["size"])
    assert written == ["100Mi", "105Mi", "111Mi"]


def without(*numbers, **how):
    statuses = {n: MemberUnreachable("gone") if n in numbers else status(n) for n in (1, 2, 3)}
    return measured(9, ClusterStatus(members=MEMBERS, statuses=statuses), quota_bytes=None, **how)


WELL = replace(look(alike=True), protected=Condition(True, "Protected", ""))
HELD = replace(WELL, protected=Condition(False, "NoDiskSpace", ""), is_on_hold=True)
PROTECTED = {"metadata": {"generation": 1}, "spec": {"quotaProtection": {"rescue": True}}}
TRIAL = {"metadata": {"generation": 1, "namespace": "a"}}
PAUSED = {"metadata": {"generation": 1, "annotations": {"etcdmaint.io/paused": "true"}}}
STATES = {
    "MembersDiffer": (PROTECTED, look(errors=("memberID:2 alarm:CORRUPT ",))),
    "NoSpace": (PAUSED, replace(look(**FULL), is_on_hold=True)),
    "Unreachable": (PROTECTED, unreachable(CredentialsUnavailable("no Secret"))),
    "NoQuorum": (PROTECTED, without(2, 3, probe_error=RPCTimeout("no answer"))),
    "MemberDown": (PAUSED, without(3)),
    "Paused": (PAUSED, WELL),
    "WriterBraked": (PROTECTED, replace(HELD, is_braked=True)),
    "ProtectionSuspended": (PROTECTED, HELD),
    "LiveDataGrows": (PROTECTED, replace(WELL, protected=NO_TICKETS, flood=FloodSource())),
    "Defragmenting": (PROTECTED, without(3, defragmenting=[3])),
    "Unhealthy": (PROTECTED, look({3: status(3, leader=3)})),
    "Unprotected": (PROTECTED, replace(HELD, is_on_hold=False)),
    "NotCompacting": (PROTECTED, replace(WELL, compacting=Condition(False, "Stalled", ""))),
    "CheckFailing": (
        PROTECTED,
        replace(WELL, checks=(Check(CheckName.SPACE, CheckResult.FAILED, "", urgent=True),)),
    ),
    "CertificateExpiring": (TRIAL, replace(WELL, certificate_expires=NOW + timedelta(days=9))),
    "ProtectionOff": (TRIAL, replace(WELL, protected=None)),
    "ProtectionUnknown": (PROTECTED, replace(WELL, protected=None)),
    "Protected": (PROTECTED, WELL),
}


@pytest.mark.parametrize("word", ConnectionState)
def test_the_status_is_the_worst_state_in_a_word_that_the_manual_explains(word):
    assert status_if_worth_writing(*STATES[word], NOW)["state"] == word
    assert f"`{word}`" in (Path(__file__).parents[4] / "docs/runbooks/README.md").read_text()


@pytest.mark.parametrize(("busy", "word"), [([1], "Defragmenting"), ([], "Unreachable")])
def test_the_only_member_is_not_called_unreachable_while_it_defragments(busy, word):
    timeout = RPCTimeout("no answer")
    alone = ClusterStatus(members=MEMBERS[:1], statuses={1: timeout})
    seen = measured(9, alone, quota_bytes=None, defragmenting=busy, probe_error=timeout)
    assert status_if_worth_writing(PROTECTED, seen, NOW)["state"] == word


def test_a_pause_that_changes_no_condition_is_written_once():
    stored = status_if_worth_writing(TRIAL, WELL, NOW)
    written = status_if_worth_writing(PAUSED | {"status": stored}, WELL, NOW)
    assert written["state"] == "Paused"
    again = PAUSED | {"status": written}
    assert status_if_worth_writing(again, WELL, NOW) is None
