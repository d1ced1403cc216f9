"""Input as people type and save it, and text from servers on the screen."""

import io
import logging
from pathlib import Path

import click
import pytest
import yaml
from rich.console import Console
from rich.live import Live

from etcdmaint.cli import console
from etcdmaint.cli.commands.protect import protect
from etcdmaint.cli.commands.top import WriterRow, WritersReport, _Screen
from etcdmaint.cli.options import SIZE
from etcdmaint.cli.source.etcdctl_options import read_address_map, target_from
from etcdmaint.cli.source.resource_names import resource_named
from etcdmaint.cli.source.scan_flags import read_policy
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from etcdmaint.errors import InvalidInput
from etcdmaint.observability.logging import _TextLine
from tests.unit.cli.decoding import CONFIG

EXAMPLE = Path(__file__).parents[3] / "examples/storagecompressionconfiguration.yaml"
MANIFESTS = EXAMPLE.with_name("etcdconnection.yaml").read_text() + "---\n" + EXAMPLE.read_text()
STEERING = "a\x1b]0;title\x07\x9b2J\u202e[bold]b"


@pytest.mark.parametrize(
    "text", ["a:1,b:2,", ",a:1,,b:2", '"a:1","b:2"', '"a:1,b:2"', "a:1, b:2, \r"]
)
def test_endpoints_may_have_spare_commas_and_quotes(text):
    assert [seed.target for seed in target_from(endpoints=(text,)).seeds] == ["a:1", "b:2"]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("200m", "less than a byte.*200Mi"),
        ("2000m", "only 2 bytes.*2000Mi"),
        ("0.5", "less than a byte"),
    ],
)
def test_a_size_with_a_mistaken_unit_is_refused(text, told):
    with pytest.raises(InvalidInput, match=told):
        SIZE.read(text)


@pytest.mark.parametrize("flag", ["--memory-size", "--volume-size"])
def test_a_hosts_size_without_its_unit_is_refused(flag):
    (option,) = (each for each in protect.params if flag in each.opts)
    assert option.type.read("1Mi") == 1 << 20
    with pytest.raises(InvalidInput, match="'8' is only 8 bytes: write a size such as"):
        option.type.read("8")


def test_crds_and_api_services_are_named_as_in_kubectl():
    assert resource_named("crd") == ("apiextensions.k8s.io", "customresourcedefinitions")
    assert resource_named("APIService") == ("apiregistration.k8s.io", "apiservices")


@pytest.mark.parametrize("read", [EncryptionConfiguration.read, read_policy, read_address_map])
@pytest.mark.parametrize("text", ["kind: Other thing", "[", "a: b c\nd: e"])
def test_an_error_names_the_file(tmp_path, read, text):
    (path := tmp_path / "mine.yaml").write_text(text)
    with pytest.raises(InvalidInput) as raised:
        read(path)
    assert str(raised.value).count(str(path)) == 1


def test_an_address_map_may_come_from_windows(tmp_path):
    (path := tmp_path / "map").write_bytes("a:1 b:2\r\n".encode("utf-8-sig"))
    assert read_address_map(str(path)).targets == {"a:1": "b:2"}


@pytest.mark.parametrize(
    ("text", "code", "told"),
    [
        (f"---\n{CONFIG}---\n# end\n", 0, "a valid EncryptionConfiguration"),
        (CONFIG.replace("- identity: {}", "- <<: {identity: {}}"), 0, "a valid"),
        (f"{CONFIG}---\n{CONFIG}", 0, "warning: line 9: an API server reads only the first"),
        (f"kind: Namespace\n---\n{CONFIG}", 1, "line 3: an API server reads only the first"),
        (MANIFESTS, 0, "a valid StorageCompressionConfiguration"),
        (
            yaml.dump({"kind": "List", "items": [*yaml.safe_load_all(MANIFESTS)]}),
            0,
            "a valid",
        ),
    ],
    ids=["separators", "merge key", "two", "not the first", "example", "list"],
)
def test_validate_takes_several_documents(etcdmaint, tmp_path, text, code, told):
    (path := tmp_path / "file.yaml").write_text(text)
    said = etcdmaint("storage", "validate", str(path))
    assert (said.code, told in said.out) == (code, True), said.everything


@pytest.mark.parametrize("fault", ["", STEERING])
def test_the_screen_of_top_shows_text_from_servers_as_text(fault):
    screen, terminal = _Screen("writes"), Console(file=io.StringIO(), width=300, height=20)
    screen._live = Live(console=terminal)
    screen.draw(WritersReport(STEERING, 1, 1, 1, 1, [WriterRow(1, 1, 1, *[STEERING] * 4)], fault))
    terminal.print(screen._live.renderable)
    assert terminal.file.getvalue().count("a?]0;title??2J?[bold]b") == 5


def test_a_log_line_shows_text_from_servers_as_text():
    line = _TextLine().format(logging.makeLogRecord({"name": "etcdmaint", "msg": STEERING}))
    assert line.endswith(r"a\x1b]0;title\x07\x9b2J\u202e[bold]b")


def test_a_question_shows_text_from_servers_as_text(monkeypatch):
    asked = []
    monkeypatch.setattr(click, "confirm", lambda question, err: asked.append(question))
    console.confirm(STEERING)
    assert asked == ["a?]0;title??2J?[bold]b"]
