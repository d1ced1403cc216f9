"""What is published, what is said and when an audit runs: the controller without servers."""

import asyncio
from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from typing import Any

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS, AuditStatus
from etcdmaint.compression.policy import file_hash
from etcdmaint.compression.policy_file import PolicyEntry, render, render_draft
from etcdmaint.errors import ClusterNotFound, ClusterNotReady, LeadershipLost, MemberUnreachable
from etcdmaint.kube.client import Forbidden, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS
from etcdmaint.rollout.servers.fleet import LoadedPolicy, ObservedApiServer
from tests.unit.api.compression_cases import KEP_SAMPLE, entry
from tests.unit.handlers.compression.world import (
    AUDITED,
    CONFLICT,
    DEFLATE,
    LATER,
    NOTHING,
    PUBLISHED,
    V1_38,
    World,
)
from tests.unit.kube.fakes import EPOCH, FakeLeadership
from tests.unit.rollout.policies import V1_37


@pytest.fixture
async def world(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[World]:
    async with World(monkeypatch).running() as made:
        yield made


async def test_a_policy_without_compression_is_published_and_then_costs_nothing(
    world: World,
) -> None:
    """An unchanged object costs no write."""
    world.put()
    await world.until(lambda: world.said("Published") == ("True", "Published"))
    expected = [("create", "policy-storage-compression"), ("patch", "policy")]
    assert [(verb, name) for verb, name, _ in world.api.writes] == expected
    await world.a_few_rounds()
    assert len(world.api.writes) == 2
    assert world.events == [("policy", "Published")]
    assert world.said("Ready") == ("True", "Ready")


async def test_of_two_for_one_etcd_the_older_publishes_whichever_is_heard_of_first(
    world: World,
) -> None:
    """Both are valid; when the older goes, the younger may."""
    for name, hour in (("younger", 11), ("older", 10), ("youngest", 12)):
        world.put(name, AUDITED, creationTimestamp=f"2026-11-30T{hour}:00:00Z")
    await world.until(lambda: world.said("Published", "younger") == ("False", "Conflict"))
    await world.until(lambda: world.said("Published", "youngest") == ("False", "Conflict"))
    await world.until(lambda: world.said("Published", "older") == ("True", "Published"))
    assert list(world.maps) == ["older-storage-compression"]
    assert world.said("Valid", "younger")[0] == "True"
    # A watch may miss it: the API says that it is gone.
    del world.api.objects[COMPRESSIONS.plural, "ns", "older"]
    await world.until(lambda: world.said("Published", "younger") == ("True", "Published"))
    assert world.said("Published", "youngest") == ("False", "Conflict")


async def test_while_it_is_not_known_which_etcd_the_older_is_for_the_younger_waits(
    world: World,
) -> None:
    """Its clusterRef may have changed."""
    world.ids["other"] = 7
    world.put("older", AUDITED)
    younger = NOTHING | {"clusterRef": {"name": "other", "kind": "EtcdConnection"}}
    world.put("younger", younger, creationTimestamp="2026-11-30T11:00:00Z")
    await world.until(lambda: world.said("Published", "younger") == ("False", "Conflict"))
    world.silent = {"etcd"}
    world.put("older", AUDITED | {"audit": {"interval": "0s"}}, generation=2)
    await world.a_few_rounds()
    assert list(world.maps) == ["older-storage-compression"]


async def test_the_object_that_the_chart_names_wins_over_older_ones(world: World) -> None:
    world.put("named-not", AUDITED, namespace="kube-system")
    world.put("elsewhere", AUDITED)
    world.put("kube-etcd", AUDITED, namespace="kube-system", creationTimestamp=LATER)
    await world.until(lambda: world.said("Published", "kube-etcd", "kube-system") == PUBLISHED)
    await world.until(lambda: world.said("Published", "named-not", "kube-system") == CONFLICT)
    await world.until(lambda: world.said("Published", "elsewhere") == CONFLICT)


@pytest.mark.parametrize("namespace", ["kube-system", "team-b"])
@pytest.mark.parametrize("silent", [set(), {"other"}])
async def test_an_older_object_of_a_tenant_neither_displaces_nor_delays_another_namespace(
    world: World, namespace: str, silent: set[str]
) -> None:
    """Its etcd has the same ID and shows the same proof, or never answers."""
    world.ids["other"], world.silent = 7, silent
    world.put("tenant", NOTHING | {"clusterRef": {"name": "other", "kind": "EtcdConnection"}})
    world.put("later", AUDITED, namespace=namespace, creationTimestamp=LATER)
    await world.until(lambda: world.said("Published", "later", namespace) == PUBLISHED)


async def test_two_etcds_of_one_namespace_with_the_same_id_do_not_conflict(world: World) -> None:
    world.ids["other"], world.unproven = 7, "it is another API server's etcd"
    world.put("one", AUDITED)
    world.put("two", NOTHING | {"clusterRef": {"name": "other", "kind": "EtcdConnection"}})
    world.put("same", AUDITED, creationTimestamp=LATER)
    await world.until(lambda: world.said("Published", "same") == CONFLICT)
    await world.until(
        lambda: {world.said("Published", name) for name in ("one", "two")} == {PUBLISHED}
    )


async def test_two_for_two_etcds_do_not_meet(world: World) -> None:
    world.ids["other"] = 8
    world.put("one", AUDITED)
    world.put("two", NOTHING | {"clusterRef": {"name": "other", "kind": "EtcdConnection"}})
    world.put("three")
    for name in ("one", "two", "three"):
        await world.until(lambda name=name: world.said("Published", name) == ("True", "Published"))


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (ClusterNotReady("Bootstrapping", "it is being made"), "Bootstrapping"),
        (ClusterNotFound("there is no EtcdConnection ns/etcd"), "ClusterNotFound"),
        (Forbidden("get etcdconnections: no"), "Forbidden"),
        (NotFound("list etcdmembers: no such kind"), "NotFound"),
    ],
)
async def test_an_etcd_that_was_never_reached_is_told_and_nothing_is_written(
    world: World, error: Exception, reason: str
) -> None:
    world.error = error
    world.put(spec=AUDITED)
    await world.until(lambda: world.said("Published") == ("Unknown", reason))
    assert world.said("Audited") == ("False", reason)
    assert world.maps == {}
    assert world.begun == []


