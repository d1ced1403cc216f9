"""What a run is told of the world, and how its record is kept."""

import asyncio
import re
from collections.abc import Iterator
from contextlib import nullcontext
from typing import Any

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.vocabulary import EventSeverity, RunPhase
from etcdmaint.defrag.record import RunGone, RunState
from etcdmaint.errors import ClusterNotFound, ClusterNotReady, LeadershipLost, StopRequested
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import Member
from etcdmaint.handlers.runtime.older_crd import missing_additions
from etcdmaint.health.control_plane.probes import Probe, Probes
from etcdmaint.kube.client import Forbidden, Unavailable
from etcdmaint.kube.events import EventSink, truncate_event_message
from etcdmaint.kube.resources import LEASES, NAMESPACES, PODS, ObjectRef
from tests.unit.handlers.authority import authority_of
from tests.unit.handlers.defrag.environments import REF, Api, asked, document, environment
from tests.unit.kube.fakes import FakeLeadership
from tests.unit.kube.identity import UID, Reachable
from tests.unit.kube.targets.objects import pod


@pytest.fixture
def api() -> Api:
    api = Api()
    connection = {
        "metadata": {
            "name": "etcd",
            "namespace": "ns",
            "uid": "c",
            "creationTimestamp": "2026-01-01T00:00:00Z",
        },
        "spec": {"endpoints": ["http://10.0.0.1:2379"]},
    }
    api.put(ETCD_CONNECTIONS, connection)
    return api


async def test_a_connection_is_looked_up_afresh_each_time(api: Api) -> None:
    around = environment(api, asked())
    assert [str(seed) for seed in (await around.look()).seeds] == ["http://10.0.0.1:2379"]
    stored = api.objects["etcdconnections", "ns", "etcd"]
    stored["spec"] = {"endpoints": ["10.0.0.2"]}
    assert [str(seed) for seed in (await around.look()).seeds] == ["http://10.0.0.2:2379"]
    stored["spec"] = {"endpoints": []}
    with pytest.raises(ClusterNotReady, match="endpoints"):
        await around.look()


@pytest.mark.parametrize(("status", "error"), [(401, Forbidden), (403, ClusterNotReady)])
async def test_a_right_that_is_missing_is_told_in_a_sentence(
    api: Api, status: int, error: type[Exception]
) -> None:
    """Unless the API server does not know for the moment who asks."""
    around = environment(api, asked())

    async def refuse(*_: Any, **__: Any) -> Any:
        raise Forbidden("etcdconnections is forbidden", status=status)

    api.get = refuse
    with pytest.raises(error, match="etcdconnections is forbidden"):
        await around.look()


async def test_the_stop_button_on_the_run_itself_is_read_at_each_look(api: Api) -> None:
    obj = asked()
    around = environment(api, obj)
    assert (await around.look()).pause_message is None
    obj["metadata"]["annotations"] = {"etcdmaint.io/paused": "true"}
    told = (await around.look()).pause_message
    assert told is not None
    assert "this EtcdDefrag" in told


async def test_a_run_that_waits_may_still_be_made_a_dry_run(api: Api) -> None:
    """Until it has begun; then there is the stop button."""
    annotated = {"annotations": {"etcdmaint.io/dry-run": "true"}}
    around = environment(api, asked(status={"phase": "Pending"}))
    api.objects["etcddefrags", "ns", "now"]["metadata"] |= annotated
    with pytest.raises(StopRequested):
        await around.look()
    api.objects["etcddefrags", "ns", "now"]["status"] = {"phase": "Running"}
    assert (await around.look()).seeds


async def test_a_dry_run_that_a_watch_of_the_older_crd_leaves_out_is_no_real_run(api: Api) -> None:
    """An API server serves an open watch by the CRD of its beginning, also when that is replaced."""
    around = environment(api, asked())
    api.objects["etcddefrags", "ns", "now"]["spec"]["dryRun"] = True
    with pytest.raises(StopRequested):
        await around.look()


