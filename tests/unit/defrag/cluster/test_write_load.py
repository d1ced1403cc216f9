"""A defragmentation under load needs room in the quota, on a pretended etcd."""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run_queue import RunQueue
from etcdmaint.defrag.runner import Runner
from tests.unit.defrag.pretended import MIB, PretendedCluster, Process, Rival, World, now, timeless


def play(*, rate=0, burst=(0, 0), until=600, nospace=False, notes=None, waits_until=0, **request):
    """Clients write `rate` MiB a second `until` a time. Return the record, the turns' times and the waits."""
    world, began, waits = World([30.0] * 3, nospace=nospace), [], set()
    for member in world.members.values():
        member.db_size, member.in_use = 1800 * MIB, 1200 * MIB

    class Written(PretendedCluster):
        async def metrics(self, member_id, timeout):
            page = await super().metrics(member_id, timeout)
            return replace(page, put_bytes=int(rate * MIB * min(now(), until)))

    async def main():
        process = Process(world, "1", cluster=Written)
        process.on_turn = lambda turn: turn.row.in_flight and began.append(now())

        def on_record(state):
            if notes is not None:
                notes.extend(state.note_texts)
            if state.waiting:
                assert world.lock() is None
                waits.add((state.phase, state.reason))

        process.on_record = on_record
        deps = replace(
            process.dependencies(**request),
            is_in_write_burst=lambda: burst[0] <= now() < burst[1],
            may_wait_for_fewer_writes=lambda: now() < waits_until,
        )
        result = await Runner(deps, connect=process.connect).run()
        await asyncio.gather(*world.working)
        return result.state

    return timeless(main()), began, waits


@pytest.mark.parametrize("flag", [{"created_by_policy": True}, {"waits_until": 9999}])
def test_a_run_of_a_policy_or_a_migration_waits_for_the_end_of_a_burst_without_the_lock(flag):
    state, began, waits = play(burst=(0, 600), **flag)
    assert (state.defragmented, waits) == (3, {(RunPhase.PENDING, "WriteBurst")})
    assert 600 <= began[0] < 620


def test_a_person_can_end_the_wait_of_a_migration_whose_burst_lasts():
    state, began, waits = play(burst=(0, 9999), waits_until=300)
    assert (state.defragmented, waits) == (3, {(RunPhase.PENDING, "WriteBurst")})
    assert 300 <= began[0] < 320


def test_it_begins_no_further_member_once_a_burst_has_begun():
    state, began, waits = play(burst=(10, 600), created_by_policy=True)
    assert (state.defragmented, waits) == (3, {(RunPhase.RUNNING, "WriteBurst")})
    assert began[0] < 10 < 600 <= began[1]


def test_it_waits_no_longer_than_its_deadline():
    state, began, _ = play(burst=(0, 10**6), created_by_policy=True)
    assert (state.reason, began) == ("DeadlineExceeded", [])
    assert "a burst of writes may need an early compaction" in state.message


@pytest.mark.parametrize(("rate", "waited"), [(13, False), (16, True)])
def test_it_waits_while_the_writes_of_a_minute_do_not_fit(rate, waited):
    """848 MiB are free."""
    state, began, waits = play(rate=rate, created_by_policy=True)
    assert (state.defragmented, began[0] > 600) == (3, waited)
    assert {reason for _, reason in waits} == ({"NoRoomForWrites"} if waited else set())


@pytest.mark.parametrize(
    "scene",
    [{"nospace": True}, {"dry_run": True}, {"rule": DefragRule(free_space_above=1000 * MIB)}],
)
def test_it_does_not_wait_if_etcd_is_full_or_no_member_would_be_touched(scene):
    state, _, waits = play(rate=100, burst=(0, 600), created_by_policy=True, **scene)
    assert (state.phase, waits) == (RunPhase.COMPLETE, set())


@pytest.mark.parametrize("load", [{"rate": 16}, {"burst": (0, 600)}, {}])
def test_a_persons_run_warns_and_goes_on(load):
    notes = []
    state, _, waits = play(notes=notes, **load)
    assert (state.defragmented, waits) == (3, set())
    assert ("etcd may fill up" in str(notes)) == bool(load)
    assert "etcd may fill up" not in state.message


def test_a_persons_run_goes_past_a_policys_run_that_waits_between_two_members():
    async def main():
        world, queue = World([30.0] * 3), RunQueue()
        process, person = Process(world, "1"), Rival(world, "1")
        deps = replace(
            process.dependencies(created_by_policy=True), is_in_write_burst=lambda: 10 < now() < 600
        )
        waiting = asyncio.create_task(Runner(deps, queue=queue, connect=process.connect).run())
        await asyncio.sleep(100)
        own = await person.sweep(queue=queue, name="a/own", uid="own", created="2").run()
        assert (own.state.defragmented, now() < 200) == (2, True)
        state = (await waiting).state
        assert (state.phase, state.defragmented) == (RunPhase.COMPLETE, 1)

    timeless(main())


def watch(page, *, burst=False):
    """`page` changes a member, and returns its further metrics. Return when the turns of a policy began."""
    world, began = World([10.0] * 3, alike=True), []

    class Changing(PretendedCluster):
        async def metrics(self, member_id, timeout):
            usual = await super().metrics(member_id, timeout)
            return replace(usual, **page(world.members[member_id]))

    async def main():
        process = Process(world, "1", cluster=Changing)
        process.on_turn = lambda turn: turn.row.in_flight and began.append(now())
        deps = replace(
            process.dependencies(created_by_policy=True),
            is_in_write_burst=lambda: burst and now() < 100,
        )
        await Runner(deps, connect=process.connect).run()

    timeless(main())
    assert len(began) == 3
    return began


@pytest.mark.parametrize("scattered", [False, True])
def test_it_waits_out_a_burst_only_if_the_writes_fit_into_the_free_pages(scattered):
    def page(member):
        written = int(3 * MIB * now())
        member.in_use = 900 * MIB + written
        member.db_size = member.in_use if member.count else 1700 * MIB + written * scattered
        return {"put_bytes": written}

    began = watch(page, burst=True)
    assert began[-1] < 60 if scattered else began[0] >= 100


def test_where_compactions_never_pause_each_member_awaits_one():
    def page(_):
        done = int(now() / 20)
        return {"compactions": done, "compactions_begun": done + 1, "compacted_revision": done}

    assert [int(each) // 5 for each in watch(page)] == [4, 8, 12]
