"""A run as the terminal shows it."""

from etcdmaint.cli.defrag.run import TerminalRun
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target


def run_of(**limits: int) -> TerminalRun:
    return TerminalRun(ConnectionOptions(Target(seeds=(Endpoint("a"),))), limits)
