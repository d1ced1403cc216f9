"""Keeps the logs of a failed test's servers in build/test-logs, which the workflows upload.

They are copied before the test's fixtures end: the kubelet deletes the log of a Pod with the Pod.
"""

import contextlib
import hashlib
import os
import re
import shutil
from pathlib import Path
from time import time  # Its own name: tests replace that of the module.

import pytest

from tests.controlplane.processes import logs_of_running_servers

FOLDER = "build/test-logs"
LAST_BYTES = 8 << 20
_BEGAN = pytest.StashKey[float]()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    # The clock of a file system is some milliseconds behind.
    item.stash[_BEGAN] = time() - 0.02


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed:
        target = item.config.rootpath / FOLDER / _folder_name(item.nodeid) / report.when
        scratch = item.config._tmp_path_factory.getbasetemp()
        try:
            if keep(scratch, item.stash.get(_BEGAN, time()), target):
                report.sections.append(("Logs of the servers", str(target)))
        except OSError as error:
            report.sections.append(("Logs of the servers", f"They could not be kept: {error}"))
    return report


def keep(scratch, since, target):
    """Copy the logs of each folder in which a server runs or has written since then. Return whether any was."""
    shutil.rmtree(target, ignore_errors=True)
    running = logs_of_running_servers()
    for folder in scratch.iterdir():
        logs = {} if folder.is_symlink() else dict(_logs_below(folder))
        if any(log in running or written >= since for log, written in logs.items()):
            for log in logs:
                _copy_end(log, target / log.relative_to(scratch))
    return target.exists()


def _logs_below(folder):
    for parent, _, names in os.walk(folder):
        for log in (Path(parent, name) for name in names if name.endswith(".log")):
            with contextlib.suppress(FileNotFoundError):
                if log.is_file() and not log.is_symlink():
                    yield log, log.stat().st_mtime


def _copy_end(log, copy):
    with contextlib.suppress(FileNotFoundError), log.open("rb") as source:
        source.seek(max(0, log.stat().st_size - LAST_BYTES))
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(source.read(LAST_BYTES))


def _folder_name(test):
    words = re.sub(r"[^\w.]+", "-", test, flags=re.ASCII)[:180].strip("-")
    return f"{words}-{hashlib.sha256(test.encode()).hexdigest()[:6]}"
