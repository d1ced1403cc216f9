"""What `diagnose` says about facts: the state, the cause, and commands that can be pasted."""

import shlex
from dataclasses import replace

import pytest

from etcdmaint.cli.diagnosis.report import Diagnosis, conclude
from etcdmaint.diagnosis.facts import DiagnosisFacts, FindingLevel
from etcdmaint.diagnosis.findings.connection_failure import connection_failure_finding
from etcdmaint.errors import RPCTimeout
from etcdmaint.etcd.reachability import UnreachableReason
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.check_result import CheckName
from tests.unit.diagnosis.diagnosing import (
    EVENTS,
    FLAGS,
    FULL,
    MIB,
    commands,
    diagnosed,
    down,
    member,
)

RULE = "--quota-usage-above=80% --fragmentation-above=50%"
UNCOMPACTED = [f"etcdmaint compact --interval=5s {FLAGS}", f"etcdmaint status {FLAGS}"]


CASES = {
    "nothing": (diagnosed(live_bytes=10 * MIB), FindingLevel.WORKS, "nothing is wrong", []),
    "nothing that could be seen": (
        diagnosed(live_bytes=None), FindingLevel.WORKS,
        "nothing wrong was found, but what etcd holds could not be", [],
    ),
    "a damaged file": (
        diagnosed(live_bytes=MIB, file_fault="2 pages are damaged"), FindingLevel.DAMAGED,
        "2 pages are damaged.", [],
    ),
    "corrupt": (
        diagnosed(alarms=frozenset({AlarmKind.CORRUPT})), FindingLevel.DAMAGED, "do not hold the same", [],
    ),
    "full of history": (
        diagnosed(
            member(size=64, in_use=64, quota=64), alarms=FULL, live_bytes=9 * MIB, most_history_groups=(EVENTS,)
        ),
        FindingLevel.READ_ONLY, "m0 has 64Mi of its quota of 64Mi", [f"etcdmaint rescue {FLAGS}"],
    ),
    "full of live data": (
        diagnosed(
            member(size=64, in_use=64, quota=64), alarms=FULL, live_bytes=60 * MIB, largest_groups=(EVENTS,)
        ),
        FindingLevel.READ_ONLY, "NOSPACE",
        [
            f"etcdmaint storage purge events --namespace=default --writer=acme-scaler --disposable {FLAGS}",
            f"etcdmaint rescue {FLAGS}",
        ],
    ),
    "free pages": (
        diagnosed(member(size=567, in_use=117), live_bytes=100 * MIB), FindingLevel.WORKS,
        "450Mi of m0's 567Mi are free pages. The alert etcdDatabaseHighFragmentationRatio",
        [f"etcdmaint defrag {FLAGS}"],
    ),
    "fewer free pages than the defaults of defrag": (
        diagnosed(member(size=150, in_use=50), live_bytes=40 * MIB), FindingLevel.WORKS, "100Mi of m0's 150Mi",
        [f"etcdmaint defrag {RULE} {FLAGS}"],
    ),
    "one of three down": (
        diagnosed(member(), down("m1"), member("m2"), live_bytes=MIB), FindingLevel.AT_RISK,
        "answer: there is a majority. If m1 is down, losing one more member ends the majority.", [],
    ),
    "one of five down": (
        diagnosed(*map(member, "abcd"), down("e"), live_bytes=MIB), FindingLevel.AT_RISK,
        "1 more member may fail", [],
    ),
    "one down and the others nearly full": (
        diagnosed(
            member(size=99, in_use=46, quota=100), down("m1"), member("m2", 99, 46, quota=100), live_bytes=MIB
        ),
        FindingLevel.AT_RISK, "m1 cannot be reached",
        [
            f"etcdmaint status {FLAGS}",
            f"etcdmaint defrag --accept-down=m1 {RULE} {FLAGS}",
        ],
    ),
    "no majority": (
        diagnosed(member(), down("m1"), down("m2")), FindingLevel.NO_MAJORITY,
        "m1, m2 cannot be reached from here. 1 of 3 members answer", ["cp -a DIR/. COPY_DIR"],
    ),
    "a majority that cannot be reached from here": (
        diagnosed(member(), down("m1"), down("m2"), quorum_read_succeeded=True, live_bytes=MIB),
        FindingLevel.AT_RISK,
        "m1, m2 cannot be reached from here. etcd has a majority", [f"etcdmaint status {FLAGS}"],
    ),
    "members that do not reach each other": (
        diagnosed(member(), member("m1"), member("m2"), quorum_read_succeeded=False, live_bytes=MIB),
        FindingLevel.NO_MAJORITY,
        "each member answers, but etcd as a whole does not", [f"etcdmaint status {FLAGS}"],
    ),
    "being defragmented": (
        diagnosed(member(), replace(down("m1"), defragmenting=True), member("m2"), live_bytes=MIB),
        FindingLevel.BUSY,
        "m1 is being defragmented", [f"etcdmaint status {FLAGS}"],
    ),
    "no majority beside a defragmentation": (
        diagnosed(member(), replace(down("m1"), defragmenting=True), member("m2"), quorum_read_succeeded=False),
        FindingLevel.NO_MAJORITY, "most members answer", [],
    ),
    "free pages in a release that defrag refuses": (
        diagnosed(replace(member(size=567, in_use=117), version=(
            "3.5.5"
        )), live_bytes=MIB), FindingLevel.WORKS, "free pages",
        [f"etcdmaint defrag --allow-unsafe-version=3.5.5 {FLAGS}"],
    ),
    "a burst": (
        diagnosed(seconds_until_full=250_000.0, forecast_basis="if as much is written", live_bytes=MIB),
        FindingLevel.BUSY, "full in", [],
    ),
    "busy": (
        diagnosed(writes_per_second=300.0, bytes_per_second=9e5, writers=(EVENTS,), live_bytes=MIB),
        FindingLevel.BUSY,
        "300 writes and 878.9Ki a second, nearly all of them by one writer", [f"etcdmaint top {FLAGS}"],
    ),
    "full soon": (
        diagnosed(seconds_until_full=10_500.0, forecast_basis="as the operator has measured for hours",
        live_bytes=MIB),
        FindingLevel.AT_RISK, "etcd is full in about 3h, as the operator has measured", [],
    ),
    "never compacted": (
        diagnosed(revisions_if_never_compacted=250_000, live_bytes=MIB), FindingLevel.AT_RISK,
        "this etcd has never been compacted: all 250000 revisions are kept", UNCOMPACTED,
    ),
    "not compacted any more": (
        diagnosed(compacted_seconds_ago=86_400.0, live_bytes=MIB), FindingLevel.AT_RISK,
        "nothing has compacted this etcd for 24h", UNCOMPACTED,
    ),
}  # fmt: skip


