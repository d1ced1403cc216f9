"""Adds to the conditions Ready and Migrated the one next step that a person can take on this cluster. Pure.

Each function gets `state`, the observation of one reconcile of a StorageCompressionConfiguration.

Before Kubernetes 1.38, the `compression` commands refuse, and only *gateways* compress: proxies between the API
servers and etcd. An API server sees no stale value through a gateway, so a StorageVersionMigration writes
nothing. The operator does not rewrite etcd unattended. It names the `gateway` command that does, and sees the
result in its next *audit*, a count of the stored values by their form.

A *frame* is a compressed value. A gateway's *marker* is a key in etcd that names a resource which may have
frames. The fields of `state` that decide most branches here:

- `policy_file`: the parsed spec and its policy. `status_at_start`: the status that the reconcile began with.
- `api_servers`: all API servers, with the policy `loaded_policy_hashes` that they have loaded, and the
  resources of which they have seen frames (`resources_seen_compressed`).
- `gateways`: the resources that the gateways' policy selects (`verified`), and those that are `compressed`.
- `gateway_keys`: the resources with markers (`marked_resources`), and a record of each running gateway.
- `converged`, `survives_upgrade`, `fits`: conditions, or None. They say whether all API servers have loaded the
  file, keep their flags at `kubeadm upgrade`, and whether etcd has room for what is stored uncompressed.
- `watches_single_namespaces`: the operator watches single namespaces, and so may not check the API servers.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from etcdmaint.api.compression import ApiServerStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.compression.policy_selectors import format_selector
from etcdmaint.errors import ClusterNotFound
from etcdmaint.kube.api_servers.refused_probe import add_probe_rights_advice, mentions_refused_probe
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.targets.namespace_hint import CONTROL_PLANE_NAMESPACE_HINT
from etcdmaint.quantities import format_list
from etcdmaint.rollout.published_policy import can_compress, read_version
from etcdmaint.rollout.reconcile.frames_left import compressed_in_last_audit, should_be_uncompressed
from etcdmaint.rollout.reconcile.observation import RolloutState
from etcdmaint.rollout.servers.readers import FRAMES_UNREADABLE
from etcdmaint.storage.frames.gateway_keys import stored_name, stored_resource

REWRITE_NEEDED: Final = "RewriteNeeded"

_DEFAULT_CONNECTION: Final = "kube-system/kube-etcd"
GRANT_RIGHTS_ADVICE: Final = (
    "the operator lacks the rights for compression: upgrade its Helm release with "
    "`--reuse-values --set features.storageCompression=true`"
)
WATCH_ALL_NAMESPACES_ADVICE: Final = (
    "the operator may not check the API servers while it watches single namespaces: leave the chart's "
    "watchNamespaces empty"
)
_REFER: Final = (
    "For the control plane's etcd, create this object in kube-system with "
    "`clusterRef: {kind: EtcdConnection, name: kube-etcd}`. `etcdmaint connect` creates that connection"
)
_VERIFY: Final = (
    "Only `etcdmaint storage verify-downgrade` can verify that no encrypted value is compressed"
)
_MIGRATE: Final = (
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
    return _is_before_1_38(state) or (is_rollback and not _have_api_servers_begun(state))


def gateway_migrated_condition(state: RolloutState, gateways: Condition | None) -> Condition:
    """Return the condition Migrated where `needs_gateway_commands`. `gateways` is their condition Converged."""
    if gateways is None and state.policy_file.policy.compresses:
        return Condition(False, "NotLoaded", _begin_with_gateways(state))
    if gateways and not gateways.status:
        return gateways
    if state.gateway_keys is None:
        return Condition(None, "GatewaysUnknown", "the keys of the gateways in etcd cannot be read")
    if step := _write_back_advice(state):
        return Condition(False, REWRITE_NEEDED, step)
    # This condition exists only if an API server cannot read the frames, or that is not known.
    if state.readable:
        return state.readable
    uncompressed = _uncompressed(state)
    if state.audit is None and not state.policy_file.policy.compresses:
        uncompressed = None  # The gateways' markers show only what gateways have compressed.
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
            f"through a gateway: {_run(state, f'enable {uncompressed[0]}')}"
        )
        return Condition(False, REWRITE_NEEDED, message)
    return Condition(True, "Complete", "no stored value is left to rewrite")


def _with_remedy(state: RolloutState, ready: Condition) -> Condition:
    """Return a Ready that is not True, with the remedy for its reason where one is known."""
    gateways = state.gateways
    if state.lacks_rights:
        return Condition(False, Forbidden.reason, GRANT_RIGHTS_ADVICE)
    if state.spec.cluster_ref is None or isinstance(state.etcd.fault, ClusterNotFound):
        is_the_reason = ready.reason in ("NotThisCluster", ClusterNotFound.reason)
        why = str(state.etcd.fault or state.etcd.why_not_proven_own).removesuffix(
            CONTROL_PLANE_NAMESPACE_HINT
        )
        return replace(ready, message=f"{why}. {_REFER}") if is_the_reason else ready
    # The policy compresses, but selects no resource by its name.
    only_wildcards = gateways and not gateways.verified and state.policy_file.policy.compresses
    if ready.reason == FRAMES_UNREADABLE:
        return replace(ready, message=f"{ready.message}. {_readability_advice(state)}")
    match ready.reason:
        case "ApiServerUnknown" if (
            state.watches_single_namespaces and state.api_servers and not state.api_servers.servers
        ):
            message = WATCH_ALL_NAMESPACES_ADVICE
        case "NoGateway" | "NotThroughGateways" if only_wildcards:
            message = f"gateways ignore wildcards: {_enable_advice(state)}"
        case "NotThroughGateways" if (
            state.watches_single_namespaces and gateways and not gateways.api_servers
        ):
            message = WATCH_ALL_NAMESPACES_ADVICE
        case "NotThroughGateways" if mentions_refused_probe(ready.message):
            message = add_probe_rights_advice(ready.message)
        case "NotThroughGateways" if gateways and gateways.through_gateways != gateways.api_servers:
            message = (
                f"{ready.message}. For the flags that API servers need, {_run(state, 'status')}"
            )
        case "Encrypted":
            message = f"{ready.message}. Take the encrypted resources out of the spec"
            if gateways and gateways.compressed:
                message += f". To see whether they fit uncompressed, {_run(state, 'status')}"
        case "MinCompatibilityTooLow" | "NotLoaded" if _is_before_1_38(state):
            message = _begin_with_gateways(state)
        # etcd has no room for the values that this policy stores uncompressed.
        case "NotLoaded" | "FilesDiffer" if state.fits and state.fits.status is False:
            # `compression install` would refuse.
            message = state.fits.message
        case "NotLoaded" | "FilesDiffer" if (
            state.api_servers and not state.api_servers.addresses_before_1_38
        ):
            flag = connection_flag(state)
            message = (
                f"{ready.message}{flag and ', with'}{flag}. Without kubeadm, `etcdmaint compression "
                f"migrate{flag}` prints what to set, and then rewrites the stored objects"
            )
        case _:
            return ready
    return replace(ready, message=message)


def _remaining_step(state: RolloutState) -> str:
    """Return what is left to do although Ready is True, or ""."""
    # API servers have taken over from gateways once all have loaded the policy, or any has compressed.
    taken_over = (state.converged and state.converged.status) or _have_api_servers_begun(state)
    if needs_gateway_commands(state) or (state.spec.gateway and not taken_over):
        upgrade = state.survives_upgrade
        warning = upgrade.message if upgrade and not upgrade.status else ""
        return _write_back_advice(state) or _compress_advice(state) or warning
    if state.api_servers is None:
        return ""
    if state.survives_upgrade and not state.survives_upgrade.status:
        return state.survives_upgrade.message
    had_frames = state.api_servers.resources_seen_compressed or (
        state.status_at_start.migration and state.status_at_start.migration.compressed
    )
    if not state.spec.migration.enabled:
        return (
            _MIGRATE
            if state.policy_file.policy.compresses or had_frames or compressed_in_last_audit(state)
            else ""
        )
    # After a rollback, encrypted values may be compressed by a policy that the status does not know. For
    # those that it knows, Migrated already gives this advice.
    is_reported = state.status_at_start.migration and state.status_at_start.migration.unverified
    has_encrypted = state.audit and any("encrypted" in row.forms for row in state.audit.resources)
    return (
        _VERIFY
        if has_encrypted and not (is_reported or state.policy_file.policy.compresses)
        else ""
    )


def _have_api_servers_begun(state: RolloutState) -> bool:
    """Return whether API servers compress, or have done so. The gateways' markers do not show their work."""
    fleet = state.api_servers
    migration = state.status_at_start.migration
    if fleet and (fleet.resources_seen_compressed or fleet.loaded_policy_hashes):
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


