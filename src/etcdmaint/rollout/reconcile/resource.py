"""Decides who rewrites the next resource of a migration, and when that is done. Pure.

The operator uses Kubernetes' StorageVersionMigration, but only if all of the resource fits into etcd at once,
and no object can change. Otherwise the migration is blocked until a person runs `etcdmaint compression
migrate`. *Companions* are small resources whose StorageVersionMigrations start together with the next one.

`migration.next_step` calls `decide_next_resource` with `state`, the observation of one reconcile. Each function
returns the migration's new status, and the action that the operator has to take first, or None.

Each action in `state.completed_actions` has left its result in `state`. SCAN_RESOURCE sets
`next_resource_plan`: what the resource would write, or None if no value of it needs a rewrite. MEASURE_ROOM
sets `usage`, and FIND_RISK sets `migration_risk`: why the objects could change.
A *deferred* resource has been moved to the end of `status.pending`.

A function that lacks a result returns the action for it, and is called again once that is done. *Room* is free
space in etcd's quota. `state.migrations` has the StorageVersionMigrations by name, or is None if the API server
does not serve that kind. `migration_succeeded` returns None for one that has not ended.
"""

from __future__ import annotations

from datetime import timedelta
from typing import Any, Final

from etcdmaint.api.compression import (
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
from etcdmaint.rollout.reconcile.advice import connection_flag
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
    receipt = migrate_command_receipt(state.obj)
    # The command has reported in an annotation, the receipt, that it has rewritten all or part of the resource.
    if has_command_finished_resource(status, receipt):
        return _finish_resource(state, status, whole=receipt == status.done_annotation_value)
    name = migration_child_name(state.obj, status, resource)
    started = _started_companions(state, status)
    if started and name not in (state.migrations or ()):
        # Companions have started, and their writes take the room. So no command or other migration may begin.
        pending = (*started, *(each for each in status.pending if each not in started))
        fields = {"pending": pending, "written": None, "written_at": None}
        message = f"StorageVersionMigrations migrate {format_list(started)}"
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, **fields)
    if resource not in state.served_resources:
        if RolloutAction.SCAN_RESOURCE not in state.completed_actions:
            return status, RolloutAction.SCAN_RESOURCE
        if state.next_resource_plan is None:
            return _finish_resource(state, status)
        message = f"the API server does not serve {resource}: serve a version of it again"
        return _defer(status, MigrationPhase.FAILED, "ResourceNotServed", message)
    if not state.may_create_migrations:
        # Tenants can create this kind, and a StorageVersionMigration writes in every namespace.
        message = f"the chart's compression.migrationObject is not this object: set it, or {_by_hand(state)}"
        return enter_phase(status, MigrationPhase.BLOCKED, "NotAllowed", message)
    if state.migrations is None:
        message = f"the API server does not serve {MIGRATIONS.api_version}: {_by_hand(state)}"
        return enter_phase(status, MigrationPhase.BLOCKED, "NotServed", message)
    if name in state.migrations:
        return _follow(state, status, name, state.migrations[name])
    if running := [
        other for other, obj in state.migrations.items() if migration_succeeded(obj) is None
    ]:
        message = f"StorageVersionMigration {running[0]} has to end first"
        return enter_phase(status, MigrationPhase.WAITING, "OtherMigration", message)
    return _begin(state, status, name)


def _started_companions(state: RolloutState, status: MigrationStatus) -> dict[str, Json]:
    """Return the StorageVersionMigrations of the later pending resources by resource, except deferred ones."""
    migrations = state.migrations or {}
    names = {each: migration_child_name(state.obj, status, each) for each in status.pending[1:]}
    return {
        resource: migrations[name]
        for resource, name in names.items()
        if name in migrations and resource not in status.deferred
    }


def _begin(state: RolloutState, status: MigrationStatus, name: str) -> MigrationStep:
    """Start a StorageVersionMigration, but only if all of it fits and it changes no object.

    Once it runs, nothing stops its pass over the objects.
    """
    resource = status.pending[0]
    if risk := state.migration_risk:
        message = f"{risk.message}. Run {_command(state)}, which checks each object"
        return _defer(status, MigrationPhase.BLOCKED, risk.reason, message)
    if state.next_resource_plan and state.usage is None:
        return status, RolloutAction.MEASURE_ROOM
    if state.next_resource_plan and _lacks_room(state):
        reason = "NoRoom"
        why = f"etcd has no room to write all {resource} at once"
        # Encrypted values could not be read, so the size is only an upper bound.
        if state.next_resource_plan.unread_encrypted:
            reason = "SizeUnknown"
            why = f"{resource} are encrypted, and etcd may have no room to write all at once"
        return enter_phase(status, MigrationPhase.BLOCKED, reason, f"{why}: {_by_hand(state)}")
    # A size from an earlier reconcile suffices to refuse, but not to begin.
    # After a scan, the room is measured again.
    if RolloutAction.SCAN_RESOURCE not in state.completed_actions:
        return status, RolloutAction.SCAN_RESOURCE
    if state.next_resource_plan is None:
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


