"""Describes what the real run would do, from the record of a dry run, for the status and the command line.

A member is *due* if the real run would defragment it.
"""

from __future__ import annotations

from etcdmaint.defrag.record import MemberRow, RunState
from etcdmaint.quantities import format_part, format_size

WOULD_DEFRAGMENT = "WouldDefragment"
"""The reason of a member that is due. Its stored outcome is Skipped, because nothing was done to it."""


def would_reclaim(row: MemberRow) -> int | None:
    """Return the bytes of a due member's free pages; None for another member."""
    size = row.db_size_before
    in_use = row.db_size_in_use_before
    if row.reason != WOULD_DEFRAGMENT or size is None or in_use is None:
        return None
    return max(0, size - in_use)


def reclaim_clause(state: RunState) -> str:
    """Return the end of a sentence that counts the due members; "" if none is due."""
    sizes = [size for size in map(would_reclaim, state.rows) if size is not None]
    return f", to reclaim about {format_size(sum(sizes))}" if sizes else ""


def plan_of(state: RunState) -> str:
    """Return one cell of a table: what would be done, and what would stop it."""
    due = sum(row.reason == WOULD_DEFRAGMENT for row in state.rows)
    plan = f"would defragment {format_part(due, len(state.rows), 'member')}{reclaim_clause(state)}"
    return f"{plan}; obstacle: {', '.join(state.obstacles)}" if state.obstacles else plan
