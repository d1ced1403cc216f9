"""Names the checks of a defragmentation that cannot be made, for a run's result or for its EtcdConnection."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from etcdmaint.defrag.copy_room import unknown_disks
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import Observation

PROBES_UNKNOWN = "The time that liveness probes allow is not known"


def unchecked(
    target: Target, observation: Observation, blind: Collection[int], *, lacks_limit: bool
) -> Iterator[tuple[str, str]]:
    """Yield what is not checked, and the setting that would enable it.

    `blind` is as in `without_metrics`. `lacks_limit` says that neither probes nor a setting limit a turn.
    """
    yield from without_metrics(target, observation, blind)
    if unknown := unknown_disks(target, observation):
        whose = f" for {', '.join(unknown)}" if len(unknown) < len(observation.voters) else ""
        yield "Room on the disk is not checked", f"set {target.fields.volume_size}{whose}"
    if lacks_limit:
        yield PROBES_UNKNOWN, f"set {target.fields.max_turn}"


def without_metrics(
    target: Target, observation: Observation, member_ids: Collection[int]
) -> Iterator[tuple[str, str]]:
    """Yield what is not checked if the /metrics of one of these members could not be read."""
    if names := [observation.name(i) for i in member_ids if observation.metrics.get(i) is None]:
        why = f"/metrics of {', '.join(names)} cannot be read, see {target.fields.metrics}"
        yield "Clients that read a snapshot are not noticed", why