def _follow(
    state: RolloutState, status: MigrationStatus, name: str, migration: Json
) -> MigrationStep:
    """Report how far the StorageVersionMigration is, and handle one that has ended or is stuck."""
    resource = status.pending[0]
    result = migration_succeeded(migration)
    # Its own message is not repeated: it may quote an object.
    hint = f"see `kubectl describe storageversionmigration {name}`"
    if result:
        return _verify(state, status, name)
    if result is False:
        message = (
            f"the migration of {resource} has failed: {hint}, and delete it to try again. "
            f"{_lists_refused(state)}"
        )
        return _defer(status, MigrationPhase.FAILED, "MigrationFailed", message)
    if RolloutAction.COUNT_WRITTEN not in state.completed_actions:
        return status, RolloutAction.COUNT_WRITTEN
    written, values = state.written
    message = f"StorageVersionMigration {name}: {written} of {values} {resource} are written"
    # Restart the wait for progress if there is progress, or if the stored time is missing or in the future.
    latest_plausible = state.now + timedelta(seconds=CLOCK_SKEW_SECONDS)
    if (
        status.written_at is None
        or status.written_at > latest_plausible
        or written > (status.written or 0)
    ):
        progress = {"written": written, "written_at": state.now}
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, **progress)
    at_webhook = waits_for_webhook(migration)
    limit = min(state.stuck_seconds, _WEBHOOK_WAIT_SECONDS) if at_webhook else state.stuck_seconds
    if (state.now - status.written_at).total_seconds() <= limit:
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message)
    # It is stuck. From now on only its own room is watched, so its companions are stopped. They begin again
    # when their room is measured.
    has_running_companions = any(
        migration_succeeded(each) is None for each in _started_companions(state, status).values()
    )
    if has_running_companions and RolloutAction.STOP_COMPANIONS not in state.completed_actions:
        return status, RolloutAction.STOP_COMPANIONS
    # It may go on at any time, so it is deleted once the room that it began with is gone.
    if (
        state.next_resource_plan is None
        and RolloutAction.SCAN_RESOURCE not in state.completed_actions
    ):
        return status, RolloutAction.SCAN_RESOURCE
    if state.next_resource_plan and state.usage is None:
        return status, RolloutAction.MEASURE_ROOM
    if _lacks_room(state) and RolloutAction.STOP_MIGRATION not in state.completed_actions:
        return status, RolloutAction.STOP_MIGRATION
    if at_webhook:
        message = f"a webhook fails for {resource}: {hint}. {_lists_refused(state)}"
        return _defer(status, MigrationPhase.FAILED, "WebhookFailed", message)
    message = (
        f"the migration of {resource} has written nothing for {format_duration(state.stuck_seconds)}: "
        f"{hint} and the log of kube-controller-manager; `etcdmaint storage scan` finds damaged objects"
    )
    return enter_phase(status, MigrationPhase.MIGRATING, "MigrationStuck", message)


def _verify(state: RolloutState, status: MigrationStatus, name: str) -> MigrationStep:
    """Check that a StorageVersionMigration that has succeeded has left no compressed value that should be gone.

    Kubernetes skips an object whose update is answered with 404 or 409, as admission can do, and still
    succeeds.
    """
    resource = status.pending[0]
    if state.policy_file.policy.rule_for(*group_and_plural(resource)).compresses:
        return _finish_resource(state, status)  # Every release reads what stays uncompressed.
    if RolloutAction.FIND_SKIPPED not in state.completed_actions:
        return status, RolloutAction.FIND_SKIPPED
    if not state.migration_skipped_objects:
        return _finish_resource(state, status)
    message = f"StorageVersionMigration {name} has left some {resource} compressed. {_lists_refused(state)}"
    return _defer(status, MigrationPhase.FAILED, "ObjectsSkipped", message)


def _command(state: RolloutState) -> str:
    return f"`etcdmaint compression migrate{connection_flag(state)}`"


def _by_hand(state: RolloutState) -> str:
    return f"run {_command(state)}, which migrates in batches"


def _lists_refused(state: RolloutState) -> str:
    return f"{_command(state)} lists the refused objects, and migrates the others"


def _lacks_room(state: RolloutState) -> bool:
    """Return whether etcd is known to lack room to write all of the resource at once.

    Each value is written before a compaction frees the old one, so etcd grows first.
    """
    size = state.next_resource_plan
    usage = state.usage
    # `next_resource_plan.pages_after` is what the resource takes in etcd's file after the migration.
    return bool(size and usage and not has_room(usage, size.pages_after.bytes, size.values))


def _finish_resource(
    state: RolloutState, status: MigrationStatus, *, whole: bool = True
) -> MigrationStep:
    """Go on to the next resource. One that is not `whole` counts as incomplete, and may still be compressed."""
    resource = status.pending[0]
    pending = status.pending[1:]
    fields: dict[str, Any] = {"pending": pending, "migrated_revision": state.revision}
    fields |= {"written": None, "written_at": None}
    if not whole:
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
