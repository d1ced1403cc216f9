"""Decides what happens between `kubectl apply` of a StorageCompressionConfiguration and a smaller etcd.

1. The operator publishes the policy as a file in a ConfigMap, if the API servers would start with it.
   It has the right to do so only with the chart's features.storageCompression. The first file is held
   back until they have the compatibility version of step 2, so that step then comes first.
2. An administrator gives the file to each API server (`etcdmaint compression install`), which restarts with
   --min-compatibility-version=1.38 and compresses what it writes from then on. Before Kubernetes 1.38,
   gateways compress, by a policy that the operator writes to etcd whatever becomes of the file. The operator
   migrates nothing for gateways: advice.py names the command that does.
3. With spec.migration.enabled, once all API servers have the file, the stored objects are written again, in the
   order of order.py: by a StorageVersionMigration where that is safe, and else by the command line.
   Events are left to expire, and resources in another etcd are not migrated.
4. Each old value stays until etcd is compacted. The operator waits for that.
5. An EtcdDefrag gives the free pages back. Only now is etcd's file smaller.

In this folder, publishing.py has the rules of steps 1 and 2, and migration.py and resource.py the others.
Nothing here reads or writes. handlers/compression/controller.py calls `decide` with `seen`, the observation of
one reconcile, and carries out the action. It repeats that until there is none. The actions of a migration are
in handlers/compression/migration.py. The commands call `whose_turn` to learn whether they have to act.

A *gateway* is a proxy in front of etcd. A *frame* is a compressed value. An *audit* counts the stored values by
their form. `seen.fleet` is all API servers, which have *converged* once each has loaded the file.
"""

from __future__ import annotations

from typing import NamedTuple

from etcdmaint.api.compression import (
    ApiServerStatus,
    MigrationPhase,
    MigrationStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.rollout.published_policy import can_compress
from etcdmaint.rollout.reconcile.actions import (
    CLOCK_SKEW_SECONDS,
    Action,
    Turn,
    changed,
    whose_turn,
)
from etcdmaint.rollout.reconcile.advice import (
    REWRITE_NEEDED,
    is_for_gateways,
    migrated_by_command,
)
from etcdmaint.rollout.reconcile.frames_left import has_old_server
from etcdmaint.rollout.reconcile.migration import roll_out, started_over
from etcdmaint.rollout.reconcile.observation import (
    Observation,
    receipt_of,
)
from etcdmaint.rollout.reconcile.order import MANY_OBJECTS
from etcdmaint.rollout.reconcile.publishing import (
    converge,
    hold_reason,
    publish,
    steer_gateways,
    strictest_server,
)
from etcdmaint.rollout.reconcile.report import NEEDS_A_PERSON, Report, build_report


class Decision(NamedTuple):
    """The next action, and the status to write before it. `report` is None until all its facts are known."""

    action: Action | None
    report: Report | None = None
    under_way: bool = False
    """Whether the migration is likely to go on within seconds."""


def decide(seen: Observation) -> Decision:
    """Return the next action, or the status, for a StorageCompressionConfiguration.

    Each step either asks for an action or gives its condition. An action that is in `seen.done` has left its
    result in `seen`, and is not asked for again.
    """
    server = strictest_server(seen)
    publication = publish(seen, server)
    if isinstance(publication, Action):
        return Decision(publication)
    gateways = steer_gateways(seen)
    if isinstance(gateways, Action):
        return Decision(gateways)
    if seen.may_have_frames and Action.CHECK_READABLE not in seen.done:
        return Decision(Action.CHECK_READABLE)
    converged = converge(seen)
    if isinstance(converged, Action):
        return Decision(converged)
    migration, action = roll_out(seen, converged)
    # Only the `gateway` commands can rewrite these values, so the status reports what is left for them.
    # `hold_reason` is set if this object may not migrate at all, as in a conflict with another one.
    if migration and migration.phase and is_for_gateways(seen) and not hold_reason(seen):
        migration = _left_to_command(migration, migrated_by_command(seen, gateways))
    if action is None and _is_audit_due(seen, migration):
        action = Action.START_AUDIT
    report = build_report(seen, server, *publication, gateways, converged, migration)
    return Decision(action, report, is_under_way(seen, converged, migration))


def _left_to_command(status: MigrationStatus, migrated: Condition) -> MigrationStatus:
    """Return the status of a migration for gateways, which only mirrors the condition Migrated."""
    phase = MigrationPhase.COMPLETE if migrated.status else MigrationPhase.WAITING
    if migrated.reason == REWRITE_NEEDED:
        phase = MigrationPhase.BLOCKED
    unplanned = started_over(status, hash=status.hash)
    return changed(unplanned, phase, migrated.reason, migrated.message)


# When to reconcile and audit again


def is_under_way(
    seen: Observation, converged: Condition | None, status: MigrationStatus | None
) -> bool:
    """Whether the migration is likely to go on within seconds."""
    if not (seen.fleet and converged and status and status.phase):
        return False
    if status.reason in NEEDS_A_PERSON or is_for_gateways(seen):
        return False
    actor = whose_turn(status, receipt_of(seen.obj))
    if actor is Turn.WAIT:
        # Frequent reconciles are cheap here: no API server is asked for its metrics until one restarts.
        # So follow closely while all API servers answer, and some have yet to load the file.
        return converged.status is False and not seen.fleet.fault
    # Counting what is written reads all keys of the resource, so a large one is counted less often.
    return actor in (Turn.OPERATOR, Turn.COMPACTOR) and (status.written or 0) < MANY_OBJECTS


def outdated_before(seen: Observation, migration: MigrationStatus | None) -> int:
    """Return the revision before which an audit does not show the last rewrite."""
    if migration is None:
        return seen.gateways_changed_at
    # While resources are pending, only a migration that waits for a person outdates the audit. With these two
    # reasons, a command may be taking every resource, which would cause an audit for each.
    # The two mean that the operator may not, or cannot, create StorageVersionMigrations.
    waits_for_person = migration.reason in NEEDS_A_PERSON - {"NotAllowed", "NotServed"}
    migrated = migration.migrated_revision if waits_for_person or not migration.pending else 0
    return max(seen.gateways_changed_at, migrated or 0)


def _is_audit_due(seen: Observation, migration: MigrationStatus | None) -> bool:
    """Return whether to count the stored values again.

    It goes by the last audit in the status, so a restart of the operator causes no audit.
    """
    spec = seen.file.spec
    last = seen.audit
    if not (spec and spec.audit.interval and seen.etcd.target and seen.may_audit):
        return False
    if last is None or last.completed_at is None or last.cluster_id != seen.etcd.cluster_id:
        return True
    if (last.first_revision or 0) < outdated_before(seen, migration):
        return True
    if last.uncompressed is None and seen.gateways and seen.gateways.compressed:
        return True  # An earlier release has made this audit, without the count that gateways need.
    if _is_downgraded(seen):
        return True
    # A time in the future would keep it from auditing for ever.
    passed = (seen.now - last.completed_at).total_seconds()
    return not -CLOCK_SKEW_SECONDS < passed < spec.audit.interval


def _is_downgraded(seen: Observation) -> bool:
    """Whether the first API server before 1.38 has appeared since the last status."""
    stored_versions = [each.version for each in seen.stored.api_servers or () if each.version]
    running_versions = [
        each.version.get("gitVersion") for each in (seen.fleet.servers if seen.fleet else ())
    ]
    were_new = all(can_compress(ApiServerStatus(version=each)) for each in stored_versions)
    return (
        bool(stored_versions)
        and were_new
        and not set(filter(None, running_versions)) <= set(stored_versions)
        and has_old_server(seen)
    )
