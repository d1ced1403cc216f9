"""A test that fails while the machine stands still is repeated, and no other."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]

TESTS = """
import os
import signal
import subprocess

import pytest

from tests import standstill
from tests.controlplane.processes import Server

standstill.ATTEMPTS, standstill.NOTICED = 2, 0.6
runs = {"server": 0, "once": 0, "always": 0, "passes": 0, "healthy": 0}

def stand_still():
    # Whoever stands still cannot wake itself up.
    wake = subprocess.Popen(["/bin/sh", "-c", f"sleep 0.8; kill -CONT {os.getpid()}"])
    os.kill(os.getpid(), signal.SIGSTOP)
    wake.wait()

@pytest.fixture(scope="module")
def server(tmp_path_factory):
    runs["server"] += 1
    with Server("idle", ["sleep", "300"], tmp_path_factory.mktemp("idle") / "log"):
        yield runs["server"]

def test_once(server):
    runs["once"] += 1
    if runs["once"] == 1:
        stand_still()
    assert runs["once"] == server == 2

def test_a_fault(server):
    runs["healthy"] += 1
    assert runs["healthy"] > 1

def test_always():
    runs["always"] += 1
    stand_still()
    assert runs["always"] > 2

def test_passes(server):
    runs["passes"] += 1
    stand_still()

def test_without_the_server():
    assert False

@pytest.mark.skip(reason="a skipped test must not count as a use of the server")
def test_shows_nothing(server):
    pass

def test_what_is_shared_was_broken_by_it(server):
    assert runs == {"server": 4, "once": 2, "always": 2, "passes": 1, "healthy": 1}

@pytest.fixture
def pause_at_the_end():
    yield
    stand_still()

def test_before_the_pause(server, pause_at_the_end):
    assert False

def test_the_server_still_works(server):
    pass

def test_later(server):
    assert False

def test_warned():
    stand_still()
    raise UserWarning
"""


def test_a_test_is_repeated_with_everything_anew_only_if_the_machine_stood_still(
    tmp_path: Path,
) -> None:
    """A fault fails at once, and one that outlasts every attempt fails as well."""
    file = tmp_path / "test_inner.py"
    file.write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "tests.standstill", "-n", "1"]
    command += [f"--rootdir={tmp_path}", "-p", "no:cacheprovider", str(file)]
    env = os.environ | {"PYTEST_ADDOPTS": ""}
    done = subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, timeout=120)
    said = done.stdout
    assert "6 failed, 4 passed, 1 skipped, 3 repeated" in said, said + done.stderr
    assert re.findall(r"^____* (test_\w+) ___", said, re.MULTILINE) == [
        "test_a_fault",
        "test_always",
        "test_without_the_server",
        "test_before_the_pause",
        "test_later",
        "test_warned",
    ]
    assert re.search(r"REPEATED .*::test_once: the machine stood still for \d+\.\d s\n", said)
