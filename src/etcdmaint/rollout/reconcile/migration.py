"""Decides a migration's next step, from its plan to a smaller etcd, and when it starts over. Pure.

A *migration* writes the stored objects again, so that they follow the compression policy. It plans which
resources need that, has `resource.migrate` take one after another, waits for a compaction, and has etcd
defragmented. `decide` calls `roll_out` with `seen`, the observation of one reconcile. Each function returns the
migration's new status, and the action that the operator has to take first, or None.

`seen.done` has the actions that this reconcile has carried out, and `seen.fleet` the API servers. `hold_reason`
says why this object may not migrate, such as a conflict with another one. `status.revision` is etcd's revision
at the plan, so None means that there is no plan yet. An *audit* is a count of the stored values by their form.

Before Kubernetes 1.38, only *gateways* compress: proxies in front of etcd. *The command* is `etcdmaint
compression migrate`, which reports its work in an annotation, the *receipt*.
"""

from __future__ import annotations

from typing import Any

from etcdmaint.api.compression import (
    OBJECTS_LEFT,
    MigrationPhase,
    MigrationStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.compression.policy import Policy
from etcdmaint.quantities import format_list
from etcdmaint.rollout.plan import unchanged
from etcdmaint.rollout.reconcile.actions import (
    Action,
    Step,
    Turn,
    changed,
    confirm,
    enter_phase,
    whose_turn,
)
from etcdmaint.rollout.reconcile.advice import (
    is_for_gateways,
)
from etcdmaint.rollout.reconcile.frames_left import (
    audited_frames,
    ever_selected,
    is_left_to_rewrite,
)
from etcdmaint.rollout.reconcile.observation import (
    Observation,
    child_name,
    pause_of,
    receipt_of,
)
from etcdmaint.rollout.reconcile.order import in_migration_order
from etcdmaint.rollout.reconcile.publishing import hold_reason
from etcdmaint.rollout.reconcile.resource import migrate
from etcdmaint.rollout.selected import selected_by


def roll_out(
    seen: Observation, converged: Condition | None
) -> tuple[MigrationStatus | None, Action | None]:
    """Return the migration's status and next action, going on from the stored status.

    `converged` says whether all API servers follow the policy. Objects are only migrated while they do.
    """
    spec = seen.file.spec
    stored = seen.stored.migration
    # The status remembers which resources may have compressed values, also while no migration is enabled.
    selected = ever_selected(seen)
    if selected is not None:
        stored = (stored or MigrationStatus()).model_copy(update={"selected": selected})
    status = stored and started_over(stored)
    if spec is None or seen.fleet is None or converged is None:
        return status, None
    if spec.migration.enabled:
        status = resumed(stored, seen.file.policy, converged)
        if not hold_reason(seen) and _is_contradicted(seen, status):
            return _restart(
                status, "the audit has found compressed values, so the migration starts again"
            )
    if hold_reason(seen) or (status and status.phase is MigrationPhase.COMPLETE):
        return status, None
    if error := seen.migration_error:
        if status and status.phase and not status.has_ended:
            status = changed(status, MigrationPhase.WAITING, error.reason, str(error))
        return status, None
    if status and Action.DELETE_STALE_MIGRATIONS not in seen.done:
        # Kubernetes retries a StorageVersionMigration for ever. Under another policy, it could write more
        # than there was room for.
        return status, Action.DELETE_STALE_MIGRATIONS
    # Measure again whether etcd has room for the values that this policy stores uncompressed, but only while
    # the policy file of every API server is known.
    if seen.fits_expired and not seen.fleet.fault:
        return status, Action.CHECK_FITS
    # Where gateways compress, only their commands can rewrite the values.
    if status and spec.migration.enabled and converged.status and not is_for_gateways(seen):
        return next_step(seen, status)
    return status, None


def started_over(status: MigrationStatus, **fields: Any) -> MigrationStatus:
    """Return a new status with these `fields`. It keeps only which resources may have compressed values."""
    return MigrationStatus(compressed=status.compressed, selected=status.selected, **fields)


def _restart(status: MigrationStatus, message: str) -> Step:
    """Begin the migration again for the same policy."""
    status = started_over(status, hash=status.hash, min_sizes=status.min_sizes)
    return enter_phase(status, MigrationPhase.MIGRATING, "Restarted", message)


def _is_contradicted(seen: Observation, status: MigrationStatus) -> bool:
    """Return whether an audit after a complete migration has found compressed values that should be gone."""
    if status.phase is not MigrationPhase.COMPLETE or seen.audit is None:
        return False
    is_later = (seen.audit.first_revision or 0) > (status.migrated_revision or status.revision or 0)
    return is_later and any(is_left_to_rewrite(seen, name) for name in audited_frames(seen))


def resumed(
    status: MigrationStatus | None, policy: Policy, converged: Condition
) -> MigrationStatus:
    """Return the status to go on from. It starts over if any API server has followed another policy."""
    status = status or MigrationStatus()
    if status.hash != policy.hash:
        min_sizes = unchanged(status.min_sizes, policy)
        status = started_over(status, hash=policy.hash, min_sizes=min_sizes)
    elif converged.status is False and status.revision is not None:
        status = started_over(status, hash=policy.hash)
    # A migration that has ended without a plan was one for gateways. API servers that take over need their own.
    unplanned = status.has_ended and status.revision is None
    if status.phase is None or unplanned or not (converged.status or status.has_ended):
        return changed(status, MigrationPhase.WAITING, converged.reason, converged.message)
    return status


def next_step(seen: Observation, status: MigrationStatus) -> Step:
    """Take a migration one step further, while all API servers follow the policy."""
    if whose_turn(status, receipt_of(seen.obj)) is Turn.ENDED:
        return status, None
    if status.has_ended:
        # It has ended with objects left, and the command has asked for another attempt.
        return _restart(status, "the migration starts again")
    if pause := pause_of(seen.obj, seen.etcd.target):
        return enter_phase(status, MigrationPhase.WAITING, "Paused", pause)
    if status.revision is None:
        return _plan(seen, status)
    if Action.READ_PROGRESS not in seen.done:
        return status, Action.READ_PROGRESS
    return migrate(seen, status) if status.pending else _reclaim(seen, status)


def _plan(seen: Observation, status: MigrationStatus) -> Step:
    """List the resources to migrate, and store etcd's revision. What is written after it follows the policy."""
    # The observation may be minutes old. First check that all API servers still have the current spec's file.
    if not seen.confirmed:
        return confirm(seen, status)
    if Action.PLAN not in seen.done:
        return status, Action.PLAN
    pending = [
        row.name for row in in_migration_order(seen.plan, seen.usage) if row.name in seen.served
    ]
    # A resource that is not served may stay uncompressed. But one that must be decompressed stays pending.
    pending += [row.name for row in seen.plan if row.may_grow and row.name not in pending]
    fields: dict[str, Any] = {"revision": seen.revision, "pending": tuple(pending)}
    # What earlier policies have compressed is pending now, so only this policy's selection is remembered.
    fields["selected"] = selected_by(seen.file.policy)
    # `unread` values are encrypted, so the operator cannot verify that they end up uncompressed.
    encrypted = (row.name for row in seen.plan if row.unread and is_left_to_rewrite(seen, row.name))
    fields["unverified"] = tuple(sorted(encrypted)) or None
    if not pending:
        message = "no resource needs a migration"
        return enter_phase(status, MigrationPhase.COMPLETE, "Complete", message, **fields)
    fields["compressed"] = tuple(sorted({*status.compressed, *pending}))
    message = f"to migrate: {format_list(pending)}"
    return enter_phase(status, MigrationPhase.MIGRATING, "Planned", message, **fields)


def _reclaim(seen: Observation, status: MigrationStatus) -> Step:
    """Wait until the old revisions are compacted, and have the members defragmented."""
    run = seen.defrag
    name = child_name(seen.obj, status)
    if run is None:
        if Action.CHECK_COMPACTED not in seen.done:
            return status, Action.CHECK_COMPACTED
        if seen.compacted:
            return status, Action.START_DEFRAG
        message = f"waiting for etcd to be compacted to revision {status.migrated_revision}"
        return enter_phase(status, MigrationPhase.COMPACTING, "WaitingForCompaction", message)
    if run.phase is RunPhase.FAILED:
        message = f"EtcdDefrag {name} has failed; delete it to try again: {run.message}"
        return enter_phase(status, MigrationPhase.FAILED, "DefragFailed", message)
    if run.phase is not RunPhase.COMPLETE:
        message = f"waiting for EtcdDefrag {name}"
        if run.waiting:
            message += f": {run.message}"
        return enter_phase(status, MigrationPhase.DEFRAGMENTING, "Defragmenting", message)
    if status.incomplete:
        message = (
            f"some {format_list(status.incomplete)} were not rewritten. `etcdmaint compression migrate` "
            "tries again, and lists them"
        )
        return enter_phase(status, MigrationPhase.FAILED, OBJECTS_LEFT, message)
    message = f"{format_list(status.migrated)} are migrated, and etcd is defragmented"
    if status.unverified:
        message += (
            f". {format_list(status.unverified)} are encrypted, so only `etcdmaint storage verify-downgrade` "
            "can verify that none is compressed"
        )
    return enter_phase(status, MigrationPhase.COMPLETE, "Complete", message)
