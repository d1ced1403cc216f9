"""What the work of a command needs from the command line: its way to etcd, and its way to the user.

`ConnectionOptions` in `cli/source/connection.py` provides both. The packages below `cli` know only these
protocols, so they depend neither on options nor on a terminal.
"""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Protocol

lazy from etcdmaint.etcd.cluster import ClusterClient
lazy from etcdmaint.etcd.target import Target


class Reporter(Protocol):
    """Where a command's sentences and its progress go. `cli/reporter.py` writes them to the terminal."""

    def print_line(self, text: str) -> None:
        """Give a part of the result, such as what became of an object."""

    def print_note(self, text: str) -> None:
        """Give a warning or an explanation."""

    def show_activity(self, what: str | Callable[[], str]) -> AbstractContextManager[None]:
        """Show what is being done while the `with` block runs, but only to a person who watches."""

    def show_progress(self, text: Callable[[], str]) -> AbstractAsyncContextManager[None]:
        """Keep showing what `text` returns while the `with` block runs, also in a log."""


class CommandConnection(Protocol):
    """The etcd that the user of a command has named."""

    @property
    def target(self) -> Target:
        """Its addresses and credentials, and what is stated of its quota and its hosts."""

    @property
    def command_timeout(self) -> float:
        """The seconds for one call."""

    @property
    def flags(self) -> str:
        """The options that lead to the same etcd, for the commands that a message suggests."""

    @property
    def reporter(self) -> Reporter:
        """Where notes and progress go."""

    async def open(self) -> ClusterClient:
        """Connect to the cluster, which the caller must close. Raises EtcdError."""
