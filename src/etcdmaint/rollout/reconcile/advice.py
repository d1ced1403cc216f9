"""Adds to a StorageCompressionConfiguration's conditions the one step that a person can take next. No I/O.

Which command helps depends on who compresses. From Kubernetes 1.38 on, API servers do, and the `etcdmaint
compression` commands apply. Before that, those commands refuse, and gateways compress: proxies between the API
servers and etcd. Through a gateway, no value looks stale to an API server, so a StorageVersionMigration writes
nothing. The operator does not rewrite etcd directly while nobody watches. So it names the `etcdmaint gateway`
command that does, and sees the result in its next audit, a regular scan that counts the stored values.

`with_next_step` completes the condition Ready, and `gateway_migrated_condition` builds Migrated for gateways.
Only one step is ever named, so wherever several checks follow each other, the first that applies wins. The
sentences about gateways are in `gateway_advice.py`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import ApiServerStatus
from etcdmaint.errors import ClusterNotFound
from etcdmaint.kube.api_servers.refused_probe import add_probe_rights_advice, mentions_refused_probe
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.targets.namespace_hint import CONTROL_PLANE_NAMESPACE_HINT
from etcdmaint.quantities import format_list
from etcdmaint.rollout.published_policy import can_compress, read_version
from etcdmaint.rollout.reconcile.frames_left import compressed_in_last_audit
from etcdmaint.rollout.reconcile.gateway_advice import (
    compress_advice,
    connection_flag,
    decompress_advice,
    enable_advice,
    readability_advice,
    resources_left_to_compress,
    run_gateway_command,
    set_up_gateways_advice,
)
from etcdmaint.rollout.reconcile.observation import RolloutState
from etcdmaint.rollout.servers.readers import FRAMES_UNREADABLE

REWRITE_NEEDED: Final = "RewriteNeeded"

GRANT_RIGHTS_ADVICE: Final = (
    "the operator lacks the rights for compression: upgrade its Helm release with "
    "`--reuse-values --set features.storageCompression=true`"
)
WATCH_ALL_NAMESPACES_ADVICE: Final = (
    "the operator may not check the API servers while it watches single namespaces: leave the chart's "
    "watchNamespaces empty"
)
_CLUSTER_REF_ADVICE: Final = (
    "For the control plane's etcd, create this object in kube-system with "
    "`clusterRef: {kind: EtcdConnection, name: kube-etcd}`. `etcdmaint connect` creates that connection"
)
_VERIFY_DOWNGRADE_ADVICE: Final = (
    "Only `etcdmaint storage verify-downgrade` can verify that no encrypted value is compressed"
)
_ENABLE_MIGRATION_ADVICE: Final = (
    "A stored object keeps its form until it is written. To rewrite them all, set "
    "`spec.migration.enabled: true`"
)


def with_next_step(state: RolloutState, ready: Condition) -> Condition:
    """Return Ready with advice: how to make it True, or how to make the stored values follow the policy."""
    if state.policy_file.spec is None or not state.policy_file.valid.status:
        return ready
    if not ready.status:
        return _with_remedy(state, ready)
    step = _remaining_step(state)
    return replace(ready, message=f"{ready.message} {step}.") if step else ready


def needs_gateway_commands(state: RolloutState) -> bool:
    """Whether only the `gateway` commands can bring the stored values into the form of this policy."""
    if state.policy_file.spec is None:
        return False
    # A rollback is a policy that compresses nothing any more.
    is_rollback = bool(state.spec.gateway and not state.policy_file.policy.compresses)
    return _is_before_1_38(state) or (is_rollback and not _have_api_servers_compressed(state))


def gateway_migrated_condition(
    state: RolloutState, gateways_converged: Condition | None
) -> Condition:
    """Return the condition Migrated for a cluster that `needs_gateway_commands`.

    It is True only if the gateways work, nothing is left to decompress, all API servers can read the values,
    and nothing is left to compress. `gateways_converged` is None if the object does not use gateways.
    """
    if gateways_converged is None and state.policy_file.policy.compresses:
        return Condition(False, "NotLoaded", set_up_gateways_advice(state))
    if gateways_converged and not gateways_converged.status:
        return gateways_converged
    if state.gateway_keys is None:
        return Condition(None, "GatewaysUnknown", "the keys of the gateways in etcd cannot be read")
    if step := decompress_advice(state):
        return Condition(False, REWRITE_NEEDED, step)
    # The condition Readable exists only while it is False or Unknown.
    if unreadable := state.readable:
        return unreadable
    return _migrated_by_audit(state)


def _migrated_by_audit(state: RolloutState) -> Condition:
    """Return the condition Migrated as the last audit shows it, or Unknown if there is no current audit."""
    uncompressed = resources_left_to_compress(state)
    if state.audit is None and not state.policy_file.policy.compresses:
        # This is a rollback, and only an audit can rule out values that others than gateways have compressed.
        uncompressed = None
    if uncompressed is None and not state.spec.audit.interval:
        message = (
            "only an audit shows whether stored values are compressed: set spec.audit.interval"
        )
        return Condition(None, "AuditOff", message)
    if uncompressed is None:
        why = f": {state.audit_failure}" if state.audit_failure else ""
        return Condition(None, "AuditPending", f"waiting for an audit of the stored values{why}")
    if uncompressed:
        message = (
            f"some stored {format_list(uncompressed)} are not compressed, and Kubernetes cannot migrate them "
            f"through a gateway: {run_gateway_command(state, f'enable {uncompressed[0]}')}"
        )
        return Condition(False, REWRITE_NEEDED, message)
    return Condition(True, "Complete", "no stored value is left to rewrite")


def _with_remedy(state: RolloutState, ready: Condition) -> Condition:
    """Return a Ready that is not True, with the remedy for its reason where one is known."""
    if state.lacks_rights:
        return Condition(False, Forbidden.reason, GRANT_RIGHTS_ADVICE)
    if state.spec.cluster_ref is None or isinstance(state.etcd.fault, ClusterNotFound):
        if ready.reason not in ("NotThisCluster", ClusterNotFound.reason):
            return ready
        why = str(state.etcd.fault or state.etcd.why_not_proven_own)
        why = why.removesuffix(CONTROL_PLANE_NAMESPACE_HINT)
        return replace(ready, message=f"{why}. {_CLUSTER_REF_ADVICE}")
    if ready.reason == FRAMES_UNREADABLE:
        return replace(ready, message=f"{ready.message}. {readability_advice(state)}")
    message = _remedy_for_gateways(state, ready) or _remedy_for_api_servers(state, ready)
    return replace(ready, message=message) if message else ready


def _remedy_for_gateways(state: RolloutState, ready: Condition) -> str:
    """Return Ready's message with a remedy if its reason is about gateways, or else ""."""
    gateways = state.gateways
    # `verified` lists the resources in the gateways' policy, which takes only those that the spec names.
    has_only_wildcards = gateways and not gateways.verified and state.policy_file.policy.compresses
    match ready.reason:
        case "NoGateway" | "NotThroughGateways" if has_only_wildcards:
            return f"gateways ignore wildcards: {enable_advice(state)}"
        case "NotThroughGateways":
            if state.watches_single_namespaces and gateways and not gateways.api_servers:
                return WATCH_ALL_NAMESPACES_ADVICE
            if mentions_refused_probe(ready.message):
                return add_probe_rights_advice(ready.message)
            if gateways and gateways.through_gateways != gateways.api_servers:
                run_status = run_gateway_command(state, "status")
                return f"{ready.message}. For the flags that API servers need, {run_status}"
        case "Encrypted":
            message = f"{ready.message}. Take the encrypted resources out of the spec"
            if gateways and gateways.compressed:
                run_status = run_gateway_command(state, "status")
                message += f". To see whether they fit uncompressed, {run_status}"
            return message
    return ""