async def test_a_run_from_an_older_crd_stays_where_it_is_also_under_a_newer_one(api: Api) -> None:
    """A dryRun that was dropped does not come back."""
    obj = asked()
    around = environment(api, obj)
    api.additions = False
    with pytest.raises(ClusterNotReady) as refused:
        await around.look()
    assert refused.value.reason == "OlderCRD"
    assert "spec.dryRun" in str(refused.value)
    obj["status"] = {
        "phase": "Pending",
        "conditions": [{"type": "Progressing", "status": "False", "reason": "OlderCRD"}],
    }
    api.additions = True
    api.clock.time += 3600
    with pytest.raises(ClusterNotReady, match="create it again"):
        await around.look()
    authority = authority_of(api, api.clock, accept_older_crd=True)
    accepting = environment(api, obj, coexistence=authority)
    assert (await accepting.look()).seeds


async def test_a_schema_that_is_not_published_yet_is_not_taken_for_an_older_one(api: Api) -> None:
    """An API server that has just started publishes it a moment after it serves the objects."""
    around = environment(api, asked())
    documents = [{}, {"components": {"schemas": {"other": {}}}}, document(additions=True)]

    async def schema(resource: Any) -> dict[str, Any]:
        return documents.pop(0)

    api.schema = schema
    for _ in range(2):
        with pytest.raises(Unavailable):
            await around.look()
    assert (await around.look()).seeds


def spec_fields(kind: str, *, additions: bool) -> set[str]:
    def below(node: dict[str, Any], path: str) -> Iterator[str]:
        for name, child in node.get("properties", {}).items():
            yield f"{path}.{name}"
            yield from below(child, f"{path}.{name}")

    schema = document(additions)["components"]["schemas"][kind]
    return set(below(schema["properties"]["spec"], "spec"))


@pytest.mark.parametrize("kind", ["EtcdDefrag", "EtcdDefragPolicy"])
def test_our_crd_lacks_nothing_and_an_older_one_each_field_that_it_would_drop_from_a_run(
    kind: str,
) -> None:
    """A policy's CRD is told from an older one by fewer fields, but by all of the rule."""
    assert missing_additions(document(additions=True), kind) == ()
    dropped = spec_fields(kind, additions=True) - spec_fields(kind, additions=False)
    if kind == "EtcdDefragPolicy":
        dropped = {each for each in dropped if each.startswith("spec.rule.")}
    missing = missing_additions(document(additions=False), kind) or ()
    assert dropped
    assert dropped <= set(missing), "list it in handlers/runtime/older_crd.py"
    assert "status.members.memberID" in missing


async def test_a_run_that_has_begun_goes_on_once_the_crd_is_ours_again(api: Api) -> None:
    """Its rows name the members of the cluster that it is for: another cluster has none of them."""
    obj = asked(
        status={
            "phase": "Running",
            "conditions": [{"type": "Progressing", "status": "True", "reason": "OlderCRD"}],
        }
    )
    assert (await environment(api, obj).look()).seeds


@pytest.mark.parametrize(
    ("manager", "subresource", "other"),
    [
        ("etcdmaint", "status", False),
        ("kopf", "", False),
        ("kubectl-client-side-apply", "", False),
        ("manager", "status", True),
    ],
)
async def test_another_writer_of_the_status_is_another_controller(
    api: Api, manager: str, subresource: str, other: bool
) -> None:
    """For EtcdClusters only: an EtcdConnection is nobody else's."""
    entry = {"manager": manager} | ({"subresource": subresource} if subresource else {})
    obj = asked("EtcdCluster", metadata={"managedFields": [entry]})
    around = environment(api, obj)
    with pytest.raises(Exception) as raised:  # there is no such EtcdCluster either
        await around.look()
    assert isinstance(raised.value, RunGone if other else ClusterNotFound)
    with pytest.raises(RunGone) if other else nullcontext():
        await around.record(RunState(phase=RunPhase.PENDING))
    assert len(api.writes) == (0 if other else 1)
    mine = environment(api, asked(metadata={"managedFields": [entry]}))
    assert (await mine.look()).seeds


