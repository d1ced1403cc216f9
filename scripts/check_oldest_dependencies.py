#!/usr/bin/env python3
"""Run tests with the oldest version of each dependency that pyproject.toml allows.

Use Python 3.11: the oldest versions have no wheels for newer ones. The environment is kept in build/oldest.
Arguments go to pytest; the default is the quick unit tests.
"""

from __future__ import annotations

import re
import subprocess
import sys
import tomllib
import venv
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
FOLDER = ROOT / "build/oldest"
TEST_TOOLS = re.compile(r"^(?:pytest[\w-]*|hypothesis|h2)==\S+", re.MULTILINE)


def oldest() -> list[str]:
    """Return each dependency, pinned to its lower bound."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    allowed = project["dependencies"]
    return sorted({each.partition(",")[0].replace(">=", "==") for each in allowed})


def main(arguments: list[str]) -> int:
    """Install the dependencies, and return the exit code of pytest."""
    python = FOLDER / "bin/python"
    if not python.exists():
        venv.create(FOLDER, with_pip=True)
    install = [python, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile"]
    tools = TEST_TOOLS.findall((ROOT / "requirements/dev.txt").read_text())
    # The pinned h2 needs a newer hpack than etcdmaint does.
    tools = ["h2" if each.startswith("h2==") else each for each in tools]
    subprocess.run([*install, "--only-binary=:all:", *oldest(), *tools, "-e", ROOT], check=True)
    tests = arguments or ["-m", "not slow", "tests/unit"]
    return subprocess.run([python, "-m", "pytest", "-q", *tests], cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
