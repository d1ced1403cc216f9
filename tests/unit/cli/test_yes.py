"""`--yes` answers questions, and overrides no guard. The servers are fakes.

Each command has a scene in which it asks and then acts. Each of its guards changes that scene in one thing.
"""

import re
import shutil
from collections.abc import Callable
from dataclasses import dataclass

import click
import pytest

from etcdmaint.cli import app
from etcdmaint.compression.frame import encode
from etcdmaint.rollout.servers.fleet import ApiServerSet
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, MARKER, compress
from tests.unit.cli.fake_host import Host
from tests.unit.cli.fake_operator import COMPLETE, FakeOperator, deflate, report
from tests.unit.cli.fake_plane import ENCRYPTED, FakePlane, key_of
from tests.unit.cli.fake_servers import servers
from tests.unit.cli.modelled_etcd import ModelledEtcd
from tests.unit.compression.objects import DAMAGED_CHECKSUM, protobuf
from tests.unit.rollout.policies import V1_37
from tests.unit.storage.fake_etcd import QUOTA


@dataclass
class Scene:
    """`acted` tells whether the command has done what its guards prevent. `person` is asked."""

    it: object
    words: str
    acted: Callable[[], object]

    @property
    def person(self):
        return getattr(self.it, "plane", self.it)

    def run(self, *more):
        return self.it.run(*self.words.split(), *" ".join(more).split())


@dataclass
class Guard:
    """With these `flags`, and after `prepare`, the command `says` why it does not act. `lifted_by` makes it."""

    says: str
    prepare: Callable = lambda _: None
    flags: str = ""
    lifted_by: str = ""


def defragmented(model):
    return lambda: any(each.defragmentations for each in model.members)


def defrag(*fixtures, **_):
    model = ModelledEtcd(*fixtures)
    model.fill(0.3)
    model.compact()
    return Scene(model, "defrag", defragmented(model))


def rescue(*fixtures, **_):
    model = ModelledEtcd(*fixtures)
    model.fill(1.01)
    return Scene(model, "rescue", defragmented(model))


def purge(*fixtures, **_):
    plane = FakePlane(*fixtures)
    plane.create("configmaps/shop/a", finalizers=["f"])
    return Scene(plane, "storage purge cm -A", lambda: plane.deleted)


def purge_in_etcd(*fixtures, **_):
    plane = FakePlane(*fixtures)
    plane.create("configmaps/shop/a")
    return Scene(plane, "storage purge cm -A --in-etcd", lambda: plane.etcd.deletions)


def writing_back(words):
    def scene(*fixtures, **_):
        plane = FakePlane(*fixtures)
        plane.etcd.write(MARKER, b"")
        plane.etcd.write(KEY, FRAME)
        return Scene(plane, words, lambda: plane.etcd.value(KEY) == BARE)

    return scene


def controlled_by_another_object(plane):
    compress(plane.etcd, "configmaps")
    metadata = {"namespace": "other", "name": "etcd", "generation": 1}
    other = {"metadata": metadata, "spec": {"gateway": {}}}
    list_others = plane.list

    async def list_objects(resource, namespace="", **options):
        if resource.kind == "StorageCompressionConfiguration" and not namespace:
            return [other]
        return await list_others(resource, namespace, **options)

    plane.list = list_objects


def gateway_enable(*fixtures, **_):
    operator = FakeOperator(*fixtures)
    operator.reports = [report("Converged")]
    compress(operator.etcd, "configmaps")
    operator.etcd.write(KEY, BARE)
    return Scene(operator, "gateway enable configmaps", lambda: operator.etcd.value(KEY) == FRAME)


def migrating(words, policy, value):
    def scene(*fixtures, **_):
        operator = FakeOperator(*fixtures)
        operator.configure(deflate(policy))
        operator.reports = [COMPLETE] * 9
        operator.etcd.write(KEY, value)
        return Scene(operator, f"compression {words}", lambda: "write" in operator.story)

    return scene


def install(*fixtures, folders):
    host = Host(*fixtures, folders.mktemp("host"))
    words = f"compression install --manifest={host.path} --timeout=3s"
    return Scene(host, words, lambda: not host.is_untouched())


def fleet(**how):
    return lambda it: setattr(getattr(it, "plane", it), "fleet", servers(**how))


def etcd(**state):
    return lambda it: vars(it.etcd).update(state)


def filled(*shares):
    return lambda it: it.etcd.fill(*shares)


def written(value):
    return lambda it: it.etcd.write(KEY, value)


def another_cluster(it):
    getattr(it, "plane", it).become_another_cluster()


def stopped(*numbers):
    return lambda model: [model.members[each].stop() for each in numbers]


def frames_that_would_not_fit(it):
    it.etcd.write(key_of("jobs/shop/a"), encode(protobuf(size=300_000)))
    it.etcd.fill(0.88)


def without_object(operator):
    operator.objects.clear()
    operator.plane.fleet = servers("sha256:by-hand")


