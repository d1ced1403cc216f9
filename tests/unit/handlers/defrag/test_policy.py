"""What the controller of policies asks of the API server, and what it makes of the answers."""

import copy
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
from etcdmaint.errors import ClusterNotReady, KubeError
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.handlers.defrag.controller import DefragController
from etcdmaint.handlers.defrag.policy_controller import PolicyController
from etcdmaint.handlers.runtime.authority import Deferral
from etcdmaint.kube.client import Forbidden, Rejected, Unavailable
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from tests.unit.clock import START, settle
from tests.unit.handlers.authority import authority_of
from tests.unit.handlers.etcds import working
from tests.unit.handlers.policies import CLUSTER, Defrags, Json, World, full
from tests.unit.handlers.scraping import shown


class Connections(Defrags):
    """Knows the EtcdConnections."""

    resource = ETCD_CONNECTIONS


async def test_a_run_costs_two_reads_a_create_and_two_writes_and_nothing_in_between() -> None:
    world = World()
    world.put()
    async with world.running():
        await world.clock.advance(3500)
        reads, writes, checks = world.api.reads, len(world.api.writes), world.checks
        assert (reads, writes) == (0, 1)
        await world.clock.advance(200)
        (run,) = world.api.created
        await world.finish(run)
        await world.clock.advance(1000)
        assert (world.api.reads - reads, len(world.api.writes) - writes) == (2, 2)
        assert world.checks == checks + 1
    assert run["metadata"]["labels"] == {
        "etcd-operator.cozystack.io/defrag-policy": "hourly",
        "etcd-operator.cozystack.io/cluster": "etcd",
    }
    (owner,) = run["metadata"]["ownerReferences"]
    assert (owner["uid"], owner["controller"]) == ("uid-hourly", True)
    assert "blockOwnerDeletion" not in owner
    assert run["spec"] == {"clusterRef": {"name": "etcd", "kind": "EtcdConnection"}}
    assert world.events == ["StampedRun"]


async def test_a_dry_run_that_a_watch_of_the_older_crd_leaves_out_makes_no_real_run() -> None:
    """An API server serves an open watch by the CRD of its beginning, also when that is replaced."""
    world = World()
    world.put(dryRun=True)
    async with world.running():
        pruned = copy.deepcopy(world.api.objects["etcddefragpolicies", "ns", "hourly"])
        del pruned["spec"]["dryRun"]
        world.policies.on_update(pruned)
        await world.clock.advance(3700)
    (run,) = world.api.created
    assert run["spec"]["dryRun"] is True


@pytest.mark.parametrize(("annotation", "runs"), [("dry-run", [True]), ("paused", [])])
async def test_an_annotation_that_the_watch_has_not_told_yet_counts_for_the_next_run(
    annotation: str, runs: list[bool]
) -> None:
    world = World()
    world.put()
    async with world.running():
        current = world.api.objects["etcddefragpolicies", "ns", "hourly"]
        current["metadata"]["annotations"] = {f"etcdmaint.io/{annotation}": "true"}
        await world.clock.advance(3700)
    assert [run["spec"].get("dryRun") for run in world.api.created] == runs


