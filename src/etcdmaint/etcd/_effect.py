"""Declares for each call whether it writes to the raft log, by etcd's v3_server.go and its applier.

Every member applies an entry, whichever member was asked. One that does not know the entry panics, also at
each later start. So no error of the asked member shows that a call is safe during an upgrade.
"""

from __future__ import annotations

from typing import Final, NamedTuple


class LogEffect(NamedTuple):
    """Whether a call can enter the raft log, and `since` which release every member can apply it."""

    enters: bool
    since: tuple[int, int, int] | None = None


NOT_LOGGED: Final = LogEffect(enters=False)


def logged_since(major: int, minor: int, patch: int = 0) -> LogEffect:
    """Declare a call whose entry this release and all later ones can apply."""
    return LogEffect(enters=True, since=(major, minor, patch))