async def test_a_change_is_followed_and_a_fault_leaves_the_file_as_it_is(world: World) -> None:
    """An earlier ConfigMap is left."""
    world.put()
    await world.until(lambda: world.said("Published")[0] == "True")
    first = world.maps
    world.put(spec=entry(algorithm="None", minSize=63), generation=2)
    await world.until(lambda: world.said("Valid") == ("False", "InvalidSpec"))
    assert world.said("Published") == ("False", "InvalidSpec")
    assert world.maps == first
    world.put(spec=entry(algorithm="None", minSize=64), generation=3)
    await world.until(lambda: world.said("Valid") == ("True", "Valid"))
    assert world.maps != first
    assert ("policy", "InvalidSpec") in world.events


async def test_what_another_client_changed_or_deleted_is_put_right_and_told(world: World) -> None:
    world.put()
    await world.until(lambda: world.said("Published")[0] == "True")
    right, key = world.maps, (CONFIG_MAPS.plural, "ns", "policy-storage-compression")
    world.api.objects[key]["data"] = {"storage-compression.yaml": "resources: []"}
    await world.until(lambda: world.events.count(("policy", "ConfigMapRestored")) == 1)
    assert world.maps == right
    del world.api.objects[key]
    await world.until(lambda: world.events.count(("policy", "ConfigMapRestored")) == 2)
    assert world.maps == right


async def test_a_config_map_of_another_owner_is_never_touched(world: World) -> None:
    metadata = {"name": "policy-storage-compression"}
    world.api.put(CONFIG_MAPS, {"metadata": metadata, "data": {"mine": "x"}})
    world.put()
    await world.until(lambda: world.said("Published") == ("False", "NameTaken"))
    assert world.maps == {"policy-storage-compression": {"mine": "x"}}


async def test_a_config_map_that_may_not_be_written_is_told(world: World) -> None:
    def forbid() -> None:
        world.api.disturb = lambda: None
        raise Forbidden("create configmaps: no")

    world.api.disturb = forbid
    world.put()
    await world.until(lambda: world.said("Published") == ("False", "Forbidden"))
    await world.until(lambda: world.said("Published") == ("True", "Published"))


async def test_a_name_that_selects_nothing_is_warned_of_by_one_event(world: World) -> None:
    world.put(spec=entry(resources=["deployments"]))
    await world.until(lambda: world.said("Valid") == ("True", "UnknownResource"))
    await world.a_few_rounds()
    assert world.events.count(("policy", "UnknownResource")) == 1