def _remedy_for_api_servers(state: RolloutState, ready: Condition) -> str:
    """Return Ready's message with a remedy if API servers are unknown or lack the policy file, or else ""."""
    servers = state.api_servers
    match ready.reason:
        case "ApiServerUnknown":
            if state.watches_single_namespaces and servers and not servers.servers:
                return WATCH_ALL_NAMESPACES_ADVICE
        case "MinCompatibilityTooLow" | "NotLoaded" if _is_before_1_38(state):
            return set_up_gateways_advice(state)
        case "NotLoaded" | "FilesDiffer":
            # Ready's own message recommends `compression install`. But that command would refuse if etcd has
            # no room for the values that this policy decompresses.
            if state.fits and state.fits.status is False:
                return state.fits.message
            if servers and not servers.addresses_before_1_38:
                flag = connection_flag(state)
                install = f"{ready.message}, with{flag}" if flag else ready.message
                return (
                    f"{install}. Without kubeadm, `etcdmaint compression "
                    f"migrate{flag}` prints what to set, and then rewrites the stored objects"
                )
    return ""


def _remaining_step(state: RolloutState) -> str:
    """Return what is left to do although Ready is True, or ""."""
    # `kubeadm upgrade` would change the API servers' flags, or that cannot be ruled out.
    upgrade = state.survives_upgrade
    upgrade_warning = upgrade.message if upgrade and not upgrade.status else ""

    have_all_loaded_policy = state.converged and state.converged.status
    have_servers_taken_over = have_all_loaded_policy or _have_api_servers_compressed(state)
    if needs_gateway_commands(state) or (state.spec.gateway and not have_servers_taken_over):
        return decompress_advice(state) or compress_advice(state) or upgrade_warning
    if state.api_servers is None:
        return ""
    if upgrade_warning:
        return upgrade_warning

    policy = state.policy_file.policy
    migration = state.status_at_start.migration
    if not state.spec.migration.enabled:
        may_need_rewrite = (
            policy.compresses
            or state.api_servers.resources_seen_compressed
            or (migration and migration.compressed)
            or compressed_in_last_audit(state)
        )
        return _ENABLE_MIGRATION_ADVICE if may_need_rewrite else ""
    # After a rollback, encrypted values may be compressed by a policy that the status does not know. For
    # those that it knows, Migrated already gives this advice.
    is_advised_already = migration and migration.unverified
    has_encrypted = state.audit and any("encrypted" in row.forms for row in state.audit.resources)
    if has_encrypted and not policy.compresses and not is_advised_already:
        return _VERIFY_DOWNGRADE_ADVICE
    return ""


def _have_api_servers_compressed(state: RolloutState) -> bool:
    """Return whether API servers may have compressed by themselves, as they report or the status remembers.

    The gateways' keys in etcd do not show what API servers have compressed.
    """
    servers = state.api_servers
    migration = state.status_at_start.migration
    if servers and (servers.resources_seen_compressed or servers.loaded_policy_hashes):
        return True
    return bool(migration and (migration.compressed or migration.revision or migration.selected))


def _is_before_1_38(state: RolloutState) -> bool:
    """Return whether no API server can compress. During an upgrade it is False, whichever one has answered."""
    if (
        not isinstance(state.api_server_release, ApiServerStatus)
        or not state.api_server_release.version
    ):
        return False
    others = (
        read_version(each.version)
        for each in (state.api_servers.servers if state.api_servers else ())
    )
    return not any(can_compress(each) for each in (state.api_server_release, *others) if each)
