"""`make repeat`, with a script in the place of pytest."""

import os
import subprocess
from pathlib import Path

import pytest


@pytest.mark.slow
@pytest.mark.parametrize(
    ("codes", "last_line", "passes"),
    [
        ("0 0 0", "0 of 3 runs failed", True),
        ("1 1 0", "2 of 3 runs failed", False),
        pytest.param("0 5 0", "==> run 2 of 3", False, id="no test is found"),
    ],
)
def test_each_failed_run_counts_though_a_later_one_passes(tmp_path, codes, last_line, passes):
    script = tmp_path / "pytest.sh"
    script.write_text(
        f'echo >>"$0.runs"; set -- {codes}; shift $(($(wc -l <"$0.runs") - 1)); exit $1'
    )
    done = subprocess.run(
        ["make", "-s", "--old-file=install", "repeat", "TESTS=a", "TIMES=3", f"PYTEST=sh {script}"],
        cwd=Path(__file__).parents[2],
        env=os.environ | {"MAKEFLAGS": ""},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.stdout.splitlines()[-1], done.returncode == 0) == (last_line, passes)