@pytest.mark.parametrize(("diagnosis", "state", "words", "wanted"), CASES.values(), ids=CASES)
def test_the_worst_is_told_first_with_what_helps(
    diagnosis: Diagnosis, state: FindingLevel, words: str, wanted: list[str]
) -> None:
    assert diagnosis.state is state
    assert diagnosis.findings[0].state is state
    assert words in diagnosis.findings[0].summary
    assert commands(diagnosis)[: len(wanted)] == wanted
    assert len(diagnosis.findings[0].steps) > 0 or state is FindingLevel.WORKS


def test_what_objects_say_of_themselves_never_becomes_a_word_of_the_shell(
    capsys: pytest.CaptureFixture[str],
) -> None:
    """A field manager is any text that a client has chosen."""
    hostile = replace(EVENTS, writer="x;  rm -rf / $(id)", namespace="`id`")
    full = member(size=64, in_use=64, quota=64)
    found = diagnosed(full, alarms=FULL, live_bytes=60 * MIB, largest_groups=(hostile,))
    words = ["--namespace=`id`", "--writer=x;  rm -rf / $(id)", "--disposable", FLAGS]
    assert shlex.split(commands(found)[0])[-4:] == words
    found.print_for_people(wide=False)
    (printed,) = (line for line in capsys.readouterr().out.splitlines() if "storage purge" in line)
    assert shlex.split(printed)[-4:] == words, "as it is copied"


@pytest.mark.parametrize(
    "resource", ["namespaces", "customresourcedefinitions.apiextensions.k8s.io"]
)
def test_live_data_that_cannot_be_purged_is_not_suggested_to_be(resource: str) -> None:
    full = member(size=64, in_use=64, quota=64)
    needed = replace(EVENTS, resource=resource)
    found = diagnosed(full, alarms=FULL, live_bytes=60 * MIB, largest_groups=(needed,))
    assert commands(found) == [f"etcdmaint rescue {FLAGS}"]


@pytest.mark.parametrize(
    ("live", "quota", "evidence"),
    [
        (35, 64, EVENTS),
        (60, 0, EVENTS),
        (60, 640, EVENTS),
        (60, 64, replace(EVENTS, percent=10, bytes=6 * MIB)),
        (60, 64, replace(EVENTS, resource="--yes")),
    ],
    ids=[
        "a rescue is enough",
        "unknown quota",
        "raised quota",
        "a minor part",
        "a flag",
    ],
)
def test_no_purge_is_advised_without_proof(live, quota, evidence):
    full = member(size=64, in_use=64, quota=quota)
    found = diagnosed(full, alarms=FULL, live_bytes=live * MIB, largest_groups=(evidence,))
    changes = [each for each in commands(found) if "storage scan" not in each]
    assert changes == [f"etcdmaint rescue {FLAGS}"]


