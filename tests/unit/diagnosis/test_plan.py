"""The plan, and whole outputs as a person sees them. `ETCDMAINT_REWRITE=1` rewrites screens/."""

import json
import os
import re
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from etcdmaint.cli import console
from etcdmaint.cli.reports.conclusions import conclude
from etcdmaint.cli.reports.html_report import render
from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis import evidence
from etcdmaint.diagnosis._calls import Call, Verb
from etcdmaint.diagnosis._growth import MemberGrowth
from etcdmaint.diagnosis._pace import Kept, Pace
from etcdmaint.diagnosis._plan import plan_of
from etcdmaint.diagnosis._writers import next_fill
from etcdmaint.diagnosis.findings import Evidence, Facts, Finding, Role, State, Step
from etcdmaint.etcd._raft_log import RaftLog
from etcdmaint.etcd.reachability import Unreachable
from etcdmaint.etcd.snapshot.data_directory import MemberFiles
from etcdmaint.etcd.types import AlarmKind, KeyValue, Member
from etcdmaint.health.load import Load, LoadKind
from etcdmaint.health.result import CheckName
from etcdmaint.storage._undeletable import Undeletable
from tests.unit.health.surveys import survey
from tests.unit.health.volumes import volume

from .test_conclusions import FULL, MIB, down, member
from .test_volume import on

SCREENS = Path(__file__).with_name("screens")
PRICES = Evidence("configmaps", "default", "prices", "price-syncer", 1, 1300 * MIB, 100)
REPORTS = Evidence("reports.example.com", "shop", "", "scanner", 90_000, 1700 * MIB, 94)
USUAL = Kept(300, 600, "it is compacted about every 5m", regular=True)
SLOW_DISK = CheckName.WAL_FSYNC.failed("etcd-1 takes 40 ms to sync its log", urgent=False)


def three(size, in_use):
    return tuple(replace(member(f"etcd-{n}", size, in_use), member_id=n + 1) for n in range(3))


def stopped(name):
    error = f"{name} gives no status: connection refused"
    return replace(down(name), member_id=3, error=error, unreachable=Unreachable.REFUSED)


def kubeadm(members, live, old=0, **facts):
    known = {
        "flags": "--profile=kubeadm",
        "profile": "kubeadm",
        "kubernetes": True,
        "majority": True,
    }
    return Facts(members=members, live=live * MIB, old=old * MIB, **known | facts)


def files(**how):
    return MemberFiles(has_checksum=False, revision=9, members=(Member(1, "etcd-0"),), **how)


def writes(rate, *, new):
    """So many MiB a second, of new keys or of history."""
    pace = Pace(1500 * MIB, rate * MIB * new, rate * MIB * (not new), 0, USUAL)
    facts = {"pace": pace, "bytes_per_second": rate * MIB, "rewriting": not new}
    if new:
        facts |= {
            "full_in": pace.full_in(0),
            "full_by": "if as much is written as in these 5 seconds",
        }
    return facts | {"growing": (replace(REPORTS if new else PRICES, bytes=None),)}


