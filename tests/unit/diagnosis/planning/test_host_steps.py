"""The plan from the file of a host's member, in its installer's words."""

import os
import re
from dataclasses import replace
from pathlib import Path

import pytest

from etcdmaint.cli import console
from etcdmaint.cli.diagnosis.report import conclude, without_connection
from etcdmaint.cli.diagnosis.with_file import diagnosis_with_member_file
from etcdmaint.diagnosis.facts import DiagnosisFacts, FindingLevel, ObjectGroup
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.errors import MemberUnreachable
from etcdmaint.etcd.local.disk import MeasuredDisk
from etcdmaint.etcd.reachability import UnreachableReason
from etcdmaint.etcd.snapshot.data_directory import MemberFiles
from etcdmaint.etcd.snapshot.ownership import WrongOwner
from etcdmaint.etcd.snapshot.wal import WriteAheadLog
from etcdmaint.etcd.types import Member
from etcdmaint.health.room.quota import is_full
from etcdmaint.host.installers import INSTALLER_BY_PROFILE
from tests.unit.diagnosis.diagnosing import FULL, MIB, down, member

GIB = 1 << 30
EVENTS = ObjectGroup(
    "events", "batch", "", "node-maker", 9000, 1900 * MIB, 95, may_have_finalizers=False
)
REPORTS = ObjectGroup("reports.example.com", "shop", "", "scanner", 9000, 1900 * MIB, 95)
PRICES = ObjectGroup("configmaps", "shop", "prices", "price-syncer", 1, 1500 * MIB, 99)
CONTENTS = {
    "events": {"live_bytes": 2030 * MIB, "history_bytes": 0, "largest_groups": (EVENTS,)},
    "reports": {"live_bytes": 2030 * MIB, "history_bytes": 0, "largest_groups": (REPORTS,)},
    "history": {"live_bytes": 500 * MIB, "history_bytes": 1530 * MIB, "most_history_groups": (PRICES,)},
}  # fmt: skip


def file_of(profile="k3s", contents="events", servers=1, free=100 * GIB, size=2048):
    members = tuple(Member(n, f"server-{n}") for n in range(1, servers + 1))
    return DiagnosisFacts(
        members=(member("db", size, size - 8),),
        alarms=FULL,
        file=MemberFiles(has_checksum=False, revision=9, members=members, release="3.6"),
        data_directory_disk=MeasuredDisk(free, wal_bytes=400 * MIB),
        flags=f"--profile={profile}",
        profile=profile,
        installer=INSTALLER_BY_PROFILE.get(profile),
        is_kubernetes=True,
        deletable_in_etcd={"events": "/registry"},
        **CONTENTS[contents],
    )


def steps(facts):
    return conclude(facts, 1.0).plan.steps


def commands(facts):
    return "\n".join(each.command for each in steps(facts) if each.command)


SCREENS = {
    "k3s-full-of-events": file_of(),
    "three-k3s-servers-full-of-history": file_of(contents="history", servers=3),
    "rke2-on-a-tight-disk": file_of("rke2", "reports", free=GIB),
    "talos-full-and-running": replace(
        file_of("talos", "reports"), file=None, data_directory_disk=None
    ),
    "kubeadm-full-and-down": file_of("kubeadm", servers=3),
}


@pytest.mark.parametrize("name", SCREENS)
def test_the_output_is_the_one_that_was_reviewed(capsys, monkeypatch, name):
    monkeypatch.setattr(console, "terminal_width", lambda _: 100)
    conclude(SCREENS[name], 1.0).print_for_people(wide=False)
    text, file = capsys.readouterr().out, Path(__file__).with_name("screens") / f"{name}.txt"
    if os.environ.get("ETCDMAINT_REWRITE"):
        file.write_text(text)
    assert text == file.read_text()


@pytest.mark.parametrize(
    ("size", "quota", "expected"),
    [(GIB - 1536 * 1024, GIB, True), (GIB - 1537 * 1024, GIB, False), (GIB, -1, False), (GIB, None, False)],
)  # fmt: skip
def test_a_file_is_full_within_etcds_largest_request(size, quota, expected):
    assert is_full(size, quota) is expected


@pytest.mark.parametrize(
    ("free", "quota", "lacks_room"), [(7, 4096, False), (6, 2560, False), (3, 2560, True)]
)
def test_a_quota_is_raised_only_as_far_as_the_disk_holds_the_file_twice(free, quota, lacks_room):
    facts = file_of(free=free * GIB)
    assert f"quota-backend-bytes={quota * MIB}]" in commands(facts)
    assert (steps(facts)[0].source.effect is StepEffect.FREES_VOLUME) is lacks_room


