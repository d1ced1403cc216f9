"""Decides what happens between `kubectl apply` of a StorageCompressionConfiguration and a smaller etcd.

1. The operator publishes the policy as a file in a ConfigMap, if the API servers would start with it.
   It has the right to do so only with the chart's features.storageCompression. The first file is held
   back until they have the compatibility version of step 2, so that step then comes first.
2. An administrator gives the file to each API server (`etcdmaint compression install`), which restarts with
   --min-compatibility-version=1.38 and compresses what it writes from then on. Before Kubernetes 1.38,
   gateways compress, by a policy that the operator writes to etcd whatever becomes of the file. The operator
   migrates nothing for gateways: _advice.py names the command that does.
3. With spec.migration.enabled, once all API servers have the file, the stored objects are written again, in the
   order of _order.py: by a StorageVersionMigration where that is safe, and else by the command line.
   Events are left to expire, and resources in another etcd are not migrated.
4. Each old value stays until etcd is compacted. The operator waits for that.
5. An EtcdDefrag gives the free pages back. Only now is etcd's file smaller.

Nothing here reads or writes. handlers/compression/controller.py calls `decide` and carries out its action,
until there is none; those of a migration are in migration.py beside it. The commands ask `whose_turn`.
"""

from __future__ import annotations

from datetime import timedelta
from enum import Enum, StrEnum, auto
from typing import Any, Final, NamedTuple