@pytest.mark.parametrize(
    ("age", "duration", "holder", "fresh"),
    [(0, 15, "x", True), (29, 15, "x", True), (31, 15, "x", False), (0, 15, "", False)],
)
async def test_a_fresh_lease_makes_a_new_run_for_an_etcdcluster_wait_a_minute(
    api: Api, age: int, duration: int, holder: str, fresh: bool
) -> None:
    """By the API server's clock; and a hundred runs that wait ask for it once in 15 s."""
    api.clock.time = float(age)
    spec = {
        "holderIdentity": holder,
        "leaseDurationSeconds": duration,
        "renewTime": "2026-01-01T00:00:00.000000Z",
    }
    name = "aa20b3a9.etcd-operator.cozystack.io"
    api.put(LEASES, {"metadata": {"name": name, "namespace": "their"}, "spec": spec})
    authority, obj = authority_of(api, api.clock), asked("EtcdCluster")
    api.age_seconds = lambda _: 20.0
    for _ in range(100):
        deferral = await authority.run_deferral(obj, "")
        assert (deferral and deferral.max_seconds) == (40 if fresh else None)
    assert api.lists.count(LEASES.plural) == 1
    assert await authority.run_deferral(asked("EtcdConnection"), "") is None
    assert await authority_of(api, api.clock, take_over=True).run_deferral(obj, "") is None
    api.age_seconds = lambda _: 60.0
    assert await authority.run_deferral(obj, "") is None


class TestTheRecord:
    """Compare and swap, and a terminal phase that is never left."""

    RUNNING = RunState(phase=RunPhase.RUNNING, reason="Running", message="m")

    def status(self, api: Api) -> dict[str, Any]:
        return dict(api.objects["etcddefrags", "ns", "now"].get("status", {}))

    async def test_it_is_written_once_and_the_same_state_again_costs_no_write(
        self, api: Api
    ) -> None:
        around = environment(api, asked())
        await around.record(self.RUNNING)
        await around.record(self.RUNNING)
        assert self.status(api)["phase"] == "Running"
        assert len(api.writes) == 1

    async def test_a_write_that_follows_our_own_needs_no_read(self, api: Api) -> None:
        around = environment(api, asked())
        await around.record(RunState(phase=RunPhase.PENDING))
        api.get = None
        await around.record(self.RUNNING)
        assert self.status(api)["phase"] == "Running"

    @pytest.mark.parametrize("earlier", [RunState(phase=RunPhase.PENDING), RUNNING])
    @pytest.mark.parametrize("change", ["deleted", "replaced", "ended"])
    async def test_what_another_client_did_since_our_write_ends_the_run(
        self, api: Api, earlier: RunState, change: str
    ) -> None:
        """Whether or not there is anything new to write."""
        around = environment(api, asked())
        await around.record(earlier)
        api.objects.clear()
        if change == "replaced":
            api.put(ETCD_DEFRAGS, asked(metadata={"uid": "other"}))
        if change == "ended":
            api.put(ETCD_DEFRAGS, asked(status={"phase": "Failed"}))
        with pytest.raises(RunGone):
            await around.record(self.RUNNING)
        assert len(api.writes) == 1

    async def test_a_run_whose_writes_fail_still_notices_its_deletion(self, api: Api) -> None:
        async def fail(*_: object) -> None:
            raise Unavailable("a webhook does not answer")

        around = environment(api, asked())
        await around.record(RunState(phase=RunPhase.PENDING))
        api.patch_status = fail
        with pytest.raises(Unavailable):
            await around.record(self.RUNNING)
        api.objects.clear()
        with pytest.raises(RunGone):
            await around.record(self.RUNNING)

    async def test_a_conflict_is_met_by_computing_the_status_anew(self, api: Api) -> None:
        """What another client has written meanwhile into another field stays."""
        around = environment(api, asked())
        disturbances = 3

        def disturb() -> None:
            nonlocal disturbances
            if disturbances:
                disturbances -= 1
                obj = api.objects["etcddefrags", "ns", "now"]
                obj["metadata"]["annotations"] = {"n": str(disturbances)}
                api.put(ETCD_DEFRAGS, obj)

        api.disturb = disturb
        await around.record(self.RUNNING)
        assert self.status(api)["phase"] == "Running"
        assert api.conflicts == 3
        assert api.objects["etcddefrags", "ns", "now"]["metadata"]["annotations"] == {"n": "0"}

    async def test_who_has_lost_the_lease_writes_nothing(self, api: Api) -> None:
        """A predecessor that wakes up must not overwrite what its successor has recorded."""
        lost = FakeLeadership(api.clock, until=0.0)
        with pytest.raises(LeadershipLost):
            await environment(api, asked(), leadership=lost).record(self.RUNNING)
        assert api.writes == []

    async def test_an_object_that_is_gone_or_another_one_ends_the_run(self, api: Api) -> None:
        around = environment(api, asked())
        api.objects["etcddefrags", "ns", "now"]["metadata"]["uid"] = "other"
        with pytest.raises(RunGone):
            await around.record(self.RUNNING)
        api.objects.clear()
        with pytest.raises(RunGone):
            await around.record(self.RUNNING)

    async def test_an_object_that_goes_just_before_the_write_ends_the_run(self, api: Api) -> None:
        around = environment(api, asked())
        api.disturb = api.objects.clear
        with pytest.raises(RunGone):
            await around.record(self.RUNNING)

    @pytest.mark.parametrize("over", ["Complete", "Failed"])
    async def test_a_terminal_phase_is_never_left(self, api: Api, over: str) -> None:
        around = environment(api, asked(status={"phase": over}))
        with pytest.raises(RunGone, match=over):
            await around.record(self.RUNNING)
        assert self.status(api) == {"phase": over}


