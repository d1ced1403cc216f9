"""Words the operator's warning that --active-deadline is too short for a run on three members."""

from __future__ import annotations

from etcdmaint.defrag.run import Timing
from etcdmaint.quantities import format_duration


def short_deadline_warning(seconds: float) -> str:
    """Return the warning if even three small members get a longer deadline than `seconds`, else ""."""
    timing = Timing(deadline_floor=seconds)
    of_three = timing.deadline([timing.timeout_floor] * 3)
    if of_three <= seconds:
        return ""
    per_member = timing.sweep_seconds([timing.timeout_floor])
    return (
        f"--active-deadline={format_duration(seconds)} is raised to {format_duration(of_three)} for an etcd "
        f"of three members. The minimum is {format_duration(timing.waiting_budget)}, plus "
        f"{format_duration(per_member)} for each voting member"
    )
