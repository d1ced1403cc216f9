"""Builds the status of a StorageCompressionConfiguration from what was observed and decided. Does no I/O.

The conditions answer two questions. Is the compression policy in effect? Valid, Published, Converged, Readable
and Migrated say so, and Ready sums them up. What does etcd hold? Audited, Damaged and Reversible say so, from
the last audit, which is the operator's regular scan of the stored values.

The policy is applied by API servers from Kubernetes 1.38 on, and before that by gateways, which are proxies in
front of etcd. Either have converged once all of them apply it, and Converged is about one or the other.

`build_report` assembles the status, and the other functions each build a part. A condition whose `status` is
None is Unknown. A condition that is itself None does not apply, and is left out.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from etcdmaint.api.conditions import Condition, combine_into_ready, find_condition
from etcdmaint.api.custom_resources.compression import (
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

_MAX_DAMAGED_RESOURCES_NAMED: Final = 5
# The conditions that rest on an audit, each with the status that means all is well.
_HEALTHY_AUDIT_STATUS: Final = {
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
    *,
    server: ApiServerStatus | Condition,
    published: Condition,
    file_hash: str | None,
    gateways_converged: Condition | None,
    servers_converged: Condition | None,
    migration: MigrationStatus | None,
) -> StatusReport:
    """Build the status. `server` is the API server's release, or a condition that says why it is not known."""
    file = state.policy_file
    audit = _audit_of_this_etcd(state)
    uses_gateways = gateways_converged is not None

    rollout = rollout_conditions(state, servers_converged, migration)
    if gateways_converged:
        rollout.setdefault(CompressionCondition.CONVERGED, gateways_converged)
    readable = _readable_condition(state)
    if readable:
        rollout[CompressionCondition.READABLE] = readable

    # Ready repeats the first condition that is not True, so the order decides which problem it shows.
    needed_for_ready = (
        readable,
        rollout.get(CompressionCondition.CONVERGED),
        None if uses_gateways else published,  # Gateways do not read the ConfigMap.
        rollout.get(CompressionCondition.MIGRATED),
    )
    ready = combine_into_ready(file.valid, *filter(None, needed_for_ready))
    audit_failure = state.etcd.fault or state.audit_failure
    conditions = {
        CompressionCondition.READY: with_next_step(state, ready),
        CompressionCondition.VALID: file.valid,
        CompressionCondition.PUBLISHED: published,
        CompressionCondition.AUDITED: audited_condition(
            file.spec, audit, audit_failure, state.etcd.why_not_proven_own
        ),
        CompressionCondition.DAMAGED: damaged_condition(audit),
        **rollout,
    }
    if audit is not None and audit.reversible is not None:
        seen_compressed = state.api_servers.resources_seen_compressed if state.api_servers else ()
        conditions[CompressionCondition.REVERSIBLE] = reversible_condition(audit, seen_compressed)
    conditions |= _outdated_audit_conditions(state, audit, conditions)

    status = StorageCompressionStatus(
        observed_generation=state.generation,
        cluster_id=state.etcd.cluster_id,
        config_map=state.config_map_name if file_hash else None,
        hash=file_hash,
        api_server=server if isinstance(server, ApiServerStatus) else None,
        last_audit=audit,
        gateways=state.gateways,
        api_servers=server_rows(state.api_servers, file.policy) if state.api_servers else None,
        migration=migration,
    )
    return StatusReport(status, conditions, _warnings(conditions, uses_gateways=uses_gateways))


def _audit_of_this_etcd(state: RolloutState) -> AuditStatus | None:
    """Return the last audit, unless the spec now refers to another etcd, or to none."""
    spec = state.policy_file.spec
    if spec is None or spec.cluster_ref is None or state.audit is None:
        return None
    is_other_etcd = state.etcd.cluster_id not in (None, state.audit.cluster_id)
    return None if is_other_etcd else state.audit


def _warnings(
    conditions: dict[CompressionCondition, Condition], *, uses_gateways: bool
) -> tuple[CompressionCondition, ...]:
    """Return the types of the conditions that are worth a Warning Event."""
    # Ready only repeats another condition, and gateways do not need the ConfigMap.
    ignored = {CompressionCondition.READY}
    if uses_gateways:
        ignored.add(CompressionCondition.PUBLISHED)
    return tuple(
        kind for kind, each in conditions.items() if kind not in ignored and is_warning(kind, each)
    )


def _readable_condition(state: RolloutState) -> Condition | None:
    """Return the condition Readable. While etcd cannot be asked, the last one stays, as False or Unknown."""
    last = find_condition(state.status_at_start.conditions, CompressionCondition.READABLE)
    if last and state.etcd.fault:
        status = False if last.get("status") == "False" else None
        return Condition(status, str(last.get("reason")), str(last.get("message")))
    return state.readable


def _outdated_audit_conditions(
    state: RolloutState,
    audit: AuditStatus | None,
    conditions: dict[CompressionCondition, Condition],
) -> dict[CompressionCondition, Condition]:
    """Return Unknown in place of an audit's healthy conditions, if the next audit is a day overdue.

    An old audit no longer proves that all is well. A problem that it has found stays in the status.
    """
    interval = state.policy_file.spec.audit.interval if state.policy_file.spec else 0
    if not (audit and audit.completed_at):
        return {}
    if (state.now - audit.completed_at).total_seconds() < interval + DEFAULT_AUDIT_INTERVAL:
        return {}
    step = "`etcdmaint storage scan` counts now" if interval else "set spec.audit.interval"
    message = f"the last audit ended at {format_time(audit.completed_at)}: {step}"
    return {
        kind: Condition(None, "AuditOutdated", message)
        for kind, healthy_status in _HEALTHY_AUDIT_STATUS.items()
        if kind in conditions and conditions[kind].status is healthy_status
    }