async def test_events_are_posted_in_order_and_never_in_the_way(api: Api) -> None:
    sink = EventSink(api, api.clock, instance="pod-0")  # a stand-in of its shape
    for number in range(300):
        sink.post(REF, EventSeverity.WARNING, "DefragDeferred", f"message {number}")
    posting = asyncio.create_task(sink.run())
    await sink.flush(1.0)
    posting.cancel()
    assert [event["message"] for event in api.posted[:2]] == ["message 0", "message 1"]
    assert len(api.posted) == 256
    first = api.posted[0]
    assert first["type"] == "Warning"
    assert first["involvedObject"]["uid"] == "uid-now"
    assert len({event["metadata"]["name"] for event in api.posted}) == 256


async def test_an_event_on_an_object_with_a_long_name_has_a_name_that_the_api_takes(
    api: Api,
) -> None:
    sink = EventSink(api, api.clock, instance="pod-0")  # a stand-in of its shape
    ref = ObjectRef(ETCD_DEFRAGS, "ns", f"{'a' * 198}-.{'b' * 20}", "uid")
    sink.post(ref, EventSeverity.NORMAL, "Complete", "done")
    posting = asyncio.create_task(sink.run())
    await sink.flush(1.0)
    posting.cancel()
    (event,) = api.posted
    assert re.fullmatch(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]+)", event["metadata"]["name"])


def test_a_long_message_is_cut_to_what_an_event_takes() -> None:
    assert len(truncate_event_message("ü" * 2000).encode()) <= 1024
    assert truncate_event_message("short") == "short"


