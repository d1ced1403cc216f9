"""The classes of earlier releases still work, through their old import paths."""

from etcdmaint.handlers.compression_migration import Migration
from etcdmaint.handlers.compression_rollout import Rollout
from etcdmaint.handlers.compression_status import ConfigurationState, status_of

from etcdmaint.api.compression import COMPRESSIONS, MigrationPhase, MigrationStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.errors import MemberUnreachable
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.target import Target
from tests.unit.handlers.compression.world import World
from tests.unit.rollout.states import FILE, REF, an_object

TARGET = Target(seeds=(Endpoint("etcd", 2379),))


async def test_a_rollout_reports_the_api_servers_and_waits_for_etcd(monkeypatch):
    deps, obj, reported = World(monkeypatch).controller._deps, an_object(), []
    rollout = Rollout(deps, REF, FILE, allowed=False, ask_every=60, stuck_after=60, timeout=5)

    async def report():
        reported.append(rollout.converged.reason)

    await rollout.observer.refresh()
    await rollout.advance(obj, TARGET, report)
    assert (reported, rollout.under_way, len(rollout.servers)) == (["NotLoaded"], True, 1)
    state = ConfigurationState(REF, obj, file=FILE, cluster_id=7, rollout=rollout)
    status, conditions = status_of(state, Condition(True, "Published", ""), FILE.hash)
    assert (status.cluster_id, status.migration.phase) == (7, "Waiting")
    assert (conditions["Ready"].reason, conditions["Fits"].status) == ("NotLoaded", True)

    async def refuse(*_, **__):
        raise MemberUnreachable("away")

    monkeypatch.setattr(Dependencies, "dial", refuse)
    await rollout.advance(obj, TARGET, report)
    assert rollout.migration.reason == "MemberUnreachable"
    rollout.hold(obj, Condition(False, "Conflict", ""))
    assert rollout.conditions["Migrated"].reason == "Conflict"


async def test_a_migration_takes_a_step_by_itself(monkeypatch):
    world = World(monkeypatch)
    obj = world.api.put(COMPRESSIONS, an_object())
    migration = Migration(
        deps=world.controller._deps,
        obj=obj,
        policy=FILE.policy,
        target=TARGET,
        cluster=None,
        bytes_per_second=1 << 20,
        framed=frozenset(),
        settled=frozenset(),
        allowed=False,
        confirm=None,
        sizes={},
        stuck_after=60,
    )

    async def is_compacted(*_):
        return True

    monkeypatch.setattr(Migration, "_is_compacted", is_compacted)
    status = MigrationStatus(phase=MigrationPhase.COMPACTING, revision=10, migrated=("pods",))
    assert (await migration.step(status)).phase == "Defragmenting"
    assert [body["kind"] for _, _, body in world.api.writes] == ["EtcdDefrag"]
