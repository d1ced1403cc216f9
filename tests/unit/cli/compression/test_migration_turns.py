"""When `compression migrate` writes and compacts, and what it tells the operator. The servers are fakes."""

import pytest

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.defrag.locking.lock import LockValue
from etcdmaint.storage.scan import Scanner
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, OTHER, POD, REWRITTEN
from tests.unit.cli.fake_operator import COMPLETE, FakeOperator, deflate
from tests.unit.cli.fake_plane import ENCRYPTED, key_of, rates_of_exact_scans

WAITING, MIGRATING = {"phase": "Waiting"}, {"phase": "Migrating"}
BLOCKED = {"phase": "Blocked", "revision": 10, "pending": ["configmaps"]}
COMPACTING = {"phase": "Compacting", "migratedRevision": 20}
LEFT = {"phase": "Failed", "reason": "ObjectsLeft", "revision": 10, "incomplete": ["configmaps"]}


@pytest.fixture
def operator(etcdmaint, monkeypatch):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps", "events", "widgets.example.com"))
    operator.etcd.write(KEY, BARE)
    return operator


def migrate(operator, *reports, flags=()):
    operator.reports = list(reports)
    return operator.run("compression", "migrate", "--history=9s", *flags)


def stay_blocked(operator, then):
    """Report the command's turn until it hands that back, and `then` afterwards."""

    def add_report():
        is_handed_back = any("/" in each for each in operator.story)
        operator.reports.append(then if is_handed_back else BLOCKED)

    operator.on_report = add_report


def store_between_pods(etcd, value, file):
    """Store 30 ConfigMaps between Pods that take 30 % of the quota, and return their keys."""
    keys = [KEY + b"%02d" % number for number in range(30)]
    etcd.write(KEY, None)
    for number, key in enumerate(keys):
        etcd.write(key, value)
        etcd.write(POD + b"%d" % number, BARE)
    etcd.file = int(file * etcd.quota)
    return keys


def test_the_command_acts_once_in_each_of_its_turns_and_not_during_a_pause(operator):
    turn = BLOCKED, WAITING, BLOCKED, BLOCKED
    assert migrate(operator, WAITING, MIGRATING, *turn, COMPACTING, COMPACTING, COMPLETE).code == 0
    assert " ".join(operator.story) == (
        "Waiting Migrating Blocked Waiting Blocked write 10/configmaps Blocked "
        "Compacting compact Compacting Complete"
    )
    assert [seconds for _, seconds in operator.etcd.compactions] == [9]


@pytest.mark.parametrize(
    ("report", "why"),
    [
        ({"metadata": {"generation": 2}}, "another client has changed the policy"),
        (BLOCKED | {"hash": "sha256:other"}, "use the same release"),
        ({"phase": "Failed", "message": "repair it"}, "repair it"),
    ],
)
def test_nothing_is_written_under_another_policy_or_after_a_failure(operator, report, why):
    assert why in migrate(operator, report).err
    assert operator.etcd.value(KEY) == BARE


def test_a_report_about_an_earlier_spec_gives_no_turn(operator):
    operator.etcd.write(KEY, FRAME)
    migrate(operator, {"status": {"observedGeneration": 0, "migration": COMPACTING}}, COMPLETE)
    assert operator.story == ["report", "Complete"]


def test_a_denied_object_does_not_count_as_migrated(operator):
    operator.denied = {KEY}
    assert "were not rewritten: configmaps (1)" in migrate(operator, BLOCKED, BLOCKED, LEFT).err
    assert operator.story[2:] == ["10/configmaps/incomplete", "Failed"]


@pytest.mark.parametrize("value", [BARE, FRAME], ids=["compressing", "the way back"])
def test_refused_objects_cost_no_wait_and_the_first_is_printed_at_once(operator, value):
    if value == FRAME:
        operator.configure()
    keys = store_between_pods(operator.etcd, value, 0.83)
    operator.etcd.fill(0.58, file=0.83)
    operator.denied = set(keys)
    stay_blocked(operator, then=LEFT)
    said = migrate(operator, BLOCKED)
    assert "were not rewritten: configmaps (30)" in said.err
    assert (said.err.count("needs room"), operator.denials) == (1, 30)
    assert said.err.count("skipping") == 1
    assert f"skipping {keys[0].decode()}: denied" in said.err


def test_objects_that_another_command_writes_first_still_cost_their_compactions(operator):
    keys = store_between_pods(operator.etcd, BARE, 0.83)

    def write_all():
        for key in keys if operator.etcd.value(keys[0]) == BARE else ():
            operator.etcd.write(key, FRAME)

    operator.etcd.on_compaction = write_all
    stay_blocked(operator, then=COMPLETE)
    said = migrate(operator, BLOCKED)
    assert (said.code, "write" in operator.story) == (0, False)
    assert said.err.count("needs room") > 1


