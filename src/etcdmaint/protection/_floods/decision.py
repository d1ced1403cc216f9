"""The one decision about an automatic brake: from an observation to an action, with its reason. Pure.

The leading operator asks it for each resource that floods or is braked, and a rescue asks it under NOSPACE.
A brake refuses writes, so a wrong one is an outage. Whatever is in doubt is left to a person.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Final

from etcdmaint.api.brake import Brake, BrakeScope
from etcdmaint.health.quota import HEADROOM_LIMIT
from etcdmaint.health.room import _FILE_RESERVE as RESERVE
from etcdmaint.protection._floods.braking import without_common_manager
from etcdmaint.protection._floods.flood import PROOF, Flood
from etcdmaint.protection._floods.trial import TRIAL_SECONDS, Result, can_try, is_trial
from etcdmaint.storage.footprint import ByteRange

# A brake does not hold for so many seconds after an API server's restart.
_LAPSE_SECONDS: Final = 30
# Shares of the quota: the usual line, the earliest one, and from where on a person's lift is remembered.
_USUAL, _EARLIEST, INCIDENT = 0.85, 0.75, 0.70


def line(pace: float, takeover: float = math.inf, copied: float = 0.0) -> float:
    """Return the share of the quota from which a flood is braked. It adds the share `pace` each second.

    The file keeps its reserve for the other clients while no brake holds, and a rescue still works. The
    seconds of a new leader's `takeover` count only from the usual line on, so that a writer which stops by
    itself can finish. There is also room for the share that is `copied` by the next compaction.
    """
    lapsed = 1 - RESERVE - pace * _LAPSE_SECONDS
    leaderless, compacted = lapsed - pace * takeover, 1 - PROOF - copied
    return min(
        HEADROOM_LIMIT - PROOF, max(_USUAL, leaderless), max(_EARLIEST, min(lapsed, compacted))
    )


@dataclass(frozen=True, slots=True)
class Observation:
    """One resource, at the fullest member. Under NOSPACE, `rate` is infinite and `added` is what is stored."""

    quota: int
    live: ByteRange
    stranded: int = 0
    """The free pages beside which the file grows."""
    flood: Flood | None = None
    is_growing: bool = False
    is_full: bool = False
    obstacle: str = ""
    """Why the installation, or a person's lift, allows no brake on the flood."""
    brakes: Collection[Brake] = ()
    """Those in force, also of people."""
    ending: Mapping[BrakeScope, int] = field(default_factory=dict)
    """The automatic brakes in the second half of their time, with the bytes that their scope holds."""
    trials: Mapping[BrakeScope, Result] = field(default_factory=dict)
    users: tuple[str, ...] | None = None
    """Who is seen creating the objects, the likeliest first. None until that was looked for."""
    takeover: float = math.inf
    """The seconds until another replica leads, if the leader dies."""

    @property
    def taken(self) -> float:
        """The most of the quota that no compaction gives back."""
        return (self.live.most + self.stranded) / self.quota


class Action(Enum):
    """What is done to a scope."""

    WAIT = auto()
    FIND_USER = auto()
    TRY = auto()
    SET = auto()
    RENEW = auto()
    WITHDRAW = auto()


@dataclass(frozen=True, slots=True)
class Decision:
    """`reason` is a sentence for people, or "" where the operator has nothing to add."""

    action: Action
    reason: str = ""
    scope: BrakeScope | None = None


_ROOM_LEFT: Final = "The operator sets a brake itself when the other clients need the room."
_ON_TRIAL: Final = "The operator tries a brake on one user."
_NO_BRAKE: Final = "The operator sets no brake, because "