class TestLivenessProbes:
    """Where a member's Pod is read, and when it proves nothing."""

    MEMBER = Member(1, "etcd-a", client_urls=("https://10.0.0.11:2379",))

    @pytest.fixture
    def plane(self, api: Api) -> Api:
        """kubeadm's stacked etcd on node a."""
        for component in ("etcd", "kube-apiserver"):
            api.put(PODS, pod(component, failureThreshold=8))
        api.put(NAMESPACES, {"metadata": {"name": "kube-system", "namespace": "", "uid": UID}})
        return api

    async def probes(self, api: Api, kind: str = "EtcdConnection", **changes: Any) -> Probes:
        around = environment(api, asked(kind), **changes)
        cluster: Any = Reachable()
        return await around.probes(Target(seeds=()), cluster, self.MEMBER)

    async def test_of_a_connection_to_this_api_servers_own_etcd(self, plane: Api) -> None:
        """Both Pods on its node, proven by the UID of Namespace kube-system."""
        found = await self.probes(plane)
        assert found.api_server
        assert len(found.liveness_probes or ()) == 2

    async def test_another_kubernetes_clusters_etcd_at_the_same_address_is_unknown(
        self, plane: Api
    ) -> None:
        plane.objects["namespaces", "", "kube-system"]["metadata"]["uid"] = "another"
        assert await self.probes(plane) == Probes()

    async def test_an_operator_of_some_namespaces_asks_for_nothing_outside_them(
        self, plane: Api
    ) -> None:
        assert await self.probes(plane, namespaces=("ns",)) == Probes()

    async def test_without_the_right_to_read_pods_they_are_unknown(self, plane: Api) -> None:
        async def refuse(*_: Any, **__: Any) -> Any:
            raise Forbidden("list pods: no", status=403)

        plane.list = refuse
        assert await self.probes(plane) == Probes()

    async def test_of_an_etcd_cluster_in_its_members_pod(self, api: Api) -> None:
        assert await self.probes(api, "EtcdCluster") == Probes()
        member = pod("etcd", periodSeconds=5)
        member["metadata"] |= {"name": "etcd-a", "namespace": "ns"}
        api.put(PODS, member)
        found = await self.probes(api, "EtcdCluster")
        assert found.shortest == Probe(owner="Pod ns/etcd-a", period=5)


async def test_a_policy_is_left_only_to_an_operator_that_runs_and_writes_its_status(
    api: Api,
) -> None:
    """Neither sign is enough alone, and a policy for an EtcdConnection is never left."""
    obj = asked("EtcdCluster")
    now = api.clock.now()
    assert await authority_of(api, api.clock).policy_deferral(obj, "manager", now) is None
    hold_lease(api)
    authority = authority_of(api, api.clock)
    assert await authority.policy_deferral(obj, "", None) is None
    message = (await authority.policy_deferral(obj, "manager", now)).message
    assert '"manager"' in message
    assert "in namespace team-a" in message
    assert await authority.policy_deferral(asked("EtcdConnection"), "manager", now) is None
    assert (
        await authority_of(api, api.clock, take_over=True).policy_deferral(obj, "manager", now)
        is None
    )


def hold_lease(api: Api) -> None:
    renewed = api.clock.now().strftime("%Y-%m-%dT%H:%M:%S.000000Z")
    metadata = {"name": "aa20b3a9.etcd-operator.cozystack.io", "namespace": "team-a"}
    api.put(LEASES, {"metadata": metadata, "spec": {"holderIdentity": "x", "renewTime": renewed}})


@pytest.mark.parametrize(
    ("cron", "minutes", "left"),
    [("0 * * * *", 64, True), ("0 * * * *", 66, False), (None, 4, True), ("nonsense", 6, False)],
)
async def test_a_lease_stops_no_policy_whose_other_writer_has_missed_a_tick(
    api: Api, cron: str | None, minutes: int, left: bool
) -> None:
    """Any namespace's admin can create the Lease."""
    obj, written = asked("EtcdCluster"), api.clock.now()
    obj["spec"]["schedule"] = cron and {"cron": cron}
    api.clock.time += minutes * 60
    hold_lease(api)
    deferral = await authority_of(api, api.clock).policy_deferral(obj, "manager", written)
    assert (deferral is not None) is left


@pytest.mark.parametrize(
    ("lease", "minutes", "abandoned"),
    [(False, 4, False), (False, 6, True), (True, 59, False), (True, 61, True)],
)
async def test_a_run_is_abandoned_when_its_status_stands_still(
    api: Api, lease: bool, minutes: int, abandoned: bool
) -> None:
    written = api.clock.now()
    api.clock.time += minutes * 60
    if lease:
        hold_lease(api)
    assert await authority_of(api, api.clock).is_abandoned(written) is abandoned


async def test_a_schema_that_is_just_being_replaced_refuses_no_policy_for_good(api: Api) -> None:
    """A refusal counts until the spec is another one, and the schema is published after it judges."""
    obj = {"metadata": {"generation": 2}, "spec": {}}
    api.additions = False
    authority = authority_of(api, api.clock)
    with pytest.raises(ClusterNotReady):
        await authority.check_policy(obj, 60.0)
    with pytest.raises(Unavailable):
        await authority.check_policy(obj, 0.0)
