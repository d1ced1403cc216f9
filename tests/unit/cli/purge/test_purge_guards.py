"""What `etcdmaint storage purge` leaves alone. The servers are fakes."""

import json

import pytest

from etcdmaint.kube.client import Rejected
from tests.unit.cli.fake_plane import FakePlane, in_all_namespaces, key_of
from tests.unit.compression.objects import DAMAGED_CHECKSUM
from tests.unit.storage.fake_etcd import QUOTA

PERCENT = QUOTA // 100


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.create("configmaps/shop/a")
    return plane


def purge(plane, words="cm"):
    return plane.run("storage", "purge", *in_all_namespaces(words.split()))


def create_jobs(plane, number, size=PERCENT, **pod):
    """Each owns a Pod."""
    for name in map(str, range(number)):
        plane.create(f"jobs/shop/{name}")
        owners = [{"kind": "Job", "name": name, "uid": name}]
        plane.create(f"pods/shop/pod-{name}", size=size, ownerReferences=owners, **pod)


def seconds_beside_compactions(plane):
    return plane.loop.now - 75 * len(plane.etcd.compactions)


@pytest.mark.parametrize(("words", "deleted"), [("cm -n shop", "a"), ("cm", "abc"), ("pv", "e")])
def test_it_keeps_to_its_resource_and_namespace(plane, words, deleted):
    for path in (
        "configmaps/shop-prod/b",
        "configmaps/bank/c",
        "pods/shop/d",
        "persistentvolumes//e",
    ):
        plane.create(path)
    said = purge(plane, f"{words} --yes -o json")
    assert sorted(plane.deleted) == list(deleted)
    assert (said.code, json.loads(said.out)["matched"], plane.questions) == (0, len(deleted), 0)


@pytest.mark.parametrize("condition", ["-l app=scan,done", "--writer=scan", "--older-than=1h"])
def test_each_condition_spares_the_other_objects(plane, condition):
    for name, time, labels in (("scan", "22:00", {"done": ""}), ("shop", "23:30", {})):
        plane.create(
            f"configmaps/shop/{name}",
            labels={"app": "scan"} | labels,
            managedFields=[{"manager": name}],
            creationTimestamp=f"2025-12-31T{time}:00Z",
        )
    assert purge(plane, f"cm {condition}").code == 0
    assert plane.deleted == ["scan"]


@pytest.mark.parametrize("where", ["", "-n shop"])
def test_a_prefix_needs_no_key_for_encrypted_objects(plane, where):
    for name in ("scan-1", "scanner"):
        plane.create(f"configmaps/shop/{name}", encrypted=True)
    assert (purge(plane, f"cm --name-prefix=scan- {where}").code, plane.deleted) == (0, ["scan-1"])


def test_objects_that_may_still_run_are_counted_before_the_question(plane):
    plane.create("pods/shop/a", ownerReferences=[{"kind": "DaemonSet", "name": "web"}])
    plane.agrees = False
    assert "1 of these 1 may still run" in purge(plane, "pods --owner=daemonset/web").err


def test_what_cannot_be_read_matches_no_condition(plane):
    plane.create("configmaps/shop/b", encrypted=True, labels={"keep": ""})
    said = purge(plane, "cm -l !keep")
    assert (said.code, plane.deleted) == (13, ["a"])
    assert "1 object is encrypted" in said.err
    plane.etcd.write(key_of("configmaps/shop/b"), DAMAGED_CHECKSUM)
    assert (purge(plane, "cm -l !keep").code, plane.deleted) == (10, ["a"])


def test_keys_that_name_no_object_are_passed_over(plane):
    for key in (b"configmaps/", b"configmaps/shop/a/b", b"configmaps/shop/..", b"other"):
        plane.etcd.write(b"/registry/" + key, b"x")
    plane.etcd.fill(0.7)
    assert (purge(plane).code, plane.deleted) == (0, ["a"])


def test_deletions_keep_to_the_rate(plane):
    for name in "bcdefgh":
        plane.create(f"configmaps/shop/{name}")
    purge(plane, "cm --rate=2")
    assert plane.loop.now >= 3.5


@pytest.mark.parametrize(
    ("words", "why"),
    [
        ("namespaces", "cannot be purged"),
        ("nodes", "cannot be purged"),
        ("crd", "cannot be purged"),
        ("secrets", "is not served"),
        ("cm --writer=", "--writer"),
        ("cm --namespace=", "--namespace"),
        ("cm --name-prefix=", "--name-prefix"),
        ("cm --name-prefix=web-*", "leave out *"),
        ("cm --name-prefix=shop/web-", "the namespace"),
        ("cm --owner=", "KIND/NAME"),
        ("cm --owner=web", "KIND/NAME"),
        ("cm --owner=deployment.apps/web", "KIND/NAME"),
        ("cm --finished", "configmaps do not finish"),
        ("cm --selector=", "--selector"),
        ("cm -o json", "--yes"),
        ("pv -n shop", "are in no namespace"),
    ],
)
def test_a_command_that_may_delete_more_than_is_meant_is_refused(plane, words, why):
    said = purge(plane, words)
    assert (said.code, plane.deleted) == (2, [])
    assert why in said.err


