"""Decides who rewrites the next resource of a migration, and when that is done. Pure.

The operator uses Kubernetes' StorageVersionMigration, but only if all of the resource fits into etcd at once,
and no object can change. Otherwise the migration is blocked until a person runs `etcdmaint compression
migrate`. *Companions* are small resources whose StorageVersionMigrations start together with the next one.

`migration.next_step` calls `migrate` with `seen`, the observation of one reconcile. Each function returns the
migration's new status, and the action that the operator has to take first, or None.

Each action in `seen.done` has left its result in `seen`. SCAN_RESOURCE sets `size`: what the resource would
write, or None if no value of it needs a rewrite. MEASURE_ROOM sets `usage`, and FIND_RISK sets `risk`: why the
objects could change. A *deferred* resource has been moved to the end of `status.pending`.

A function that lacks a result returns the action for it, and is called again once that is done. *Room* is free
space in etcd's quota. `seen.migrations` has the StorageVersionMigrations by name, or is None if the API server
does not serve that kind. `succeeded` returns None for one that has not ended.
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
from etcdmaint.rollout.migration.by_api import MIGRATIONS, succeeded, waits_for_webhook
from etcdmaint.rollout.plan import group_and_plural
from etcdmaint.rollout.reconcile.actions import (
    CLOCK_SKEW_SECONDS,
    Action,
    Step,
    confirm,
    enter_phase,
    is_handed_back,
)
from etcdmaint.rollout.reconcile.advice import connection_flag
from etcdmaint.rollout.reconcile.observation import (
    Observation,
    child_name,
    receipt_of,
)

# Kubernetes retries a webhook for ever. After this long without a write, the other resources go first.
_WEBHOOK_WAIT_SECONDS: Final = 60.0


def migrate(seen: Observation, status: MigrationStatus) -> Step:
    """Return the next step for the first pending resource."""
    resource = status.pending[0]
    receipt = receipt_of(seen.obj)
    # The command has reported in an annotation, the receipt, that it has rewritten all or part of the resource.
    if is_handed_back(status, receipt):
        return _finish_resource(seen, status, whole=receipt == status.done_annotation_value)
    name = child_name(seen.obj, status, resource)
    started = _started_companions(seen, status)
    if started and name not in (seen.migrations or ()):
        # Companions have started, and their writes take the room. So no command or other migration may begin.
        pending = (*started, *(each for each in status.pending if each not in started))
        fields = {"pending": pending, "written": None, "written_at": None}
        message = f"StorageVersionMigrations migrate {format_list(started)}"
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, **fields)
    if resource not in seen.served:
        if Action.SCAN_RESOURCE not in seen.done:
            return status, Action.SCAN_RESOURCE
        if seen.size is None:
            return _finish_resource(seen, status)
        message = f"the API server does not serve {resource}: serve a version of it again"
        return _defer(status, MigrationPhase.FAILED, "ResourceNotServed", message)
    if not seen.may_create_migrations:
        # Tenants can create this kind, and a StorageVersionMigration writes in every namespace.
        message = f"the chart's compression.migrationObject is not this object: set it, or {_by_hand(seen)}"
        return enter_phase(status, MigrationPhase.BLOCKED, "NotAllowed", message)
    if seen.migrations is None:
        message = f"the API server does not serve {MIGRATIONS.api_version}: {_by_hand(seen)}"
        return enter_phase(status, MigrationPhase.BLOCKED, "NotServed", message)
    if name in seen.migrations:
        return _follow(seen, status, name, seen.migrations[name])
    if running := [other for other, obj in seen.migrations.items() if succeeded(obj) is None]:
        message = f"StorageVersionMigration {running[0]} has to end first"
        return enter_phase(status, MigrationPhase.WAITING, "OtherMigration", message)
    return _begin(seen, status, name)


def _started_companions(seen: Observation, status: MigrationStatus) -> dict[str, Json]:
    """Return the StorageVersionMigrations of the later pending resources by resource, except deferred ones."""
    migrations = seen.migrations or {}
    names = {each: child_name(seen.obj, status, each) for each in status.pending[1:]}
    return {
        resource: migrations[name]
        for resource, name in names.items()
        if name in migrations and resource not in status.deferred
    }


def _begin(seen: Observation, status: MigrationStatus, name: str) -> Step:
    """Start a StorageVersionMigration, but only if all of it fits and it changes no object.

    Once it runs, nothing stops its pass over the objects.
    """
    resource = status.pending[0]
    if risk := seen.risk:
        message = f"{risk.message}. Run {_command(seen)}, which checks each object"
        return _defer(status, MigrationPhase.BLOCKED, risk.reason, message)
    if seen.size and seen.usage is None:
        return status, Action.MEASURE_ROOM
    if seen.size and _lacks_room(seen):
        reason = "NoRoom"
        why = f"etcd has no room to write all {resource} at once"
        # Encrypted values could not be read, so the size is only an upper bound.
        if seen.size.unread:
            reason = "SizeUnknown"
            why = f"{resource} are encrypted, and etcd may have no room to write all at once"
        return enter_phase(status, MigrationPhase.BLOCKED, reason, f"{why}: {_by_hand(seen)}")
    # A size from an earlier reconcile suffices to refuse, but not to begin.
    # After a scan, the room is measured again.
    if Action.SCAN_RESOURCE not in seen.done:
        return status, Action.SCAN_RESOURCE
    if seen.size is None:
        return _finish_resource(seen, status)
    if Action.FIND_RISK not in seen.done:
        return status, Action.FIND_RISK
    if status.pending[1:] and Action.FIND_COMPANIONS not in seen.done:
        return status, Action.FIND_COMPANIONS
    # The observation may be minutes old. First check that all API servers still have the current spec's file.
    if not seen.confirmed:
        return confirm(seen, status)
    if Action.START_MIGRATION not in seen.done:
        return status, Action.START_MIGRATION
    message = f"StorageVersionMigration {name} migrates {resource}"
    return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, written_at=None)


def _follow(seen: Observation, status: MigrationStatus, name: str, migration: Json) -> Step:
    """Report how far the StorageVersionMigration is, and handle one that has ended or is stuck."""
    resource = status.pending[0]
    result = succeeded(migration)
    # Its own message is not repeated: it may quote an object.
    hint = f"see `kubectl describe storageversionmigration {name}`"
    if result:
        return _verify(seen, status, name)
    if result is False:
        message = (
            f"the migration of {resource} has failed: {hint}, and delete it to try again. "
            f"{_lists_refused(seen)}"
        )
        return _defer(status, MigrationPhase.FAILED, "MigrationFailed", message)
    if Action.COUNT_WRITTEN not in seen.done:
        return status, Action.COUNT_WRITTEN
    written, values = seen.written
    message = f"StorageVersionMigration {name}: {written} of {values} {resource} are written"
    # Restart the wait for progress if there is progress, or if the stored time is missing or in the future.
    latest_plausible = seen.now + timedelta(seconds=CLOCK_SKEW_SECONDS)
    if (
        status.written_at is None
        or status.written_at > latest_plausible
        or written > (status.written or 0)
    ):
        progress = {"written": written, "written_at": seen.now}
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message, **progress)
    at_webhook = waits_for_webhook(migration)
    limit = min(seen.stuck_seconds, _WEBHOOK_WAIT_SECONDS) if at_webhook else seen.stuck_seconds
    if (seen.now - status.written_at).total_seconds() <= limit:
        return enter_phase(status, MigrationPhase.MIGRATING, "Running", message)
    # It is stuck. From now on only its own room is watched, so its companions are stopped. They begin again
    # when their room is measured.
    has_running_companions = any(
        succeeded(each) is None for each in _started_companions(seen, status).values()
    )
    if has_running_companions and Action.STOP_COMPANIONS not in seen.done:
        return status, Action.STOP_COMPANIONS
    # It may go on at any time, so it is deleted once the room that it began with is gone.
    if seen.size is None and Action.SCAN_RESOURCE not in seen.done:
        return status, Action.SCAN_RESOURCE
    if seen.size and seen.usage is None:
        return status, Action.MEASURE_ROOM
    if _lacks_room(seen) and Action.STOP_MIGRATION not in seen.done:
        return status, Action.STOP_MIGRATION
    if at_webhook:
        message = f"a webhook fails for {resource}: {hint}. {_lists_refused(seen)}"
        return _defer(status, MigrationPhase.FAILED, "WebhookFailed", message)
    message = (
        f"the migration of {resource} has written nothing for {format_duration(seen.stuck_seconds)}: "
        f"{hint} and the log of kube-controller-manager; `etcdmaint storage scan` finds damaged objects"
    )
    return enter_phase(status, MigrationPhase.MIGRATING, "MigrationStuck", message)


def _verify(seen: Observation, status: MigrationStatus, name: str) -> Step:
    """Check that a StorageVersionMigration that has succeeded has left no compressed value that should be gone.

    Kubernetes skips an object whose update is answered with 404 or 409, as admission can do, and still
    succeeds.
    """
    resource = status.pending[0]
    if seen.file.policy.rule_for(*group_and_plural(resource)).compresses:
        return _finish_resource(seen, status)  # Every release reads what stays uncompressed.
    if Action.FIND_SKIPPED not in seen.done:
        return status, Action.FIND_SKIPPED
    if not seen.skipped:
        return _finish_resource(seen, status)
    message = f"StorageVersionMigration {name} has left some {resource} compressed. {_lists_refused(seen)}"
    return _defer(status, MigrationPhase.FAILED, "ObjectsSkipped", message)


def _command(seen: Observation) -> str:
    return f"`etcdmaint compression migrate{connection_flag(seen)}`"


def _by_hand(seen: Observation) -> str:
    return f"run {_command(seen)}, which migrates in batches"


def _lists_refused(seen: Observation) -> str:
    return f"{_command(seen)} lists the refused objects, and migrates the others"


def _lacks_room(seen: Observation) -> bool:
    """Return whether etcd is known to lack room to write all of the resource at once.

    Each value is written before a compaction frees the old one, so etcd grows first.
    """
    size = seen.size
    usage = seen.usage
    # `size.then` is what the resource takes in etcd's file after the migration.
    return bool(size and usage and not has_room(usage, size.then.bytes, size.values))


def _finish_resource(seen: Observation, status: MigrationStatus, *, whole: bool = True) -> Step:
    """Go on to the next resource. One that is not `whole` counts as incomplete, and may still be compressed."""
    resource = status.pending[0]
    pending = status.pending[1:]
    fields: dict[str, Any] = {"pending": pending, "migrated_revision": seen.revision}
    fields |= {"written": None, "written_at": None}
    if not whole:
        message = f"some {resource} were not rewritten"
        fields["incomplete"] = (*status.incomplete, resource)
        return enter_phase(
            status, MigrationPhase.MIGRATING, "ResourceIncomplete", message, **fields
        )
    rule = seen.file.policy.rule_for(*group_and_plural(resource))
    if rule.compresses:
        fields["min_sizes"] = status.min_sizes | {resource: rule.min_size}
    else:
        fields["compressed"] = tuple(each for each in status.compressed if each != resource)
    fields["migrated"] = (*status.migrated, resource)
    message = f"{resource} are migrated"
    return enter_phase(status, MigrationPhase.MIGRATING, "ResourceMigrated", message, **fields)


def _defer(status: MigrationStatus, phase: MigrationPhase, reason: str, message: str) -> Step:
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
