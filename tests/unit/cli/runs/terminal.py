"""A run as the terminal shows it."""

from __future__ import annotations

from etcdmaint.cli.runs.terminal import TerminalRun
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.target import Target


def run_of(**limits: int) -> TerminalRun:
    return TerminalRun(ConnectionOptions(Target(seeds=(Endpoint("a"),))), limits)
