"""The package, installed as the guide says: with every command, or as the codec alone."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

import etcdmaint

ROOT = Path(__file__).resolve().parents[2]
# It imports what commands load only when they run, too.
IMPORT_EVERYTHING = """
import importlib, pkgutil, etcdmaint
for module in pkgutil.walk_packages(etcdmaint.__path__, "etcdmaint."):
    importlib.import_module(module.name)
print(etcdmaint.__file__)
"""
ROUND_TRIP = """
import importlib.util
from etcdmaint.compression import frame, policy, transformer
assert frame.decode(frame.encode(b"a" * 1000)) == b"a" * 1000
print([name for name in ("click", "grpc", "kopf", "pydantic") if importlib.util.find_spec(name)])
"""


def run(*command: str | Path, cwd: Path | None = None, **variables: str) -> str:
    done = subprocess.run(
        command, cwd=cwd, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def environment(folder: Path) -> Path:
    """The Python of a new virtual environment."""
    run(sys.executable, "-m", "venv", "--without-pip", folder)
    return folder / "bin/python"


def pip_install(python: Path, *arguments: str, cwd: Path | None = None) -> str:
    command = (sys.executable, "-m", "pip", "--python", python, "install", "--no-compile")
    return run(*command, *arguments, cwd=cwd)


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A repository with the package's files as they are now."""
    folder = tmp_path / "checkout"
    leftovers = shutil.ignore_patterns("__pycache__", "*.egg-info")
    shutil.copytree(ROOT / "src", folder / "src", ignore=leftovers)
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, folder)
    git = ("git", "-c", "user.name=test", "-c", "user.email=test@example.org")
    for step in (("init",), ("add", "."), ("commit", "--no-gpg-sign", "--message=test")):
        run(*git, *step, cwd=folder)
    return folder


@pytest.fixture(scope="module")
def installers(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with pipx and uv."""
    python = environment(tmp_path_factory.mktemp("installers"))
    pip_install(python, "--require-hashes", f"--requirement={ROOT}/requirements/installers.txt")
    return python.parent


def requirement(source: str, checkout: Path) -> str:
    if source == "git":
        return f"git+{checkout.as_uri()}"
    build = (sys.executable, "-m", "pip", "wheel", "--no-deps", "--no-build-isolation")
    run(*build, "--wheel-dir=dist", ".", cwd=checkout)
    return str(next(checkout.glob("dist/*.whl")))


def assert_every_command(programs: Path, python: Path) -> None:
    for name in ("etcdmaint", "kubectl-etcdmaint"):
        assert etcdmaint.__version__ in run(programs / name, "--version")
    assert "--kubeconfig" in run(programs / "etcdmaint", "operator", "--help")
    assert run(python, "-I", "-c", IMPORT_EVERYTHING).startswith(str(python.parents[1]))


def test_pip_installs_every_command_from_a_checkout(tmp_path: Path, checkout: Path) -> None:
    """The dependencies are not downloaded: pip finds them in the tests' own environment."""
    python = environment(tmp_path / "venv")
    (site,) = tmp_path.glob("venv/lib/*/site-packages")
    (site / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    log = pip_install(python, "--no-index", "--no-build-isolation", ".", cwd=checkout)
    required = re.findall(r"Requirement already satisfied: ([\w.-]+)", log)
    pinned = re.findall(r"(?m)^(\S+)==", (ROOT / "requirements/run.txt").read_text())
    assert {re.sub("[_.]", "-", name.lower()) for name in required} == set(pinned)
    assert_every_command(python.parent, python)


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("source", ["wheel", "git"])
@pytest.mark.parametrize("installer", ["uv", "pipx", "pip"])
def test_each_installer_gives_every_command(
    tmp_path: Path, checkout: Path, installers: Path, installer: str, source: str
) -> None:
    package, home, programs = requirement(source, checkout), tmp_path / "home", tmp_path / "bin"
    if installer == "pip":
        python = environment(home)
        pip_install(python, package)
        programs = python.parent
    elif installer == "pipx":
        folders = {"PIPX_HOME": home, "PIPX_BIN_DIR": programs, "PIPX_MAN_DIR": tmp_path / "man"}
        command = (installers / "pipx", "install", "--pip-args=--no-compile", package)
        run(*command, **{k: str(v) for k, v in folders.items()})
        python = home / "venvs/etcdmaint/bin/python"
    else:
        command = (installers / "uv", "tool", "install", f"--python={sys.executable}", package)
        run(*command, UV_TOOL_DIR=str(home), UV_TOOL_BIN_DIR=str(programs))
        python = home / "etcdmaint/bin/python"
    assert_every_command(programs, python)


@pytest.mark.soak
def test_the_guide_installs_the_codec_alone(tmp_path: Path, checkout: Path) -> None:
    guide = (ROOT / "docs/how-to/install.md").read_text()
    section = guide.split("\n## The codec alone\n")[1].split("\n## ")[0]
    python = environment(tmp_path / "venv")
    for arguments in re.findall(r"(?m)^\$ pip install (.+)$", section):
        pip_install(python, *shlex.split(arguments), cwd=checkout)
    assert run(python, "-I", "-c", ROUND_TRIP) == "[]\n"