HISTORY = kubeadm(three(2048, 1800), 500, 1300, alarms=FULL, rewritten=(PRICES,))
LIVE = kubeadm(three(2048, 2000), 1990, alarms=FULL, largest=(REPORTS,))
NEARLY = kubeadm(three(1800, 1790), 1780, largest=(REPORTS,), pace=Pace(258 * MIB, 0, 0, 0, USUAL))
ABSORBED = kubeadm(
    three(1500, 900), 500, 400, protected=True, compacted_early_ago=40, **writes(8, new=False)
)
SCENES = {
    "healthy": kubeadm(three(300, 260), 200, 60),
    "free-pages": kubeadm(three(900, 260), 200, 60),
    "full-of-history": replace(HISTORY, checks=(SLOW_DISK,), strays=("https://10.0.0.9:2379",)),
    "full-and-a-member-is-down": replace(HISTORY, members=(*HISTORY.members[:2], stopped("etcd-2"))),
    "full-during-a-rescue": replace(HISTORY, ticket_held=True, protected=True),
    "full-behind-a-backup": replace(
        HISTORY,
        growth={"etcd-0": MemberGrowth(5, 0, 0, snapshot=True)},
        obstacles={Call(Verb.RESCUE): "The next command cannot begin now: etcd-0 is streaming a snapshot."},
    ),
    "full-with-a-long-log": replace(
        HISTORY, next_fill="member etcd-0 could fill its volume of 8Gi with its write-ahead log"
    ),
    "full-of-live-data": LIVE,
    "full-and-stopped": replace(
        LIVE, members=LIVE.members[:1], file=files(), flags="", profile="",
        run_flags=("--quota-backend-bytes=2147483648",),
    ),
    "no-majority": replace(
        HISTORY, members=(HISTORY.members[0], stopped("etcd-1"), stopped("etcd-2")), majority=False
    ),
    "damaged": replace(HISTORY, alarms=frozenset(AlarmKind)),
    "flood": kubeadm(three(560, 548), 540, brake_policy=True, **writes(3, new=True)),
    "first-sync": kubeadm(three(22, 21), 20, brake_policy=True, **writes(0.4, new=True)),
    "absorbed-writer": ABSORBED,
    "held-by-a-finalizer": replace(NEARLY, undeletable=Undeletable(98, ("example.com/seal",))),
    "definition-is-gone": replace(
        NEARLY, undeletable=Undeletable(orphaned=True, prefix="/registry/example.com/reports/")
    ),
    "other-files": kubeadm((on(volume(free=12), 48, 16),), 15, other_files={"m0": 9000 * MIB}),
    "log-elsewhere": Facts(members=(member("db"),), live=15 * MIB, old=0, file=files(in_directory=True)),
}  # fmt: skip
# What the first numbered step says, and the command that must be on the first screen.
FIRST = {
    "free-pages": ("Give them back", "etcdmaint defrag"),
    "full-of-history": ("Make etcd accept", "etcdmaint rescue"),
    "full-and-a-member-is-down": ("Make etcd accept", "etcdmaint rescue --accept-down=etcd-2"),
    "full-during-a-rescue": ("Look again in a minute", "etcdmaint rescue"),
    "full-behind-a-backup": ("stop the backup", "etcdmaint rescue"),
    "full-with-a-long-log": ("Stop price-syncer first", "etcdmaint rescue"),
    "full-of-live-data": ("raise --quota-backend-bytes", "etcdmaint rescue"),
    "full-and-stopped": ("to 4294967296", "etcd --data-dir=DIR --quota-backend-bytes=4294967296"),
    "no-majority": ("Start the member", ""),
    "damaged": ("Save a snapshot", ""),
    "flood": ("Stop scanner", "etcdmaint brake"),
    "first-sync": ("short burst", ""),
    "absorbed-writer": ("Stop price-syncer", ""),
    "held-by-a-finalizer": ("example.com/seal", ""),
    "definition-is-gone": ("Install the CustomResourceDefinition", ""),
    "other-files": ("Remove other programs' files", ""),
    "log-elsewhere": ("Look for --wal-dir", ""),
}


@pytest.fixture
def screen(capsys, monkeypatch):
    monkeypatch.setattr(console, "terminal_width", lambda _: 100)

    def screen(facts, wide=False):
        conclude(facts, 1.0).tell(wide=wide)
        return capsys.readouterr().out

    return screen


@pytest.mark.parametrize("name", [*SCENES, "full-of-history.wide"])
def test_the_output_is_the_one_that_was_reviewed(screen, name):
    scene, _, wide = name.partition(".")
    text, file = screen(SCENES[scene], bool(wide)), SCREENS / f"{name}.txt"
    if os.environ.get("ETCDMAINT_REWRITE"):
        file.write_text(text)
    assert text == file.read_text()


@pytest.mark.parametrize("name", FIRST)
def test_the_first_screen_has_the_right_step(screen, name):
    words, command = FIRST[name]
    rows = screen(SCENES[name]).splitlines()[:24]
    assert words in conclude(SCENES[name], 1.0).plan.steps[0].text
    assert any(row.startswith("1. ") for row in rows)
    assert any(row.startswith(f"   {command}") for row in rows)


