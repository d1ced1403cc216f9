"""Decides a migration's next step, from its plan to a smaller etcd, and when it starts over. Pure.

A *migration* writes the stored objects again, so that they follow the compression policy. It plans which
resources need that, has `resource.decide_next_resource` take one after another, waits for a
compaction, and has etcd defragmented. `decide` calls `decide_migration` with `state`, the observation of one
reconcile. Each function returns the migration's new status, and the action that the operator has to take first,
or None.

`state.completed_actions` has the actions that this reconcile has carried out, and `state.api_servers` the API
servers. `why_rollout_is_blocked` says why this object may not migrate, such as a conflict with another one.
`status.revision` is etcd's revision at the plan, so None means that there is no plan yet.
An *audit* is a count of the stored values by their form.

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
from etcdmaint.rollout.plan import unchanged_min_sizes
from etcdmaint.rollout.reconcile.actions import (
    Actor,
    MigrationStep,
    RolloutAction,
    enter_phase,
    next_actor,
    request_confirmation,
    status_with_phase,
)
from etcdmaint.rollout.reconcile.advice import (
    needs_gateway_commands,
)
from etcdmaint.rollout.reconcile.frames_left import (
    compressed_in_last_audit,
    ever_selected,
    should_be_uncompressed,
)
from etcdmaint.rollout.reconcile.observation import (
    RolloutState,
    migrate_command_receipt,
    migration_child_name,
    pause_reason,
)
from etcdmaint.rollout.reconcile.order import in_migration_order
from etcdmaint.rollout.reconcile.publishing import why_rollout_is_blocked
from etcdmaint.rollout.reconcile.resource import decide_next_resource
from etcdmaint.rollout.selected import selected_by


def decide_migration(
    state: RolloutState, converged: Condition | None
) -> tuple[MigrationStatus | None, RolloutAction | None]:
    """Return the migration's status and next action, going on from the stored status.

    `converged` says whether all API servers follow the policy. Objects are only migrated while they do.
    """
    spec = state.policy_file.spec
    stored = state.status_at_start.migration
    # The status remembers which resources may have compressed values, also while no migration is enabled.
    selected = ever_selected(state)
    if selected is not None:
        stored = (stored or MigrationStatus()).model_copy(update={"selected": selected})
    status = stored and reset_status(stored)
    if spec is None or state.api_servers is None or converged is None:
        return status, None
    if spec.migration.enabled:
        status = status_to_resume_from(stored, state.policy_file.policy, converged)
        if not why_rollout_is_blocked(state) and _is_contradicted(state, status):
            return _restart(
                status, "the audit has found compressed values, so the migration starts again"
            )
    if why_rollout_is_blocked(state) or (status and status.phase is MigrationPhase.COMPLETE):
        return status, None
    if error := state.migration_error:
        if status and status.phase and not status.has_ended:
            status = status_with_phase(status, MigrationPhase.WAITING, error.reason, str(error))
        return status, None
    if status and RolloutAction.DELETE_STALE_MIGRATIONS not in state.completed_actions:
        # Kubernetes retries a StorageVersionMigration for ever. Under another policy, it could write more
        # than there was room for.
        return status, RolloutAction.DELETE_STALE_MIGRATIONS
    # Measure again whether etcd has room for the values that this policy stores uncompressed, but only while
    # the policy file of every API server is known.
    if state.fits_expired and not state.api_servers.fault:
        return status, RolloutAction.CHECK_FITS
    # Where gateways compress, only their commands can rewrite the values.
    if status and spec.migration.enabled and converged.status and not needs_gateway_commands(state):
        return next_step(state, status)
    return status, None


def reset_status(status: MigrationStatus, **fields: Any) -> MigrationStatus:
    """Return a new status with these `fields`. It keeps only which resources may have compressed values."""
    return MigrationStatus(compressed=status.compressed, selected=status.selected, **fields)


def _restart(status: MigrationStatus, message: str) -> MigrationStep:
    """Begin the migration again for the same policy."""
    status = reset_status(status, hash=status.hash, min_sizes=status.min_sizes)
    return enter_phase(status, MigrationPhase.MIGRATING, "Restarted", message)


def _is_contradicted(state: RolloutState, status: MigrationStatus) -> bool:
    """Return whether an audit after a complete migration has found compressed values that should be gone."""
    if status.phase is not MigrationPhase.COMPLETE or state.audit is None:
        return False
    is_later = (state.audit.first_revision or 0) > (
        status.migrated_revision or status.revision or 0
    )
    return is_later and any(
        should_be_uncompressed(state, name) for name in compressed_in_last_audit(state)
    )


def status_to_resume_from(
    status: MigrationStatus | None, policy: Policy, converged: Condition
) -> MigrationStatus:
    """Return the status to go on from. It starts over if any API server has followed another policy."""
    status = status or MigrationStatus()
    if status.hash != policy.hash:
        min_sizes = unchanged_min_sizes(status.min_sizes, policy)
        status = reset_status(status, hash=policy.hash, min_sizes=min_sizes)
    elif converged.status is False and status.revision is not None:
        status = reset_status(status, hash=policy.hash)
    # A migration that has ended without a plan was one for gateways. API servers that take over need their own.
    unplanned = status.has_ended and status.revision is None
    if status.phase is None or unplanned or not (converged.status or status.has_ended):
        return status_with_phase(
            status, MigrationPhase.WAITING, converged.reason, converged.message
        )
    return status


def next_step(state: RolloutState, status: MigrationStatus) -> MigrationStep:
    """Take a migration one step further, while all API servers follow the policy."""
    if next_actor(status, migrate_command_receipt(state.obj)) is Actor.ENDED:
        return status, None
    if status.has_ended:
        # It has ended with objects left, and the command has asked for another attempt.
        return _restart(status, "the migration starts again")
    if pause := pause_reason(state.obj, state.etcd.target):
        return enter_phase(status, MigrationPhase.WAITING, "Paused", pause)
    if status.revision is None:
        return _plan(state, status)
    if RolloutAction.READ_PROGRESS not in state.completed_actions:
        return status, RolloutAction.READ_PROGRESS
    return decide_next_resource(state, status) if status.pending else _reclaim(state, status)


def _plan(state: RolloutState, status: MigrationStatus) -> MigrationStep:
    """List the resources to migrate, and store etcd's revision. What is written after it follows the policy."""
    # The observation may be minutes old. First check that all API servers still have the current spec's file.
    if not state.is_reconfirmed:
        return request_confirmation(state, status)
    if RolloutAction.PLAN not in state.completed_actions:
        return status, RolloutAction.PLAN
    pending = [
        row.name
        for row in in_migration_order(state.plan, state.usage)
        if row.name in state.served_resources
    ]
    # A resource that is not served may stay uncompressed. But one that must be decompressed stays pending.
    pending += [row.name for row in state.plan if row.may_grow and row.name not in pending]
    fields: dict[str, Any] = {"revision": state.revision, "pending": tuple(pending)}
    # What earlier policies have compressed is pending now, so only this policy's selection is remembered.
    fields["selected"] = selected_by(state.policy_file.policy)
    # `unread_encrypted` values are encrypted, so the operator cannot verify that they end up uncompressed.
    encrypted = (
        row.name
        for row in state.plan
        if row.unread_encrypted and should_be_uncompressed(state, row.name)
    )
    fields["unverified"] = tuple(sorted(encrypted)) or None
    if not pending:
        message = "no resource needs a migration"
        return enter_phase(status, MigrationPhase.COMPLETE, "Complete", message, **fields)
    fields["compressed"] = tuple(sorted({*status.compressed, *pending}))
    message = f"to migrate: {format_list(pending)}"
    return enter_phase(status, MigrationPhase.MIGRATING, "Planned", message, **fields)


def _reclaim(state: RolloutState, status: MigrationStatus) -> MigrationStep:
    """Wait until the old revisions are compacted, and have the members defragmented."""
    run = state.defrag
    name = migration_child_name(state.obj, status)
    if run is None:
        if RolloutAction.CHECK_COMPACTED not in state.completed_actions:
            return status, RolloutAction.CHECK_COMPACTED
        if state.is_compacted:
            return status, RolloutAction.START_DEFRAG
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
