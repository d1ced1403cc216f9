"""An EtcdDefrag that ends while NOSPACE stays armed posts one Warning, with the next step."""

from dataclasses import dataclass, field, replace

import pytest

from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.defrag.alarm_warning import NoSpaceBlocker, NoSpaceLeftArmed, alarm_warning
from etcdmaint.defrag.disarm_rule import find_obstacles
from etcdmaint.defrag.locking.tickets import HOLD_BELOW_TICKETS
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.errors import KubeError, MemberUnreachable
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from tests.unit.health.observations import member, observation, status

from . import pretended
from .interference import Scene
from .pretended import MIB, QUOTA

REFERENCE = "ns/EtcdConnection/etcd"


@dataclass(eq=False)
class Operator(Scene):
    """Keeps the Warnings about the alarm."""

    warnings: list = field(default_factory=list)

    def event(self, severity, reason, message):
        if (severity, reason) == (EventSeverity.WARNING, "NoSpaceAlarm"):
            assert self.state.phase.is_terminal
            self.warnings.append(message)

    def run(self, **request):
        asked = {"unattended": True, "wait_limit_seconds": None, "cluster_ref": REFERENCE}
        return super().run(**asked | request)


@pytest.fixture
def scene():
    scene = Operator()
    scene.fill()
    return scene


def changed(**fields):
    return lambda scene, _: vars(scene.world.members[2]).update(fields)


def at_the_end(call, change):
    def plan(scene, _):
        scene.before(call, lambda: change(scene), when=lambda: scene.state.defragmented == 3)

    return plan


def replaced(name, fails, keeps=False):
    """From the last member's end on, the fake member's call fails, or does nothing."""

    def plan(scene, monkeypatch):
        real = getattr(pretended.PretendedClient, name)

        async def call(*arguments, **options):
            if scene.state.defragmented < 3:
                return await real(*arguments, **options)
            if fails:
                raise MemberUnreachable("no answer")
            return None

        monkeypatch.setattr(pretended.PretendedClient, name, call)
        if keeps:
            replaced("disarm", fails=False)(scene, monkeypatch)

    return plan


def unknown_quota(scene, _):
    for each in scene.world.members.values():
        each.quota = 0
        each.in_use = each.db_size


def hold(scene, _):
    scene.move_tickets(len(scene.tickets) - HOLD_BELOW_TICKETS + 2)


WAYS = {
    "live data": (
        changed(db_size=QUOTA, in_use=QUOTA - MIB),
        {},
        "Defragmenting cannot free enough",
    ),
    "the rule": (
        changed(db_size=QUOTA),
        {"rule": DefragRule(free_space_above=4 * QUOTA)},
        "rule.all",
    ),
    "unknown quota": (unknown_quota, {}, "is not known: set"),
    "unsafe release": (changed(version="3.5.5"), {}, "Upgrade etcd"),
    "members differ": (changed(lost_writes=3), {}, "Do not defragment or disarm"),
    "hold": (hold, {}, "Then run `etcdmaint rescue --connection=ns/etcd`"),
    "dry run": (changed(), {"dry_run": True}, "A dry run changes nothing"),
    "dry run in a hold": (hold, {"dry_run": True}, "Stop the client"),
    "deadline": (lambda scene, _: scene.turn_unhealthy(), {}, "what stands in the way"),
    "lock lost": (at_the_end("alarms", Scene.move_tickets), {}, "Let it finish"),
    "disarm fails": (replaced("disarm", fails=True), {}, "which tries again"),
    "alarms unread": (replaced("alarms", fails=True, keeps=True), {}, "to see whether etcd takes"),
    "armed again": (replaced("disarm", fails=False), {}, "It came back at once"),
}


@pytest.mark.parametrize("way", WAYS)
def test_each_way_to_leave_the_alarm_has_one_warning_with_its_step(scene, monkeypatch, way):
    prepare, request, step = WAYS[way]
    prepare(scene, monkeypatch)
    scene.run(**request)
    assert scene.world.nospace
    (told,) = scene.warnings
    assert step in told


@pytest.mark.parametrize(
    ("third", "learner", "step"),
    [
        (status(3, errors=("memberID:3 alarm:CORRUPT ",)), False, "Do not defragment or disarm"),
        (MemberUnreachable("no answer"), False, "Bring that member back"),
        (status(3, db_size=950 * MIB, is_learner=True), True, "etcdutl defrag"),
    ],
)
def test_what_a_member_says_at_the_end_decides_the_step(third, learner, step):
    seen = observation(
        members=(member(1), member(2), member(3, is_learner=learner)),
        statuses={**observation().statuses, 3: third},
    )
    quotas = dict.fromkeys((1, 2, 3), 1000 * MIB)
    (found,) = find_obstacles((), seen, quotas, "", 0, HEADROOM_LIMIT)
    assert step in alarm_warning(NoSpaceLeftArmed(found.cause, found.text), REFERENCE)


def test_a_full_disk_comes_before_the_size_of_the_file(scene):
    scene.world.members[2].db_size = QUOTA
    scene.target = replace(scene.target, volume_size=QUOTA + MIB)
    scene.run()
    (told,) = scene.warnings
    assert "Make room on the disk" in told


def test_an_end_that_is_written_at_the_second_try_is_told_once(scene):
    vars(scene.world.members[2]).update(db_size=QUOTA, in_use=QUOTA - MIB)
    failures = [KubeError("no answer")]
    record = scene.record

    async def failing(state):
        if state.phase.is_terminal and failures:
            raise failures.pop()
        await record(state)

    scene.record = failing
    scene.run()
    assert (failures, len(scene.warnings)) == ([], 1)


def test_a_run_that_disarms_does_not_warn(scene):
    scene.run()
    assert (scene.world.nospace, scene.warnings) == (False, [])


@pytest.mark.parametrize(("full", "unattended"), [(False, True), (True, False)])
def test_a_failure_without_the_alarm_and_the_command_line_do_not_warn(scene, full, unattended):
    scene.world.nospace = full
    scene.world.members[2].version = "3.5.5"
    assert scene.run(unattended=unattended).state.reason == "UnsafeEtcdVersion"
    assert scene.warnings == []


@pytest.mark.parametrize("cause", NoSpaceBlocker)
def test_each_cause_has_a_step_and_an_etcd_cluster_gets_no_connection_flag(cause):
    told = alarm_warning(NoSpaceLeftArmed(cause, "Armed"), "ns/EtcdCluster/etcd")
    assert len(told) > len("Armed. ")
    assert "--connection" not in told


@pytest.mark.parametrize(
    ("of_policy", "where"), [(True, "EtcdDefragPolicy"), (False, "EtcdDefrag")]
)
def test_an_unsafe_release_names_the_upgrade_and_then_the_whole_override(scene, of_policy, where):
    """The annotation replaces one that allows another member's release."""
    scene.world.members[1].version = "3.5.4"
    scene.world.members[2].version = "3.5.5"
    told = scene.run(created_by_policy=of_policy, allow_unsafe_version="3.5.4").state.message
    parts = "Upgrade etcd", "risk of losing data", "allow-unsafe-version=3.5.4,3.5.5 ", f"{where};"
    places = [told.index(part) for part in parts]
    assert places == sorted(places)
