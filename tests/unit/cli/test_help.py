"""The help of each command has examples that the command accepts, and its own flags first."""

import re
import shlex

import click
import pytest

from etcdmaint import __version__
from etcdmaint.cli import app

from .commandline import CommandLine

SHOWN = [path for path, summary in app.COMMANDS.items() if summary]


@pytest.mark.parametrize("path", SHOWN)
def test_the_command_parses_every_example_in_its_help(etcdmaint: CommandLine, path: str) -> None:
    section = etcdmaint(*path.split(), "--help").out.split("\nExamples:\n")[1].split("\n\n")[0]
    examples = re.findall(r"^  etcdmaint (.*?)(?: > \S+)?$", section, re.MULTILINE)
    assert len(examples) == section.count("  # ") > 0
    command: click.Command | None = app.etcdmaint
    for name in path.split():
        assert isinstance(command, click.Group)
        command = command.get_command(click.Context(command), name)
    assert command is not None
    for example in examples:
        assert example.startswith(f"{path} ")
        command.make_context(path, shlex.split(example.removeprefix(path))).close()


@pytest.mark.parametrize(
    ("path", "own"), [("status", "--output"), ("compact", "--watch"), ("gateway run", "--listen")]
)
def test_the_connection_flags_stand_apart(etcdmaint: CommandLine, path: str, own: str) -> None:
    text = etcdmaint(*path.split(), "--help").out.split("\nOptions:\n")[1]
    first, second = (
        re.findall(r"^  (?:-\w, )?(--[\w-]+)", part, re.MULTILINE)
        for part in text.split("\nConnection options:\n")
    )
    assert own in first
    assert {"--endpoints", "--cacert"} <= set(second) - set(first)


def test_the_help_says_where_the_pages_are_that_messages_name(etcdmaint: CommandLine) -> None:
    shown = " ".join(etcdmaint("--help").out.split())
    assert f"folder docs/ of the source of etcdmaint {__version__}." in shown
