"""Adds what a failed command has said to the report. The errors of `subprocess` name only its exit code."""

import subprocess

import pytest

LAST_CHARACTERS = 2000


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(call):
    error = call.excinfo.value if call.excinfo else None
    if isinstance(error, subprocess.CalledProcessError | subprocess.TimeoutExpired) and (
        said := error.stderr or error.stdout
    ):
        text = said.decode(errors="replace") if isinstance(said, bytes) else said
        error.add_note(text[-LAST_CHARACTERS:])
