"""The scripts in .ci stop at a failure, tell the time of each step, and repeat no Python."""

import re
import subprocess
from pathlib import Path

import pytest

from scripts import bundle_packages, other_python

STEPS = Path(__file__).parents[2] / ".ci" / "steps.sh"


def rows_of(said):
    return re.findall(r"^ +\d+:\d\d +\d* +(\S.*)", said, re.MULTILINE)


@pytest.mark.parametrize("code", [0, 3])
def test_a_script_ends_with_the_times_of_its_steps_and_the_code_of_a_failed_one(code):
    second = f"echo complaint >&2; exit {code}"
    script = f"source \"$0\"; step test -f Makefile; step sh -c '{second}'; step true"
    done = subprocess.run(["bash", "-c", script, STEPS], cwd="/", capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (code, "complaint\n")
    steps = ["test -f Makefile", f"sh -c {second}", *([] if code else ["true"])]
    assert rows_of(done.stdout) == [*steps, f"all, with exit code {code}"]


@pytest.mark.parametrize(
    ("kill", "code"),
    [("kill -TERM $PPID", 143), ("kill -TERM $PPID $$", 143), ("kill -KILL $$", 137)],
)
def test_a_script_that_is_cut_off_fails_and_shows_the_step_that_ran(kill, code):
    script = f"source \"$0\"; step sh -c '{kill}'; step true"
    done = subprocess.run(["bash", "-c", script, STEPS], capture_output=True, text=True)
    assert done.returncode == code
    assert rows_of(done.stdout) == [f"sh -c {kill}", f"all, with exit code {code}"]


@pytest.mark.parametrize(
    ("shipped", "newest", "wanted"),
    [
        ("3.11.17", "3.15.1", ["newest"]),
        ("3.12.1", "3.15.1", ["shipped", "newest"]),
        ("3.15.0", "3.15.1", ["shipped"]),
        ("3.11.17", "3.11.18", []),
    ],
)
def test_each_minor_version_of_python_runs_once_and_the_oldest_always(
    monkeypatch, shipped, newest, wanted
):
    def pins(_, file):
        version = newest if file == other_python.NEWEST else shipped
        return [bundle_packages.Pin(name, version, "", "") for name in ("python_abi", "python")]

    monkeypatch.setattr(bundle_packages, "pins", pins)
    assert other_python.others("3.11") == [*wanted, "oldest"]
