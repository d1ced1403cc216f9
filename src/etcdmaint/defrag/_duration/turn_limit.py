"""How long a member's turn will take, and whether it may take that long (D25, D26).

etcd answers no liveness probe while it defragments. A turn that outlasts the probe ends with a restart of
the member: nothing is reclaimed, and a copy of the database may be left on its disk. So a turn that is
expected to be too long is not begun. Pure: sizes, seconds and probes go in, a decision comes out.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from statistics import median

from etcdmaint._control_plane.probes import Probe as Probe
from etcdmaint._control_plane.probes import Probes as Probes
from etcdmaint.quantities import format_size, rough_duration
from etcdmaint.target import RENEW_DEADLINE as RENEW_DEADLINE
from etcdmaint.target import Controllers as Controllers

ASSUMED_RATE = 50_000_000
"""Bytes in use a second, until a turn on this etcd has shown the real rate (2 to 300 MB/s were seen)."""
RESERVE = 1.5
"""By how much the time that a turn may take must exceed the expected one."""
TELLING_SIZE = 100_000_000
"""Bytes in use from which on a turn tells the rate of the disk."""
TELLING_TURNS = 5
KEPT_FOR = timedelta(days=30)
DOUBTED_FOR = timedelta(hours=12)
"""How long one doubtful restart can hold its member back."""
LONG_FOR_API_SERVER = 40.0
"""Seconds without their API server after which nodes are about to be NotReady."""
CONTROLLERS = "spec.controlPlane.renewDeadline of the EtcdConnection"
"""The source of a budget that the controllers set."""
RUNBOOK = "docs/runbooks/run-waits-or-failed.md"
_RESTART = 60.0
"""Seconds in which a kubelet stops a container and starts it again."""


@dataclass(frozen=True, slots=True)
class Budget:
    """How many seconds a turn may take, `inf` for any number, None while unknown; and what says so."""

    seconds: float | None = None
    source: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Turn:
    """A turn that is over: bytes in use before it, and its seconds.

    `restarted`: the member restarted in it, so that the whole turn would have taken longer. `budget` is
    what the turn had then (as in `Budget`).
    """

    member_id: int
    size: int
    seconds: float
    finished_at: datetime
    restarted: bool = False
    budget: float | None = None
    presumed: bool = False
    """The restart was not seen, but could not be ruled out."""
    doubtful: bool = False
    """The member was not seen to work until a time limit was near. `seconds` then measures nothing."""
    repeated: bool = False
    """The member restarted in its turn before this one too."""
    read: float = 0.0
    """The seconds for which the member was seen to read its file first."""

    @property
    def rate(self) -> float:
        """Bytes a second; at most, where the member restarted."""
        return self.size / max(self.seconds, 0.001)


@dataclass(frozen=True, slots=True)
class Prediction:
    """How many seconds a turn is expected to take; `assumed` while no turn has shown the rate."""

    seconds: float
    assumed: bool = False

    def __str__(self) -> str:
        told = f"a defragmentation of {rough_duration(self.seconds)} is expected"
        return f"{told} (at an assumed {ASSUMED_RATE // 10**6} MB/s)" if self.assumed else told


def time_blocked(seconds: float, *, before_compaction: bool) -> str:
    """Say how long a turn takes. One that was predicted before a compaction counts the history too."""
    if before_compaction:
        return f"up to {rough_duration(seconds)} (less once history is dropped)"
    return f"about {rough_duration(seconds)}"


def still_valid(turns: Sequence[Turn], now: datetime) -> tuple[Turn, ...]:
    """The turns that are not too old to tell anything, in their order."""
    # Also one that is said to be of next year: a clock was wrong.
    return tuple(turn for turn in turns if abs(now - turn.finished_at) < KEPT_FOR)


def unread(turns: Sequence[Turn]) -> list[Turn]:
    """The turns as they would have been had the members read their files while blocked."""
    return [replace(turn, seconds=turn.seconds + turn.read, read=0.0) for turn in turns]


def restart_of(member_id: int, kept: Sequence[Turn]) -> Turn | None:
    """The last turn in which the member restarted, None where it has not."""
    own = (turn for turn in reversed(kept) if turn.member_id == member_id and turn.restarted)
    return next(own, None)


def predict(member_id: int, size: int, run: Sequence[Turn], kept: Sequence[Turn]) -> Prediction:
    """How long a turn with so many bytes in use will take (D26).

    By the turns of this run, else by those that were kept on this etcd, else by an assumption. Never less
    than what the member had when a time limit cut its turn short.
    """
    kept = [turn for turn in kept if not turn.doubtful]
    large = [turn for turn in kept if turn.size >= TELLING_SIZE]
    usual = median([turn.rate for turn in large if not turn.restarted] or [ASSUMED_RATE])
    # One that was cut short can show that etcd is slower than that, never that it is faster.
    telling = [t.rate for t in large if not t.restarted or t.rate < usual][-TELLING_TURNS:]
    rate = 0.0
    if sum(turn.size for turn in run):
        rate = sum(turn.size for turn in run) / max(0.001, sum(turn.seconds for turn in run))
    elif telling:
        rate = median(telling)
    seconds = size / (rate or ASSUMED_RATE)
    restart = restart_of(member_id, kept)
    least = size / max(1.0, restart.rate) if restart else 0.0
    return Prediction(max(seconds, least), assumed=not rate and seconds >= least)


def _exits_with_controllers(probes: Probes, controllers: Controllers | None) -> bool:
    """Whether the member has no probe, and may share a process with the controllers, as on k3s."""
    return (probes.api_server or controllers is not None) and not probes.found


def counts_when_full(turn: Turn, probes: Probes, controllers: Controllers | None) -> bool:
    """Whether a record still counts under NOSPACE, when skipping its member keeps etcd read-only."""
    # As on k3s: only the controllers' deadline explains it, and they have lost their Leases already.
    by_controllers = _exits_with_controllers(probes, controllers)
    return not (turn.doubtful or (turn.restarted and by_controllers))


def deadline_of(probes: Probes, stated: Controllers | None) -> float:
    """Return the seconds after which the controllers beside a member exit."""
    return stated.renew_deadline if stated else probes.renew_deadline or RENEW_DEADLINE


def budget_of(probes: Probes, max_turn: float | None, field: str) -> Budget:
    """What a turn may take: `max_turn` (seconds) where it is given by `field`, else what the probes allow."""
    if max_turn is not None:
        return Budget(max_turn, field)
    if probes.found is None:
        return Budget()
    shortest = probes.shortest
    if shortest is None:
        return Budget(math.inf)
    return Budget(shortest.budget, f"the liveness probe of {shortest.owner}")


def within(budget: Budget, controllers: Controllers | None) -> Budget:
    """Shorten a budget to the controllers' deadline, where that is enforced."""
    if (
        controllers
        and controllers.enforce
        and controllers.renew_deadline < (budget.seconds or math.inf)
    ):
        return Budget(controllers.renew_deadline, CONTROLLERS)
    return budget


