"""Decides the operator's next step in rolling out a StorageCompressionConfiguration. Does no I/O.

A compression policy alone does not make etcd smaller. That takes these steps:

1. The operator publishes the policy as a file in a ConfigMap, if the API servers would start with it. The first
   file is held back until they run with --min-compatibility-version=1.38. Before Kubernetes 1.38, gateways
   (proxies in front of etcd) compress instead, by a policy that the operator writes to etcd.
2. An administrator gives the file to each API server (`etcdmaint compression install`), which compresses what
   it writes from then on. The API servers have converged once all have loaded the file.
3. With spec.migration.enabled, the stored objects are then written again: by a StorageVersionMigration where
   that is safe, and otherwise by a command that a person runs. Events are left to expire, and resources in
   another etcd are not migrated.
4. Once a compaction has dropped the old values, an EtcdDefrag shrinks etcd's file.

`decide` goes through the steps, whose rules are in publishing.py (1 and 2) and migration.py (3 and 4). The
controller carries out the action that it returns, and asks again until there is none. The rest of this file
decides how soon to reconcile again, and when to audit, which means to count the stored values by a scan.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import (
    ApiServerStatus,
    MigrationPhase,
    MigrationStatus,
)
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

# With these reasons, the operator may not or cannot create any StorageVersionMigration. So all resources are
# left to `etcdmaint compression migrate`.
_REASONS_LEAVING_ALL_TO_COMMAND: Final = frozenset({"NotAllowed", "NotServed"})


class RolloutDecision(NamedTuple):
    """The next action, and the status to write before it. `report` is None until all its facts are known."""

    action: RolloutAction | None
    report: StatusReport | None = None
    is_migration_under_way: bool = False
    """Whether the migration is likely to go on within seconds."""


def decide(state: RolloutState) -> RolloutDecision:
    """Return the next action, or the status, for a StorageCompressionConfiguration.

    Each step returns either its result, or an action that it needs first. In that case, the controller carries
    the action out, adds the outcome to `state`, and calls this function again from the top. An action is asked
    for only once in a reconcile, except that the room in etcd is measured again after a scan.
    """
    server = strictest_server(state)
    publication = decide_publication(state, server)
    if isinstance(publication, RolloutAction):
        return RolloutDecision(publication)

    gateways_converged = decide_gateway_policy(state)
    if isinstance(gateways_converged, RolloutAction):
        return RolloutDecision(gateways_converged)

    is_readability_checked = RolloutAction.CHECK_READABLE in state.completed_actions
    if state.resources_maybe_compressed and not is_readability_checked:
        return RolloutDecision(RolloutAction.CHECK_READABLE)

    servers_converged = decide_convergence(state)
    if isinstance(servers_converged, RolloutAction):
        return RolloutDecision(servers_converged)

    # The remaining actions can take minutes, so they come with a status to write first.
    migration, action = decide_migration(state, servers_converged)
    if (
        migration
        and migration.phase
        and needs_gateway_commands(state)
        and not why_rollout_is_blocked(state)
    ):
        migrated = gateway_migrated_condition(state, gateways_converged)
        migration = _gateway_migration_status(migration, migrated)
    if action is None and _is_audit_due(state, migration):
        action = RolloutAction.START_AUDIT
    report = build_report(
        state,
        server=server,
        published=publication.condition,
        file_hash=publication.file_hash,
        gateways_converged=gateways_converged,
        servers_converged=servers_converged,
        migration=migration,
    )
    return RolloutDecision(action, report, is_under_way(state, servers_converged, migration))


def _gateway_migration_status(status: MigrationStatus, migrated: Condition) -> MigrationStatus:
    """Return the migration's status where gateways compress. It repeats the condition `migrated`.

    The operator rewrites nothing for gateways, so the status only says whether a person has a command to run.
    """
    if migrated.reason == REWRITE_NEEDED:
        phase = MigrationPhase.BLOCKED
    elif migrated.status:
        phase = MigrationPhase.COMPLETE
    else:
        phase = MigrationPhase.WAITING
    unplanned = reset_status(status, hash=status.hash)
    return status_with_phase(unplanned, phase, migrated.reason, migrated.message)


# When to reconcile and audit again


def is_under_way(
    state: RolloutState, converged: Condition | None, status: MigrationStatus | None
) -> bool:
    """Return whether the migration is likely to go on within seconds, so that the operator should look soon.

    That is not so if no migration is enabled, or if it is blocked until a person acts.
    """
    if not (state.api_servers and converged and status and status.phase):
        return False
    if status.reason in REASONS_NEEDING_A_PERSON or needs_gateway_commands(state):
        return False
    actor = next_actor(status, migrate_command_receipt(state.obj))
    if actor is Actor.WAIT:
        # Frequent reconciles are cheap here: no API server is asked for its metrics until one restarts.
        # So follow closely while all API servers answer, and some have yet to load the file.
        return converged.status is False and not state.api_servers.fault
    goes_on_unattended = actor in (Actor.OPERATOR, Actor.COMPACTOR)
    # Each reconcile reads all keys of the resource to count the progress, so a large one is checked less often.
    is_cheap_to_count = (status.written or 0) < LARGE_RESOURCE_OBJECTS
    return goes_on_unattended and is_cheap_to_count


def min_current_audit_revision(state: RolloutState, migration: MigrationStatus | None) -> int:
    """Return the revision that an audit must have read to be current. An older audit is repeated.

    Each rewritten resource outdates the counts, but an audit scans all of etcd, and should not run after each.
    So a migration's writes count only once no resource is pending, or once it has stopped for a person.
    """
    if migration is None:
        return state.gateways_changed_revision
    # If all resources are left to the command, it may be at work although the status still asks for a person.
    has_stopped = (
        migration.reason in REASONS_NEEDING_A_PERSON
        and migration.reason not in _REASONS_LEAVING_ALL_TO_COMMAND
    )
    if migration.pending and not has_stopped:
        return state.gateways_changed_revision
    return max(state.gateways_changed_revision, migration.migrated_revision or 0)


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
        return True  # An older etcdmaint has not counted what gateways have left to compress.
    if _is_downgraded(state):
        return True
    age_seconds = (state.now - last.completed_at).total_seconds()
    # A time far in the future is wrong, and would put off the next audit until then.
    is_in_future = age_seconds <= -CLOCK_SKEW_SECONDS
    return is_in_future or age_seconds >= spec.audit.interval


def _is_downgraded(state: RolloutState) -> bool:
    """Whether the first API server before 1.38 has appeared since the last status."""
    stored_versions = [
        each.version for each in state.status_at_start.api_servers or () if each.version
    ]
    running_versions = [
        each.version.get("gitVersion")
        for each in (state.api_servers.servers if state.api_servers else ())
    ]
    could_all_compress = all(
        can_compress(ApiServerStatus(version=each)) for each in stored_versions
    )
    has_other_version = any(each and each not in stored_versions for each in running_versions)
    return (
        bool(stored_versions)
        and could_all_compress
        and has_other_version
        and has_server_before_1_38(state)
    )