def _begin_with_gateways(state: RolloutState) -> str:
    return f"before Kubernetes 1.38, only a gateway compresses: {_enable_advice(state)}"


def _enable_advice(state: RolloutState) -> str:
    """Return the `gateway enable` command for a resource that the policy selects.

    Gateways need a resource by its name, and refuse one that is encrypted. For a wildcard, a usual one is
    suggested.
    """
    policy = state.policy_file.policy
    rows = state.audit.resources if state.audit else ()
    selected = [format_selector(each) for each, rule in policy.selected.items() if rule.compresses]
    names = [name for name in selected if "*" not in name]
    has_wildcard = names != selected
    if has_wildcard:
        # ConfigMaps and custom resources, and not the Events or Leases that the audit lists first.
        usual = ("configmaps", *(row.resource for row in rows if "json" in row.forms))
        suggestions = (*(state.spec.gateway.compress if state.spec.gateway else ()), *usual)
        names += [
            name for name in suggestions if policy.rule_for(*stored_resource(name)).compresses
        ]
    encrypted = {row.resource for row in rows if "encrypted" in row.forms}
    name = next((name for name in names if name not in encrypted), "RESOURCE" * has_wildcard)
    if not name:
        return (
            f"it cannot compress {format_list(names)}, which are encrypted, so upgrade Kubernetes"
        )
    step = f"{_run(state, f'enable {name}')}. It prints how to set gateways up, and --verify only tries them"
    others = ". `etcdmaint storage estimate --gateway` shows which resources are worth it"
    return step + others if has_wildcard else step