async def test_secrets_are_warned_of_by_one_event_also_across_a_restart(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.put(spec=entry(resources=["secrets"]))
    await world.until(lambda: world.said("Valid") == ("True", "SecretsSelected"))
    await world.a_few_rounds()
    assert world.events.count(("policy", "SecretsSelected")) == 1
    async with World(monkeypatch, world.api).running() as again:
        await again.a_few_rounds()
    assert again.events == []


async def test_one_that_is_being_deleted_is_left_to_the_garbage_collector(world: World) -> None:
    """Its ConfigMap may be gone already, and is not made again."""
    world.put(deletionTimestamp="2026-11-30T12:00:00Z")
    await world.a_few_rounds()
    assert world.api.writes == []


async def test_a_file_that_compresses_is_published_only_for_this_api_servers_own_etcd(
    world: World,
) -> None:
    """And only for a release that starts with it."""
    world.unproven = "another API server's etcd"
    world.put(spec=DEFLATE)
    await world.until(lambda: world.said("Published") == ("Unknown", "NotThisCluster"))
    world.unproven = ""
    await world.until(lambda: world.said("Published") == ("False", "MinCompatibilityTooLow"))
    assert world.maps == {}
    world.api.version = V1_38
    await world.until(lambda: world.said("Published") == ("True", "Published"))


async def test_an_etcd_that_is_away_takes_nothing_back_and_lets_nothing_new_pass(
    world: World,
) -> None:
    """Nobody knows whose it is now."""
    world.api.version = V1_38
    world.put(spec=DEFLATE)
    await world.until(lambda: world.said("Published") == ("True", "Published"))
    first = world.maps
    world.error = MemberUnreachable("away")
    await world.until(lambda: world.said("Audited") == ("False", "MemberUnreachable"))
    assert world.said("Published") == ("True", "Published")
    world.put(spec=DEFLATE | KEP_SAMPLE, generation=2)
    await world.until(lambda: world.said("Published") == ("Unknown", "MemberUnreachable"))
    assert world.maps == first
    world.error = None
    await world.until(lambda: world.said("Published") == ("True", "Published"))
    assert world.maps != first


async def test_nothing_is_written_without_the_lease(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lost(_: object) -> None:
        raise LeadershipLost("lost")

    monkeypatch.setattr(FakeLeadership, "assert_held", lost)
    world.put()
    await world.a_few_rounds()
    assert world.api.writes == []


def audit(cluster_id: int = 7, completed_at: datetime = EPOCH) -> AuditStatus:
    return AuditStatus(cluster_id=cluster_id, completed_at=completed_at, values=5, consistent=True)


async def test_an_audit_is_made_once_and_remembered(world: World) -> None:
    world.put(spec=AUDITED)
    await world.until(lambda: world.begun)
    assert world.said("Audited") == ("Unknown", "AuditPending")
    world.outcome.set_result(audit())
    await world.until(lambda: world.said("Audited") == ("True", "Consistent"))
    await world.a_few_rounds()
    assert world.begun == [20 << 20]


@pytest.mark.parametrize(
    ("completed_at", "again"),
    [
        (EPOCH - timedelta(hours=23), False),
        (EPOCH + timedelta(seconds=200), False),
        (EPOCH - timedelta(hours=25), True),
        (EPOCH + timedelta(days=9000), True),
    ],
)
async def test_a_process_that_starts_audits_only_what_is_due(
    monkeypatch: pytest.MonkeyPatch, completed_at: datetime, again: bool
) -> None:
    """By lastAudit; one of times to come would keep it from auditing for ever."""
    world = World(monkeypatch)
    last = audit(completed_at=completed_at).to_wire()
    obj = world.put(spec=AUDITED)
    obj["status"] = {"clusterID": f"{7:016x}", "observedGeneration": 1, "lastAudit": last}
    async with World(monkeypatch, world.api).running() as restarted:
        await world.until(lambda: restarted.said("Audited") == ("True", "Consistent"))
        await world.a_few_rounds()
        assert len(restarted.begun) == again


@pytest.mark.parametrize(
    ("changes", "begun"),
    [
        ({"spec": AUDITED | {"audit": {"interval": "0s"}}}, []),
        ({"spec": AUDITED | {"audit": {"bytesPerSecond": "1Mi"}}}, [1 << 20]),
        ({"spec": NOTHING}, []),
        ({"spec": AUDITED, "deletionTimestamp": "2026-11-30T12:00:00Z"}, []),
    ],
)
async def test_an_audit_ends_when_its_object_is_changed(
    world: World, changes: Any, begun: Any
) -> None:
    """And begins anew where one is still asked for."""
    world.put(spec=AUDITED)
    await world.until(lambda: world.begun)
    world.put(generation=2, **changes)
    await world.until(lambda: world.ended)
    await world.a_few_rounds()
    assert world.ended == 1
    assert world.begun == [20 << 20, *begun]


@pytest.mark.parametrize(("revision", "audits"), [(50, 2), (49, 3)])
async def test_a_rewrite_by_a_command_is_audited_and_a_member_that_lags_causes_no_loop(
    world, revision, audits
):
    world.put(spec=AUDITED)
    world.outcome.set_result(audit())
    await world.until(lambda: world.said("Audited") == ("True", "Consistent"))
    world.outcome, world.rewritten = asyncio.get_running_loop().create_future(), 50
    world.outcome.set_result(audit().model_copy(update={"first_revision": revision}))
    await world.a_few_rounds()
    assert len(world.begun) == audits


async def test_audits_that_never_reach_the_revision_of_a_rewrite_become_rare(world):
    """The revisions in a status stay when the keys are copied to a new etcd, which counts from 1."""
    world.rewritten = 10**9
    world.outcome.set_result(audit())
    world.put(spec=AUDITED)
    await world.until(lambda: world.begun)
    await world.clock.advance(3000.0)
    assert len(world.begun) == 4


async def test_an_audit_from_before_a_restore_is_made_again(world):
    """Its frames would otherwise contradict each migration, and have etcd scanned without end."""
    world.put(spec=AUDITED)
    world.outcome.set_result(audit().model_copy(update={"first_revision": world.revision}))
    await world.until(lambda: world.said("Audited") == ("True", "Consistent"))
    world.outcome, world.revision = asyncio.get_running_loop().create_future(), 500
    await world.until(lambda: len(world.begun) == 2)
    assert world.said("Audited") == ("Unknown", "AuditPending")


async def test_an_object_that_goes_takes_its_audit_along(world: World) -> None:
    world.put(spec=AUDITED)
    await world.until(lambda: world.begun)
    world.controller.on_delete("uid-policy")
    await world.until(lambda: world.ended == 1)


async def test_an_audit_that_failed_is_told_and_waits(world: World) -> None:
    world.put(spec=AUDITED)
    await world.until(lambda: world.begun)
    world.outcome.set_exception(MemberUnreachable("away"))
    await world.until(lambda: world.said("Audited") == ("False", "MemberUnreachable"))
    await world.a_few_rounds()
    assert len(world.begun) == 1
    assert world.said("Published") == ("True", "Published")


async def test_the_count_of_another_etcd_is_not_said_of_this_one(world: World) -> None:
    world.put(spec=AUDITED)
    world.outcome.set_result(audit())
    await world.until(lambda: world.said("Audited") == ("True", "Consistent"))
    world.outcome = asyncio.get_running_loop().create_future()
    world.ids["etcd"] = 8
    await world.until(lambda: world.said("Audited") == ("Unknown", "AuditPending"))
    assert len(world.begun) == 2


async def test_one_older_api_server_behind_the_load_balancer_keeps_the_file_back(world):
    world.api.version = V1_38
    world.other_servers.append(ObservedApiServer("b:6443", V1_37, LoadedPolicy()))
    world.put(spec=DEFLATE)
    await world.until(lambda: world.said("Published") == ("False", "MinCompatibilityTooLow"))
    assert world.maps == {}


@pytest.mark.parametrize("rewrite", [None, "OnWrite"])
async def test_a_published_draft_is_corrected_also_while_the_policy_is_refused(world, rewrite):
    """A setting that Kubernetes does not have cannot be converted: that file is withdrawn."""
    entries = [PolicyEntry(("pods",), "None", None, rewrite)]
    owner = [{"uid": "uid-policy"}]
    metadata = {"name": "policy-storage-compression", "ownerReferences": owner}
    data = {"storage-compression.yaml": render_draft(entries).decode()}
    world.api.put(CONFIG_MAPS, {"metadata": metadata, "data": data})
    world.put(spec=DEFLATE)
    await world.a_few_rounds()
    (written,) = [body for verb, _, body in world.api.writes if verb == "update"]
    assert list(written["data"].values()) == ([] if rewrite else [render(entries).decode()])
    status = world.api.objects[COMPRESSIONS.plural, "ns", "policy"]["status"]
    assert status.get("hash") == (None if rewrite else file_hash(render(entries)))


@pytest.mark.parametrize(
    ("metadata", "said"), [({}, CONFLICT), ({"deletionTimestamp": LATER}, PUBLISHED)]
)
async def test_any_object_of_the_control_plane_comes_first_until_it_is_deleted(
    world, metadata, said
):
    world.put("first", AUDITED, namespace="kube-system", **metadata)
    world.put(spec=AUDITED)
    await world.until(lambda: world.said("Published")[0])
    assert world.said("Published") == said


async def test_no_file_is_written_for_an_object_that_has_gone_unnoticed(world):
    world.put()
    await world.until(lambda: world.maps)
    world.api.objects.clear()
    await world.a_few_rounds()
    assert world.maps == {}