def edited_meanwhile(operator):
    operator.reports = [{"metadata": {"generation": 2}}]


OF_A_RUN = {
    "lock": Guard("held by another", ModelledEtcd.hold_lock, lifted_by="--break-lock"),
    "member down": Guard("nothing was touched", stopped(2), lifted_by="--accept-down=m3"),
    "no majority": Guard("no answer", stopped(1, 2), "--accept-down=m2 --accept-down=m3"),
    "unknown member": Guard("is no member", flags="--accept-down=m4"),
    "members differ": Guard("m3 differs", lambda model: model.lose_writes(model.members[2])),
    "unsafe release": Guard(
        "3.5.4", lambda model: model.run_release("3.5.4"), lifted_by="--allow-unsafe-version=3.5.4"
    ),
    "disk": Guard("NoDiskSpace", flags="--volume-size=600Mi -o wide"),
    "time": Guard("TurnTooLong", ModelledEtcd.record_rate, flags="--max-turn=1ms -o wide"),
}
OF_A_REWRITE = {
    "file": Guard("`etcdmaint defrag --all`", filled(0.1, 0.96)),
    "member down": Guard("etcd-3", etcd(down={3})),
    "unknown quota": Guard("no member tells its quota", etcd(quota=0)),
}
OF_A_MIGRATION = {
    "old release": Guard("needs Kubernetes 1.38", fleet(version=V1_37)),
    "API server down": Guard("1 of 2 API servers is up", fleet(missing="b")),
    "another cluster": Guard("another API server's etcd", another_cluster),
    "no object": Guard("no StorageCompressionConfiguration", without_object),
    "edited": Guard("another client has changed the policy", edited_meanwhile),
    "failed": Guard(
        "no good", lambda it: it.reports.insert(0, {"phase": "Failed", "message": "no good"})
    ),
    "admission": Guard(
        "would change", lambda it: it.mutated.add(KEY), lifted_by="--accept-changes"
    ),
}
GROWTH = Guard("--accept-growth goes on", frames_that_would_not_fit, lifted_by="--accept-growth")
DAMAGED = Guard("cannot be read", written(DAMAGED_CHECKSUM))
MOVED = Guard("compress by themselves", fleet(file="sha256:a"))

COMMANDS = {
    "defrag": (
        defrag,
        OF_A_RUN
        | {
            "dry run": Guard("would be defragmented", flags="--dry-run"),
            "rule": Guard("BelowThreshold", flags="--free-space-above=1Gi -o wide"),
        },
    ),
    "rescue": (
        rescue,
        OF_A_RUN
        | {
            "not full": Guard("NOSPACE is not armed", lambda model: model.etcd.alarms.clear()),
            "wide brake": Guard("needs --brake-namespace", flags="--brake=configmaps"),
            "dry run": Guard("nothing was changed", flags="--dry-run"),
        },
    ),
    "storage purge": (
        purge,
        {
            "dry run": Guard("would be deleted", flags="--dry-run"),
            "empty writer": Guard("is empty", flags="--writer="),
            "another cluster": Guard("another API server's etcd", another_cluster),
            "NOSPACE": Guard("NOSPACE is armed", etcd(nospace=True)),
            "unknown quota": Guard("not known whether etcd has room", etcd(quota=0)),
            "no room": Guard("--history=75s", filled(0.1, 0.9899)),
            "unreadable": Guard("could not be checked", written(ENCRYPTED + bytes(40)), "-l !a"),
        },
    ),
    "storage purge --in-etcd": (
        purge_in_etcd,
        {
            "dry run": Guard("would be deleted", flags="--dry-run"),
            "finalizer": Guard(
                "has finalizers", lambda it: it.create("configmaps/shop/a", finalizers=["f"])
            ),
            "unreadable": Guard(
                "could not be checked", lambda it: it.create("configmaps/shop/a", encrypted=True)
            ),
            "tenants": Guard(
                "--storage-prefix", lambda it: it.etcd.write(b"/other/pods/a/b", protobuf())
            ),
            "disk": Guard(
                "a full disk stops it",
                etcd(nospace=True, file=QUOTA),
                f"--volume-size={QUOTA + 10}",
            ),
            "no room": Guard("--history=75s", filled(0.989999)),
        },
    ),
    "storage rewrite": (
        writing_back("storage rewrite --to=bare"),
        OF_A_REWRITE
        | {
            "no room": Guard("raise --quota-backend-bytes", filled(0.895)),
            "damaged": DAMAGED,
            "no gateways": Guard("needs gateways that compress", flags="--to=framed"),
        },
    ),
    "gateway disable": (
        writing_back("gateway disable configmaps"),
        OF_A_REWRITE
        | {
            "no room": Guard("would then use", filled(0.895)),
            "damaged": DAMAGED,
            "another cluster": Guard("another API server's etcd", another_cluster),
            "API servers compress": MOVED,
            "gateways go on": Guard("other/etcd", controlled_by_another_object),
        },
    ),
    "gateway enable": (
        gateway_enable,
        OF_A_REWRITE
        | {
            "file": Guard("has no room", filled(0.96)),
            "only verify": Guard("store it uncompressed", flags="--verify"),
            "API servers compress": MOVED,
            "refused": Guard(
                "sorry", lambda it: it.reports.insert(0, report("InvalidSpec", "sorry"))
            ),
            "no gateways": Guard("needs gateways that compress", lambda it: compress(it.etcd)),
        },
    ),
    "compression enable": (
        migrating("enable configmaps", "pods", BARE),
        OF_A_MIGRATION
        | {
            "growth": GROWTH,
            "not served": Guard("serves no wigdets", flags="wigdets.example.com"),
            "invalid policy": Guard("the policy cannot be used", flags="--min-size=1"),
        },
    ),
    "compression disable": (
        migrating("disable configmaps", "configmaps", FRAME),
        OF_A_MIGRATION
        | {
            "growth": GROWTH,
            "not served": Guard("does not serve it", flags="wigdets.example.com"),
            "gateways compress": Guard(
                "use `etcdmaint gateway disable`",
                lambda it: it.configure(
                    deflate("configmaps"), gateway={"compress": ["configmaps"]}
                ),
            ),
        },
    ),
    "compression migrate": (migrating("migrate", "configmaps", BARE), OF_A_MIGRATION),
    "compression install": (
        install,
        {
            "dry run": Guard("Dry run", flags="--dry-run"),
            "growth": GROWTH,
            "old release": Guard(
                "needs Kubernetes 1.38", lambda it: it.change("other", version=V1_37)
            ),
            "API server down": Guard(
                "2 of 3", lambda it: setattr(it, "fleet", ApiServerSet(incomplete_reason="c"))
            ),
            "another cluster": Guard("another API server's etcd", another_cluster),
            "another host": Guard("not one of", lambda it: it.change("server", address="a:6443")),
            "lease": Guard("could not be acquired", Host.take_lease),
            "copy": Guard(
                "describes the same Pod", lambda it: shutil.copy(it.path, f"{it.path}.bak")
            ),
            "migration": Guard(
                "would rewrite", lambda it: it.migrations.append({"metadata": {"name": "m"}})
            ),
        },
    ),
}
ROWS = [(command, name) for command, (_, guards) in COMMANDS.items() for name in guards]
LIFTED = [(command, name) for command, name in ROWS if COMMANDS[command][1][name].lifted_by]