def _write_back_advice(state: RolloutState) -> str:
    """Return how to decompress the resources that are no longer to be compressed, or "" if none is left.

    Resources that still have a gateway's marker come first, and need `gateway disable`. Only then are those
    named that have frames without one, which need `storage rewrite`.
    """
    wanted = map(stored_name, state.spec.gateway.compress if state.spec.gateway else ())
    unwanted = (
        sorted(state.gateway_keys.marked_resources.difference(wanted)) if state.gateway_keys else ()
    )
    if not unwanted:
        with_frames = (
            compressed_in_last_audit(state)
            if state.resources_found_compressed is None
            else state.resources_found_compressed
        )
        if unmarked := [name for name in with_frames if should_be_uncompressed(state, name)]:
            step = _rewrite_command(state, unmarked[0])
            return f"etcd holds compressed {format_list(unmarked)}. To write them back, {step}"
        return ""
    return (
        f"etcd may still hold compressed {format_list(unwanted)}. To write them back, "
        f"{_run(state, f'disable {unwanted[0]}')}"
    )


def _readability_advice(state: RolloutState) -> str:
    """Return what to do when an API server cannot read compressed values."""
    step = f"Start Kubernetes 1.38 there, or {_rewrite_command(state)}"
    if state.gateway_keys and state.gateway_keys.records:
        step = f"For the flags that it needs, {_run(state, 'status')}"
    return f"The objects are intact: do not delete them. {step}"


def _rewrite_command(state: RolloutState, name: str = "") -> str:
    flag = connection_flag(state) or f" --connection {_DEFAULT_CONNECTION}"
    return f"run `etcdmaint storage rewrite --to bare{name and ' --resource '}{name}{flag}`"


def _compress_advice(state: RolloutState) -> str:
    """Return how to compress the stored values that gateways have not compressed yet, or ""."""
    if state.gateways is None:
        return ""
    uncompressed = _uncompressed(state)
    compressed = state.gateways.compressed
    # Wait for an audit to show what is left. If audits are off, assume that all is.
    if uncompressed is None and not state.spec.audit.interval:
        uncompressed = list(compressed)
    names = [
        *(uncompressed or ()),
        *(name for name in state.gateways.verified if name not in compressed),
    ]
    if not names:
        return ""
    return f"To compress the stored {names[0]}, {_run(state, f'enable {names[0]}')}"


def _uncompressed(state: RolloutState) -> list[str] | None:
    """Return the resources with values that gateways would compress, or None without a current audit."""
    compressed = state.gateways.compressed if state.gateways else ()
    audit = state.audit
    if not compressed:
        return []
    if audit is None or audit.uncompressed is None:
        return None
    # The audit began before the last rewrite, or before the gateways got their present policy.
    if (audit.first_revision or 0) < state.gateways_changed_revision:
        return None
    return [name for name in compressed if stored_name(name) in audit.uncompressed]


def _run(state: RolloutState, words: str) -> str:
    """Return the advice to run `etcdmaint gateway` with these words."""
    return f"run `etcdmaint gateway {words}{connection_flag(state)}` on a control-plane host"


def connection_flag(state: RolloutState) -> str:
    """Return what a command needs after its name to find this object."""
    ref = state.policy_file.spec and state.policy_file.spec.cluster_ref
    if ref and (connection := f"{state.ref.namespace}/{ref.name}") != _DEFAULT_CONNECTION:
        return f" --connection {connection}"
    return ""
