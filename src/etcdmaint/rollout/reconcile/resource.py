"""Decides how the first resource in a migration's queue, `status.pending`, is rewritten. Does no I/O.

Kubernetes' StorageVersionMigration rewrites all objects of a resource without regard to etcd's quota, and
through admission, which may change them. So the operator creates one only if the whole resource fits into the
free quota (the room), and no object can change. Otherwise a person has to run `etcdmaint compression migrate`,
which writes in batches and checks each object. Small resources further down the queue may be started together
with the first one, as its companions.

`decide_next_resource` finds out where the resource stands. `_start_if_safe` starts its StorageVersionMigration,
`_follow_migration` watches it, and `_finish_resource` takes the resource off the queue. After a failure, or if
objects could change, `_defer` moves it to the end of the queue, so that it does not hold up the others.

Each of them returns the new status, and an action if it lacks a fact or needs a write. The controller carries
the action out, adds it to `state.completed_actions` and its result to `state`, and asks again from the top. So
the checks in a function are also the order of its actions.
"""

from __future__ import annotations

from datetime import timedelta
from typing import Any, Final

from etcdmaint.api.custom_resources.compression import (
    MigrationPhase,
    MigrationStatus,
)
from etcdmaint.health.room.fit import has_room
from etcdmaint.kube.client import Json
from etcdmaint.quantities import format_duration, format_list
from etcdmaint.rollout.migration.by_api import MIGRATIONS, migration_succeeded, waits_for_webhook
from etcdmaint.rollout.plan import group_and_plural
from etcdmaint.rollout.reconcile.actions import (
    CLOCK_SKEW_SECONDS,
    MigrationStep,
    RolloutAction,
    enter_phase,
    has_command_finished_resource,
    request_confirmation,
)
from etcdmaint.rollout.reconcile.gateway_advice import connection_flag
from etcdmaint.rollout.reconcile.observation import (
    RolloutState,
    migrate_command_receipt,
    migration_child_name,
)

# Kubernetes retries a webhook for ever. After this long without a write, the other resources go first.
_WEBHOOK_WAIT_SECONDS: Final = 60.0


def decide_next_resource(state: RolloutState, status: MigrationStatus) -> MigrationStep:
    """Return the next step for the first pending resource."""
    resource = status.pending[0]
    # `etcdmaint compression migrate` reports in an annotation when it has rewritten all or part of a resource.
    receipt = migrate_command_receipt(state.obj)
    if has_command_finished_resource(status, receipt):
        return _finish_resource(state, status, is_complete=receipt == status.done_annotation_value)
    migration_name = migration_child_name(state.obj, status, resource)
    companions = _started_companions(state, status)
    if companions and migration_name not in (state.migrations or ()):
        # Companions have started, but this resource has not. Their writes use up the room, so nothing else may
        # begin yet. Move them to the front of the queue, to be followed to their end first.
        pending = (*companions, *(each for each in status.pending if each not in companions))
        fields = {"pending": pending, "written": None, "written_at": None}
        message = f"StorageVersionMigrations migrate {format_list(companions)}"
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, **fields)
    if resource not in state.served_resources:
        # Nobody can rewrite the resource. That is a failure only if any of its values needs a rewrite.
        if not _is_scanned(state):
            return status, RolloutAction.SCAN_RESOURCE
        if _is_nothing_to_rewrite(state):
            return _finish_resource(state, status)
        message = f"the API server does not serve {resource}: serve a version of it again"
        return _defer(status, MigrationPhase.FAILED, "ResourceNotServed", message)
    if not state.may_create_migrations:
        # Tenants can create a StorageCompressionConfiguration, but a StorageVersionMigration writes in every
        # namespace. So only the one object that the chart names may cause one.
        message = (
            "the chart's compression.migrationObject is not this object: set it, or "
            f"{_batches_advice(state)}"
        )
        return enter_phase(status, MigrationPhase.BLOCKED, "NotAllowed", message)
    if state.migrations is None:
        message = (
            f"the API server does not serve {MIGRATIONS.api_version}: {_batches_advice(state)}"
        )
        return enter_phase(status, MigrationPhase.BLOCKED, "NotServed", message)
    if migration_name in state.migrations:
        return _follow_migration(state, status, migration_name, state.migrations[migration_name])
    running = [name for name, migration in state.migrations.items() if _is_running(migration)]
    if running:
        message = f"StorageVersionMigration {running[0]} has to end first"
        return enter_phase(status, MigrationPhase.WAITING, "OtherMigration", message)
    return _start_if_safe(state, status, migration_name)


def _started_companions(state: RolloutState, status: MigrationStatus) -> dict[str, Json]:
    """Return the StorageVersionMigrations of the later pending resources by resource, except deferred ones."""
    migrations = state.migrations or {}
    names = {each: migration_child_name(state.obj, status, each) for each in status.pending[1:]}
    return {
        resource: migrations[name]
        for resource, name in names.items()
        if name in migrations and resource not in status.deferred
    }