@pytest.fixture
def scene_of(etcdmaint, monkeypatch, tmp_path_factory):
    return lambda command: COMMANDS[command][0](etcdmaint, monkeypatch, folders=tmp_path_factory)


def flags_by_command(group=app.etcdmaint, path=""):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield f"{path}{name}", {flag for each in command.params for flag in each.opts}
        if isinstance(command, click.Group):
            yield from flags_by_command(command, f"{path}{name} ")


def test_the_table_has_every_command_with_the_flag_and_every_flag_that_lifts_a_guard():
    found = {command: flags for command, flags in flags_by_command() if "--yes" in flags}
    found["storage purge --in-etcd"] = found["storage purge"]
    assert found.keys() == COMMANDS.keys()
    for command, (_, guards) in COMMANDS.items():
        lifting = set(filter(re.compile("--(accept|allow|break|force|skip)").match, found[command]))
        lifting.discard("--allow-plaintext-password")
        assert lifting == {each.lifted_by.partition("=")[0] for each in guards.values()} - {""}


@pytest.mark.parametrize(("command", "name"), ROWS)
def test_yes_overrides_no_guard(scene_of, command, name):
    scene, guard = scene_of(command), COMMANDS[command][1][name]
    guard.prepare(scene.it)
    said = scene.run(guard.flags, "--yes")
    assert not scene.acted(), said.everything
    assert guard.says in said.everything


@pytest.mark.parametrize(("command", "name"), LIFTED)
def test_a_guard_yields_to_its_own_flag(scene_of, command, name):
    scene, guard = scene_of(command), COMMANDS[command][1][name]
    guard.prepare(scene.it)
    said = scene.run(guard.flags, guard.lifted_by, "--yes")
    assert scene.acted(), said.everything


@pytest.mark.parametrize("command", COMMANDS)
def test_yes_does_what_the_answer_yes_does_and_no_does_nothing(scene_of, command):
    """The time shows that no wait is cut short."""
    ends = []
    for agrees, flag in (False, ""), (True, ""), (False, "--yes"):
        scene = scene_of(command)
        scene.person.agrees = agrees
        if command == "defrag":  # It asks only while a member is down.
            stopped(2)(scene.it)
            flag += " --accept-down=m3"
        said = scene.run(flag, "--keep=10m" * (command == "rescue"))
        assert bool(scene.person.questions) == ("--yes" not in flag), said.everything
        ends.append((bool(scene.acted()), said.code, scene.person.loop.now))
    refused, answered, unasked = ends
    assert (refused[0], answered[:2]) == (False, (True, 0))
    assert unasked == pytest.approx(answered, abs=30)
