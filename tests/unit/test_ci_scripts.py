"""The scripts in .ci stop at a failure, tell the time of each step, and repeat no Python."""

import re
import subprocess
from pathlib import Path

import pytest

from scripts import bundle_packages, other_python

STEPS = Path(__file__).parents[2] / ".ci" / "steps.sh"


@pytest.mark.parametrize("code", [0, 3])
def test_a_script_ends_with_the_times_of_its_steps_and_the_code_of_a_failed_one(code):
    second = f"echo complaint >&2; exit {code}"
    script = f"source \"$0\"; step test -f Makefile; step sh -c '{second}'; step true"
    done = subprocess.run(["bash", "-c", script, STEPS], cwd="/", capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (code, "complaint\n")
    rows = re.findall(r"^ +\d+:\d\d +\d* +(\S.*)", done.stdout, re.MULTILINE)
    steps = ["test -f Makefile", f"sh -c {second}", *([] if code else ["true"])]
    assert rows == [*steps, f"all, with exit code {code}"]


@pytest.mark.parametrize(
    ("shipped", "newest", "wanted"),
    [
        ("3.11.17", "3.15.1", ["newest"]),
        ("3.12.1", "3.15.1", ["shipped", "newest"]),
        ("3.15.0", "3.15.1", ["shipped"]),
        ("3.11.17", "3.11.18", []),
    ],
)
def test_each_minor_version_of_python_runs_once(monkeypatch, shipped, newest, wanted):
    def pins(_, file):
        version = newest if file == other_python.NEWEST else shipped
        return [bundle_packages.Pin(name, version, "", "") for name in ("python_abi", "python")]

    monkeypatch.setattr(bundle_packages, "pins", pins)
    assert other_python.others("3.11") == wanted
