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
Nothing here reads or writes. handlers/compression/controller.py calls `decide` with `state`, the observation of
one reconcile, and carries out the action. It repeats that until there is none. The actions of a migration are
in handlers/compression/migration.py. The commands call `next_actor` to learn whether they have to act.

A *gateway* is a proxy in front of etcd. A *frame* is a compressed value. An *audit* counts the stored values by
their form. `state.api_servers` is all API servers, which have *converged* once each has loaded the file.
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
    Actor,
    RolloutAction,
    next_actor,
    status_with_phase,
)
from etcdmaint.rollout.reconcile.advice import (
    REWRITE_NEEDED,
    gateway_migrated_condition,
    needs_gateway_commands,
)
from etcdmaint.rollout.reconcile.frames_left import has_server_before_1_38
from etcdmaint.rollout.reconcile.migration import decide_migration, reset_status
from etcdmaint.rollout.reconcile.observation import (
    RolloutState,
    migrate_command_receipt,
)
from etcdmaint.rollout.reconcile.order import LARGE_RESOURCE_OBJECTS
from etcdmaint.rollout.reconcile.publishing import (
    decide_convergence,
    decide_gateway_policy,
    decide_publication,
    strictest_server,
    why_rollout_is_blocked,
)
from etcdmaint.rollout.reconcile.report import REASONS_NEEDING_A_PERSON, StatusReport, build_report


class RolloutDecision(NamedTuple):
    """The next action, and the status to write before it. `report` is None until all its facts are known."""

    action: RolloutAction | None
    report: StatusReport | None = None
    is_migration_under_way: bool = False
    """Whether the migration is likely to go on within seconds."""


def decide(state: RolloutState) -> RolloutDecision:
    """Return the next action, or the status, for a StorageCompressionConfiguration.

    Each step either asks for an action or gives its condition. An action that is in `state.completed_actions`
    has left its result in `state`, and is not asked for again.
    """
    server = strictest_server(state)
    publication = decide_publication(state, server)
    if isinstance(publication, RolloutAction):
        return RolloutDecision(publication)
    gateways = decide_gateway_policy(state)
    if isinstance(gateways, RolloutAction):
        return RolloutDecision(gateways)
    if (
        state.resources_maybe_compressed
        and RolloutAction.CHECK_READABLE not in state.completed_actions
    ):
        return RolloutDecision(RolloutAction.CHECK_READABLE)
    converged = decide_convergence(state)
    if isinstance(converged, RolloutAction):
        return RolloutDecision(converged)
    migration, action = decide_migration(state, converged)
    # Only the `gateway` commands can rewrite these values, so the status reports what is left for them.
    # `why_rollout_is_blocked` is set if this object may not migrate at all, as in a conflict with another one.
    if (
        migration
        and migration.phase
        and needs_gateway_commands(state)
        and not why_rollout_is_blocked(state)
    ):
        migration = _left_to_command(migration, gateway_migrated_condition(state, gateways))
    if action is None and _is_audit_due(state, migration):
        action = RolloutAction.START_AUDIT
    report = build_report(state, server, *publication, gateways, converged, migration)
    return RolloutDecision(action, report, is_under_way(state, converged, migration))


def _left_to_command(status: MigrationStatus, migrated: Condition) -> MigrationStatus:
    """Return the status of a migration for gateways, which only mirrors the condition Migrated."""
    phase = MigrationPhase.COMPLETE if migrated.status else MigrationPhase.WAITING
    if migrated.reason == REWRITE_NEEDED:
        phase = MigrationPhase.BLOCKED
    unplanned = reset_status(status, hash=status.hash)
    return status_with_phase(unplanned, phase, migrated.reason, migrated.message)


# When to reconcile and audit again


def is_under_way(
    state: RolloutState, converged: Condition | None, status: MigrationStatus | None
) -> bool:
    """Whether the migration is likely to go on within seconds."""
    if not (state.api_servers and converged and status and status.phase):
        return False
    if status.reason in REASONS_NEEDING_A_PERSON or needs_gateway_commands(state):
        return False
    actor = next_actor(status, migrate_command_receipt(state.obj))
    if actor is Actor.WAIT:
        # Frequent reconciles are cheap here: no API server is asked for its metrics until one restarts.
        # So follow closely while all API servers answer, and some have yet to load the file.
        return converged.status is False and not state.api_servers.fault
    # Counting what is written reads all keys of the resource, so a large one is counted less often.
    return (
        actor in (Actor.OPERATOR, Actor.COMPACTOR)
        and (status.written or 0) < LARGE_RESOURCE_OBJECTS
    )


def min_current_audit_revision(state: RolloutState, migration: MigrationStatus | None) -> int:
    """Return the revision before which an audit does not show the last rewrite."""
    if migration is None:
        return state.gateways_changed_revision
    # While resources are pending, only a migration that waits for a person outdates the audit. With these two
    # reasons, a command may be taking every resource, which would cause an audit for each.
    # The two mean that the operator may not, or cannot, create StorageVersionMigrations.
    waits_for_person = migration.reason in REASONS_NEEDING_A_PERSON - {"NotAllowed", "NotServed"}
    migrated = migration.migrated_revision if waits_for_person or not migration.pending else 0
    return max(state.gateways_changed_revision, migrated or 0)


def _is_audit_due(state: RolloutState, migration: MigrationStatus | None) -> bool:
    """Return whether to count the stored values again.

    It goes by the last audit in the status, so a restart of the operator causes no audit.
    """
    spec = state.policy_file.spec
    last = state.audit
    if not (spec and spec.audit.interval and state.etcd.target and state.may_audit):
        return False
    if last is None or last.completed_at is None or last.cluster_id != state.etcd.cluster_id:
        return True
    if (last.first_revision or 0) < min_current_audit_revision(state, migration):
        return True
    if last.uncompressed is None and state.gateways and state.gateways.compressed:
        return True  # An earlier release has made this audit, without the count that gateways need.
    if _is_downgraded(state):
        return True
    # A time in the future would keep it from auditing for ever.
    passed = (state.now - last.completed_at).total_seconds()
    return not -CLOCK_SKEW_SECONDS < passed < spec.audit.interval


def _is_downgraded(state: RolloutState) -> bool:
    """Whether the first API server before 1.38 has appeared since the last status."""
    stored_versions = [
        each.version for each in state.status_at_start.api_servers or () if each.version
    ]
    running_versions = [
        each.version.get("gitVersion")
        for each in (state.api_servers.servers if state.api_servers else ())
    ]
    were_new = all(can_compress(ApiServerStatus(version=each)) for each in stored_versions)
    return (
        bool(stored_versions)
        and were_new
        and not set(filter(None, running_versions)) <= set(stored_versions)
        and has_server_before_1_38(state)
    )
