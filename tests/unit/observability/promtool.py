"""What Prometheus' own linter says of a scrape."""

import subprocess
from pathlib import Path

from tests.controlplane import build


def promtool() -> Path:
    """The program."""
    return build.program("promtool")


def complaints(scrape: str) -> str:
    """Everything that `promtool check metrics` says."""
    done = subprocess.run(
        [str(promtool()), "check", "metrics"],
        input=scrape,
        capture_output=True,
        text=True,
        check=False,
    )
    said = done.stdout + done.stderr
    return said if done.returncode == 0 else f"exit code {done.returncode}: {said}"
