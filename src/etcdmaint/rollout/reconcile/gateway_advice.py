"""Words the commands that a person has to run where gateways compress etcd's values. Does no I/O.

Gateways are proxies in front of etcd that compress for API servers before Kubernetes 1.38. They handle only new
writes, and Kubernetes cannot migrate the stored values through them. So the status names the command that does:
`etcdmaint gateway enable` to compress a resource, and `gateway disable` or `storage rewrite` to decompress it.

What is left to do is known from the last audit, which is the operator's regular scan of the stored values, and
from markers: keys in etcd by which gateways name the resources that they may have compressed. `advice.py`
chooses which of these sentences goes into the status.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.compression.policy_selectors import format_selector
from etcdmaint.quantities import format_list
from etcdmaint.rollout.reconcile.frames_left import compressed_in_last_audit, should_be_uncompressed
from etcdmaint.rollout.reconcile.observation import RolloutState
from etcdmaint.storage.frames.gateway_keys import stored_name, stored_resource

_DEFAULT_CONNECTION: Final = "kube-system/kube-etcd"


def set_up_gateways_advice(state: RolloutState) -> str:
    """Return how to begin compressing on a cluster whose API servers cannot do so themselves."""
    return f"before Kubernetes 1.38, only a gateway compresses: {enable_advice(state)}"


def enable_advice(state: RolloutState) -> str:
    """Return the `gateway enable` command for a resource that the policy selects.

    Gateways need a resource by its name, and refuse one that is encrypted. For a wildcard, a usual one is
    suggested, or else a placeholder.
    """
    policy = state.policy_file.policy
    rows = state.audit.resources if state.audit else ()
    selectors = [format_selector(each) for each, rule in policy.selected.items() if rule.compresses]
    names = [name for name in selectors if "*" not in name]
    has_wildcard = names != selectors
    if has_wildcard:
        # Suggest ConfigMaps and custom resources (stored as JSON), not the Events or Leases that come first
        # in the audit.
        usual = ("configmaps", *(row.resource for row in rows if "json" in row.forms))
        named_for_gateways = state.spec.gateway.compress if state.spec.gateway else ()
        names += [
            name
            for name in (*named_for_gateways, *usual)
            if policy.rule_for(*stored_resource(name)).compresses
        ]
    encrypted = {row.resource for row in rows if "encrypted" in row.forms}
    unencrypted = [name for name in names if name not in encrypted]
    if not unencrypted and not has_wildcard:
        return (
            f"it cannot compress {format_list(names)}, which are encrypted, so upgrade Kubernetes"
        )
    resource = unencrypted[0] if unencrypted else "RESOURCE"
    run_enable = run_gateway_command(state, f"enable {resource}")
    advice = f"{run_enable}. It prints how to set gateways up, and --verify only tries them"
    if has_wildcard:
        advice += ". `etcdmaint storage estimate --gateway` shows which resources are worth it"
    return advice


def decompress_advice(state: RolloutState) -> str:
    """Return how to decompress the resources that are no longer to be compressed, or "" if none is left.

    Resources that still have a gateway's marker come first, and need `gateway disable`. Only then are those
    named that have compressed values without a marker, which need `storage rewrite`.
    """
    wanted = map(stored_name, state.spec.gateway.compress if state.spec.gateway else ())
    marked = (
        sorted(state.gateway_keys.marked_resources.difference(wanted)) if state.gateway_keys else ()
    )
    if marked:
        return (
            f"etcd may still hold compressed {format_list(marked)}. To write them back, "
            f"{run_gateway_command(state, f'disable {marked[0]}')}"
        )
    # Prefer what this reconcile has found to the audit, which may be old.
    compressed = (
        compressed_in_last_audit(state)
        if state.resources_found_compressed is None
        else state.resources_found_compressed
    )
    if unmarked := [name for name in compressed if should_be_uncompressed(state, name)]:
        step = _rewrite_command(state, unmarked[0])
        return f"etcd holds compressed {format_list(unmarked)}. To write them back, {step}"
    return ""


def readability_advice(state: RolloutState) -> str:
    """Return what to do when an API server cannot read compressed values."""
    has_running_gateways = state.gateway_keys and state.gateway_keys.records
    if has_running_gateways:
        step = f"For the flags that it needs, {run_gateway_command(state, 'status')}"
    else:
        step = f"Start Kubernetes 1.38 there, or {_rewrite_command(state)}"
    return f"The objects are intact: do not delete them. {step}"


def _rewrite_command(state: RolloutState, resource: str = "") -> str:
    """Return the advice to decompress one resource directly in etcd, or by default all."""
    resource_flag = f" --resource {resource}" if resource else ""
    connection = connection_flag(state) or f" --connection {_DEFAULT_CONNECTION}"
    return f"run `etcdmaint storage rewrite --to bare{resource_flag}{connection}`"


def compress_advice(state: RolloutState) -> str:
    """Return how to compress the stored values that gateways have not compressed yet, or ""."""
    if state.gateways is None:
        return ""
    uncompressed = resources_left_to_compress(state)
    compressed = state.gateways.compressed
    # Normally the next audit will show what is left. If audits are off, assume that everything is left.
    if uncompressed is None and not state.spec.audit.interval:
        uncompressed = list(compressed)
    # `verified` lists the resources in the gateways' policy, including those that they do not compress yet.
    not_enabled = [name for name in state.gateways.verified if name not in compressed]
    names = [*(uncompressed or ()), *not_enabled]
    if not names:
        return ""
    return f"To compress the stored {names[0]}, {run_gateway_command(state, f'enable {names[0]}')}"


def resources_left_to_compress(state: RolloutState) -> list[str] | None:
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


def run_gateway_command(state: RolloutState, arguments: str) -> str:
    """Return the advice to run `etcdmaint gateway` with these arguments."""
    return f"run `etcdmaint gateway {arguments}{connection_flag(state)}` on a control-plane host"


def connection_flag(state: RolloutState) -> str:
    """Return " --connection NAMESPACE/NAME" for this object's etcd, or "" if a command needs no such flag."""
    spec = state.policy_file.spec
    if spec is None or spec.cluster_ref is None:
        return ""
    connection = f"{state.ref.namespace}/{spec.cluster_ref.name}"
    return "" if connection == _DEFAULT_CONNECTION else f" --connection {connection}"
