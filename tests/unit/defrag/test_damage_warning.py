"""A run that leaves NOSPACE armed beside a sign of damage says not to defragment, however it ends."""

from dataclasses import replace

import pytest

from .interference import Scene
from .pretended import PretendedClient

ADVICE = "Do not defragment or disarm"


@pytest.fixture
def scene():
    scene = Scene()
    scene.fill()
    return scene


def warning_of(scene, **request):
    told = []
    scene.event = lambda _, reason, message: told.append((reason, message))
    scene.run(
        unattended=True, wait_limit_seconds=None, cluster_ref="ns/EtcdConnection/etcd", **request
    )
    assert scene.world.nospace
    (warning,) = (message for reason, message in told if reason == "NoSpaceAlarm")
    return warning


def test_members_that_differ_only_just_before_the_disarm(scene):
    def diverge():
        scene.world.members[2].lost_writes = 3

    scene.before("alarms", diverge, when=lambda: scene.state.defragmented == 3)
    assert ADVICE in warning_of(scene)


@pytest.mark.parametrize("dry_run", [False, True])
def test_corrupt_in_a_run_that_never_begins(scene, monkeypatch, dry_run):
    real = PretendedClient.status

    async def status(self, **options):
        found = await real(self, **options)
        return replace(found, errors=(*found.errors, "memberID:2 alarm:CORRUPT "))

    monkeypatch.setattr(PretendedClient, "status", status)
    assert ADVICE in warning_of(scene, dry_run=dry_run)
