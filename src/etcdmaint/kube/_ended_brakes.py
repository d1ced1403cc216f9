"""Finds and deletes EtcdBrakes that have ended.

Such a brake denies nothing, but still slows the API server, which converts each new object once for each brake.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime

from etcdmaint.api.brake import ETCD_BRAKES, Brake
from etcdmaint.kube.brakes import BrakePolicy
from etcdmaint.kube.client import Conflict, KubeApi, NotFound
from etcdmaint.kube.resources import ObjectRef


def leftover_brakes(
    brakes: Iterable[Brake], policy: BrakePolicy | None, now: datetime
) -> list[Brake]:
    """Return the brakes that have ended, and that only a person can delete.

    The operator deletes its own while it has that right. If someone else deleted one, the operator would
    conclude that the brake was lifted.
    """
    operator_deletes = bool(policy and policy.automatic)
    return [
        brake
        for brake in brakes
        if brake.until <= now and not (brake.automatic and operator_deletes)
    ]


async def delete_if_ended(api: KubeApi, name: str) -> bool:
    """Delete a brake, unless it is gone or has just been given a new end."""
    try:
        stored = await api.get(ETCD_BRAKES, "", name)
        if api.server_now() < Brake.of(stored).until:
            return False
        version = stored["metadata"]["resourceVersion"]
        await api.delete(ObjectRef(ETCD_BRAKES, "", name), resource_version=version)
    except (NotFound, Conflict):
        return False
    return True


def deletion_advice(count: int) -> str:
    """Return the sentences that ask a person to delete `count` ended brakes."""
    ended = "1 EtcdBrake has" if count == 1 else f"{count} EtcdBrakes have"
    return (
        f"{ended} ended. Each still slows the creation of other objects. "
        "Run `etcdmaint brake --delete-ended`"
    )
