"""When a rescue repeats a call that has failed, on a fake etcd."""

import asyncio

import pytest

from etcdmaint.defrag.record import RunOutcome, RunOver
from etcdmaint.defrag.run import Timing
from etcdmaint.errors import RPCTimeout
from tests.unit.defrag.pretended import now, timeless
from tests.unit.protection.rescues import FakeHistory, full, rescuing


class Scene:
    """Each call that changes the history fails with `error`, while m3 restarts."""

    def __init__(self):
        self.world = full(live=True)
        self.history = FakeHistory(self.world, cut=1)
        self.history.compact = self.history.publish = self._fail
        self.error, self.restarts = RPCTimeout("no answer"), True
        self.calls = []

    async def _fail(self, *_):
        self.calls.append(now())
        assert now() < 2 * Timing().settle_limit, "the call is repeated without end"
        await asyncio.sleep(20)
        if self.restarts:
            member = self.world.members[3]
            member.stopped = True
            asyncio.get_running_loop().call_later(1, setattr, member, "stopped", False)
        raise self.error

    def run(self):
        return timeless(rescuing(self.world, self.history).carry_out(0))


@pytest.fixture
def scene():
    return Scene()


def test_a_compaction_is_repeated_only_until_the_members_should_have_settled(scene):
    with pytest.raises(RPCTimeout):
        scene.run()
    assert scene.calls[-1] == pytest.approx(Timing().settle_limit, abs=25)


def test_a_compaction_is_not_repeated_if_no_member_has_come_or_gone(scene):
    scene.restarts = False
    with pytest.raises(RPCTimeout):
        scene.run()
    assert len(scene.calls) == 1


def test_a_refusal_stands_although_a_member_restarts(scene):
    scene.error = RunOver(RunOutcome.UNSAFE, "NoDiskSpace", "the copy does not fit")
    assert (scene.run().ending, len(scene.calls)) == (RunOutcome.UNSAFE, 1)


def test_nothing_is_repeated_on_an_etcd_that_another_client_has_healed(scene):
    scene.world.nospace = False
    with pytest.raises(RPCTimeout):
        scene.run()
    assert len(scene.calls) == 1


def test_a_rescue_that_is_stopped_while_it_waits_does_not_compact_again(scene):
    scene.history.stopped_at = "waiting"
    assert (scene.run().ending, len(scene.calls)) == (RunOutcome.STOPPED, 1)
