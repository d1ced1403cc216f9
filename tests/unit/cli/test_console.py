"""What a command writes, and where."""

import asyncio
import contextlib
import io
import json
import sys
import threading
from dataclasses import dataclass
from datetime import UTC, datetime
from fractions import Fraction

import pytest
import yaml

from etcdmaint.cli import progress as status_line
from etcdmaint.cli.console import (
    CommandResult,
    ProgressLine,
    confirm,
    print_document,
    print_line,
    print_note,
    print_table,
    show,
)
from etcdmaint.cli.exits import ExitCode


class Screen(io.StringIO):
    """A terminal."""

    def __init__(self) -> None:
        super().__init__()
        self.drawn = threading.Event()

    def write(self, text: str) -> int:
        written = super().write(text)
        if "longer" in text:
            self.drawn.set()
        return written

    def isatty(self) -> bool:
        return True


@dataclass(frozen=True, slots=True)
class Found(CommandResult):
    member_id: int = 0xABC
    db_size: int | None = None
    code: ExitCode = ExitCode.NOT_NOW
    share: Fraction = Fraction(1, 2)
    since: datetime = datetime(2026, 5, 4, 12, 0, tzinfo=UTC)
    below: tuple[dict[str, int], ...] = ({"keep_me": 1},)

    def print_for_people(self, *, wide: bool) -> None:
        print_line("wide" if wide else "narrow")


def test_a_result_is_its_fields_for_programs_and_what_it_tells_for_people(
    capsys: pytest.CaptureFixture[str],
) -> None:
    show(Found(), "json")
    assert json.loads(capsys.readouterr().out) == {
        "memberID": "0000000000000abc",
        "dbSize": None,
        "code": 3,
        "share": 0.5,
        "since": "2026-05-04T12:00:00Z",
        "below": [{"keep_me": 1}],
    }
    show(Found(), "yaml")
    assert "memberID: 0000000000000abc\n" in capsys.readouterr().out
    show(Found(), "wide")
    show(Found(), "table")
    assert capsys.readouterr().out == "wide\nnarrow\n"


@pytest.mark.parametrize("variable", [("NO_COLOR", "1"), ("TERM", "dumb"), ("TERM", "xterm")])
def test_a_terminal_gets_plain_text_where_it_asks_for_it(
    variable: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setenv(*variable)
    screen = Screen()
    monkeypatch.setattr("sys.stdout", screen)
    print_table(("A",), [("b",)])
    assert ("\x1b" in screen.getvalue()) == (variable[1] == "xterm")


def test_each_line_of_a_result_reaches_a_pipe_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """`compact --watch | grep …` has minutes between two of them."""
    pipe = io.BytesIO()
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(pipe))
    print_line("round 3")
    assert pipe.getvalue() == b"round 3\n"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has /dev/full")
def test_a_note_that_nobody_can_hear_does_not_end_a_command() -> None:
    """Its exit code is that of what it did, also where standard error is a log on a full disk."""
    with open("/dev/full", "w") as full, pytest.MonkeyPatch.context() as patch:
        patch.setattr("sys.stderr", full)
        print_note("waits")
        with contextlib.suppress(OSError):
            full.flush()
        patch.undo()
        with contextlib.suppress(OSError):
            full.close()


@pytest.mark.parametrize(
    ("typed", "agreed", "told"),
    [
        ("y\n", True, ""),
        ("n\n", False, "etcdmaint: nothing was changed\n"),
        ("", False, "etcdmaint: no answer, so nothing was changed; --yes answers for you\n"),
    ],
)
def test_without_a_yes_nothing_is_changed(
    typed: str,
    agreed: bool,
    told: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(typed))
    assert confirm("Go on?") is agreed
    assert capsys.readouterr().err.endswith(told)


def test_a_no_after_a_first_step_does_not_call_that_undone(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO("n\n"))
    assert not confirm("The old ones too?", "the old ones stay as they are")
    assert capsys.readouterr().err.endswith("etcdmaint: the old ones stay as they are\n")


LONG = "a line that is longer than any terminal " * 5


