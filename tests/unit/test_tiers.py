"""Each test is in one tier, which a script runs, and starts only the programs of that tier."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
from collections import Counter
from pathlib import Path

import pytest

from tests.controlplane import build, gosource
from tests.controlplane.programs import MODULES

ROOT = Path(__file__).parents[2]
TESTS = """
import pytest

from tests.controlplane import build

@pytest.mark.core
@pytest.mark.parametrize("version", ["3.7", "3.5", "3.4"])
def test_marked(version):
    build.find("helm")

@pytest.mark.core
def test_greedy():
    build.find("kube-apiserver-1.38")

def test_unmarked():
    build.find("etcd-3.5")

def test_unmarked_and_greedy():
    build.find("etcd-3.6")

@pytest.mark.platform
def test_platform():
    build.find("kube-apiserver-1.38")
"""


def run(folder, *flags):
    (folder / "test_inner.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "tests.tiers", "-rA", *flags, folder]
    env = os.environ | {"PYTEST_ADDOPTS": ""}
    del env[build.ALLOWED_VARIABLE]  # This test's own limit.
    done = subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, check=False)
    return done.stdout, set(re.findall(r"^(PASSED|FAILED) \S*::(\S+)", done.stdout, re.MULTILINE))


@pytest.mark.slow
def test_the_core_refuses_other_programs(tmp_path):
    said, results = run(tmp_path, "--tier=core", "-n1")
    assert results == {("PASSED", "test_marked[3.7]"), ("FAILED", "test_greedy")}
    assert "this test's tier does not provide kube-apiserver-1.38: remove its mark `core`" in said


@pytest.mark.slow
def test_the_rest_refuses_the_programs_of_the_platforms(tmp_path):
    said, results = run(tmp_path, "--tier=rest")
    passed = {("PASSED", "test_marked[3.5]"), ("PASSED", "test_unmarked")}
    assert results == {*passed, ("FAILED", "test_unmarked_and_greedy")}
    assert "this test's tier does not provide etcd-3.6: mark it `platform`" in said
    _, results = run(tmp_path, "--tier=platforms")
    assert results == {("PASSED", "test_marked[3.4]"), ("PASSED", "test_platform")}


def output(*command):
    env = os.environ | {"PYTEST_ADDOPTS": "", "MAKEFLAGS": ""}
    return subprocess.check_output(command, cwd=ROOT, env=env, text=True)


def collected(*arguments):
    said = output(sys.executable, "-m", "pytest", *arguments, "--collect-only", "-q", "-n0")
    return Counter(line for line in said.splitlines() if re.match(r"tests/\S+::", line))


def collected_by(script):
    """The tests that a script's steps `make test…` select."""
    text = (ROOT / script).read_text()
    node = re.search(r"^export NODE=\D*(\d)", text, re.MULTILINE)[1]
    found = Counter()
    for target in re.findall(r"^step make (test\S*)$", text, re.MULTILINE):
        *_, command = output("make", "-ns", target, f"NODE={node}").splitlines()
        found += collected(*shlex.split(command.partition(" -m pytest ")[2]))
    return found


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_the_two_scripts_run_each_test_but_the_long_sweeps_exactly_once():
    gate, platforms = collected_by(".ci/run"), collected_by(".ci/platforms")
    every = collected("-m", "not soak", "tests")
    assert not every - gate - platforms, "no script runs these"
    assert not gate + platforms - every, "these run twice, or are long sweeps"
    assert any(each.startswith("tests/node/") for each in platforms)
    assert not [each for each in platforms if each.startswith(("tests/compat/", "tests/unit/"))]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("paths", "expected"), [([], {"quick"}), (["tests"], {"quick", "slow", "server"})]
)
def test_pytest_alone_runs_only_the_quick_unit_tests(tmp_path, paths, expected):
    (tmp_path / "tests/unit").mkdir(parents=True)
    (tmp_path / "tests/unit/test_one.py").write_text(
        "import pytest\ndef test_quick(): pass\n@pytest.mark.slow\ndef test_slow(): pass"
    )
    (tmp_path / "tests/test_two.py").write_text("def test_server(): pass")
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    command = [sys.executable, "-m", "pytest", "-p", "tests.tiers", "--collect-only", "-q", *paths]
    env = os.environ | {"PYTEST_ADDOPTS": "", "PYTHONPATH": str(ROOT)}
    said = subprocess.check_output(command, cwd=tmp_path, env=env, text=True)
    assert set(re.findall(r"::test_(\w+)", said)) == expected


def test_the_extra_dev_has_what_the_tests_need():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"]
    assert set(extras["dev"]) >= set(extras["test"])


def test_a_quick_unit_test_gets_no_program():
    with pytest.raises(build.ProgramUnavailable, match="does not provide etcd: mark it `slow`"):
        build.program("etcd")
    with pytest.raises(build.ProgramUnavailable, match=r"does not provide node/pause\.go"):
        gosource.go_program(ROOT / "tests/node/pause.go", MODULES / "etcd37")