@pytest.mark.parametrize("free", [100, 6], ids=["roomy disk", "tight disk"])
def test_a_larger_quota_that_waits_for_a_restart_is_not_lowered(free):
    installer = replace(INSTALLER_BY_PROFILE["k3s"], pending_quota=8 * GIB)
    facts = replace(file_of(free=free * GIB), installer=installer)
    assert f"quota-backend-bytes={8 * GIB}]" in commands(facts)


def test_a_running_member_keeps_a_larger_quota_that_waits_for_a_restart():
    installer = replace(INSTALLER_BY_PROFILE["k3s"], pending_quota=8 * GIB)
    facts = replace(file_of(contents="reports"), file=None, installer=installer)
    assert f"quota-backend-bytes={8 * GIB}]" in commands(facts)


def test_a_quota_that_was_raised_is_not_raised_again():
    facts = replace(file_of(), members=(member("db", 2048, 2040, quota=4096),))
    assert [each.split()[1] for each in commands(facts).splitlines()] == [
        "start",
        "rescue",
        "diagnose",
    ]


def test_a_raised_quota_does_not_hide_a_tight_disk():
    facts = replace(file_of(free=GIB), members=(member("db", 2048, 2040, quota=4096),))
    assert steps(facts)[0].source.effect is StepEffect.FREES_VOLUME


def test_an_unknown_quota_is_no_room():
    facts = file_of()
    facts = replace(facts, members=(replace(facts.members[0], quota=None),))
    assert "has room" not in str(conclude(facts, 1.0))
    assert "--quota-backend-bytes" in str(steps(facts))


@pytest.mark.parametrize("profile", ["k3s", "kubeadm"])
@pytest.mark.parametrize("is_stored", [True, False])
def test_a_rescue_that_may_find_no_alarm_says_what_to_do_then(profile, is_stored):
    facts = file_of(profile, "history")
    if is_stored:
        facts = replace(facts, members=(replace(facts.members[0], alarms=tuple(FULL)),))
    rescue = [each for each in steps(facts) if " rescue " in each.command][-1]
    assert ("NOSPACE is not armed" in str(rescue.notes)) is not is_stored


def test_no_etcd_is_run_without_a_safe_configuration():
    row = INSTALLER_BY_PROFILE["k3s"]
    facts = replace(file_of(), installer=replace(row, server=replace(row.server, etcd_config="")))
    assert not re.search("--config-file|systemctl stop", commands(facts))


def test_what_is_not_disposable_is_only_shown():
    purges = re.findall("etcdmaint storage purge.*", commands(file_of(contents="reports")))
    assert ["--dry-run" in each for each in purges] == [True]


@pytest.mark.parametrize("profile", ["k3s", "rke2", "talos"])
def test_a_running_etcd_gets_its_installers_words_too(profile):
    first = steps(replace(file_of(profile, "reports"), file=None, data_directory_disk=None))[0]
    row = INSTALLER_BY_PROFILE[profile]
    assert row.describe_setting_quota(4 * GIB) in first.text
    assert (row.restart in first.notes[0], first.command) == (True, row.set_quota_command(4 * GIB))


def without_majority(profile):
    gone = (replace(down(name), unreachable=UnreachableReason.REFUSED) for name in ("m1", "m2"))
    return DiagnosisFacts(
        members=(member(), *gone),
        quorum_read_succeeded=False,
        profile=profile,
        installer=INSTALLER_BY_PROFILE.get(profile),
    )


@pytest.mark.parametrize("profile", [*INSTALLER_BY_PROFILE, "k0s"])
@pytest.mark.parametrize(
    ("size", "state"), [(2048, FindingLevel.READ_ONLY), (500, FindingLevel.NO_MAJORITY)]
)
def test_a_reset_is_offered_only_if_the_file_has_room(profile, size, state):
    asked = without_majority(profile)
    file = file_of(profile, servers=3, size=size)
    file = file if state is FindingLevel.READ_ONLY else replace(file, alarms=frozenset())
    found, _ = diagnosis_with_member_file(conclude(asked, 1.0), asked, file)
    offered = re.search("cluster-reset|force-new-cluster|snapshot restore", str(found.plan.steps))
    assert (found.state, bool(offered)) == (state, state is FindingLevel.NO_MAJORITY)