def test_a_writer_is_not_stopped_where_compaction_helps_in_time():
    found = diagnosed(
        live_bytes=15 * MIB,
        seconds_until_full=40_000.0,
        most_written_groups=(EVENTS,),
        revisions_if_never_compacted=900,
    )
    advice = " ".join(step.text for step in found.findings[0].steps)
    assert "--auto-compaction" in advice
    assert "Stop" not in advice


@pytest.mark.parametrize("rewriting", [True, False])
def test_compaction_is_offered_for_writes_that_have_just_begun_to_make_history(rewriting):
    found = diagnosed(
        live_bytes=15 * MIB,
        seconds_until_full=90.0,
        most_written_groups=(EVENTS,),
        writes_are_mostly_updates=rewriting,
    )
    assert commands(found)[0].startswith("etcdmaint compact") is rewriting


def test_no_change_is_advised_for_a_damaged_cluster():
    found = diagnosed(
        member(size=64, in_use=9, quota=64), alarms=frozenset(AlarmKind), live_bytes=MIB
    )
    assert commands(found) == []


def test_a_file_does_not_tell_where_its_etcd_is() -> None:
    """Commands that change something refuse to guess."""
    full = DiagnosisFacts(
        members=(member(size=64, in_use=64, quota=64),), alarms=FULL, live_bytes=MIB
    )
    assert conclude(full, 1.0).unknown[-1].startswith("Where this etcd is: add --profile")
    assert conclude(replace(full, flags=FLAGS), 1.0).unknown == ()


@pytest.mark.parametrize(
    ("kubernetes", "end"),
    [(True, "stop that client"), (False, "end the writes that are not needed")],
)
def test_objects_that_do_not_tell_their_writer_have_one_all_the_same(
    kubernetes: bool, end: str
) -> None:
    full, rewritten = member(size=64, in_use=64, quota=64), (replace(EVENTS, writer=""),)
    found = diagnosed(
        full, alarms=FULL, live_bytes=MIB, most_history_groups=rewritten, is_kubernetes=kubernetes
    )
    text = found.findings[0].steps[1].text
    assert text == f"Find out who writes events/default/pod.*, and {end}, or etcd fills again."


@pytest.mark.parametrize("writer", ["kube-proxy", "apiserver-wlv32tlttr4jl3gtroqexyxapa"])
def test_a_component_of_kubernetes_is_not_to_be_stopped(writer) -> None:
    full = member(size=64, in_use=64, quota=64)
    found = diagnosed(
        full, alarms=FULL, live_bytes=MIB, most_history_groups=(replace(EVENTS, writer=writer),)
    )
    assert found.findings[0].steps[1].text.startswith(f"Find out why {writer} writes so much")


@pytest.mark.parametrize(("lag", "cause"), [(0, "surplus pages"), (5000, "not known")])
def test_only_a_member_that_has_caught_up_shows_what_the_data_needs(lag: int, cause: str) -> None:
    lean = replace(member("m1", 2, 2, quota=64), lag=lag)
    found = diagnosed(member(size=64, in_use=60, quota=64), lean, alarms=FULL, live_bytes=MIB)
    assert found.findings[0].cause.startswith(cause)


def test_keys_that_were_not_counted_may_be_those_of_kubernetes() -> None:
    step = diagnosed(revisions_if_never_compacted=250_000, live_bytes=None).plan.steps[-1]
    assert step.text.startswith("Unless kube-apiserver compacts")


@pytest.mark.parametrize("majority", [True, False, None])
def test_a_member_without_a_leader_says_whether_the_majority_remains(majority: bool | None) -> None:
    checks = (CheckName.LEADER.failed("member c sees no leader"),)
    findings = diagnosed(
        *map(member, "abc"), quorum_read_succeeded=majority, checks=checks, live_bytes=MIB
    ).findings
    assert any("has a majority" in each.summary for each in findings) is bool(majority)


def test_members_that_advertise_the_address_of_another() -> None:
    others = (replace(down(name), unreachable=UnreachableReason.OTHER_MEMBER) for name in "bc")
    finding = diagnosed(member("a"), *others, quorum_read_succeeded=True, live_bytes=MIB).findings[
        0
    ]
    advice = " ".join(step.text for step in finding.steps)
    assert finding.summary.startswith("another member answers at the address of b, c.")
    assert "--advertise-client-urls" in advice
    assert "member remove" not in advice


@pytest.mark.parametrize("leaderless", [False, True])
def test_a_member_that_serves_nothing_may_have_no_file_left(leaderless: bool) -> None:
    hanging = RPCTimeout("no answer", endpoint="http://a:2379")
    finding = connection_failure_finding(hanging, leaderless=leaderless, login=False, way="")
    assert ("majority" in finding.summary.split(". ")[0]) is leaderless
    assert ("limit of open files" in finding.summary) is not leaderless
    assert ("--dial-timeout" in finding.summary) is not leaderless
    first = finding.steps[0]
    assert ("limit of open files" in first.text) is not leaderless