@pytest.mark.parametrize("name", SCENES)
def test_the_plan_has_each_step_once_and_as_it_was_written(name):
    found = conclude(SCENES[name], 1.0)
    plan = found.plan
    told = [text for each in plan.steps for text in (each.text, *each.warnings, *each.notes)]
    told += [text for part in (*plan.parts, *plan.details) for text in part.do_not]
    assert sorted(told) == sorted({step.text for each in found.findings for step in each.steps})
    assert [each["number"] for each in found.document()["plan"]] == [*range(1, len(plan.steps) + 1)]


def test_nothing_says_works_of_an_etcd_that_takes_no_writes(screen):
    facts = SCENES["full-of-history"]
    found = conclude(facts, 1.0)
    assert State.WORKS in {each.state for each in found.findings}
    page = render(found, facts, datetime.now(UTC), of_file=False).partition("<body>")[2]
    assert "WORKS" not in screen(facts, wide=True) + page
    assert page.index("etcdmaint rescue") < page.index('class="bar"') < page.index("slow disk")


def test_another_findings_run_of_a_command_is_no_second_step():
    def finding(state, text):
        return Finding(state, text, steps=(Step(text, "etcdmaint defrag", Call(Verb.DEFRAG)),))

    plan = plan_of([finding(State.AT_RISK, "Shrink it:"), finding(State.WORKS, "Give them back:")])
    assert [each.text for each in plan.steps] == ["Shrink it:"]


def test_no_member_is_restarted_before_a_missing_one_is_back():
    facts = replace(SCENES["full-and-a-member-is-down"], kubernetes=False)
    texts = " ".join(each.text for each in conclude(facts, 1.0).plan.steps)
    assert texts.index("Start the member") < texts.index("restart the members one at a time")


def test_under_damaged_there_is_no_other_plan():
    full = Finding(State.READ_ONLY, "full", steps=(Step("Make room", role=Role.PREPARATION),))
    assert plan_of([Finding(State.DAMAGED, "differs"), full]).steps == []


@pytest.mark.parametrize("file", [None, files()], ids=["running", "stopped"])
def test_a_rescue_follows_a_larger_quota_also_where_the_quota_is_not_known(screen, file):
    text = screen(replace(LIVE, members=(replace(LIVE.members[0], quota=None),), file=file))
    assert re.search(
        "double their.*(etcdmaint rescue|run the rescue again)", " ".join(text.split())
    )


def test_later_steps_use_the_raised_quota(screen):
    assert "=2147483648" not in screen(SCENES["full-and-stopped"], wide=True)


@pytest.mark.parametrize(
    ("profile", "caveat"), [("", ["--config-file"]), ("kubeadm", []), ("k3s", ["etcd-arg"])]
)
def test_where_flags_are_set_is_said_once_and_only_where_it_applies(screen, profile, caveat):
    checks = (CheckName.SAME_QUOTA.failed("the quotas differ"),)
    text = screen(replace(LIVE, profile=profile, checks=checks), wide=True)
    assert re.findall("--config-file|etcd-arg", text) == caveat


@pytest.mark.parametrize(
    ("size", "rate", "state"),
    [(21, 0.4, State.BUSY), (21, 3, State.AT_RISK), (400, 0.4, State.AT_RISK)],
)
def test_a_few_seconds_are_a_risk_only_in_a_flood_or_with_much_stored(size, rate, state):
    assert conclude(kubeadm(three(size, size), size, **writes(rate, new=True)), 1.0).state is state


@pytest.mark.parametrize(
    "change",
    [{"compacted_early_ago": None}, {"compacted_early_ago": 7200}, {"protected": False}, {"alarms": FULL}],
)  # fmt: skip
def test_protection_is_said_to_absorb_only_while_it_does(screen, change):
    assert "absorbs" not in screen(replace(ABSORBED, **change))