def _start_if_safe(state: RolloutState, status: MigrationStatus, name: str) -> MigrationStep:
    """Start a StorageVersionMigration, but only if all of it fits and it changes no object.

    Once it runs, nothing stops its pass over the objects, so all checks come before.

    The reasons to refuse are tested first, because a risk or a size that an earlier reconcile has found is
    enough to refuse, and saves a scan. Starting needs fresh facts, which the later actions gather. After each
    of them this function runs again, so the fresh facts pass through the same tests.
    """
    resource = status.pending[0]
    if risk := state.migration_risk:
        message = f"{risk.message}. Run {_migrate_command(state)}, which checks each object"
        return _defer(status, MigrationPhase.BLOCKED, risk.reason, message)
    if _needs_room_measured(state):
        return status, RolloutAction.MEASURE_ROOM
    if state.next_resource_plan and _lacks_room(state):
        reason = "NoRoom"
        why = f"etcd has no room to write all {resource} at once"
        # Encrypted values could not be read, so the size is only an upper bound.
        if state.next_resource_plan.unread_encrypted:
            reason = "SizeUnknown"
            why = f"{resource} are encrypted, and etcd may have no room to write all at once"
        return enter_phase(
            status, MigrationPhase.BLOCKED, reason, f"{why}: {_batches_advice(state)}"
        )
    if not _is_scanned(state):
        return status, RolloutAction.SCAN_RESOURCE
    if _is_nothing_to_rewrite(state):
        return _finish_resource(state, status)
    if RolloutAction.FIND_RISK not in state.completed_actions:
        return status, RolloutAction.FIND_RISK
    if status.pending[1:] and RolloutAction.FIND_COMPANIONS not in state.completed_actions:
        return status, RolloutAction.FIND_COMPANIONS
    # The observation may be minutes old. First check that all API servers still have the current spec's file.
    if not state.is_reconfirmed:
        return request_confirmation(state, status)
    if RolloutAction.START_MIGRATION not in state.completed_actions:
        return status, RolloutAction.START_MIGRATION
    message = f"StorageVersionMigration {name} migrates {resource}"
    return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, written_at=None)


def _follow_migration(
    state: RolloutState, status: MigrationStatus, name: str, migration: Json
) -> MigrationStep:
    """Report how far the StorageVersionMigration is, and handle one that has ended or is stuck."""
    resource = status.pending[0]
    has_succeeded = migration_succeeded(migration)  # None while it runs.
    if has_succeeded:
        return _finish_unless_objects_skipped(state, status, name)
    if has_succeeded is False:
        message = (
            f"the migration of {resource} has failed: {_describe_advice(name)}, and delete it to try again. "
            f"{_refused_objects_advice(state)}"
        )
        return _defer(status, MigrationPhase.FAILED, "MigrationFailed", message)
    if RolloutAction.COUNT_WRITTEN not in state.completed_actions:
        return status, RolloutAction.COUNT_WRITTEN
    written, total = state.written
    message = f"StorageVersionMigration {name}: {written} of {total} {resource} are written"
    # Restart the wait for progress if there is progress, or if the stored time is missing or in the future.
    latest_plausible = state.now + timedelta(seconds=CLOCK_SKEW_SECONDS)
    if (
        status.written_at is None
        or status.written_at > latest_plausible
        or written > (status.written or 0)
    ):
        progress = {"written": written, "written_at": state.now}
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, **progress)
    is_held_by_webhook = waits_for_webhook(migration)
    max_idle_seconds = state.stuck_seconds
    if is_held_by_webhook:
        max_idle_seconds = min(max_idle_seconds, _WEBHOOK_WAIT_SECONDS)
    if (state.now - status.written_at).total_seconds() <= max_idle_seconds:
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message)
    return _handle_stuck(state, status, name, is_held_by_webhook=is_held_by_webhook)


def _handle_stuck(
    state: RolloutState, status: MigrationStatus, name: str, *, is_held_by_webhook: bool
) -> MigrationStep:
    """Report a StorageVersionMigration that writes nothing, and keep it from filling etcd later.

    Kubernetes keeps retrying, so the writes may resume at any time, when the room that was measured at the
    start is long gone. So the room is measured again, and the migration is deleted if it no longer fits. That
    check covers only this resource, so its companions are stopped. They start again after a check of their own.
    """
    resource = status.pending[0]
    has_running_companions = any(map(_is_running, _started_companions(state, status).values()))
    if has_running_companions and RolloutAction.STOP_COMPANIONS not in state.completed_actions:
        return status, RolloutAction.STOP_COMPANIONS
    if state.next_resource_plan is None and not _is_scanned(state):
        return status, RolloutAction.SCAN_RESOURCE
    if _needs_room_measured(state):
        return status, RolloutAction.MEASURE_ROOM
    if _lacks_room(state) and RolloutAction.STOP_MIGRATION not in state.completed_actions:
        return status, RolloutAction.STOP_MIGRATION
    hint = _describe_advice(name)
    if is_held_by_webhook:
        message = f"a webhook fails for {resource}: {hint}. {_refused_objects_advice(state)}"
        return _defer(status, MigrationPhase.FAILED, "WebhookFailed", message)
    message = (
        f"the migration of {resource} has written nothing for {format_duration(state.stuck_seconds)}: "
        f"{hint} and the log of kube-controller-manager; `etcdmaint storage scan` finds damaged objects"
    )
    return enter_phase(status, MigrationPhase.MIGRATING, "MigrationStuck", message)