@pytest.mark.parametrize("one_answers", [True, False])
def test_roots_file_is_given_back_before_a_reset_is_offered(one_answers):
    asked = without_majority("rke2")
    file = file_of("rke2", servers=3, size=500)
    wrong = WrongOwner(Path("/etcd/member"), 997, 997, (Path("/etcd/member/snap/db"),), 0)
    files = replace(file.file, in_directory=True, wrong_owner=wrong)
    file = replace(file, alarms=frozenset(), file=files)
    found, _ = diagnosis_with_member_file(
        conclude(asked, 1.0), asked if one_answers else DiagnosisFacts(members=()), file
    )
    first, *others = found.plan.steps
    assert (found.state, first.command) == (
        FindingLevel.NO_MAJORITY,
        "chown -R 997:997 /etcd/member",
    )
    assert "member/snap/db belongs to root" in first.text
    assert first.command not in [each.command for each in others]


@pytest.mark.parametrize("profile", ["k3s", "rke2"])
def test_no_reset_is_offered_once_the_first_of_three_full_servers_has_its_quota(profile):
    asked = without_majority(profile)
    raised = replace(file_of(profile, servers=3), members=(member("db", 2048, 2040, quota=4096),))
    found, _ = diagnosis_with_member_file(conclude(asked, 1.0), asked, raised)
    assert "The other servers may still be full" in str(found.plan.steps)
    assert not re.search("cluster-reset|snapshot restore", str(found.plan.steps))


def test_an_old_alarm_in_a_file_with_room_says_nothing_of_a_cluster_that_works():
    asked = DiagnosisFacts(members=(member(), member("m1"), down("m2")), quorum_read_succeeded=True)
    told = conclude(asked, 1.0)
    assert diagnosis_with_member_file(told, asked, file_of(servers=3, size=500))[0] is told


@pytest.mark.parametrize("profile", INSTALLER_BY_PROFILE)
def test_a_full_file_does_not_hide_that_members_are_missing(profile):
    asked = without_majority(profile)
    told = conclude(asked, 1.0)
    found, _ = diagnosis_with_member_file(told, asked, file_of(profile, servers=3))
    assert found.findings[1].summary == told.findings[0].summary


def test_the_quota_of_a_member_that_answers_is_not_lowered():
    asked = replace(without_majority("k3s"), members=(member("m1", quota=8192), down("m2")))
    found, _ = diagnosis_with_member_file(conclude(asked, 1.0), asked, file_of(servers=3))
    assert f"quota-backend-bytes={8 * GIB}]" in found.plan.steps[0].command


def test_the_quota_of_a_member_that_answers_does_not_lower_one_that_waits_for_a_restart():
    asked = replace(without_majority("k3s"), members=(member("m1", quota=4096), down("m2")))
    file = replace(
        file_of(servers=3), installer=replace(INSTALLER_BY_PROFILE["k3s"], pending_quota=8 * GIB)
    )
    found, _ = diagnosis_with_member_file(conclude(asked, 1.0), asked, file)
    assert f"quota-backend-bytes={8 * GIB}]" in found.plan.steps[0].command


def beside_silence(file):
    silence = without_connection(
        MemberUnreachable("no answer"), 1.0, leaderless=False, login=False, way=""
    )
    return diagnosis_with_member_file(silence, DiagnosisFacts(members=()), file)[0]


def test_a_file_that_explains_no_outage_adds_no_step():
    found = beside_silence(replace(file_of(size=1740), alarms=frozenset()))
    assert "nearly full" in found.findings[1].summary
    assert not any(each.command for each in found.plan.steps)


def test_the_file_of_a_removed_member_says_nothing_of_the_clusters_space():
    full = file_of(servers=3)
    gone = replace(
        full.file, removed_member_ids=frozenset({9}), wal=WriteAheadLog(9), in_directory=True
    )
    facts = replace(full, file=gone)
    for found in (conclude(facts, 1.0), beside_silence(facts)):
        assert "was removed" in str(found.findings)
        assert found.state is not FindingLevel.READ_ONLY
        assert not any(each.command for each in found.plan.steps)


@pytest.mark.parametrize("profile", INSTALLER_BY_PROFILE)
@pytest.mark.parametrize("servers", [1, 3])
def test_the_others_are_asked_before_anything_is_done_for_one_file(profile, servers):
    first = steps(file_of(profile, servers=servers))[0]
    assert (f"etcdmaint status --profile={profile}" in str(first.warnings)) is (servers > 1)


@pytest.mark.parametrize("profile", [*INSTALLER_BY_PROFILE, ""])
def test_a_new_cluster_is_never_forced_from_a_file(profile):
    (step,) = (each for each in steps(without_majority(profile)) if "--force-new" in each.text)
    assert ("never in a configuration file" in step.text, step.notes) == (True, ())