def test_earlier_history_is_compacted_before_the_first_write_if_its_copies_may_not_fit(operator):
    for number in range(30):
        operator.etcd.write(POD + b"%d" % number, BARE)
    operator.etcd.fill(0.4, file=0.8)
    stay_blocked(operator, then=COMPLETE)
    assert migrate(operator, BLOCKED).code == 0
    assert operator.story.index("write") > operator.story.index("compact")


@pytest.mark.parametrize(("flag", "rate"), [("200Mi", 200 << 20), ("0", None)])
@pytest.mark.parametrize("first", [BLOCKED, COMPACTING], ids=["between batches", "at the end"])
def test_the_reads_before_a_compaction_keep_to_the_limit_of_the_command(
    operator, monkeypatch, first, flag, rate
):
    store_between_pods(operator.etcd, BARE if first is BLOCKED else FRAME, 0.83)
    rates = rates_of_exact_scans(monkeypatch)
    if first is BLOCKED:
        stay_blocked(operator, then=COMPLETE)
    assert (
        migrate(
            operator, first, first if first is BLOCKED else COMPLETE, flags=[f"--limit-rate={flag}"]
        ).code
        == 0
    )
    assert rates == {rate}


def test_objects_that_an_earlier_run_has_left_are_tried_again(operator):
    assert migrate(operator, LEFT, LEFT, BLOCKED, BLOCKED, COMPLETE).code == 0
    assert operator.story[:3] == ["Failed", "10//retry", "Failed"]


def test_only_stale_values_that_the_operator_has_missed_are_written_at_the_end(operator):
    """An Event that is written again lives longer."""
    operator.configure(deflate("configmaps", "events", "jobs.batch"))
    others = {OTHER: FRAME, POD: BARE, key_of("events/shop/a"): BARE}
    others[key_of("jobs/shop/a")] = ENCRYPTED + bytes(4000)
    for key, value in others.items():
        operator.etcd.write(key, value)
    assert migrate(operator, COMPLETE, COMPLETE).code == 0
    assert operator.story[2:] == ["write", "compact"]
    assert [operator.etcd.value(key) for key in (KEY, *others)] == [FRAME, *others.values()]


@pytest.mark.parametrize(("plural", "code"), [(b"widgets", 0), (b"gadgets", 1)])
def test_a_resource_that_is_not_served_fails_the_command_if_frames_stay(operator, plural, code):
    operator.etcd.write(KEY, None)
    operator.etcd.write(b"/registry/example.com/%s/shop/a" % plural, FRAME if code else BARE)
    said = migrate(operator, COMPLETE)
    assert (said.code, "write" in operator.story) == (code, False)
    assert ("were not rewritten" in said.err) is bool(code)


def test_a_compaction_without_room_is_not_repeated(operator):
    operator.etcd.write(KEY, BARE)
    operator.etcd.fill(0.999)
    assert "no room for the pages that a compaction copies" in migrate(operator, COMPACTING).err


def test_nothing_is_written_after_a_failed_defragmentation(operator):
    operator.etcd.fill(0.5, file=0.99)
    operator.defrag_phase = "Failed"
    assert "EtcdDefrag run: Failed" in migrate(operator, *[BLOCKED] * 9).err
    assert [each for each in operator.story if each != "Blocked"] == ["compact", "defragment"]


def test_the_command_says_once_what_its_defragmentation_waits_for(operator):
    operator.etcd.fill(0.5, file=0.99)
    burst = {"reason": "WriteBurst", "message": "a burst of writes"}
    operator.defrag_conditions = [{"reason": "Running", "message": "at work"}, burst, burst]
    said = migrate(operator, *[BLOCKED] * 9, COMPLETE).err
    assert said.count("the defragmentation waits") == 1
    assert "the defragmentation waits: a burst of writes" in said


def test_a_portion_waits_for_the_maintenance_lock(operator):
    etcd, loop = operator.etcd, operator.plane.loop

    def lock():
        etcd.write(LOCK_KEY, LockValue(holder="another", epoch="1").encode())
        loop.call_later(60, lambda: (operator.story.append("unlock"), etcd.write(LOCK_KEY, None)))

    operator.on_report = lambda: operator.story == ["Blocked"] * 2 and lock()
    assert migrate(operator, BLOCKED, BLOCKED, COMPLETE).code == 0
    assert operator.story[2:4] == ["unlock", "write"]


def test_written_bytes_count_toward_the_rate(operator, monkeypatch):
    story, charge_rate_limit = operator.story, Scanner.charge_rate_limit
    monkeypatch.setattr(
        Scanner,
        "charge_rate_limit",
        lambda it, size: story.append(size) or charge_rate_limit(it, size),
    )
    migrate(operator, BLOCKED, BLOCKED, COMPLETE)
    assert story[story.index("write") - 1] in range(len(FRAME), 2 * len(FRAME))