async def test_the_time_is_the_api_servers_and_a_clock_that_is_set_right_is_noticed() -> None:
    """By every replica alike, within a minute."""
    world = World()
    world.put()
    async with world.running():
        await world.clock.advance(600)
        ahead = timedelta(minutes=55)
        world.api.server_now = lambda: world.clock.now() + ahead
        await world.clock.advance(61)
    (run,) = world.api.created
    assert run["metadata"]["name"].endswith(str(int(START.timestamp()) // 60 + 60))


async def test_a_create_that_was_not_answered_is_repeated_under_the_same_name() -> None:
    world = World()
    world.put(schedule={"cron": "* * * * *"})
    world.api.lost = 1
    async with world.running():
        await world.clock.advance(70)
        assert len(world.api.created) == 1
        assert world.events == ["StampedRun"]
        assert [run.name for run in world.status().active] == [
            world.api.created[0]["metadata"]["name"]
        ]


async def test_a_create_that_fails_until_its_deadline_is_over_is_given_up_and_told() -> None:
    """A night's run does not start at noon."""
    world = World()
    world.put(schedule={"cron": "0 1 * * *"}, startingDeadlineSeconds=600)
    world.api.refusal = Unavailable("a webhook is away")
    async with world.running():
        await world.clock.advance(3600 + 900)
        world.api.refusal = None
        await world.clock.advance(3600)
    assert world.api.created == []
    assert world.events == ["MissedSchedule"]


async def test_nothing_is_made_before_the_policy_could_say_so() -> None:
    """Who may not write the status would repeat itself for ever."""
    world = World()
    world.put(schedule={"cron": "* * * * *"})

    async def refuse(*_: Any, **__: Any) -> Json:
        raise Forbidden("no right to policies/status", status=403)

    allowed, world.api.patch_status = world.api.patch_status, refuse
    async with world.running():
        await world.clock.advance(300)
        assert world.api.created == []
        world.api.patch_status = allowed
        await world.clock.advance(120)
        assert len(world.api.created) >= 1


async def test_a_run_that_only_has_the_label_of_a_policy_is_none_of_its_runs() -> None:
    """Whoever copies a run copies its labels too."""
    world = World()
    world.put()
    labels = {"etcd-operator.cozystack.io/defrag-policy": "hourly"}
    copied = {"metadata": {"name": "copied", "labels": labels}, "spec": {}, "status": {}}
    world.api.put(ETCD_DEFRAGS, copied)
    async with world.running():
        await world.clock.advance(3700)
    assert len(world.api.created) == 1
    assert world.events == ["StampedRun"]


async def test_a_run_of_that_name_that_is_not_ours_ends_the_tick() -> None:
    world = World()
    world.put()
    minutes = int(world.clock.now().timestamp()) // 60 + 60
    spec = {"clusterRef": {"name": "etcd", "kind": "EtcdConnection"}}
    world.api.put(ETCD_DEFRAGS, {"metadata": {"name": f"hourly-{minutes}"}, "spec": spec})
    async with world.running():
        await world.clock.advance(3700)
    assert world.api.created == []
    assert world.events == ["StampFailed"]


async def test_a_refusal_is_told_and_not_repeated() -> None:
    """By an older CRD, for one."""
    world = World()
    world.put(dryRun=True)
    world.api.refusal = Rejected("unknown field spec.dryRun")
    async with world.running():
        await world.clock.advance(3700)
    assert world.events == ["StampFailed"]
    (active,) = (c for c in world.status().conditions if c["type"] == "Active")
    assert "spec.dryRun" in active["message"]


async def test_nothing_is_made_while_this_operator_must_not_act() -> None:
    """And nothing is made up for when it may."""
    world = World()
    world.refused = ClusterNotReady("OlderCRD", "it lacks fields")
    world.put()
    async with world.running():
        await world.clock.advance(7300)
        assert {c["reason"] for c in world.status().conditions} >= {"OlderCRD"}
        world.refused = None
        await world.clock.advance(3000)
        assert world.api.created == []
        await world.clock.advance(600)
        assert len(world.api.created) == 1


@pytest.mark.parametrize("gone", ["cluster", "paused"])
async def test_the_cluster_is_looked_up_before_each_run(gone: str) -> None:
    world = World()
    world.put()
    if gone == "cluster":
        del world.api.objects["etcdconnections", "ns", "etcd"]
    else:
        metadata = {"name": "etcd", "annotations": {"etcdmaint.io/paused": "true"}}
        world.api.put(ETCD_CONNECTIONS, {"metadata": metadata, "spec": {}})
    async with world.running():
        await world.clock.advance(3700)
    assert world.api.created == []
    assert world.events == ["ClusterNotFound" if gone == "cluster" else "ClusterPaused"]


async def test_a_cluster_that_is_missing_is_told_at_once_and_until_it_is_there() -> None:
    """Its object may come later, by GitOps; and a policy with `when` alone has no tick."""
    world = World()
    clusters = Connections(world.deps)
    world.policies.follow_clusters(clusters)
    del world.api.objects["etcdconnections", "ns", "etcd"]
    world.put(schedule=None, when={})

    def healthy() -> str:
        return next(c["reason"] for c in world.status().conditions if c["type"] == "Healthy")

    async with world.running(clusters):
        await world.clock.advance(60)
        assert healthy() == "ClusterNotFound"
        found = world.api.put(ETCD_CONNECTIONS, {"metadata": {"name": "etcd"}, "spec": {}})
        clusters.on_update(copy.deepcopy(found))
        await settle()
        assert healthy() == "NoRunYet"
    assert world.events == []


async def test_a_policy_gets_no_status_until_the_first_list_of_clusters_ends(monkeypatch) -> None:
    """A list that fails ends the wait too."""
    world = World()
    clusters, iterate = Connections(world.deps), world.api.iterate

    async def slowly(resource, namespace):
        if resource is ETCD_CONNECTIONS:
            await world.clock.sleep(10)
            raise Unavailable("no answer")
        async for obj in iterate(resource, namespace):
            yield obj

    monkeypatch.setattr(world.api, "iterate", slowly)
    world.policies.follow_clusters(clusters)
    world.put()
    async with world.running(clusters):
        await world.clock.advance(9)
        assert not world.status().conditions
        await world.clock.advance(3)
        assert world.status().conditions


async def test_no_more_runs_are_made_than_can_begin_and_the_oldest_tick_goes_first() -> None:
    world = World(limit=2)
    for number in range(5):
        world.put(f"p{number}", schedule={"cron": f"{5 - number} * * * *"})
    async with world.running():
        await world.clock.advance(330)
        assert len(world.api.created) == 2
        while len(world.api.created) < 5:
            done = len(world.api.created)
            await world.finish(world.api.created[done - 2])
            await world.clock.advance(6)
            assert len(world.api.created) == done + 1
    assert [run["metadata"]["name"][:2] for run in world.api.created] == [
        "p4",
        "p3",
        "p2",
        "p1",
        "p0",
    ]


async def test_a_policy_that_waits_for_a_place_gets_it_as_soon_as_a_run_ends() -> None:
    world = World(limit=1)
    world.put("first")
    world.put("second")
    async with world.running():
        await world.clock.advance(3601)
        (run,) = world.api.created
        await world.finish(run)
        assert len(world.api.created) == 2


async def test_two_policies_may_name_one_cluster() -> None:
    """All members each week, and each night those that are worth it; the runs take turns."""
    world = World()
    world.put("weekly", rule={"all": True})
    world.put("nightly")
    async with world.running():
        await world.clock.advance(3700)
    assert sorted(run["metadata"]["name"][:6] for run in world.api.created) == ["nightl", "weekly"]


async def test_a_result_counts_although_the_run_is_deleted_at_once() -> None:
    world = World()
    world.put(ttlSecondsAfterFinished=0)
    async with world.running():
        await world.clock.advance(3700)
        (run,) = world.api.created
        name, uid = run["metadata"]["name"], run["metadata"]["uid"]
        done = {**run, "status": {"phase": "Complete", "completedAt": "2026-01-01T01:02:00Z"}}
        done["metadata"] = {**run["metadata"], "resourceVersion": "900"}
        del world.api.objects["etcddefrags", "ns", name]
        world.defrags.on_update(done)
        world.defrags.on_delete(uid)
        await settle()
    assert world.status().last_successful_time is not None
    assert world.status().active == ()


async def test_finished_runs_beyond_the_limit_are_deleted() -> None:
    world = World()
    world.put(historyLimit=1)
    async with world.running():
        for _ in range(3):
            await world.clock.advance(3601)
            await world.finish(world.api.created[-1])
    assert [name for verb, name, _ in world.api.writes if verb == "delete"] == [
        run["metadata"]["name"] for run in world.api.created[:2]
    ]


async def test_an_armed_alarm_makes_one_run_whoever_names_the_cluster() -> None:
    """Two names for one etcd are one cluster."""
    world = World()
    world.put("one", schedule=None, when={})
    world.put("two", schedule=None, when={}, clusterRef={"name": "alias", "kind": "EtcdConnection"})
    alias = ObjectRef(ETCD_CONNECTIONS, "ns", "alias", "uid-alias")
    world.api.put(ETCD_CONNECTIONS, {"metadata": {"name": "alias"}, "spec": {}})
    async with world.running():
        assert world.policies.needs_measurements(CLUSTER)
        for _ in range(3):
            for cluster in (CLUSTER, alias):
                world.policies.on_measured(cluster, full(), compacted=False)
                await world.clock.advance(15)
        (run,) = world.api.created
    assert run["spec"]["rule"] == {"quotaUsageAbove": "90%"}
    assert "-when-" in run["metadata"]["name"]
    (active,) = (c for c in world.status("one").conditions if c["type"] == "Active")
    assert "This etcd shows no recent compaction" in active["message"]


async def test_another_namespace_with_the_same_cluster_id_and_many_runs_holds_up_no_policy() -> (
    None
):
    world = World()
    world.put(schedule=None, when={})
    async with world.running():
        world.policies.on_measured(replace(CLUSTER, namespace="tenant"), full(), compacted=True)
        for number in range(20):
            spec = {"clusterRef": {"name": "etcd", "kind": "EtcdConnection"}}
            run = {"metadata": {"name": f"run-{number}", "namespace": "tenant"}, "spec": spec}
            world.defrags.on_update(world.api.put(ETCD_DEFRAGS, run))
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await world.clock.advance(60)
    assert len(world.api.created) == 1


async def test_a_policy_of_another_controller_gets_one_event_and_no_status() -> None:
    """The metric of the alert does not need the status."""
    world = World()
    world.deferral = Deferral("another controller has it")
    world.put()
    async with world.running():
        await world.clock.advance(7300)
        with shown(world.policies.show_metrics) as value:
            assert value("policies", reason="OtherController") == 1
    assert (world.api.created, world.api.writes, world.events) == ([], [], ["DefragDeferred"])


@pytest.mark.parametrize("own", [True, False], ids=["its own", "another"])
async def test_a_run_that_another_controller_has_abandoned_holds_up_no_policy(own: bool) -> None:
    """And it is no orphan of this operator."""
    world = World()
    authority = authority_of(world.api, world.clock, accept_older_crd=True)
    deps = replace(world.deps, coexistence=authority)
    world.defrags = DefragController(deps)
    world.policies = PolicyController(deps, world.defrags)
    reference, cluster = {"name": "etcd"}, replace(CLUSTER, resource=ETCD_CLUSTERS)
    world.api.put(ETCD_CLUSTERS, {"metadata": reference.copy(), "spec": {}})
    world.put(schedule=None, when={}, clusterRef=reference)
    entry = {"manager": "manager", "subresource": "status", "time": "2026-01-01T00:00:00Z"}
    owner = {"kind": "EtcdDefragPolicy", "uid": "uid-hourly", "controller": own}
    metadata = {"name": "theirs", "managedFields": [entry], "ownerReferences": [owner]}
    run = {"metadata": metadata, "spec": {"clusterRef": reference}, "status": {"phase": "Running"}}
    world.api.put(ETCD_DEFRAGS, run)
    async with world.running():
        for _ in range(4):
            world.policies.on_measured(cluster, full(), compacted=True)
            await world.clock.advance(60)
        assert world.api.created == []
        with shown(world.defrags.show_metrics) as value:
            assert value("orphaned_runs") == 0
        await world.clock.advance(130)
    assert len(world.api.created) == 1


async def test_two_policies_that_one_measurement_wakes_make_one_run() -> None:
    """The second decides before the API server has answered the first."""
    world = World()
    for name in ("one", "two"):
        world.put(name, schedule=None, when={})
    async with world.running():
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await world.clock.advance(60)
    assert len(world.api.created) == 1


async def test_a_cluster_that_is_measured_no_more_makes_no_run() -> None:
    """Its object was deleted while the alarm was armed."""
    world = World()
    world.put(schedule=None, when={})
    del world.api.objects["etcdconnections", "ns", "etcd"]
    async with world.running():
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await world.clock.advance(600)
        reads = world.api.reads
        assert reads > 0
        await world.clock.advance(3600)
        assert world.api.reads == reads


@pytest.mark.parametrize("error", [Forbidden("denied", status=403), Unavailable("webhook")])
async def test_a_run_that_cannot_be_deleted_keeps_no_other_from_being_made(
    error: KubeError,
) -> None:
    """A webhook may refuse it, or be away; what is refused is asked for once."""
    world = World()
    world.put(historyLimit=0)
    asked = []

    async def refuse(ref: ObjectRef, **_: Any) -> None:
        asked.append(ref.name)
        raise error

    world.api.delete = refuse
    async with world.running():
        for _ in range(3):
            await world.clock.advance(3601)
            await world.finish(world.api.created[-1])
    names = [run["metadata"]["name"] for run in world.api.created]
    assert len(names) == 3
    assert asked == names or ({*asked} == {names[0]} and isinstance(error, Unavailable))


async def test_a_create_that_is_answered_after_its_run_is_gone_makes_no_second_run() -> None:
    """ttlSecondsAfterFinished: 0, and the API server was slow."""
    world = World()
    world.put(ttlSecondsAfterFinished=0)
    create = world.api.create

    async def lose(*arguments: Any, **options: Any) -> Json:
        run = await create(*arguments, **options)
        world.defrags.on_update(copy.deepcopy(run))
        await world.finish(run)
        del world.api.objects["etcddefrags", "ns", run["metadata"]["name"]]
        world.defrags.on_delete(run["metadata"]["uid"])
        raise Unavailable("no answer")

    world.api.create = lose
    async with world.running():
        await world.clock.advance(3700)
    assert len(world.api.created) == 1
    assert world.status().last_successful_time is not None


async def test_a_status_that_was_written_without_an_answer_counts_a_failure_once() -> None:
    world = World()
    world.put()
    world.api.refusal = Rejected("no")
    write, lost = world.api.patch_status, []

    async def lose(*arguments: Any) -> Json:
        found = await write(*arguments)
        if world.status().last_run is not None and len(lost) < 4:
            lost.append(found)
            raise Unavailable("no answer")
        return found

    world.api.patch_status = lose
    async with world.running():
        await world.clock.advance(3900)
    assert lost
    assert (world.status().failures, world.status().unsuccessful_ticks) == (1, 1)


async def test_a_deleted_run_that_another_client_holds_blocks_nobody() -> None:
    """It is not carried on."""
    world = World(limit=1)
    world.put(schedule=None, when={})
    metadata = {
        "name": "held",
        "finalizers": ["example.com/wait"],
        "deletionTimestamp": "2026-01-01T00:00:00Z",
    }
    reference = {"name": "etcd", "kind": "EtcdConnection"}
    world.api.put(ETCD_DEFRAGS, {"metadata": metadata, "spec": {"clusterRef": reference}})
    async with world.running():
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await world.clock.advance(60)
    assert len(world.api.created) == 1


async def test_a_run_that_is_no_longer_the_policys_own_does_not_hold_up_the_next() -> None:
    """A person took the ownerReference away."""
    world = World()
    world.put()
    async with world.running():
        await world.clock.advance(3700)
        (run,) = world.api.created
        adopted = copy.deepcopy(world.api.objects["etcddefrags", "ns", run["metadata"]["name"]])
        del adopted["metadata"]["ownerReferences"]
        world.defrags.on_update(copy.deepcopy(world.api.put(ETCD_DEFRAGS, adopted)))
        await world.clock.advance(3600)
    assert len(world.api.created) == 2


async def test_measurements_of_the_etcd_before_do_not_count_for_the_one_after() -> None:
    """An EtcdConnection may be changed to lead elsewhere."""
    world = World()
    clusters = Connections(world.deps)
    world.policies.follow_clusters(clusters)
    world.put(
        schedule=None,
        when={"noSpace": False, "quotaUsageAbove": "80%"},
        rule={"freeSpaceAbove": "10"},
    )
    found = full()
    found.healthy = Condition(True, "Healthy", "")
    async with world.running(clusters):
        world.policies.on_measured(CLUSTER, found, compacted=True)
        await world.clock.advance(30)
        moved = {"metadata": {"name": "etcd", "generation": 2}, "spec": {}}
        clusters.on_update(copy.deepcopy(world.api.put(ETCD_CONNECTIONS, moved)))
        for expected in (0, 1):
            world.policies.on_measured(CLUSTER, found, compacted=True)
            await world.clock.advance(30)
            assert len(world.api.created) == expected


def test_a_condition_that_is_no_object_disturbs_no_measurement() -> None:
    """A CRD without a schema lets it through."""
    world = World()
    world.policies.on_update(world.put(schedule=None, when="full"))
    world.policies.on_measured(CLUSTER, full(), compacted=True)


async def test_a_run_that_is_over_before_the_policy_could_say_so_is_not_made_again() -> None:
    """Nor does its result get lost."""
    world = World()
    world.put(historyLimit=0)
    async with world.running():
        await world.clock.advance(3500)
        allowed = world.api.patch_status

        async def fail(ref: ObjectRef, *arguments: Any) -> Json:
            if world.api.created:
                raise Unavailable("no answer")
            return await allowed(ref, *arguments)

        world.api.patch_status = fail
        await world.clock.advance(200)
        (run,) = world.api.created
        await world.finish(run)
        await world.clock.advance(100)
        world.api.patch_status = allowed
        await world.clock.advance(100)
    assert len(world.api.created) == 1
    assert world.status().last_successful_time is not None
    assert ("etcddefrags", "ns", run["metadata"]["name"]) not in world.api.objects


async def test_after_an_outage_the_newest_tick_has_its_run() -> None:
    """The create of an older one was not answered."""
    world = World()
    world.put()
    world.api.refusal = Unavailable("away")
    async with world.running():
        await world.clock.advance(4 * 3600 + 60)
        world.api.refusal = None
        await world.clock.advance(120)
    (run,) = world.api.created
    assert run["metadata"]["name"].endswith(str(int(START.timestamp()) // 60 + 240))


async def test_a_policy_that_is_being_deleted_leaves_its_place_to_the_next() -> None:
    """Another client's finalizer may keep it for long."""
    world = World(limit=1)
    for number in range(3):
        world.put(f"p{number}", schedule={"cron": f"{number + 1} * * * *"})
    async with world.running():
        await world.clock.advance(240)
        waiting = copy.deepcopy(world.api.objects["etcddefragpolicies", "ns", "p1"])
        waiting["metadata"]["deletionTimestamp"] = "2026-01-01T00:04:00Z"
        world.policies.on_update(world.api.put(DEFRAG_POLICIES, waiting))
        await settle()
        await world.finish(world.api.created[0])
        await world.clock.advance(70)
    assert [run["metadata"]["name"][:2] for run in world.api.created] == ["p0", "p2"]


async def test_a_spec_that_cannot_be_read_is_told() -> None:
    """An older CRD lets more through."""
    world = World()
    world.put(rule={"all": True, "freeSpaceAbove": "1Gi"})
    async with world.running():
        await world.clock.advance(3700)
    assert {c["reason"] for c in world.status().conditions} == {"InvalidSpec"}
    assert world.api.created == []


async def test_an_etcdcluster_that_a_policy_acts_on_is_measured_and_nothing_is_written_to_it() -> (
    None
):
    """Through a connection that is kept."""
    async with working() as world:
        world.policies.all_watched = True
        obj = {"metadata": {"name": "etcd", "uid": "c"}, "spec": {}}
        world.clusters.on_update(copy.deepcopy(world.api.put(ETCD_CLUSTERS, obj)))
        await world.clock.advance(900)
        assert 25 <= len(world.policies.measured) <= 31
        assert world.policies.measured[-1].cluster_id == world.cluster_id
        assert (len(world.dialled), world.dialled[0].closed) == (1, False)
        assert world.api.writes == []


async def test_a_policy_without_conditions_also_says_that_etcd_is_full():
    world = World()
    world.put()
    down = Condition(False, "MemberUnreachable", "")
    measurements = {
        "NoSpaceAlarm": replace(full(), healthy=down, alarms={AlarmKind.NOSPACE}),
        "NoRunYet": replace(full(), healthy=Condition(True, "Healthy", "")),
    }
    async with world.running():
        for reason, found in measurements.items():
            world.policies.on_measured(CLUSTER, found, compacted=True)
            await settle()
            assert {c["type"]: c["reason"] for c in world.status().conditions}["Healthy"] == reason
    assert not world.api.created