@pytest.mark.parametrize(
    ("flags", "code"), [("", 1), ("--dry-run --yes", 0), ("--dry-run -o json", 0)]
)
def test_nothing_is_deleted_without_consent(plane, flags, code):
    plane.agrees = False
    assert (purge(plane, f"cm {flags}").code, plane.deleted) == (code, [])


def test_nothing_is_deleted_in_another_cluster(plane):
    plane.become_another_cluster()
    plane.before_delete = pytest.fail
    assert "another API server's etcd" in purge(plane).err


def test_an_etcd_for_one_resource_is_recognized_by_an_object(plane):
    plane.etcd.write(key_of("namespaces//kube-system"), None)
    assert (purge(plane).code, plane.deleted) == (0, ["a"])


def test_what_is_written_after_the_count_stays(plane):
    plane.create("configmaps/shop/changed")
    plane.create("configmaps/shop/last")
    plane.while_asking = lambda: [plane.create(f"configmaps/shop/{n}") for n in ("new", "changed")]
    assert "1 was changed meanwhile" in purge(plane).out
    assert plane.deleted == ["a", "last"]


@pytest.mark.parametrize("kind", [{}, {"encrypted": True}, {"finalizers": ["f"]}])
def test_what_changes_just_before_its_deletion_stays(plane, kind):
    plane.create("configmaps/shop/a", **kind)
    plane.before_delete = plane.create
    assert "1 was changed meanwhile" in purge(plane).out
    assert not plane.deleted


@pytest.mark.parametrize("encrypted", [False, True])
@pytest.mark.parametrize(
    ("state", "why"),
    [
        ({"nospace": True}, "NOSPACE is armed"),
        ({"file": 96 * PERCENT}, "--history=75s"),
        ({"quota": 0}, "it is not known whether etcd has room"),
    ],
)
def test_without_room_only_what_is_not_written_again_is_deleted(plane, state, why, encrypted):
    plane.create("configmaps/shop/a", encrypted=encrypted)
    plane.create("configmaps/shop/b", encrypted=encrypted, finalizers=["f"])
    vars(plane.etcd).update(state)
    said = purge(plane)
    assert (said.code, plane.deleted, plane.etcd.compactions) == (1, ["a"], [])
    assert why in said.out


def test_nothing_is_asked_if_nospace_blocks_every_deletion(plane):
    plane.create("pods/shop/b")
    plane.etcd.nospace = True
    assert (purge(plane, "pods").code, plane.deleted, plane.questions) == (1, [], 0)


@pytest.mark.parametrize(("down", "deleted"), [({3}, ["a", "b"]), ({1, 2, 3}, ["a"])])
def test_room_is_known_only_while_a_member_answers(plane, down, deleted):
    plane.create("configmaps/shop/b", finalizers=["f"])
    plane.before_delete = lambda _: plane.etcd.down.update(down)
    assert purge(plane).err.count("Its room is not checked") == (len(down) == 1)
    assert plane.deleted == deleted


@pytest.mark.parametrize(("nospace", "deleted"), [(False, 0), (True, 21)])
def test_even_the_records_of_deletions_need_room_unless_etcd_is_full(plane, nospace, deleted):
    for number in range(20):
        plane.create(f"configmaps/shop/{number}")
    plane.etcd.fill(0.98995)
    plane.etcd.nospace = nospace
    purge(plane)
    assert len(plane.deleted) == deleted


def test_the_oldest_objects_go_first_where_a_compaction_may_lack_room(plane):
    plane.create("configmaps/bank/newer")
    plane.etcd.fill(0.7)
    purge(plane)
    assert plane.deleted == ["a", "newer"]