def test_the_command_outlasts_a_restart_of_the_api_server(operator):
    operator.etcd.write(KEY, FRAME)
    operator.disturb = lambda: setattr(operator, "outages", 1)
    said = migrate(operator, COMPLETE, {"status": {"migration": None}}, COMPLETE)
    assert (said.code, operator.reports, "does not answer" in said.err) == (0, [], True)


def test_only_a_rewrite_after_the_end_of_the_migration_asks_for_another_audit(operator):
    entries = operator.etcd.entries
    assert migrate(operator, COMPLETE, COMPLETE).code == 0
    request = entries[REWRITTEN]
    assert request.mod_revision > entries[KEY].mod_revision
    assert (migrate(operator, COMPLETE).code, entries[REWRITTEN]) == (0, request)


@pytest.mark.parametrize("obstacle", ["denied", "mutated"])
@pytest.mark.parametrize("key", [KEY, OTHER, POD])
def test_one_object_that_is_left_holds_up_no_other_and_fails_the_command(operator, obstacle, key):
    operator.configure(deflate("configmaps", "pods"))
    for each in (OTHER, POD):
        operator.etcd.write(each, BARE)
    getattr(operator, obstacle).add(key)
    said = migrate(operator, *[COMPLETE] * 3)
    assert [each for each in (KEY, OTHER, POD) if operator.etcd.value(each) == BARE] == [key]
    assert (said.code, key.decode() in said.out) == (1, True)


def test_a_turn_for_the_fault_of_one_resource_is_for_that_alone(operator):
    operator.configure(deflate("configmaps", "pods"))
    operator.etcd.write(POD, BARE)
    both = BLOCKED | {"pending": ["configmaps", "pods"], "reason": "MutatingAdmission"}
    migrate(operator, both, both, {"phase": "Failed"})
    assert (operator.etcd.value(KEY), operator.etcd.value(POD)) == (FRAME, BARE)


NO_ROOM = BLOCKED | {"pending": ["configmaps", "pods"], "reason": "NoRoom"}
ONLY_PODS = NO_ROOM | {"pending": ["pods"]}


@pytest.fixture
def with_pod(operator):
    operator.configure(deflate("configmaps", "pods"))
    operator.etcd.write(POD, BARE)
    return operator


def test_without_room_all_resources_are_written_in_the_first_turn(with_pod):
    assert migrate(with_pod, NO_ROOM, NO_ROOM, ONLY_PODS, COMPLETE).code == 0
    assert " ".join(with_pod.story[2:]) == "write write 10/configmaps Blocked 10/pods Complete"


def test_a_denied_object_of_a_later_resource_is_reported_in_its_own_turn(with_pod):
    with_pod.denied = {POD}
    said = migrate(with_pod, NO_ROOM, NO_ROOM, ONLY_PODS, LEFT | {"incomplete": ["pods"]})
    assert "were not rewritten: pods (1)" in said.err
    assert with_pod.denials == 1
    assert [each for each in with_pod.story if "/" in each] == [
        "10/configmaps",
        "10/pods/incomplete",
    ]


@pytest.mark.parametrize(("value", "code"), [(FRAME, 0), (BARE, 1)], ids=["written", "skipped"])
def test_a_denied_object_is_looked_at_again_if_the_operator_has_migrated_its_resource(
    with_pod, value, code
):
    """Kubernetes' migrator has other rights than the user. It can also skip an object, and still succeed."""
    with_pod.denied = {POD}
    with_pod.on_report = lambda: (
        with_pod.story[-1] == "Migrating" and with_pod.etcd.write(POD, value)
    )
    end = COMPLETE | {"migrated": ["configmaps", "pods"]}
    said = migrate(with_pod, NO_ROOM, NO_ROOM, ONLY_PODS | MIGRATING, end, end)
    assert (said.code, POD.decode() in said.out) == (code, bool(code))


@pytest.mark.parametrize("later", [NO_ROOM | MIGRATING, ONLY_PODS])
def test_other_resources_are_not_written_into_the_room_of_the_operator(with_pod, later):
    migrate(with_pod, NO_ROOM, later, {"phase": "Failed"})
    assert with_pod.story == ["Blocked", later["phase"], "Failed"]


def test_what_grows_waits_for_the_room_that_the_others_make(operator):
    operator.etcd.write(POD, FRAME)
    migrate(operator, NO_ROOM, NO_ROOM, {"phase": "Failed"})
    assert (operator.etcd.value(KEY), operator.etcd.value(POD)) == (FRAME, FRAME)
