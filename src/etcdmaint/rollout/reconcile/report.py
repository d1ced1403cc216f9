"""Builds the status of a StorageCompressionConfiguration from what was observed and decided. Pure.

`decision.decide` calls `build_report` with `state`, the observation of one reconcile. An *audit* is the
operator's regular count of the stored values by their form.

The *fleet* is all API servers. They compress by a policy file from Kubernetes 1.38 on. Before that, *gateways*
do: proxies in front of etcd. Either have *converged* once all of them apply the policy.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from etcdmaint.api.compression import (
    DEFAULT_AUDIT_INTERVAL,
    OBJECTS_LEFT,
    ApiServerStatus,
    AuditStatus,
    CompressionCondition,
    MigrationPhase,
    MigrationStatus,
    StorageCompressionSpec,
    StorageCompressionStatus,
)
from etcdmaint.api.conditions import Condition, combine_into_ready, find_condition
from etcdmaint.api.fields import format_time
from etcdmaint.compression.stored_value import ValueContent
from etcdmaint.errors import EtcdmaintError
from etcdmaint.quantities import format_list
from etcdmaint.rollout.migration.migrator_risks import (
    MAY_LOSE_FIELDS,
    MUTATING_ADMISSION,
    OTHER_VERSION,
)
from etcdmaint.rollout.published_policy import SECRETS_SELECTED, UNKNOWN_RESOURCE
from etcdmaint.rollout.reconcile.advice import REWRITE_NEEDED, with_next_step
from etcdmaint.rollout.reconcile.observation import RolloutState
from etcdmaint.rollout.servers.fleet import BEHIND_GATEWAY, server_rows
from etcdmaint.rollout.servers.readers import FRAMES_UNREADABLE

REASONS_NEEDING_A_PERSON: Final = frozenset(
    {
        "NoRoom",
        "SizeUnknown",
        "NotAllowed",
        "NotServed",
        "ResourceNotServed",
        "MigrationStuck",
        "MigrationFailed",
        "WebhookFailed",
        "ObjectsSkipped",
        FRAMES_UNREADABLE,
        "DefragFailed",
        OBJECTS_LEFT,
        REWRITE_NEEDED,
        OTHER_VERSION,
        MAY_LOSE_FIELDS,
        MUTATING_ADMISSION,
    }
)
"""Reasons of a migration that are worth a warning."""

_MAX_NAMED: Final = 5
# The conditions that rest on an audit, each with the status that means all is well.
_GOOD_NEWS: Final = {
    CompressionCondition.AUDITED: True,
    CompressionCondition.DAMAGED: False,
    CompressionCondition.REVERSIBLE: True,
}


@dataclass(frozen=True, slots=True)
class StatusReport:
    """A status without its conditions, those conditions, and the types of those that are worth an Event."""

    status: StorageCompressionStatus
    conditions: dict[CompressionCondition, Condition]
    warnings: tuple[CompressionCondition, ...]


def build_report(
    state: RolloutState,
    server: ApiServerStatus | Condition,
    published: Condition,
    file_hash: str | None,
    gateways: Condition | None,
    converged: Condition | None,
    migration: MigrationStatus | None,
) -> StatusReport:
    """Build the status. `gateways` and `converged` are Converged of the gateways and of the API servers.

    `server` is the API server's release, or why it is not known. `published` says whether the ConfigMap has the
    policy file. Ready is the first of Valid and the `needed` conditions that is not True, or else True. A
    condition's status None stands for Unknown.
    """
    file = state.policy_file
    etcd = state.etcd
    fleet = state.api_servers
    audit = state.audit
    has_etcd = file.spec is not None and file.spec.cluster_ref is not None
    # An audit of another etcd says nothing about this one.
    if not has_etcd or (audit and etcd.cluster_id not in (None, audit.cluster_id)):
        audit = None
    rollout = rollout_conditions(state, converged, migration)
    if gateways:
        rollout.setdefault(CompressionCondition.CONVERGED, gateways)
    if readable := _readable(state):
        rollout[CompressionCondition.READABLE] = readable
    # Gateways do not read the ConfigMap.
    needed = (
        readable,
        rollout.get(CompressionCondition.CONVERGED),
        None if gateways else published,
        rollout.get(CompressionCondition.MIGRATED),
    )
    failure = etcd.fault or state.audit_failure
    conditions = {
        CompressionCondition.READY: with_next_step(
            state, combine_into_ready(file.valid, *filter(None, needed))
        ),
        CompressionCondition.VALID: file.valid,
        CompressionCondition.PUBLISHED: published,
        CompressionCondition.AUDITED: audited_condition(
            file.spec, audit, failure, etcd.why_not_proven_own
        ),
        CompressionCondition.DAMAGED: damaged_condition(audit),
        **rollout,
    }
    if audit is not None and audit.reversible is not None:
        framed = fleet.resources_seen_compressed if fleet else ()
        conditions[CompressionCondition.REVERSIBLE] = reversible_condition(audit, framed)
    conditions |= _overdue(state, audit, conditions)
    status = StorageCompressionStatus(
        observed_generation=state.generation,
        cluster_id=etcd.cluster_id,
        config_map=state.config_map_name if file_hash else None,
        hash=file_hash,
        api_server=server if isinstance(server, ApiServerStatus) else None,
        last_audit=audit,
        gateways=state.gateways,
        api_servers=server_rows(fleet, file.policy) if fleet else None,
        migration=migration,
    )
    # Ready only repeats another condition, and gateways do not need Published. Neither is worth an Event then.
    without_event = (
        CompressionCondition.READY,
        CompressionCondition.PUBLISHED if gateways else None,
    )
    warnings = (kind for kind, each in conditions.items() if is_warning(kind, each))
    return StatusReport(
        status, conditions, tuple(kind for kind in warnings if kind not in without_event)
    )


def _readable(state: RolloutState) -> Condition | None:
    """Return the condition Readable. While etcd cannot be asked, the last one stays, as False or Unknown."""
    last = find_condition(state.status_at_start.conditions, CompressionCondition.READABLE)
    if last and state.etcd.fault:
        status = False if last.get("status") == "False" else None
        return Condition(status, str(last.get("reason")), str(last.get("message")))
    return state.readable


def _overdue(
    state: RolloutState,
    audit: AuditStatus | None,
    conditions: dict[CompressionCondition, Condition],
) -> dict[CompressionCondition, Condition]:
    """Return as Unknown the good conditions of an audit whose successor is a day late. Bad ones stay."""
    interval = state.policy_file.spec.audit.interval if state.policy_file.spec else 0
    if not (audit and audit.completed_at):
        return {}
    if (state.now - audit.completed_at).total_seconds() < interval + DEFAULT_AUDIT_INTERVAL:
        return {}
    step = "`etcdmaint storage scan` counts now" if interval else "set spec.audit.interval"
    message = f"the last audit ended at {format_time(audit.completed_at)}: {step}"
    return {
        kind: Condition(None, "AuditOutdated", message)
        for kind, good in _GOOD_NEWS.items()
        if kind in conditions and conditions[kind].status is good
    }


def rollout_conditions(
    state: RolloutState, converged: Condition | None, migration: MigrationStatus | None
) -> dict[CompressionCondition, Condition]:
    """Return the conditions about API servers that compress. Gateways give Converged until those take over."""
    spec = state.policy_file.spec
    conditions = {}
    if state.survives_upgrade:
        conditions[CompressionCondition.SURVIVES_UPGRADE] = state.survives_upgrade
    if spec is None or converged is None:
        return conditions
    taken_over = converged.status and state.policy_file.policy.compresses
    # An API server that compresses and also reads through a gateway (BEHIND_GATEWAY) is always reported.
    if spec.gateway is None or taken_over or converged.reason == BEHIND_GATEWAY:
        conditions[CompressionCondition.CONVERGED] = converged
    complete = migration is not None and migration.phase is MigrationPhase.COMPLETE
    # Fits says whether etcd has room for the values that grow. While an API server is away, the room is not
    # measured again, so an expired True is left out.
    is_outdated = state.fits_expired and state.api_servers and state.api_servers.fault
    if state.fits and not complete and not (state.fits.status and is_outdated):
        conditions[CompressionCondition.FITS] = state.fits
    if migration and spec.migration.enabled:
        migrated = Condition(complete, migration.reason, migration.message)
        conditions[CompressionCondition.MIGRATED] = migrated
    return conditions


def is_warning(kind: CompressionCondition, said: Condition) -> bool:
    """Whether a condition is worth an Event."""
    if kind is CompressionCondition.MIGRATED:
        return said.reason in REASONS_NEEDING_A_PERSON
    if kind in (CompressionCondition.FITS, CompressionCondition.SURVIVES_UPGRADE):
        return not said.status
    if said.reason in (SECRETS_SELECTED, UNKNOWN_RESOURCE):
        return True
    # Damaged is bad if True. All others are bad if False.
    return said.status is (kind is CompressionCondition.DAMAGED)


def audited_condition(
    spec: StorageCompressionSpec | None,
    audit: AuditStatus | None,
    failure: EtcdmaintError | None,
    unproven: str,
) -> Condition:
    """Return the condition Audited: whether the stored values were counted, and whether the count is exact.

    `failure` is what keeps them from being counted. `unproven` says why the etcd may be another API server's.
    """
    if spec is None or spec.cluster_ref is None:
        return Condition(None, "NoClusterRef", "spec.clusterRef is left out: nothing is counted")
    old_count = ""
    if audit is not None and audit.completed_at is not None:
        old_count = f"; the count of {format_time(audit.completed_at)} is kept"
    if not spec.audit.interval:
        return Condition(None, "AuditOff", f"spec.audit.interval is 0{old_count}")
    if failure is not None:
        return Condition(False, failure.reason, f"{failure}{old_count}")
    if audit is None:
        return Condition(None, "AuditPending", "nothing has been counted yet")
    if newer := sum(
        each.values for each in audit.forms if each.form == ValueContent.NEWER.name.lower()
    ):
        return Condition(
            False,
            "NewerFormat",
            f"a newer release has compressed {newer} of {audit.values} values. They are intact, but this "
            "release cannot read them: upgrade etcdmaint",
        )
    caveat = f". Another API server may use this etcd: {unproven}" if unproven else ""
    if audit.consistent:
        message = f"{audit.values} values at revision {audit.last_revision}{caveat}"
        return Condition(True, "Consistent", message)
    return Condition(
        True,
        "SeveralRevisions",
        f"{audit.values} values, read at revisions {audit.first_revision} to {audit.last_revision}, since "
        f"older ones were compacted away meanwhile: the counts are not exact{caveat}",
    )


def reversible_condition(audit: AuditStatus, framed: Collection[str] = ()) -> Condition:
    """Return the condition Reversible: whether etcd has room to store everything uncompressed.

    `framed` names the resources that API servers have compressed.
    """
    encrypted = [
        r.resource for r in audit.resources if r.resource in framed and "encrypted" in r.forms
    ]
    if audit.reversible and encrypted:
        message = f"{format_list(encrypted)} are encrypted: their uncompressed size is not known"
        return Condition(None, "SizeUnknown", message)
    if audit.reversible:
        return Condition(True, "Fits", "etcd has room to store everything uncompressed")
    message = (
        "etcd has no room to store everything uncompressed: raise "
        "--quota-backend-bytes, or delete objects"
    )
    return Condition(False, "NoRoom", message)


def damaged_condition(audit: AuditStatus | None) -> Condition:
    """Return the condition Damaged. Its message counts the values by resource, and names no key."""
    if audit is None:
        return Condition(None, "NotAudited", "nothing has been counted yet")
    if not audit.damaged:
        message = f"none of {audit.values} values is damaged; encrypted values were not decrypted"
        return Condition(False, "NoneFound", message)
    counts = [f"{row.resource} {row.damaged}" for row in audit.resources if row.damaged]
    more = f" and {len(counts) - _MAX_NAMED} more" if len(counts) > _MAX_NAMED else ""
    return Condition(
        True,
        "DamagedValues",
        f"{audit.damaged} of {audit.values} values cannot be read ({', '.join(counts[:_MAX_NAMED])}{more}): "
        "`etcdmaint storage scan` names their keys",
    )