def decide(seen: Observation) -> Decision:
    """Return the next action for one resource."""
    for scope in (each.scope for each in seen.brakes if each.automatic and each.scope.user):
        if seen.is_full or seen.trials.get(scope) is Result.WENT_ON:
            why = "etcd has filled up under it." if seen.is_full else "The flood goes on."
            return Decision(Action.WITHDRAW, why, scope)
    for scope, stored in seen.ending.items():
        # A new sample may be a little lower than the one that caused the brake.
        if stored >= PROOF * seen.quota and seen.taken + PROOF >= _USUAL:
            return Decision(Action.RENEW, scope=scope)
    if seen.flood is None or not seen.flood.source.is_object or seen.flood.source.scope.is_exempt:
        return Decision(Action.WAIT)
    return Decision(Action.WAIT, seen.obstacle) if seen.obstacle else _for_flood(seen, seen.flood)


def _for_flood(seen: Observation, flood: Flood) -> Decision:
    added = max(flood.added, flood.added_anywhere)
    brake_from = line(flood.rate / seen.quota, seen.takeover, min(added, flood.copied) / seen.quota)
    # The high end of the estimate can be history. So a writer is the cause only if, by the likely value, no
    # rescue would work after it had added as much again.
    is_cause = seen.live.likely + seen.stranded + added >= HEADROOM_LIMIT * seen.quota
    due = seen.is_growing and is_cause and seen.taken >= brake_from
    if seen.is_full and not (due and added >= RESERVE * seen.quota):
        return Decision(Action.WAIT, "History or other objects have filled etcd.")
    if any(map(is_trial, seen.brakes)) or Result.RUNNING in seen.trials.values():
        return Decision(Action.WAIT, _ON_TRIAL)
    narrow = without_common_manager(flood.source.scope)
    if narrow.lacks_user and not can_try(flood):
        return Decision(Action.WAIT, f"{_NO_BRAKE}a wrong guess of the user would show too late.")
    needs_user = narrow.lacks_user or (_has_moved(narrow, seen) and _anywhere(narrow).lacks_user)
    is_near = seen.is_growing and seen.taken + 2 * RESERVE >= brake_from
    if needs_user and is_near and seen.users is None and can_try(flood):
        return Decision(Action.FIND_USER, _ROOM_LEFT, narrow)
    return _narrowest(seen, flood, narrow) if due else Decision(Action.WAIT, _ROOM_LEFT)


def _narrowest(seen: Observation, flood: Flood, narrow: BrakeScope) -> Decision:
    may_come_back = seen.taken + flood.rate * TRIAL_SECONDS / seen.quota < 1
    why = f"{_NO_BRAKE}it cannot tell which user creates them."
    for scope in _scopes(seen, narrow):
        covering = {scope, _anywhere(scope)} & {each.scope for each in seen.brakes}
        result = seen.trials.get(scope)
        if covering and not seen.is_full:
            why = f"The brake on {covering.pop()} does not stop them."
        elif result is Result.STOPPED:
            return Decision(Action.WAIT, _ON_TRIAL)
        elif scope.user and result is None and may_come_back:
            return Decision(Action.TRY, _ON_TRIAL, scope)
        else:
            return Decision(Action.SET, _ROOM_LEFT, scope)
    return Decision(Action.WAIT, why)


def _scopes(seen: Observation, narrow: BrakeScope) -> Iterator[BrakeScope]:
    """Yield what could be braked. All namespaces come first only for a writer that was braked in another."""

    def with_users(scope: BrakeScope) -> list[BrakeScope]:
        guesses = [replace(scope, user=user) for user in seen.users or ()]
        return guesses if scope.lacks_user else [scope]

    for scope in with_users(narrow):
        if _has_moved(scope, seen):
            yield from with_users(_anywhere(scope))
        yield scope


def _anywhere(scope: BrakeScope) -> BrakeScope:
    return without_common_manager(replace(scope, namespace=""))


def _has_moved(scope: BrakeScope, seen: Observation) -> bool:
    earlier = *(each.scope for each in seen.brakes if each.automatic), *seen.trials
    elsewhere = (each for each in earlier if each.namespace != scope.namespace)
    return any(replace(each, namespace=scope.namespace) == scope for each in elsewhere)
