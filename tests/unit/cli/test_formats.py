"""Every command prints its result in each format of its `-o`. The servers are fakes."""

import json
from contextlib import nullcontext
from unittest.mock import AsyncMock

import click
import pytest
import yaml

from etcdmaint.api.custom_resources.brake import ETCD_BRAKES, Brake, BrakeScope
from etcdmaint.chart.connect.facts import ConnectionFacts
from etcdmaint.cli import app
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.protection.brakes.objects import BrakePolicy
from tests.unit.cli.commandline import CommandLine
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, MARKER
from tests.unit.cli.fake_operator import FakeOperator, deflate
from tests.unit.cli.fake_plane import FakePlane
from tests.unit.cli.modelled_etcd import ModelledEtcd
from tests.unit.clock import START
from tests.unit.kube.fakes import FakeApi

POLICY = b"""\
apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
compressionResources: [{resources: [configmaps], algorithm: Deflate}]
"""


@pytest.fixture
def etcdmaint(capsysbinary, monkeypatch):
    """Some formats are no text."""
    return CommandLine(capsysbinary, monkeypatch)


def filled(share):
    def scene(etcdmaint, monkeypatch, _):
        model = ModelledEtcd(etcdmaint, monkeypatch)
        model.fill(share)
        return model.run

    return scene


def objects(etcdmaint, monkeypatch, _):
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.create("configmaps/shop/a")
    found = AsyncMock(return_value=ConnectionFacts(["http://etcd.invalid:2379"]))
    monkeypatch.setattr("etcdmaint.chart.connect.plan.gather_facts", found)
    return plane.run


def frames(etcdmaint, monkeypatch, _):
    operator = FakeOperator(etcdmaint, monkeypatch)
    operator.configure(deflate("configmaps"))
    operator.etcd.write(MARKER, b"")
    operator.etcd.write(KEY, FRAME)
    return operator.run


def braked(etcdmaint, monkeypatch, _):
    api = FakeApi()
    monkeypatch.setattr(KubernetesOptions, "api", lambda _: nullcontext(api))
    policy = AsyncMock(return_value=BrakePolicy())
    monkeypatch.setattr("etcdmaint.cli.commands.brake.read_policy", policy)
    brake = Brake("shop", BrakeScope("secrets", "shop"), START).to_wire()
    brake["metadata"] |= {"namespace": "", "uid": ""}
    api.put(ETCD_BRAKES, brake)
    return etcdmaint


def file_with(content):
    def scene(etcdmaint, _, folder):
        (folder / "input").write_bytes(content)
        return lambda *words: etcdmaint(*words, str(folder / "input"))

    return scene


SCENES = {
    "status": (filled(0.1), "", 0),
    "diagnose": (filled(0.1), "", 0),
    "top": (filled(0.1), "--for=1s", 0),
    "defrag": (filled(0.1), "--all", 0),
    "connect": (objects, "--name=shop/etcd", 0),
    "compact": (filled(0.1), "", 0),
    "rescue": (filled(1.01), "--yes", 0),
    "brake": (braked, "", 0),
    "storage decode": (file_with(FRAME), "", 0),
    "storage encode": (file_with(BARE), "--frame", 0),
    "storage get": (objects, "cm a -n shop", 0),
    "storage export": (objects, "cm -n shop", 0),
    "storage scan": (objects, "", 0),
    "storage estimate": (objects, "", 0),
    "storage purge": (objects, "cm -n shop --dry-run", 0),
    "storage rewrite": (frames, "--to=bare --yes", 0),
    "storage validate": (file_with(POLICY), "", 0),
    "storage verify-downgrade": (frames, "--apiserver=https://a.invalid:6443", 15),
    "compression status": (frames, "", 1),
    "gateway status": (frames, "", 1),
}
"""For each command: its scene, its arguments, and its exit code."""


def formats():
    context = click.Context(app.etcdmaint)
    for path in app.COMMANDS:
        group, _, name = path.rpartition(" ")
        for each in app.Commands(group).get_command(context, name).params:
            if "--output" in each.opts:
                yield from ((path, style) for style in each.type.choices)


@pytest.mark.parametrize(("command", "style"), list(formats()))
def test_a_command_prints_its_result(etcdmaint, monkeypatch, tmp_path, command, style):
    scene, arguments, code = SCENES[command]
    said = scene(etcdmaint, monkeypatch, tmp_path)(*f"{command} {arguments} -o {style}".split())
    assert (said.code, bool(said.out)) == (code, True), said.everything
    assert b"a fault of etcdmaint" not in said.err
    if read := {"json": json.loads, "yaml": yaml.safe_load}.get(style):
        assert read(said.out).get("exitCode", code) == code


@pytest.mark.parametrize(
    ("command", "flag", "value"),
    [
        ("storage get cm a", "-n", "shop"),
        ("storage get cm a -n shop", "-o", "json"),
        ("storage export cm -n shop", "-l", "app!=x"),
    ],
)
def test_a_short_flag_takes_its_value_after_an_equals_sign(
    etcdmaint, monkeypatch, command, flag, value
):
    run = objects(etcdmaint, monkeypatch, None)
    said = run(*command.split(), f"{flag}={value}")
    assert (said.code, said.out) == (0, run(*command.split(), flag, value).out)
    assert b"ConfigMap" in said.out
