"""A failed test can be understood and replayed: its servers' logs are kept, and its seed is named."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests import server_logs

TESTS = """
import os
import random

import pytest

from tests.controlplane.processes import Server

@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    log = tmp_path_factory.mktemp("shared") / "idle.log"
    with Server("idle", ["sh", "-c", "echo started; sleep 300"], log) as server:
        server.wait_until(server.log_text, "started")
        os.utime(log, (0, 0))
        yield random.random()
    log.unlink()

@pytest.mark.xfail
def test_other(shared, tmp_path):
    (tmp_path / "other.log").write_text(str(random.random()))
    os.utime(tmp_path / "other.log", (0, 0))
    assert False

@pytest.mark.parametrize("name", ["a:b/c"])
def test_fails(shared, tmp_path, name):
    (tmp_path / "ended.log").write_text("last words")
    (tmp_path / "tls.key").write_text("no log")
    print("drawn", shared, random.random())
    assert False
"""


def report_of(folder, *flags, **variables):
    return subprocess.run(
        [sys.executable, "-m", "pytest", *flags, "test_it.py"],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(Path(__file__).parents[2])} | variables,
        capture_output=True,
        text=True,
        check=False,
    ).stdout


@pytest.mark.slow
def test_a_failure_keeps_its_logs_and_draws_the_same_when_it_runs_alone(tmp_path):
    def drawn(seed, *flags):
        words = ["-p", "tests.seeds", "-p", "tests.server_logs", "--basetemp=scratch", *flags]
        said = report_of(tmp_path, *words, ETCDMAINT_SEED=seed)
        assert f"ETCDMAINT_SEED={seed} " in said
        assert str(tmp_path / server_logs.FOLDER) in said
        return set(re.search("^drawn (.*)", said, re.MULTILINE)[1].split())

    (tmp_path / "test_it.py").write_text(TESTS)
    first = drawn("7")
    (kept,) = (tmp_path / server_logs.FOLDER).iterdir()
    assert kept.name.startswith("test_it.py-test_fails-a-b-c-")
    files = {each.name: each.read_text() for each in kept.rglob("*") if each.is_file()}
    assert files == {"idle.log": "started\n", "ended.log": "last words"}
    assert drawn("7", "-k", "test_fails") == first
    assert drawn("8").isdisjoint(first)


@pytest.mark.slow
def test_the_report_has_what_a_failed_command_said(tmp_path):
    (tmp_path / "refuse.sh").write_text("echo no space >&2; exit 1")
    (tmp_path / "test_it.py").write_text(
        "import subprocess, pytest\n"
        "@pytest.mark.parametrize('text', [True, False])\n"
        "def test_fails(text):\n"
        "    subprocess.run(['sh', 'refuse.sh'], capture_output=True, check=True, text=text)\n"
    )
    said = report_of(tmp_path, "-p", "tests.failed_commands")
    assert len(re.findall("^E +no space$", said, re.MULTILINE)) == 2


def test_the_end_of_a_long_log_is_kept(tmp_path, monkeypatch):
    monkeypatch.setattr(server_logs, "LAST_BYTES", 3)
    (tmp_path / "scratch/etcd").mkdir(parents=True)
    (tmp_path / "scratch/etcd/m0.log").write_text("the end")
    assert server_logs.keep(tmp_path / "scratch", 0, tmp_path / "kept")
    assert (tmp_path / "kept/etcd/m0.log").read_text() == "end"
