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
from etcdmaint.protection._floods.brake_testing import (
    TEST_BRAKE_SECONDS,
    BrakeTestResult,
    can_test,
    is_test_brake,
)
from etcdmaint.protection._floods.braking import without_common_manager
from etcdmaint.protection._floods.flood import PROOF, Flood
from etcdmaint.storage.footprint import ByteRange

# A brake does not hold for so many seconds after an API server's restart.
_LAPSE_SECONDS: Final = 30
# Shares of the quota: the usual line, the earliest one, and from where on a person's lift is remembered.
_USUAL, _EARLIEST, FLOOD_EPISODE_SHARE = 0.85, 0.75, 0.70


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
class BrakeInputs:
    """One resource, at the fullest member. Under NOSPACE, `rate` is infinite and `added` is what is stored."""

    quota: int
    live: ByteRange
    fragmented: int = 0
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
    test_results: Mapping[BrakeScope, BrakeTestResult] = field(default_factory=dict)
    users: tuple[str, ...] | None = None
    """Who is seen creating the objects, the likeliest first. None until that was looked for."""
    takeover: float = math.inf
    """The seconds until another replica leads, if the leader dies."""

    @property
    def taken(self) -> float:
        """The most of the quota that no compaction gives back."""
        return (self.live.most + self.fragmented) / self.quota


class BrakeAction(Enum):
    """What is done to a scope."""

    WAIT = auto()
    FIND_USER = auto()
    TRY = auto()
    SET = auto()
    RENEW = auto()
    WITHDRAW = auto()


@dataclass(frozen=True, slots=True)
class BrakeDecision:
    """`reason` is a sentence for people, or "" where the operator has nothing to add."""

    action: BrakeAction
    reason: str = ""
    scope: BrakeScope | None = None


_ROOM_LEFT: Final = "The operator sets a brake itself when the other clients need the room."
_ON_TRIAL: Final = "The operator tries a brake on one user."
_NO_BRAKE: Final = "The operator sets no brake, because "


def decide(seen: BrakeInputs) -> BrakeDecision:
    """Return the next action for one resource."""
    for scope in (each.scope for each in seen.brakes if each.automatic and each.scope.user):
        if seen.is_full or seen.test_results.get(scope) is BrakeTestResult.WENT_ON:
            why = "etcd has filled up under it." if seen.is_full else "The flood goes on."
            return BrakeDecision(BrakeAction.WITHDRAW, why, scope)
    for scope, stored in seen.ending.items():
        # A new sample may be a little lower than the one that caused the brake.
        if stored >= PROOF * seen.quota and seen.taken + PROOF >= _USUAL:
            return BrakeDecision(BrakeAction.RENEW, scope=scope)
    if seen.flood is None or not seen.flood.source.is_object or seen.flood.source.scope.is_exempt:
        return BrakeDecision(BrakeAction.WAIT)
    return (
        BrakeDecision(BrakeAction.WAIT, seen.obstacle)
        if seen.obstacle
        else _for_flood(seen, seen.flood)
    )


def _for_flood(seen: BrakeInputs, flood: Flood) -> BrakeDecision:
    added = max(flood.added, flood.added_anywhere)
    brake_from = line(flood.rate / seen.quota, seen.takeover, min(added, flood.copied) / seen.quota)
    # The high end of the estimate can be history. So a writer is the cause only if, by the likely value, no
    # rescue would work after it had added as much again.
    is_cause = seen.live.likely + seen.fragmented + added >= HEADROOM_LIMIT * seen.quota
    due = seen.is_growing and is_cause and seen.taken >= brake_from
    if seen.is_full and not (due and added >= RESERVE * seen.quota):
        return BrakeDecision(BrakeAction.WAIT, "History or other objects have filled etcd.")
    if (
        any(map(is_test_brake, seen.brakes))
        or BrakeTestResult.RUNNING in seen.test_results.values()
    ):
        return BrakeDecision(BrakeAction.WAIT, _ON_TRIAL)
    narrow = without_common_manager(flood.source.scope)
    if narrow.lacks_user and not can_test(flood):
        return BrakeDecision(
            BrakeAction.WAIT, f"{_NO_BRAKE}a wrong guess of the user would show too late."
        )
    needs_user = narrow.lacks_user or (_has_moved(narrow, seen) and _anywhere(narrow).lacks_user)
    is_near = seen.is_growing and seen.taken + 2 * RESERVE >= brake_from
    if needs_user and is_near and seen.users is None and can_test(flood):
        return BrakeDecision(BrakeAction.FIND_USER, _ROOM_LEFT, narrow)
    return _narrowest(seen, flood, narrow) if due else BrakeDecision(BrakeAction.WAIT, _ROOM_LEFT)


def _narrowest(seen: BrakeInputs, flood: Flood, narrow: BrakeScope) -> BrakeDecision:
    may_come_back = seen.taken + flood.rate * TEST_BRAKE_SECONDS / seen.quota < 1
    why = f"{_NO_BRAKE}it cannot tell which user creates them."
    for scope in _scopes(seen, narrow):
        covering = {scope, _anywhere(scope)} & {each.scope for each in seen.brakes}
        result = seen.test_results.get(scope)
        if covering and not seen.is_full:
            why = f"The brake on {covering.pop()} does not stop them."
        elif result is BrakeTestResult.STOPPED:
            return BrakeDecision(BrakeAction.WAIT, _ON_TRIAL)
        elif scope.user and result is None and may_come_back:
            return BrakeDecision(BrakeAction.TRY, _ON_TRIAL, scope)
        else:
            return BrakeDecision(BrakeAction.SET, _ROOM_LEFT, scope)
    return BrakeDecision(BrakeAction.WAIT, why)


def _scopes(seen: BrakeInputs, narrow: BrakeScope) -> Iterator[BrakeScope]:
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


def _has_moved(scope: BrakeScope, seen: BrakeInputs) -> bool:
    earlier = *(each.scope for each in seen.brakes if each.automatic), *seen.test_results
    elsewhere = (each for each in earlier if each.namespace != scope.namespace)
    return any(replace(each, namespace=scope.namespace) == scope for each in elsewhere)
