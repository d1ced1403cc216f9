"""The `Reporter` of every command, through which the packages below `cli` reach the terminal."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Final

from etcdmaint.cli import console, progress


class TerminalReporter:
    """Writes results to standard output, and all else to standard error."""

    print_line = staticmethod(console.print_line)
    print_note = staticmethod(console.print_note)

    def show_activity(self, what: str | Callable[[], str]) -> AbstractContextManager[None]:
        """Show the activity in the last line of a terminal."""
        return progress.show_activity(what)

    def show_progress(self, text: Callable[[], str]) -> AbstractAsyncContextManager[None]:
        """Show the text in the last line of a terminal, or else print it from time to time."""
        return console.ProgressLine(text).shown()


TERMINAL: Final = TerminalReporter()