def rollout_conditions(
    state: RolloutState, converged: Condition | None, migration: MigrationStatus | None
) -> dict[CompressionCondition, Condition]:
    """Return those of SurvivesUpgrade, Converged, Fits and Migrated that apply to the API servers.

    SurvivesUpgrade says whether they keep their flags at `kubeadm upgrade`. Fits says whether etcd has room for
    the values that the policy decompresses.
    """
    spec = state.policy_file.spec
    conditions = {}
    if state.survives_upgrade:
        conditions[CompressionCondition.SURVIVES_UPGRADE] = state.survives_upgrade
    if spec is None or converged is None:
        return conditions

    # If the spec has gateways, Converged is left to them until the API servers compress by themselves. But an
    # API server that compresses and still reads through a gateway is always reported.
    have_servers_taken_over = converged.status and state.policy_file.policy.compresses
    if spec.gateway is None or have_servers_taken_over or converged.reason == BEHIND_GATEWAY:
        conditions[CompressionCondition.CONVERGED] = converged

    is_migrated = migration is not None and migration.phase is MigrationPhase.COMPLETE
    if state.fits and not is_migrated:
        # The room is not measured again while an API server does not answer, so an old True may be wrong.
        is_overdue = state.fits_expired and state.api_servers and state.api_servers.fault
        if not (state.fits.status and is_overdue):
            conditions[CompressionCondition.FITS] = state.fits

    if migration and spec.migration.enabled:
        migrated = Condition(is_migrated, migration.reason, migration.message)
        conditions[CompressionCondition.MIGRATED] = migrated
    return conditions


def is_warning(kind: CompressionCondition, condition: Condition) -> bool:
    """Whether a condition is worth an Event."""
    if kind is CompressionCondition.MIGRATED:
        return condition.reason in REASONS_NEEDING_A_PERSON
    if kind in (CompressionCondition.FITS, CompressionCondition.SURVIVES_UPGRADE):
        return not condition.status
    if condition.reason in (SECRETS_SELECTED, UNKNOWN_RESOURCE):
        return True
    if kind is CompressionCondition.DAMAGED:
        return condition.status is True
    return condition.status is False


def audited_condition(
    spec: StorageCompressionSpec | None,
    audit: AuditStatus | None,
    failure: EtcdmaintError | None,
    why_not_proven_own: str,
) -> Condition:
    """Return the condition Audited: whether the stored values were counted, and whether the count is exact.

    `failure` is what keeps them from being counted. `why_not_proven_own` says why the etcd may belong to
    another API server, or is "".
    """
    if spec is None or spec.cluster_ref is None:
        return Condition(None, "NoClusterRef", "spec.clusterRef is left out: nothing is counted")
    kept_count_note = ""
    if audit is not None and audit.completed_at is not None:
        kept_count_note = f"; the count of {format_time(audit.completed_at)} is kept"
    if not spec.audit.interval:
        return Condition(None, "AuditOff", f"spec.audit.interval is 0{kept_count_note}")
    if failure is not None:
        return Condition(False, failure.reason, f"{failure}{kept_count_note}")
    if audit is None:
        return Condition(None, "AuditPending", "nothing has been counted yet")
    newer_form = ValueContent.NEWER.name.lower()
    newer_values = sum(each.values for each in audit.forms if each.form == newer_form)
    if newer_values:
        return Condition(
            False,
            "NewerFormat",
            f"a newer release has compressed {newer_values} of {audit.values} values. They are intact, but "
            "this release cannot read them: upgrade etcdmaint",
        )
    caveat = (
        f". Another API server may use this etcd: {why_not_proven_own}"
        if why_not_proven_own
        else ""
    )
    if audit.consistent:
        message = f"{audit.values} values at revision {audit.last_revision}{caveat}"
        return Condition(True, "Consistent", message)
    return Condition(
        True,
        "SeveralRevisions",
        f"{audit.values} values, read at revisions {audit.first_revision} to {audit.last_revision}, since "
        f"older ones were compacted away meanwhile: the counts are not exact{caveat}",
    )


def reversible_condition(audit: AuditStatus, seen_compressed: Collection[str] = ()) -> Condition:
    """Return the condition Reversible: whether etcd has room to store everything uncompressed.

    `seen_compressed` names the resources that API servers have compressed.
    """
    encrypted = [
        r.resource
        for r in audit.resources
        if r.resource in seen_compressed and "encrypted" in r.forms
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
    more = (
        f" and {len(counts) - _MAX_DAMAGED_RESOURCES_NAMED} more"
        if len(counts) > _MAX_DAMAGED_RESOURCES_NAMED
        else ""
    )
    named = ", ".join(counts[:_MAX_DAMAGED_RESOURCES_NAMED])
    return Condition(
        True,
        "DamagedValues",
        f"{audit.damaged} of {audit.values} values cannot be read ({named}{more}): "
        "`etcdmaint storage scan` names their keys",
    )
