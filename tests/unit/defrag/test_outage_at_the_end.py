"""The network drops after the last member's turn, when the run is about to read the alarms."""

import math

import pytest

from etcdmaint.defrag.record import RunOutcome
from etcdmaint.errors import MemberUnreachable

from .interference import Scene
from .pretended import PretendedClient, PretendedCluster, now


@pytest.fixture(params=["before the member list", "after the member list"])
def cut_off(request, monkeypatch):
    """Return a function that makes a scene whose calls fail for so many seconds after the last turn."""
    calls = [(PretendedClient, "status"), (PretendedClient, "alarms")]
    if request.param == "before the member list":
        calls.append((PretendedCluster, "refresh"))

    def plan(seconds, *, full=True):
        scene, failed_at = Scene(), []
        if full:
            scene.fill()

        def failing(real):
            async def call(*arguments, **options):
                if (
                    scene.state.defragmented == 3
                    and now() - min(failed_at, default=now()) < seconds
                ):
                    failed_at.append(now())
                    raise MemberUnreachable("no route")
                return await real(*arguments, **options)

            return call

        for owner, name in calls:
            monkeypatch.setattr(owner, name, failing(getattr(owner, name)))
        return scene

    return plan


def test_nospace_is_disarmed_after_a_short_outage(cut_off):
    scene = cut_off(2.0)
    assert (scene.run().ending, scene.world.nospace) == (RunOutcome.DONE, False)


def test_a_run_that_cannot_disarm_nospace_does_not_end_as_done(cut_off):
    scene = cut_off(math.inf)
    result = scene.run()
    assert (result.ending, scene.world.nospace) == (RunOutcome.ALARM_LEFT, True)
    assert result.state.alarm_notes.startswith("NOSPACE stays armed: ")


def test_a_run_that_saw_no_alarm_is_done_and_says_what_it_could_not_read(cut_off):
    result = cut_off(math.inf, full=False).run()
    assert result.ending is RunOutcome.DONE
    assert "whether an alarm is armed could not be read" in result.state.message