def refusal(
    prediction: Prediction, budget: Budget, restart: Turn | None, field: str, size: int = 0
) -> tuple[str, str] | None:
    """Why the turn may not begin, as reason and message, or None (D25, D34).

    `restart` is the last turn in which this member restarted. As long as the budget is the same, or not
    known to be another, the turn may take no longer than the member had then. Where that time is not
    known, its `size` in use must be smaller by the same reserve. `field` is what `maxTurn` is called.
    """
    needed = RESERVE * prediction.seconds
    relax = "Relax the liveness probe for the time"
    if budget.source == CONTROLLERS:
        relax = "Raise it together with the leader election deadline of every controller and the scheduler"
    remedy = (
        f"{relax}, give {field} another value, reduce what is in use, or "
        "defragment the member offline with etcdutl"
    )
    same = restart is not None and budget.seconds in (None, restart.budget)
    if (
        restart is not None
        and same
        and (RESERVE * size > restart.size if restart.doubtful else needed > restart.seconds)
    ):
        what = "may have restarted" if restart.presumed else "restarted"
        when = (
            "in each of its last two defragmentations"
            if restart.repeated
            else "in its last defragmentation"
        )
        after = "" if restart.doubtful else f" after {rough_duration(restart.seconds)}"
        return "MemberRestarted", (
            f"it {what} {when},{after} on {restart.finished_at:%Y-%m-%d}, and no change of its time limit "
            f"is known: {prediction}. {remedy}"
        )
    if budget.seconds is not None and needed > budget.seconds:
        return "TurnTooLong", (
            f"{prediction}, {rough_duration(needed)} with a reserve, and {budget.source} allows "
            f"{rough_duration(budget.seconds)}. {remedy}"
        )
    return None


def restarted_message(seconds: float, size: int, *, presumed: bool = False) -> str:
    """What is told of a member that restarted in its turn (D34).

    It was seen at work for so many `seconds`, and had `size` bytes in use before.
    """
    when = "in its defragmentation"
    if seconds >= 1:
        when += f", after at least {rough_duration(seconds)}"
    if presumed:
        # A member that defragments without blocking looks the same, and exits if its copy is deleted.
        return (
            f"it may have restarted {when}: no answer came, its file is no smaller, "
            "and its /metrics cannot be read. Its log tells whether it has"
        )
    what = f"it restarted {when}, so nothing was reclaimed"
    return f"{what}. A file db.tmp.* of up to {format_size(size)} may be left in member/snap: delete it"


def restart_limit(
    probes: Probes, controllers: Controllers | None, max_turn: float | None
) -> float | None:
    """Return the seconds of silence after which a member is restarted, or None if nothing tells."""
    if _exits_with_controllers(probes, controllers):
        return deadline_of(probes, controllers)
    return budget_of(probes, max_turn if probes.found is None else None, "").seconds


def is_explained(seconds: float, limit: float | None) -> bool:
    """Whether a turn that was seen to last so long was too long for the limit, whatever ended it."""
    return limit is not None and RESERVE * seconds > limit


def doubt_ends(turn: Turn) -> datetime | None:
    """Return when a single doubtful restart stops counting, or None for any other turn.

    Its record stays, so that a second restart is known as a repeated one.
    """
    return turn.finished_at + DOUBTED_FOR if turn.doubtful and not turn.repeated else None


def is_forgiven(turn: Turn, now: datetime) -> bool:
    """Whether the turn is a single doubtful restart that is too old to hold its member back."""
    # As in `still_valid`, a time in the future comes from a wrong clock.
    return doubt_ends(turn) is not None and abs(now - turn.finished_at) >= DOUBTED_FOR


def holds_back(turn: Turn, limit: float | None) -> bool:
    """Whether a record counts while etcd accepts writes.

    A doubtful one holds back its own member, unless the limit rules it out. Its `seconds` may run up to the
    member's next start, and a probe that times out takes about twice the limit to fail.
    """
    if not turn.doubtful or turn.repeated:
        return True
    if limit is None:
        return turn.presumed or is_explained(turn.seconds, Probe(owner="").budget)
    return limit <= turn.seconds <= 2 * limit + _RESTART
