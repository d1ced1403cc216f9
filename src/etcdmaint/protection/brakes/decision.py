"""Decides whether to set, test, renew or withdraw an automatic brake, and gives the reason. Pure.

A *flood* is a resource whose new objects fill etcd. A *brake* makes the API server deny new objects of one
*scope*: a resource, narrowed to a namespace, a field manager or a user. Stored objects do not name their user,
so a guessed one first gets a short *test brake*.

The leading operator calls `decide` for each resource that floods or is braked, and a rescue calls it under
NOSPACE. A brake refuses writes, so a wrong one is an outage. Whatever is uncertain is left to a person.

As shares of the quota, `RESERVE` is the 5 % that are left to other clients, `FLOOD_PROOF_SHARE` the 2
% of growth that prove a flood, and `HEADROOM_LIMIT` the 90 % above which a rescue without a brake leaves
NOSPACE armed. A scope `lacks_user` if it is so wide that, without a user, it would deny clients that
do not flood etcd.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Final

from etcdmaint.api.brake import Brake, BrakeScope
from etcdmaint.health.room.fit import _FILE_RESERVE as RESERVE
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.brakes.brake_testing import (
    TEST_BRAKE_SECONDS,
    BrakeTestResult,
    can_test,
    is_test_brake,
)
from etcdmaint.protection.brakes.braking import without_common_manager
from etcdmaint.protection.brakes.flood import FLOOD_PROOF_SHARE, Flood
from etcdmaint.storage.footprint import ByteRange

# A brake is not enforced for so many seconds after an API server's restart.
_LAPSE_SECONDS: Final = 30
# Shares of the quota: the usual threshold, the lowest one, and from where on a person's lift is remembered.
_USUAL = 0.85
_EARLIEST = 0.75
FLOOD_EPISODE_SHARE = 0.70


def braking_threshold(
    quota_share_per_second: float, takeover_seconds: float, copied_quota_share: float
) -> float:
    """Return the share of the quota from which a flood is braked, between 75 and 88 %.

    `quota_share_per_second` is the share that the flood adds each second. It may go on unbraked for 30 seconds
    after an API server's restart, and should still leave the reserve of 5 % to the other clients: at 0.5 % a
    second, that gives 100 - 5 - 15 = 80 %. The upper limit keeps a margin to 90 %, above which no rescue helps.

    The seconds of a new leader's `takeover_seconds` lower the result too, but not below 85 %, so that
    a writer which stops by itself can finish. The result also leaves room for the share that the next
    compaction copies (`copied`).
    """
    lapsed = 1 - RESERVE - quota_share_per_second * _LAPSE_SECONDS
    leaderless = lapsed - quota_share_per_second * takeover_seconds
    compacted = 1 - FLOOD_PROOF_SHARE - copied_quota_share
    return min(
        HEADROOM_LIMIT - FLOOD_PROOF_SHARE,
        max(_USUAL, leaderless),
        max(_EARLIEST, min(lapsed, compacted)),
    )


@dataclass(frozen=True, slots=True)
class BrakeInputs:
    """What the decision knows of one resource, at the fullest member.

    Under NOSPACE, the flood's `bytes_per_second` is infinite, and its `added_bytes` is all that is stored.
    """

    quota: int
    live: ByteRange
    unusable_free_bytes: int = 0
    """The free bytes that the writes cannot use, so that the file grows in spite of them."""
    flood: Flood | None = None
    is_growing: bool = False
    nospace_armed: bool = False
    obstacle: str = ""
    """Why the installation, or a person's lift, allows no brake on the flood."""
    brakes: Collection[Brake] = ()
    """The brakes in force, including those that people have set."""
    bytes_by_expiring_scope: Mapping[BrakeScope, int] = field(default_factory=dict)
    """The automatic brakes in the second half of their time, with the bytes that their scope holds."""
    test_results: Mapping[BrakeScope, BrakeTestResult] = field(default_factory=dict)
    users: tuple[str, ...] | None = None
    """Who is seen creating the objects, the likeliest first. None until that was looked for."""
    takeover_seconds: float = math.inf
    """The seconds until another replica leads, if the leader dies."""

    @property
    def uncompactable_quota_share(self) -> float:
        """The upper estimate of the share of the quota that no compaction gives back."""
        return (self.live.most + self.unusable_free_bytes) / self.quota


class BrakeAction(Enum):
    """What is done to a scope. FIND_USER looks for who creates its objects, and TRY sets a test brake."""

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
_TESTING: Final = "The operator tries a brake on one user."
_NO_BRAKE: Final = "The operator sets no brake, because "


def decide(inputs: BrakeInputs) -> BrakeDecision:
    """Return the next action for one resource."""
    # A brake on a user that has not stopped the flood was a wrong guess.
    for scope in (each.scope for each in inputs.brakes if each.automatic and each.scope.user):
        if inputs.nospace_armed or inputs.test_results.get(scope) is BrakeTestResult.WENT_ON:
            why = "etcd has filled up under it." if inputs.nospace_armed else "The flood goes on."
            return BrakeDecision(BrakeAction.WITHDRAW, why, scope)
    for scope, stored in inputs.bytes_by_expiring_scope.items():
        # A new sample may be a little lower than the one that caused the brake.
        # So renew from 83 % of the quota on, if the scope still stores at least 2 %.
        if (
            stored >= FLOOD_PROOF_SHARE * inputs.quota
            and inputs.uncompactable_quota_share + FLOOD_PROOF_SHARE >= _USUAL
        ):
            return BrakeDecision(BrakeAction.RENEW, scope=scope)
    # A brake cannot stop keys that are no Kubernetes objects, or a scope that is always exempt, as kube-system
    # is.
    if (
        inputs.flood is None
        or not inputs.flood.source.is_object
        or inputs.flood.source.scope.is_exempt
    ):
        return BrakeDecision(BrakeAction.WAIT)
    return (
        BrakeDecision(BrakeAction.WAIT, inputs.obstacle)
        if inputs.obstacle
        else _decide_for_flood(inputs, inputs.flood)
    )