@pytest.mark.parametrize(("second", "writer"), [(1, "blue or red"), (2, "red")])
def test_of_two_writers_within_one_second_neither_is_known_to_be_the_last(second, writer):
    times = {"blue": "2026-01-01T00:00:01Z", "red": f"2026-01-01T00:00:0{second}Z"}
    managers = [{"manager": name, "time": time} for name, time in times.items()]
    value = json.dumps({"metadata": {"managedFields": managers}}).encode()
    old = [(KeyValue(b"/registry/example.com/mills/shop/a", value, 2, 1, 2), 9)]
    assert evidence.of_old(old, MIB, Keyspace(), lambda *_: None)[0].writer == writer


@pytest.mark.parametrize(
    ("counted", "protected", "first"),
    [(1, False, False), (9, False, True), (1, True, True)],
    ids=["a short log", "a long log", "protection may have counted more"],
)
def test_a_writer_is_stopped_before_the_rescue_only_if_its_log_may_not_fit(
    counted, protected, first
):
    log = RaftLog(9 << 30, counted=counted << 30)
    surveyed = survey({"version": "3.5.21"}, log=log, quota=2 << 30)
    facts = replace(HISTORY, next_fill=next_fill(surveyed, may_be_protected=protected))
    step = conclude(facts, 1.0).plan.steps[0]
    assert ("Stop price-syncer first" in step.text, "rescue" in step.command) == (first, not first)


def test_nobody_restarts_a_member_while_a_rescue_may_be_running():
    steps = conclude(replace(LIVE, ticket_held=True), 1.0).plan.steps
    assert ("Look again" in steps[0].text, "restart the members" in steps[1].text) == (True, True)


@pytest.mark.parametrize(("others", "warned"), [(2, True), (4, False)])
def test_a_restart_that_would_end_the_majority_has_a_warning(others, warned):
    members = [replace(LIVE.members[0], name=f"m{n}", member_id=10 + n) for n in range(others)]
    step = conclude(replace(LIVE, members=(*members, stopped("etcd-2"))), 1.0).plan.steps[0]
    assert "restart the members" in step.text
    assert any("etcd-2" in each for each in step.warnings) is warned


def test_a_full_member_is_not_started_without_its_log():
    facts = replace(SCENES["full-and-stopped"], file=files(in_directory=True))
    steps = conclude(facts, 1.0).plan.steps
    assert ("Look for --wal-dir" in steps[0].text, "Do not start" in steps[1].text) == (True, True)
    assert ["--wal-dir=" in each.command for each in steps if "--data-dir" in each.command] == [
        True
    ]


def test_a_member_that_is_being_defragmented_keeps_its_do_not_beside_an_urgent_finding(screen):
    blocked = replace(down("etcd-2"), defragmenting="it is being defragmented")
    checks = (CheckName.SAME_QUOTA.failed("the quotas differ"),)
    facts = kubeadm((*three(300, 260)[:2], blocked), 200, 60, checks=checks)
    assert "Wait for etcd-2, and do not restart it" in screen(facts)


@pytest.mark.parametrize("name", ["held-by-a-finalizer", "definition-is-gone"])
def test_the_alternative_that_loses_nothing_comes_first(name):
    steps = conclude(SCENES[name], 1.0).plan.steps
    assert "raise --quota-backend-bytes" in steps[1].text
    assert re.search("kubectl patch|etcdctl del", steps[2].text)


@pytest.mark.parametrize("why", ["", "member etcd-0 could fill its volume"])
def test_nobody_is_told_to_stop_kubernetes_because_it_wrote_in_the_same_second(screen, why):
    tied = replace(PRICES, writer="argo or kube-controller-manager")
    assert "Stop argo or" not in screen(replace(HISTORY, rewritten=(tied,), next_fill=why))


@pytest.mark.parametrize(("version", "helps"), [("3.5.21", True), ("3.6.4", False)])
def test_a_lower_snapshot_count_is_advised_only_where_it_frees_memory(screen, version, helps):
    facts = kubeadm(
        tuple(replace(each, version=version) for each in three(300, 260)),
        200,
        checks=(CheckName.MEMORY.failed("etcd-0 uses 9Gi of memory"),),
        loads=((CheckName.MEMORY, "etcd-0", Load(LoadKind.RAFT_LOG, "writes of 1Mi")),),
    )
    text = screen(facts)
    assert ("Write smaller values" in text, "--snapshot-count" in text) == (True, helps)