def _finish_unless_objects_skipped(
    state: RolloutState, status: MigrationStatus, name: str
) -> MigrationStep:
    """Check that a StorageVersionMigration that has succeeded has left no compressed value that should be gone.

    Kubernetes skips an object whose update is answered with 404 or 409, as admission can do, and still
    succeeds.
    """
    resource = status.pending[0]
    if state.policy_file.policy.rule_for(*group_and_plural(resource)).compresses:
        # A skipped object stays uncompressed, which does no harm, because every release can read it.
        return _finish_resource(state, status)
    if RolloutAction.FIND_SKIPPED not in state.completed_actions:
        return status, RolloutAction.FIND_SKIPPED
    if not state.migration_skipped_objects:
        return _finish_resource(state, status)
    message = (
        f"StorageVersionMigration {name} has left some {resource} compressed. "
        f"{_refused_objects_advice(state)}"
    )
    return _defer(status, MigrationPhase.FAILED, "ObjectsSkipped", message)


def _describe_advice(name: str) -> str:
    """Point to a StorageVersionMigration. Its own message is not repeated, because it may quote an object."""
    return f"see `kubectl describe storageversionmigration {name}`"


def _migrate_command(state: RolloutState) -> str:
    return f"`etcdmaint compression migrate{connection_flag(state)}`"


def _batches_advice(state: RolloutState) -> str:
    return f"run {_migrate_command(state)}, which migrates in batches"


def _refused_objects_advice(state: RolloutState) -> str:
    return f"{_migrate_command(state)} lists the refused objects, and migrates the others"


def _is_running(migration: Json) -> bool:
    return migration_succeeded(migration) is None


def _is_scanned(state: RolloutState) -> bool:
    """Return whether this reconcile has scanned the resource, so that its size is fresh."""
    return RolloutAction.SCAN_RESOURCE in state.completed_actions


def _is_nothing_to_rewrite(state: RolloutState) -> bool:
    """Return whether the scan has found that all values of the resource follow the policy already."""
    return _is_scanned(state) and state.next_resource_plan is None


def _needs_room_measured(state: RolloutState) -> bool:
    """Return whether the resource's size is known, but not the free quota. SCAN_RESOURCE discards that."""
    return state.next_resource_plan is not None and state.usage is None


def _lacks_room(state: RolloutState) -> bool:
    """Return whether etcd is known to lack room to write all of the resource at once.

    Each value is written before a compaction frees the old one, so etcd grows first.
    """
    size = state.next_resource_plan
    usage = state.usage
    # `next_resource_plan.pages_after` is what the resource takes in etcd's file after the migration.
    return bool(size and usage and not has_room(usage, size.pages_after.bytes, size.values))


def _finish_resource(
    state: RolloutState, status: MigrationStatus, *, is_complete: bool = True
) -> MigrationStep:
    """Take the resource off the queue. Unless `is_complete`, record that some objects were not rewritten."""
    resource = status.pending[0]
    pending = status.pending[1:]
    fields: dict[str, Any] = {"pending": pending, "migrated_revision": state.revision}
    fields |= {"written": None, "written_at": None}
    if not is_complete:
        message = f"some {resource} were not rewritten"
        fields["incomplete"] = (*status.incomplete, resource)
        return enter_phase(
            status, MigrationPhase.MIGRATING, "ResourceIncomplete", message, **fields
        )
    rule = state.policy_file.policy.rule_for(*group_and_plural(resource))
    if rule.compresses:
        fields["min_sizes"] = status.min_sizes | {resource: rule.min_size}
    else:
        fields["compressed"] = tuple(each for each in status.compressed if each != resource)
    fields["migrated"] = (*status.migrated, resource)
    message = f"{resource} are migrated"
    return enter_phase(status, MigrationPhase.MIGRATING, "ResourceMigrated", message, **fields)


def _defer(
    status: MigrationStatus, phase: MigrationPhase, reason: str, message: str
) -> MigrationStep:
    """Move the next resource behind the others. Enter `phase` only if all others are deferred too."""
    resource, *others = status.pending
    deferred = tuple(dict.fromkeys([*status.deferred, resource]))
    if set(others) <= set(deferred):
        return enter_phase(status, phase, reason, message, deferred=deferred)
    fields = {"pending": (*others, resource), "written": None, "written_at": None}
    message = f"the other resources are migrated first, because {message}"
    return enter_phase(
        status, MigrationPhase.MIGRATING, "Deferred", message, deferred=deferred, **fields
    )