def _decide_for_flood(inputs: BrakeInputs, flood: Flood) -> BrakeDecision:
    """Return the action for a flood that may be braked: wait, look for its user, or brake."""
    added = max(flood.added_bytes, flood.added_bytes_in_all_namespaces)
    brake_from = braking_threshold(
        flood.bytes_per_second / inputs.quota,
        inputs.takeover_seconds,
        min(added, flood.bytes_copied_by_compaction) / inputs.quota,
    )
    # The high end of the estimate can be history. So a writer is the cause only if, by the likely value, no
    # rescue would work after it had added as much again.
    is_cause = (
        inputs.live.likely + inputs.unusable_free_bytes + added >= HEADROOM_LIMIT * inputs.quota
    )
    due = inputs.is_growing and is_cause and inputs.uncompactable_quota_share >= brake_from
    # Under NOSPACE, blame the flood only if its objects take at least 5 % of the quota.
    if inputs.nospace_armed and not (due and added >= RESERVE * inputs.quota):
        return BrakeDecision(BrakeAction.WAIT, "History or other objects have filled etcd.")
    if (
        any(map(is_test_brake, inputs.brakes))
        or BrakeTestResult.RUNNING in inputs.test_results.values()
    ):
        return BrakeDecision(BrakeAction.WAIT, _TESTING)
    narrow = without_common_manager(flood.source.scope)
    if narrow.lacks_user and not can_test(flood):
        return BrakeDecision(
            BrakeAction.WAIT, f"{_NO_BRAKE}a wrong guess of the user would show too late."
        )
    # A writer that has moved on from another namespace is braked in all of them, and that may need a user too.
    needs_user = narrow.lacks_user or (_has_moved(narrow, inputs) and _anywhere(narrow).lacks_user)
    # Look for the user ahead of time, 10 % of the quota before the brake is due.
    is_near = inputs.is_growing and inputs.uncompactable_quota_share + 2 * RESERVE >= brake_from
    if needs_user and is_near and inputs.users is None and can_test(flood):
        return BrakeDecision(BrakeAction.FIND_USER, _ROOM_LEFT, narrow)
    return (
        _brake_narrowest_scope(inputs, flood, narrow)
        if due
        else BrakeDecision(BrakeAction.WAIT, _ROOM_LEFT)
    )


def _brake_narrowest_scope(inputs: BrakeInputs, flood: Flood, narrow: BrakeScope) -> BrakeDecision:
    """Return a brake or a test brake on the first candidate scope that has none yet, or wait."""
    # A test lets the flood come back, so etcd must have room for another 20 seconds of it.
    has_room_to_test = (
        inputs.uncompactable_quota_share
        + flood.bytes_per_second * TEST_BRAKE_SECONDS / inputs.quota
        < 1
    )
    why = f"{_NO_BRAKE}it cannot tell which user creates them."
    for scope in _scopes(inputs, narrow):
        covering = {scope, _anywhere(scope)} & {each.scope for each in inputs.brakes}
        result = inputs.test_results.get(scope)
        # This scope is braked already, so try the next.
        if covering and not inputs.nospace_armed:
            why = f"The brake on {covering.pop()} does not stop them."
        elif result is BrakeTestResult.STOPPED:
            # The flood has stopped under the test brake. Only its return proves the user to be the writer.
            return BrakeDecision(BrakeAction.WAIT, _TESTING)
        elif scope.user and result is None and has_room_to_test:
            # A guessed user that was not tested yet.
            return BrakeDecision(BrakeAction.TRY, _TESTING, scope)
        else:
            return BrakeDecision(BrakeAction.SET, _ROOM_LEFT, scope)
    return BrakeDecision(BrakeAction.WAIT, why)


def _scopes(inputs: BrakeInputs, narrow: BrakeScope) -> Iterator[BrakeScope]:
    """Yield what could be braked. All namespaces come first only for a writer that was braked in another."""

    def with_users(scope: BrakeScope) -> list[BrakeScope]:
        guesses = [replace(scope, user=user) for user in inputs.users or ()]
        return guesses if scope.lacks_user else [scope]

    for scope in with_users(narrow):
        if _has_moved(scope, inputs):
            yield from with_users(_anywhere(scope))
        yield scope


def _anywhere(scope: BrakeScope) -> BrakeScope:
    """Return the scope widened to all namespaces."""
    return without_common_manager(replace(scope, namespace=""))


def _has_moved(scope: BrakeScope, inputs: BrakeInputs) -> bool:
    """Whether the same scope was braked or tested in another namespace."""
    earlier = *(each.scope for each in inputs.brakes if each.automatic), *inputs.test_results
    elsewhere = (each for each in earlier if each.namespace != scope.namespace)
    return any(replace(each, namespace=scope.namespace) == scope for each in elsewhere)