def test_with_history_pods_are_deleted_between_compactions(plane):
    create_jobs(plane, 30, PERCENT // 2)
    plane.etcd.fill(0.85)
    assert (purge(plane, "pods --history=75s").code, len(plane.deleted)) == (0, 30)
    assert seconds_beside_compactions(plane) < 45, "it waited for Pods that were removed"
    assert {seconds for _, seconds in plane.etcd.compactions} == {75}
    assert plane.etcd.file <= 95 * PERCENT


@pytest.mark.parametrize("state", [{"file": 90 * PERCENT}, {"nospace": True}])
def test_owners_stay_if_their_dependents_have_no_room(plane, state):
    create_jobs(plane, 5)
    plane.create("jobs/shop/alone")
    vars(plane.etcd).update(state)
    assert "Owners are held back" in purge(plane, "jobs").out
    assert plane.deleted == ["alone"]


def test_a_slow_garbage_collector_is_waited_for_and_keeps_its_room(plane):
    create_jobs(plane, 20)
    plane.etcd.fill(0.8)
    said = purge(plane, "jobs --history=75s")
    assert "waiting for the garbage collector" in said.err
    assert "The garbage collector has still to delete" in said.out
    assert 0 < len(plane.deleted) <= 15


def test_owners_are_deleted_as_the_garbage_collector_follows(plane):
    create_jobs(plane, 20)
    plane.etcd.fill(0.8)
    plane.before_delete = lambda job: plane.etcd.write(
        key_of(job.replace("jobs/shop/", "pods/shop/pod-")), None
    )
    said = purge(plane, "jobs --history=75s")
    assert (said.code, len(plane.deleted)) == (0, 20)
    assert "waiting for the garbage collector" not in said.err
    assert seconds_beside_compactions(plane) < 30


@pytest.mark.parametrize(
    ("resource", "used", "deleted"),
    [("jobs", 0.89, 0), ("rc", 0.89, 0), ("cm", 0.89, 1), ("jobs", 0.6, 3)],
)
def test_workloads_stay_if_unreadable_pods_may_not_fit(plane, resource, used, deleted):
    create_jobs(plane, 3, encrypted=True)
    plane.create("replicationcontrollers/shop/r")
    plane.etcd.fill(used)
    assert "not be read" in purge(plane, resource).everything
    assert len(plane.deleted) == deleted


def test_under_nospace_unreadable_pods_hold_back_only_workloads_of_their_namespace(plane):
    create_jobs(plane, 1, encrypted=True)
    plane.create("jobs/bank/b")
    plane.etcd.nospace = True
    assert "nothing was deleted" in purge(plane, "jobs -n shop").err
    assert (purge(plane, "jobs -n bank").code, plane.deleted) == (0, ["b"])


@pytest.mark.parametrize("flags", ["", "--history=75s"])
def test_earlier_history_is_compacted_first_if_its_copies_may_not_fit(plane, flags):
    create_jobs(plane, 30)
    plane.create("pods/bank/b", size=PERCENT)
    plane.etcd.fill(0.8)
    assert (purge(plane, f"pods -n bank {flags}").code, plane.deleted) == (0, ["b"])
    assert bool(plane.etcd.compactions) == bool(flags)


def test_a_pod_stays_if_its_compaction_would_copy_too_much_beside_it(plane):
    for name in "bcdefg":
        plane.create(f"configmaps/shop/{name}", size=5 * PERCENT)
        plane.create(f"pods/shop/{name}")
    plane.etcd.fill(0.94)
    assert "A compaction was not enough" in purge(plane, "pods --history=75s").out
    assert not plane.deleted


def test_one_object_in_its_version_proves_the_etcd_although_an_earlier_one_is_gone(plane):
    plane.etcd.write(key_of("namespaces//kube-system"), None)
    plane.create("configmaps/shop/b")
    del plane.objects["configmaps/shop/a"]
    assert (purge(plane).code, plane.deleted) == (0, ["b"])


@pytest.mark.parametrize("words", ["events", "events -l !keep", "events --in-etcd"])
@pytest.mark.parametrize("nospace", [False, True])
def test_each_value_is_read_once(plane, words, nospace):
    plane.create("events/shop/e")
    read_range, read, plane.etcd.nospace = plane.etcd.range, [], nospace

    async def counting(*span, **flags):
        answer = await read_range(*span, **flags)
        # Only a page of a scan is bounded.
        if flags.get("bounded"):
            read.extend(each.key for each in answer.kvs if each.value)
        return answer

    plane.etcd.range = counting
    assert purge(plane, words).code == 0
    assert read == [key_of("events/shop/e")]


def test_under_nospace_a_known_volume_must_hold_the_deletions(plane):
    plane.etcd.nospace, plane.etcd.file = True, QUOTA
    assert "a full disk stops it" in purge(plane, f"cm --volume-size={QUOTA + 10}").err
    assert not plane.deleted


def test_pods_that_are_written_again_do_not_fill_a_volume_that_ends_before_the_quota(plane):
    create_jobs(plane, 30, PERCENT // 2)
    plane.etcd.fill(0.5)
    said = purge(plane, f"pods --volume-size={55 * PERCENT}")
    assert (said.code, plane.etcd.file < 55 * PERCENT) == (1, True)
    assert "enlarge the volume" in " ".join(said.out.split())


def test_a_webhook_that_does_not_answer_leads_to_the_other_way(plane):
    def refuse(_):
        raise Rejected('a: failed calling webhook "guard": connection refused')

    plane.before_delete = refuse
    said = purge(plane)
    assert (said.code, plane.deleted) == (1, [])
    assert "--in-etcd skips it" in said.err
