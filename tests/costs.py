"""Ends a run with what its costliest files and tests took: `--costs=N`.

Wall time says little where workers share two cores. CPU time counts the worker, the processes that it
has waited for, and its servers that still run. A shared server's start counts for its first test.
"""

import os
from collections import Counter

import pytest

from tests.controlplane.processes import cpu_of_running_servers


def cpu_seconds() -> float:
    """What this process and its children have used so far."""
    return sum(os.times()[:4]) + cpu_of_running_servers()


class Costs:
    """Measures where a test runs, and adds up where its reports arrive."""

    def __init__(self, shown: int) -> None:
        self._shown = shown
        self._before = 0.0
        self._wall: Counter[str] = Counter()
        self._cpu: Counter[str] = Counter()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self) -> None:
        self._before = cpu_seconds()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call):
        report = yield
        if call.when == "teardown":
            now = cpu_seconds()
            report.cpu, self._before = now - self._before, now
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        for name in ("all", report.nodeid.partition("::")[0], report.nodeid):
            self._wall[name] += report.duration
            self._cpu[name] += getattr(report, "cpu", 0.0)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        ranked = [name for name, _ in self._cpu.most_common()]
        for title, names in (
            ("costliest tests", [name for name in ranked if "::" in name]),
            ("costliest files", [name for name in ranked if "::" not in name]),
        ):
            terminalreporter.write_sep("=", title)
            terminalreporter.write_line("  CPU s  wall s")
            for name in names[: self._shown]:
                terminalreporter.write_line(
                    f"{self._cpu[name]:7.1f} {self._wall[name]:7.1f}  {name}"
                )


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--costs",
        type=int,
        default=0,
        metavar="N",
        help="show the CPU and wall seconds of the N costliest tests and files",
    )


def pytest_configure(config: pytest.Config) -> None:
    if shown := config.getoption("costs"):
        config.pluginmanager.register(Costs(shown))