from etcdmaint.api.compression import (
    OBJECTS_LEFT,
    ApiServerStatus,
    MigrationPhase,
    MigrationStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.api.vocabulary import Phase
from etcdmaint.compression.policy import Policy
from etcdmaint.health.room import has_room
from etcdmaint.kube.client import Json
from etcdmaint.quantities import format_duration, format_list
from etcdmaint.rollout._advice import (
    GRANT_RIGHTS,
    REWRITE_NEEDED,
    is_for_gateways,
    migrated_by_command,
)
from etcdmaint.rollout._order import MANY_OBJECTS, in_order
from etcdmaint.rollout.fleet import converged as files_converged
from etcdmaint.rollout.migrations import MIGRATIONS, succeeded, waits_for_webhook
from etcdmaint.rollout.observation import (
    EtcdIdentity,
    Observation,
    child_name,
    pause_of,
    receipt_of,
)
from etcdmaint.rollout.plan import group_and_plural, unchanged
from etcdmaint.rollout.policy import (
    config_map,
    is_owned,
    load_refusal,
    published,
    read_version,
    unreleased_field,
)
from etcdmaint.rollout.report import NEEDS_A_PERSON, Report, build_report

_BY_HAND: Final = "run `etcdmaint compression migrate`, which migrates in portions"
_LISTS_REFUSED: Final = (
    "`etcdmaint compression migrate` lists the refused objects, and migrates the others"
)
_CHECKED: Final = "Run `etcdmaint compression migrate`, which checks each object"
# Kubernetes retries a webhook for ever. After this long without a write, the other resources go first.
_WEBHOOK_WAIT_SECONDS: Final = 60.0
# Between the clocks of the process that audited last and of this one.
_CLOCK_SKEW_SECONDS: Final = 300.0


class Action(StrEnum):
    """What the operator does next. A costly read is an action too, so that it is made only when needed."""

    PUBLISH_FILE = auto()  # Create or update the ConfigMap.
    CORRECT_FILE = auto()  # Convert the published file, if it has the format of the KEP's draft.
    WRITE_GATEWAY_POLICY = auto()
    REMOVE_GATEWAY_POLICY = auto()
    CHECK_CONVERGED = auto()  # Compare the loaded files, and probe for a gateway in the way.
    DELETE_STALE_MIGRATIONS = auto()  # Ours that are not waited for. All while paused.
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
    STOP_COMPANIONS = auto()
    STOP_MIGRATION = auto()
    CHECK_COMPACTED = auto()
    START_DEFRAG = auto()  # Delete our StorageVersionMigrations, and create the EtcdDefrag.
    START_AUDIT = auto()  # Count what is stored, in the background. It only informs the status.


class Turn(Enum):
    """Who moves a migration on."""

    WAIT = auto()  # Nothing may be written: API servers differ, etcd is away, or it is paused.
    OPERATOR = auto()
    COMMAND = auto()  # `etcdmaint compression migrate` rewrites the next resource, in portions.
    COMPACTOR = auto()  # Whoever compacts etcd. A command does not wait for that, and compacts.
    ADMINISTRATOR = auto()  # The message says what to repair.
    ENDED = auto()


class Decision(NamedTuple):
    """The next action, and the status to write before it. There is no `report` until all of it is known."""

    action: Action | None
    report: Report | None = None
    under_way: bool = False
    """Whether the migration is likely to go on within seconds."""


Step = tuple[MigrationStatus, Action | None]
"""The status of a migration as it is now, and what to do for it."""


def decide(seen: Observation) -> Decision:
    """Return the conditions and the next action. An action that is in `seen.done` has left its result."""
    server = _strictest_server(seen)
    publication = _publish(seen, server)
    if isinstance(publication, Action):
        return Decision(publication)
    gateways = _steer_gateways(seen)
    if isinstance(gateways, Action):
        return Decision(gateways)
    converged = _converge(seen)
    if isinstance(converged, Action):
        return Decision(converged)
    migration, action = roll_out(seen, converged)
    if migration and migration.phase and is_for_gateways(seen) and not hold_reason(seen):
        migration = _left_to_command(migration, migrated_by_command(seen, gateways))
    if action is None and _is_audit_due(seen, migration):
        action = Action.START_AUDIT
    report = build_report(seen, server, *publication, gateways, converged, migration)
    return Decision(action, report, is_under_way(seen, converged, migration))


def whose_turn(status: MigrationStatus, receipt: str | None) -> Turn:
    """Say who acts next. With `receipt`, an annotation, the command line hands the turn back."""
    if status.has_ended:
        asked_again = status.reason == OBJECTS_LEFT and receipt == status.retry_request
        return Turn.OPERATOR if asked_again else Turn.ENDED
    match status.phase:
        case MigrationPhase.MIGRATING | MigrationPhase.DEFRAGMENTING:
            return Turn.OPERATOR
        case MigrationPhase.COMPACTING:
            return Turn.COMPACTOR
        case MigrationPhase.BLOCKED | MigrationPhase.FAILED if status.pending:
            return Turn.OPERATOR if _is_handed_back(status, receipt) else Turn.COMMAND
        case MigrationPhase.BLOCKED | MigrationPhase.FAILED:
            return Turn.ADMINISTRATOR
    return Turn.WAIT


def _is_handed_back(status: MigrationStatus, receipt: str | None) -> bool:
    return receipt in (status.receipt, status.incomplete_receipt)


# 1. The file


def _publish(
    seen: Observation, server: ApiServerStatus | Condition
) -> Action | tuple[Condition, str | None]:
    """Return what the ConfigMap needs, or else the condition Published and the hash of the file in it."""
    name, existing = seen.config_map_name, seen.config_map
    if error := seen.config_map_error:
        message = f"{GRANT_RIGHTS} ({error})" if seen.lacks_rights else str(error)
        return Condition(False, error.reason, message), seen.stored.hash
    owned = existing is not None and is_owned(existing, seen.ref)
    if refusal := _refuse_file(seen, server):
        if not owned:
            return refusal, None
        if Action.CORRECT_FILE not in seen.done:
            return Action.CORRECT_FILE
        message = f"{refusal.message}. ConfigMap {name} keeps the file that it has"
        file_hash = (seen.correction.hash or None) if seen.correction else seen.stored.hash
        return Condition(refusal.status, refusal.reason, message), file_hash
    if existing is not None and not owned:
        message = f"another object's ConfigMap {name} exists: it is not changed"
        return Condition(False, "NameTaken", message), None
    is_current = config_map(name, seen.ref, seen.file, existing) == existing
    if not is_current and Action.PUBLISH_FILE not in seen.done:
        return Action.PUBLISH_FILE
    return published(name, server), seen.file.hash


def _refuse_file(seen: Observation, server: ApiServerStatus | Condition) -> Condition | None:
    """Say why the file is not published: R116 to R119, R127."""
    file, fault = seen.file, seen.etcd.fault
    if file.spec is None or not file.data:
        return Condition(False, "InvalidSpec", "the policy is not valid")
    if conflict := _find_conflict(seen):
        return conflict
    if fault is None:
        return load_refusal(file.spec, server)
    if seen.etcd.cluster_id is not None and seen.stored.hash == file.hash:
        # It was right to write it, and nothing is known that has changed.
        return None
    message = f"the etcd of spec.clusterRef cannot be identified: {fault}"
    return Condition(None, fault.reason, message)


def _strictest_server(seen: Observation) -> ApiServerStatus | Condition:
    """Behind a load balancer any API server may have answered: one that would refuse the file counts."""
    if seen.fleet and seen.file.spec and not hold_reason(seen):
        for each in reversed(seen.fleet.servers):
            if (version := read_version(each.version)) and load_refusal(seen.file.spec, version):
                return version
    return seen.server


def _find_conflict(seen: Observation) -> Condition | None:
    for ref, etcd in seen.preceding.items():
        if _is_same_etcd(seen.etcd, etcd, same_namespace=ref.namespace == seen.ref.namespace):
            message = (
                f"{ref} is for the same etcd cluster and takes precedence: all API servers in front of "
                "one etcd need one file"
            )
            return Condition(False, "Conflict", message)
    return None


def _is_same_etcd(one: EtcdIdentity, other: EtcdIdentity, *, same_namespace: bool) -> bool:
    """The same cluster ID is not enough: both must be this API server's own etcd, or share an address."""
    if one.cluster_id is None or one.cluster_id != other.cluster_id:
        return False
    if not (one.unproven or other.unproven):
        return True
    if not same_namespace:
        return False
    if one.target is None or other.target is None:
        return True  # it cannot be ruled out now
    return not set(one.target.seeds).isdisjoint(other.target.seeds)


# 2. Those who compress: gateways, or the API servers


def _steer_gateways(seen: Observation) -> Action | Condition | None:
    """Return what the gateways' policy needs, or else their condition Converged. None without gateways."""
    spec, valid, etcd = seen.file.spec, seen.file.valid, seen.etcd
    has_policy = seen.wrote_gateway_policy or seen.gateways is not None
    if spec is None or not valid.status:
        kept = "Gateways keep the last valid policy, and API servers are not checked"
        return Condition(None, "InvalidSpec", f"{valid.message}. {kept}") if has_policy else None
    if spec.gateway is None and not has_policy:
        return None
    if etcd.target is None or etcd.unproven or _find_conflict(seen):
        why = etcd.fault or etcd.unproven or "another object is for the same etcd"
        message = f"the policy of the gateways is not changed: {why}"
        return Condition(None, "NotThisCluster", message)
    action = Action.REMOVE_GATEWAY_POLICY if spec.gateway is None else Action.WRITE_GATEWAY_POLICY
    return seen.gateways_converged if action in seen.done else action


def hold_reason(seen: Observation) -> Condition | None:
    """Say why this object may not ask the API servers for their files, or migrate anything."""
    if isinstance(seen.server, Condition):
        return seen.server
    return _find_conflict(seen) or (unreleased_field(seen.file.spec) if seen.file.spec else None)


def _converge(seen: Observation) -> Action | Condition | None:
    """Return the API servers' condition Converged: whether all have loaded the file."""
    if seen.fleet is None:
        return None
    if known := hold_reason(seen) or seen.converged:
        return known
    if not (error := seen.migration_error):
        return Action.CHECK_CONVERGED
    # Files that differ are known without etcd. That no gateway is in the way is not.
    files = files_converged(seen.fleet, seen.file.policy)
    return Condition(None, error.reason, str(error)) if files.status else files


# 3. The stored objects


def roll_out(
    seen: Observation, converged: Condition | None
) -> tuple[MigrationStatus | None, Action | None]:
    """Go on from the stored migration, as far as the API servers allow."""
    spec, stored = seen.file.spec, seen.stored.migration
    # Which resources may have frames is kept also while no migration is carried out.
    status = stored and MigrationStatus(compressed=stored.compressed)
    if spec is None or seen.fleet is None or converged is None:
        return status, None
    if spec.migration.enabled:
        status = resumed(stored, seen.file.policy, converged)
    if hold_reason(seen) or (status and status.phase is MigrationPhase.COMPLETE):
        return status, None
    if error := seen.migration_error:
        if status and status.phase and not status.has_ended:
            status = changed(status, MigrationPhase.WAITING, error.reason, str(error))
        return status, None
    if status and Action.DELETE_STALE_MIGRATIONS not in seen.done:
        # Kubernetes retries one for ever. Under another policy it would write more than there was room for.
        return status, Action.DELETE_STALE_MIGRATIONS
    if seen.fits_expired and not seen.fleet.fault:
        return status, Action.CHECK_FITS
    if status and spec.migration.enabled and converged.status and not is_for_gateways(seen):
        return next_step(seen, status)
    return status, None


def _left_to_command(status: MigrationStatus, migrated: Condition) -> MigrationStatus:
    phase = MigrationPhase.COMPLETE if migrated.status else MigrationPhase.WAITING
    if migrated.reason == REWRITE_NEEDED:
        phase = MigrationPhase.BLOCKED
    unplanned = MigrationStatus(hash=status.hash, compressed=status.compressed)
    return changed(unplanned, phase, migrated.reason, migrated.message)


def resumed(
    status: MigrationStatus | None, policy: Policy, converged: Condition
) -> MigrationStatus:
    """Return the status to go on from. It starts over if any API server has followed another policy."""
    status = status or MigrationStatus()
    if status.hash != policy.hash:
        kept = unchanged(status.min_sizes, policy)
        status = MigrationStatus(hash=policy.hash, compressed=status.compressed, min_sizes=kept)
    elif converged.status is False and status.revision is not None:
        status = MigrationStatus(hash=policy.hash, compressed=status.compressed)
    # What was complete for gateways has no plan, and says nothing about API servers that take over.
    unplanned = status.has_ended and status.revision is None
    if status.phase is None or unplanned or not (converged.status or status.has_ended):
        return changed(status, MigrationPhase.WAITING, converged.reason, converged.message)
    return status


def next_step(seen: Observation, status: MigrationStatus) -> Step:
    """Take a migration one step further, while all API servers follow the policy."""
    if whose_turn(status, receipt_of(seen.obj)) is Turn.ENDED:
        return status, None
    if status.has_ended:
        status = MigrationStatus(
            hash=status.hash, compressed=status.compressed, min_sizes=status.min_sizes
        )
        return _enter(status, MigrationPhase.MIGRATING, "Restarted", "the migration starts again")
    if pause := pause_of(seen.obj, seen.etcd.target):
        return _enter(status, MigrationPhase.WAITING, "Paused", pause)
    if status.revision is None:
        return _plan(seen, status)
    if Action.READ_PROGRESS not in seen.done:
        return status, Action.READ_PROGRESS
    return _migrate(seen, status) if status.pending else _reclaim(seen, status)


def _plan(seen: Observation, status: MigrationStatus) -> Step:
    """List the resources to migrate. What is written after this revision follows the policy."""
    if not seen.confirmed:
        return _confirm(seen, status)
    if Action.PLAN not in seen.done:
        return status, Action.PLAN
    pending = [row.name for row in in_order(seen.plan, seen.usage) if row.name in seen.served]
    # What is not served may stay uncompressed. Its frames must not be forgotten.
    pending += [row.name for row in seen.plan if row.may_grow and row.name not in pending]
    fields = {"revision": seen.revision, "pending": tuple(pending)}
    if not pending:
        message = "no resource needs a migration"
        return _enter(status, MigrationPhase.COMPLETE, "Complete", message, **fields)
    fields["compressed"] = tuple(sorted({*status.compressed, *pending}))
    message = f"to migrate: {format_list(pending)}"
    return _enter(status, MigrationPhase.MIGRATING, "Planned", message, **fields)


def _migrate(seen: Observation, status: MigrationStatus) -> Step:
    """Find out who migrates the next resource, and whether that is done."""
    resource, receipt = status.pending[0], receipt_of(seen.obj)
    if _is_handed_back(status, receipt):
        return _finish_resource(seen, status, whole=receipt == status.receipt)
    name, started = child_name(seen.obj, status, resource), _started_companions(seen, status)
    if started and name not in (seen.migrations or ()):
        # Their writes have taken the room, so neither a command nor another migration may begin.
        pending = (*started, *(each for each in status.pending if each not in started))
        fields = {"pending": pending, "written": None, "written_at": None}
        message = f"StorageVersionMigrations migrate {format_list(started)}"
        return _enter(status, MigrationPhase.MIGRATING, "Running", message, **fields)
    if resource not in seen.served:
        if Action.SCAN_RESOURCE not in seen.done:
            return status, Action.SCAN_RESOURCE
        if seen.size is None:
            return _finish_resource(seen, status)
        message = f"the API server does not serve {resource}: serve a version of it again"
        return _defer(status, MigrationPhase.FAILED, "ResourceNotServed", message)
    if not seen.may_create_migrations:
        # Tenants can create this kind, and a StorageVersionMigration writes in every namespace.
        message = (
            f"the chart's compression.migrationObject is not this object: set it, or {_BY_HAND}"
        )
        return _enter(status, MigrationPhase.BLOCKED, "NotAllowed", message)
    if seen.migrations is None:
        message = f"the API server does not serve {MIGRATIONS.api_version}: {_BY_HAND}"
        return _enter(status, MigrationPhase.BLOCKED, "NotServed", message)
    if name in seen.migrations:
        return _follow(seen, status, name, seen.migrations[name])
    if running := [other for other, obj in seen.migrations.items() if succeeded(obj) is None]:
        message = f"StorageVersionMigration {running[0]} has to end first"
        return _enter(status, MigrationPhase.WAITING, "OtherMigration", message)
    return _begin(seen, status, name)


def _started_companions(seen: Observation, status: MigrationStatus) -> dict[str, Json]:
    """The StorageVersionMigrations of the resources after the next one, unless those are deferred."""
    found = seen.migrations or {}
    names = {each: child_name(seen.obj, status, each) for each in status.pending[1:]}
    return {
        r: found[name] for r, name in names.items() if name in found and r not in status.deferred
    }


def _begin(seen: Observation, status: MigrationStatus, name: str) -> Step:
    """Start a StorageVersionMigration only if all of it fits and it changes no object: nothing stops it."""
    resource = status.pending[0]
    if risk := seen.risk:
        return _defer(status, MigrationPhase.BLOCKED, risk.reason, f"{risk.message}. {_CHECKED}")
    if seen.size and seen.usage is None:
        return status, Action.MEASURE_ROOM
    if seen.size and _lacks_room(seen):
        reason, why = "NoRoom", f"etcd has no room to write all {resource} at once"
        if seen.size.unread:
            reason = "SizeUnknown"
            why = f"{resource} are encrypted, and etcd may have no room to write all at once"
        return _enter(status, MigrationPhase.BLOCKED, reason, f"{why}: {_BY_HAND}")
    # A remembered size is good enough to refuse, and not to begin. After a scan, the room is measured again.
    if Action.SCAN_RESOURCE not in seen.done:
        return status, Action.SCAN_RESOURCE
    if seen.size is None:
        return _finish_resource(seen, status)
    if Action.FIND_RISK not in seen.done:
        return status, Action.FIND_RISK
    if status.pending[1:] and Action.FIND_COMPANIONS not in seen.done:
        return status, Action.FIND_COMPANIONS
    if not seen.confirmed:
        return _confirm(seen, status)
    if Action.START_MIGRATION not in seen.done:
        return status, Action.START_MIGRATION
    message = f"StorageVersionMigration {name} migrates {resource}"
    return _enter(status, MigrationPhase.MIGRATING, "Running", message, written_at=None)


def _follow(seen: Observation, status: MigrationStatus, name: str, migration: Json) -> Step:
    """Report how far the StorageVersionMigration is, and notice when it is stuck."""
    resource, result = status.pending[0], succeeded(migration)
    # Its own message is not repeated: it may quote an object.
    see = f"see `kubectl describe storageversionmigration {name}`"
    if result:
        return _finish_resource(seen, status)
    if result is False:
        message = (
            f"the migration of {resource} has failed: {see}, and delete it to try again. "
            f"{_LISTS_REFUSED}"
        )
        return _defer(status, MigrationPhase.FAILED, "MigrationFailed", message)
    if Action.COUNT_WRITTEN not in seen.done:
        return status, Action.COUNT_WRITTEN
    written, values = seen.written
    message = f"StorageVersionMigration {name}: {written} of {values} {resource} are written"
    latest = seen.now + timedelta(seconds=_CLOCK_SKEW_SECONDS)
    if status.written_at is None or status.written_at > latest or written > (status.written or 0):
        progress = {"written": written, "written_at": seen.now}
        return _enter(status, MigrationPhase.MIGRATING, "Running", message, **progress)
    at_webhook = waits_for_webhook(migration)
    limit = min(seen.stuck_seconds, _WEBHOOK_WAIT_SECONDS) if at_webhook else seen.stuck_seconds
    if (seen.now - status.written_at).total_seconds() <= limit:
        return _enter(status, MigrationPhase.MIGRATING, "Running", message)
    # From now on only its own room is watched. The others begin again when theirs is measured.
    has_company = any(
        succeeded(each) is None for each in _started_companions(seen, status).values()
    )
    if has_company and Action.STOP_COMPANIONS not in seen.done:
        return status, Action.STOP_COMPANIONS
    # It may go on at any time, so it is deleted once the room that it began with is gone.
    if seen.size is None and Action.SCAN_RESOURCE not in seen.done:
        return status, Action.SCAN_RESOURCE
    if seen.size and seen.usage is None:
        return status, Action.MEASURE_ROOM
    if _lacks_room(seen) and Action.STOP_MIGRATION not in seen.done:
        return status, Action.STOP_MIGRATION
    if at_webhook:
        message = f"a webhook fails for {resource}: {see}. {_LISTS_REFUSED}"
        return _defer(status, MigrationPhase.FAILED, "WebhookFailed", message)
    message = (
        f"the migration of {resource} has written nothing for {format_duration(seen.stuck_seconds)}: "
        f"{see} and the log of kube-controller-manager; `etcdmaint storage scan` finds damaged objects"
    )
    return _enter(status, MigrationPhase.MIGRATING, "MigrationStuck", message)


def _confirm(seen: Observation, status: MigrationStatus) -> Step:
    """The observation may be minutes old. If it no longer holds, the next reconcile says why."""
    return status, None if Action.CONFIRM in seen.done else Action.CONFIRM


def _lacks_room(seen: Observation) -> bool:
    """Each value is written before a compaction frees the old one, so etcd grows first."""
    size, usage = seen.size, seen.usage
    return bool(size and usage and not has_room(usage, size.then.bytes, size.values))


def _finish_resource(seen: Observation, status: MigrationStatus, *, whole: bool = True) -> Step:
    """Go on to the next resource. One that is not `whole` stays in `compressed`: it may still have frames."""
    resource, pending = status.pending[0], status.pending[1:]
    fields: dict[str, Any] = {"pending": pending, "migrated_revision": seen.revision}
    fields |= {"written": None, "written_at": None}
    if not whole:
        message = f"some {resource} were not rewritten"
        fields["incomplete"] = (*status.incomplete, resource)
        return _enter(status, MigrationPhase.MIGRATING, "ResourceIncomplete", message, **fields)
    rule = seen.file.policy.rule_for(*group_and_plural(resource))
    if rule.compresses:
        fields["min_sizes"] = status.min_sizes | {resource: rule.min_size}
    else:
        fields["compressed"] = tuple(each for each in status.compressed if each != resource)
    fields["migrated"] = (*status.migrated, resource)
    message = f"{resource} are migrated"
    return _enter(status, MigrationPhase.MIGRATING, "ResourceMigrated", message, **fields)


def _defer(status: MigrationStatus, phase: MigrationPhase, reason: str, message: str) -> Step:
    """Put the next resource after the others. Enter the phase only when all others are deferred too."""
    resource, *others = status.pending
    deferred = tuple(dict.fromkeys([*status.deferred, resource]))
    if set(others) <= set(deferred):
        return _enter(status, phase, reason, message, deferred=deferred)
    fields = {"pending": (*others, resource), "written": None, "written_at": None}
    message = f"the other resources are migrated first, because {message}"
    return _enter(
        status, MigrationPhase.MIGRATING, "Deferred", message, deferred=deferred, **fields
    )


# 4 and 5. The space


def _reclaim(seen: Observation, status: MigrationStatus) -> Step:
    """Wait until the old revisions are compacted, and have the members defragmented."""
    run, name = seen.defrag, child_name(seen.obj, status)
    if run is None:
        if Action.CHECK_COMPACTED not in seen.done:
            return status, Action.CHECK_COMPACTED
        if seen.compacted:
            return status, Action.START_DEFRAG
        message = f"waiting for etcd to be compacted to revision {status.migrated_revision}"
        return _enter(status, MigrationPhase.COMPACTING, "WaitingForCompaction", message)
    if run.phase is Phase.FAILED:
        message = f"EtcdDefrag {name} has failed; delete it to try again: {run.message}"
        return _enter(status, MigrationPhase.FAILED, "DefragFailed", message)
    if run.phase is not Phase.COMPLETE:
        message = f"waiting for EtcdDefrag {name}"
        return _enter(status, MigrationPhase.DEFRAGMENTING, "Defragmenting", message)
    if status.incomplete:
        message = (
            f"some {format_list(status.incomplete)} were not rewritten. `etcdmaint compression migrate` "
            "tries again, and lists them"
        )
        return _enter(status, MigrationPhase.FAILED, OBJECTS_LEFT, message)
    message = f"{format_list(status.migrated)} are migrated, and etcd is defragmented"
    return _enter(status, MigrationPhase.COMPLETE, "Complete", message)


def changed(
    status: MigrationStatus, phase: MigrationPhase, reason: str, message: str, **fields: Any
) -> MigrationStatus:
    """Return the status in another phase."""
    new = status.model_copy(update={"phase": phase, "reason": reason, "message": message, **fields})
    progress = f"{len(new.migrated)}/{len(new.migrated) + len(new.incomplete) + len(new.pending)}"
    return new.model_copy(update={"progress": progress if new.revision else None})


def _enter(
    status: MigrationStatus, phase: MigrationPhase, reason: str, message: str, **fields: Any
) -> Step:
    """End this reconcile's work on the migration, in a phase."""
    return changed(status, phase, reason, message, **fields), None


# When to look again


def is_under_way(
    seen: Observation, converged: Condition | None, status: MigrationStatus | None
) -> bool:
    """Whether the migration is likely to go on within seconds."""
    if not (seen.fleet and converged and status and status.phase):
        return False
    if status.reason in NEEDS_A_PERSON or is_for_gateways(seen):
        return False
    turn = whose_turn(status, receipt_of(seen.obj))
    if turn is Turn.WAIT:
        # Only the identity Leases are read until an API server restarts.
        return converged.status is False and not seen.fleet.fault
    # Counting what is written reads all keys of the resource, so a large one is counted less often.
    return turn in (Turn.OPERATOR, Turn.COMPACTOR) and (status.written or 0) < MANY_OBJECTS


def outdated_before(seen: Observation, migration: MigrationStatus | None) -> int:
    """Return the revision before which an audit does not show the last rewrite."""
    if migration is None:
        return seen.gateways_changed_at
    # A command that may be taking every resource would cause an audit for each.
    rests = migration.reason in NEEDS_A_PERSON - {"NotAllowed", "NotServed"}
    migrated = migration.migrated_revision if rests or not migration.pending else 0
    return max(seen.gateways_changed_at, migrated or 0)


def _is_audit_due(seen: Observation, migration: MigrationStatus | None) -> bool:
    """This goes by the last audit in the status, so a restart audits nothing twice."""
    spec, last = seen.file.spec, seen.audit
    if not (spec and spec.audit.interval and seen.etcd.target and seen.may_audit):
        return False
    if last is None or last.completed_at is None or last.cluster_id != seen.etcd.cluster_id:
        return True
    if (last.first_revision or 0) < outdated_before(seen, migration):
        return True
    if last.uncompressed is None and seen.gateways and seen.gateways.compressed:
        return True  # An earlier release has made it.
    # A time in the future would keep it from auditing for ever.
    passed = (seen.now - last.completed_at).total_seconds()
    return not -_CLOCK_SKEW_SECONDS < passed < spec.audit.interval
