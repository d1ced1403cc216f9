"""Lists the operator's actions for a StorageCompressionConfiguration, and says who acts in a migration.

A *migration* writes the stored objects again, one resource after another. The operator does that where it is
safe. Otherwise `etcdmaint compression migrate` does, and then reports back by a *receipt*: an annotation whose
value says whether it has rewritten the whole resource. The *next resource* is the first in `status.pending`.

A *frame* is a compressed value. *Companions* are small resources that are migrated together with the next one.
"""

from __future__ import annotations

from enum import Enum, StrEnum, auto
from typing import Any, Final

from etcdmaint.api.compression import (
    OBJECTS_LEFT,
    MigrationPhase,
    MigrationStatus,
)
from etcdmaint.rollout.reconcile.observation import (
    RolloutState,
)

# How far a time in the status may lie ahead of our clock. Another process may have written it.
CLOCK_SKEW_SECONDS: Final = 300.0


class RolloutAction(StrEnum):
    """What the operator does next. A costly read is an action too, so that it is made only when needed."""

    PUBLISH_FILE = auto()  # Create or update the ConfigMap.
    CORRECT_FILE = auto()  # Convert the published file, if it has the format of the KEP's draft.
    WRITE_GATEWAY_POLICY = auto()  # Without spec.gateway, keep only what has compressed values.
    CHECK_READABLE = auto()  # Look for frames, and for an API server that cannot read them.
    CHECK_CONVERGED = auto()  # Compare the loaded files, and probe for a gateway in the way.
    DELETE_STALE_MIGRATIONS = auto()  # Ours that are no longer awaited; all of ours while paused.
    CHECK_FITS = auto()  # Measure the room for values that are no longer compressed.
    CONFIRM = auto()  # Read the object again, and ask every API server again.
    PLAN = auto()  # Scan etcd for resources whose stored form may disagree with the policy.
    READ_PROGRESS = auto()  # Read the StorageVersionMigrations, or at the end the EtcdDefrag.
    SCAN_RESOURCE = auto()  # Find out how many bytes the next resource would write.
    MEASURE_ROOM = auto()
    FIND_RISK = auto()  # Check the CRD, admission and the stored fields: see migrator_risks.py.
    FIND_COMPANIONS = auto()  # Scan and check the small resources that follow the next one.
    START_MIGRATION = auto()  # Create the StorageVersionMigrations. Kubernetes carries them out.
    COUNT_WRITTEN = auto()
    FIND_SKIPPED = auto()  # Scan the resource for frames that its StorageVersionMigration has left.
    STOP_COMPANIONS = auto()
    STOP_MIGRATION = auto()
    CHECK_COMPACTED = auto()
    START_DEFRAG = auto()  # Delete our StorageVersionMigrations, and create the EtcdDefrag.
    START_AUDIT = auto()  # Count what is stored, in the background. It only informs the status.


class Actor(Enum):
    """The actor that has to take a migration's next step."""

    WAIT = auto()  # Nothing may be written: API servers differ, etcd is away, or it is paused.
    OPERATOR = auto()
    COMMAND = auto()  # `etcdmaint compression migrate` rewrites the next resource, in batches.
    COMPACTOR = auto()  # Whoever compacts etcd. A command does not wait for that, and compacts.
    ADMINISTRATOR = auto()  # The message says what to repair.
    ENDED = auto()


MigrationStep = tuple[MigrationStatus, RolloutAction | None]
"""The status of a migration as it is now, and what to do for it."""


def next_actor(status: MigrationStatus, receipt: str | None) -> Actor:
    """Return who acts next. `receipt` is the annotation by which the command reports its work."""
    if status.has_ended:
        # The command can ask for another attempt at the objects that were left.
        asked_again = status.reason == OBJECTS_LEFT and receipt == status.retry_annotation_value
        return Actor.OPERATOR if asked_again else Actor.ENDED
    match status.phase:
        case MigrationPhase.MIGRATING | MigrationPhase.DEFRAGMENTING:
            return Actor.OPERATOR
        case MigrationPhase.COMPACTING:
            return Actor.COMPACTOR
        # The operator cannot rewrite the next resource, so the command has to.
        case MigrationPhase.BLOCKED | MigrationPhase.FAILED if status.pending:
            return (
                Actor.OPERATOR if has_command_finished_resource(status, receipt) else Actor.COMMAND
            )
        case MigrationPhase.BLOCKED | MigrationPhase.FAILED:
            return Actor.ADMINISTRATOR
    return Actor.WAIT


def has_command_finished_resource(status: MigrationStatus, receipt: str | None) -> bool:
    """Return whether the command has finished the next resource, wholly or in part."""
    return receipt in (status.done_annotation_value, status.incomplete_annotation_value)


def status_with_phase(
    status: MigrationStatus, phase: MigrationPhase, reason: str, message: str, **fields: Any
) -> MigrationStatus:
    """Return the status with this phase, reason, message and `fields`, and its progress counted again."""
    new = status.model_copy(update={"phase": phase, "reason": reason, "message": message, **fields})
    progress = f"{len(new.migrated)}/{len(new.migrated) + len(new.incomplete) + len(new.pending)}"
    return new.model_copy(update={"progress": progress if new.revision else None})


def enter_phase(
    status: MigrationStatus, phase: MigrationPhase, reason: str, message: str, **fields: Any
) -> MigrationStep:
    """Return the status in a phase, with no action. That ends this reconcile's work on the migration."""
    return status_with_phase(status, phase, reason, message, **fields), None


def request_confirmation(state: RolloutState, status: MigrationStatus) -> MigrationStep:
    """Ask for the action CONFIRM, because the observation may be minutes old.

    Call it while `state.confirmed` is False. If the action was done and has not confirmed, it returns
    no action, and the next reconcile reports what has changed.
    """
    return (
        status,
        None if RolloutAction.CONFIRM in state.completed_actions else RolloutAction.CONFIRM,
    )