async def test_the_line_of_a_terminal_is_never_wider_than_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A wider one scrolls the terminal, at every tick."""
    screen = Screen()
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr("sys.stderr", screen)
    progress = ProgressLine(lambda: LONG)
    async with progress.shown():
        assert screen.drawn.is_set()
        progress.say("evil \x1b[2J [red]name[/red]")
    drawn = screen.getvalue()
    assert "…" in drawn
    assert LONG[:80] not in drawn
    # What comes from etcd cannot steer the terminal, which is given back with its cursor.
    assert "\x1b[2J" not in drawn
    assert "[red]name[/red]" in drawn
    assert drawn.rfind("\x1b[?25h") > drawn.rfind("\x1b[?25l")


@pytest.fixture
def screen(monkeypatch: pytest.MonkeyPatch) -> Screen:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setenv("NO_COLOR", "1")
    monkeypatch.setattr(status_line, "_QUIET_SECONDS", 0.0)
    return Screen()


def test_the_innermost_work_is_shown_while_the_main_thread_is_busy(screen: Screen) -> None:
    with (
        contextlib.redirect_stderr(screen),
        contextlib.redirect_stdout(screen),
        status_line.show_activity("outer"),
    ):
        for _ in status_line.count_with_progress(["only"], "a longer task"):
            assert screen.drawn.wait(60)
            print_line("a result")
    assert "a longer task: 0 of 1 (" in screen.getvalue()
    assert "\r\x1b[Ka result\n" in screen.getvalue()
    assert screen.getvalue().endswith(("\r\x1b[K", "\n"))


def test_a_terminal_breaks_a_sentence_between_words_and_a_pipe_never(
    screen: Screen, capsys: pytest.CaptureFixture[str]
) -> None:
    text = "1. The file of this member has about 561.9Ki, so run `etcdmaint defrag --all` now."
    print_line(text)
    assert capsys.readouterr().out == f"{text}\n"
    with contextlib.redirect_stdout(screen):
        print_line(text)
    assert screen.getvalue().splitlines() == [
        "1. The file of this member has about",
        "   561.9Ki, so run",
        "   `etcdmaint defrag --all` now.",
    ]


def test_a_size_in_a_table_has_its_unit_on_a_terminal_and_stays_a_quantity_in_a_pipe(
    screen: Screen, capsys: pytest.CaptureFixture[str]
) -> None:
    for stream in (screen, sys.stdout):
        with contextlib.redirect_stdout(stream):
            print_table(("NAME", "SIZE"), [("16B", "160B")], numbers=frozenset({"SIZE"}))
    assert screen.getvalue().split()[2:] == ["16B", "160B"]
    assert capsys.readouterr().out.split()[2:] == ["16B", "160"]


def test_elsewhere_a_line_is_written_where_it_has_changed(
    capsys: pytest.CaptureFixture[str],
) -> None:
    lines = iter(["", "one", "one", "two"])
    progress = ProgressLine(lambda: next(lines))
    for _ in range(4):
        progress.tick()
    progress.close()
    assert capsys.readouterr().err == "one\ntwo\n"


async def test_a_terminal_that_has_gone_away_does_not_stop_the_work(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Gone(Screen):
        def write(self, text: str) -> int:
            raise OSError(5, "Input/output error")

    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stderr", Gone())
    progress = ProgressLine(lambda: "goes on")
    async with progress.shown():
        await asyncio.sleep(0.05)
        progress.say("said")


@pytest.mark.parametrize("style", ["json", "yaml"])
@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
def test_a_document_can_be_read_back_whatever_the_terminal_can_show(
    style: str, encoding: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    written = io.BytesIO()
    stdout = io.TextIOWrapper(written, encoding=encoding, errors="backslashreplace")
    monkeypatch.setattr("sys.stdout", stdout)
    print_document({"name": "\u00e9tcd \U0001f600"}, style)
    read = json.loads if style == "json" else yaml.safe_load
    assert read(written.getvalue().decode(encoding)) == {"name": "\u00e9tcd \U0001f600"}
