"""Names automatic brakes, and reconciles them with their records. Pure. `decision` says when to set one.

A *brake* makes the API server deny new objects of one scope. Its *record* is an entry in the status that the
operator keeps, so that it notices when a person *lifts* the brake by deleting it.

A *flood* is a resource whose new objects fill etcd.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.brake import Brake, BrakeScope
from etcdmaint.api.protection import BrakeRecord, BrakeState

# Many unrelated clients have these names, so they narrow nothing.
_COMMON_MANAGERS: Final = (
    "Go-http-client",
    "HashiCorp",
    "OpenAPI-Generator",
    "Terraform",
    "argocd",
    "curl",
    "fabric8",
    "helm",
    "kopf",
    "kube",
    "kustomize-controller",
    "manager",
    "node-fetch",
    "okhttp",
    "python",
    "Python",
    "unknown",
)


def without_common_manager(scope: BrakeScope) -> BrakeScope:
    """Drop a field manager that would be all that narrows a scope, if many clients have that name."""
    is_common = not scope.namespace and scope.manager.startswith(_COMMON_MANAGERS)
    return replace(scope, manager="") if is_common else scope


def automatic_brake(
    scope: BrakeScope, now: datetime, seconds: int, *, after_rescue: bool = False
) -> Brake:
    """Return a new automatic brake. Its name has the time, because a renewal is another object."""
    return Brake(
        f"auto-{scope.name}-{now:%d%H%M%S}",
        scope,
        now.replace(microsecond=0) + timedelta(seconds=seconds),
        "etcdmaint renews it while the other clients need the room.",
        automatic=True,
        after_rescue=after_rescue,
    )


@dataclass(frozen=True, slots=True)
class BrakeReview:
    """The records as they are to be stored, and then the brakes to `renew` and to `delete`."""

    records: tuple[BrakeRecord, ...]
    renew: tuple[Brake, ...]
    delete: tuple[Brake, ...]


def review_brakes(
    records: Iterable[BrakeRecord],
    brakes: Sequence[Brake],
    now: datetime,
    *,
    brake_seconds: int,
    listed: Collection[str],
    needed: bool,
    calm: Collection[str] = (),
) -> BrakeReview:
    """Compare the records with the automatic brakes that exist, and return what to store, renew and delete.

    The operator removes a record before its brake, so a recorded brake that is gone was lifted by a person.
    That is remembered until the flood episode ends: no brake is `needed` any more, or the resource is `calm`.

    A brake lasts `seconds`. It is renewed in their second half, if it is `needed` and its resource is `listed`
    as one that may be braked.
    """
    newest = {brake.scope: brake for brake in sorted(brakes, key=lambda brake: brake.until)}
    states = {record.scope: record.state for record in records}
    for scope in states.keys() - newest.keys():
        if states[scope] is BrakeState.IN_FORCE:
            states[scope] = BrakeState.LIFTED
    in_force = [
        brake
        for scope, brake in newest.items()
        if now < brake.until and states.get(scope, BrakeState.IN_FORCE) is BrakeState.IN_FORCE
    ]
    remembered = {
        scope: state
        for scope, state in states.items()
        if state is not BrakeState.IN_FORCE and needed and scope.resource not in calm
    }
    states = remembered | {brake.scope: BrakeState.IN_FORCE for brake in in_force}
    ending = (
        brake for brake in in_force if (brake.until - now).total_seconds() < brake_seconds / 2
    )
    return BrakeReview(
        tuple(BrakeRecord.from_scope(scope, states[scope]) for scope in sorted(states, key=str)),
        tuple(brake for brake in ending if needed and brake.scope.resource in listed),
        tuple(brake for brake in brakes if brake not in in_force),
    )
