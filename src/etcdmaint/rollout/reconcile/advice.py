"""Adds to the conditions Ready and Migrated the one next step that a person can take on this cluster. Pure.

Each function gets `seen`, the observation of one reconcile of a StorageCompressionConfiguration.

Before Kubernetes 1.38, the `compression` commands refuse, and only *gateways* compress: proxies between the API
servers and etcd. An API server sees no stale value through a gateway, so a StorageVersionMigration writes
nothing. The operator does not rewrite etcd unattended. It names the `gateway` command that does, and sees the
result in its next *audit*, a count of the stored values by their form.

A *frame* is a compressed value. A gateway's *marker* is a key in etcd that names a resource which may have
frames. The fields of `seen` that decide most branches here:

- `file`: the parsed spec and its policy. `stored`: the status that the reconcile began with.
- `fleet`: all API servers, with the policy `files` that they have loaded, and the resources of which they have
  seen frames (`framed`).
- `gateways`: the resources that the gateways' policy selects (`verified`), and those that are `compressed`.
- `gateway_keys`: the resources with markers (`marked_resources`), and a record of each running gateway.
- `converged`, `survives_upgrade`, `fits`: conditions, or None. They say whether all API servers have loaded the
  file, keep their flags at `kubeadm upgrade`, and whether etcd has room for what is stored uncompressed.
- `namespaced`: the operator watches single namespaces, and so may not check the API servers.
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
from etcdmaint.rollout.reconcile.frames_left import audited_frames, is_left_to_rewrite
from etcdmaint.rollout.reconcile.observation import Observation
from etcdmaint.rollout.servers.readers import UNREADABLE
from etcdmaint.storage.frames.gateway_keys import stored_name, stored_resource

REWRITE_NEEDED: Final = "RewriteNeeded"

_DEFAULT_CONNECTION: Final = "kube-system/kube-etcd"
GRANT_RIGHTS: Final = (
    "the operator lacks the rights for compression: upgrade its Helm release with "
    "`--reuse-values --set features.storageCompression=true`"
)
WATCH_ALL: Final = (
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


def with_next_step(seen: Observation, ready: Condition) -> Condition:
    """Return Ready with advice: how to make it True, or how to make the stored values follow the policy."""
    if seen.file.spec is None or not seen.file.valid.status:
        return ready
    if not ready.status:
        return _with_remedy(seen, ready)
    step = _remaining_step(seen)
    return replace(ready, message=f"{ready.message} {step}.") if step else ready


def is_for_gateways(seen: Observation) -> bool:
    """Whether only the `gateway` commands can bring the stored values into the form of this policy."""
    if seen.file.spec is None:
        return False
    # A rollback is a policy that compresses nothing any more.
    is_rollback = bool(seen.spec.gateway and not seen.file.policy.compresses)
    return _is_before_1_38(seen) or (is_rollback and not _have_api_servers_begun(seen))


def migrated_by_command(seen: Observation, gateways: Condition | None) -> Condition:
    """Return the condition Migrated where `is_for_gateways`. `gateways` is their condition Converged."""
    if gateways is None and seen.file.policy.compresses:
        return Condition(False, "NotLoaded", _begin_with_gateways(seen))
    if gateways and not gateways.status:
        return gateways
    if seen.gateway_keys is None:
        return Condition(None, "GatewaysUnknown", "the keys of the gateways in etcd cannot be read")
    if step := _write_back_advice(seen):
        return Condition(False, REWRITE_NEEDED, step)
    # This condition exists only if an API server cannot read the frames, or that is not known.
    if seen.readable:
        return seen.readable
    uncompressed = _uncompressed(seen)
    if seen.audit is None and not seen.file.policy.compresses:
        uncompressed = None  # The gateways' markers show only what gateways have compressed.
    if uncompressed is None and not seen.spec.audit.interval:
        message = (
            "only an audit shows whether stored values are compressed: set spec.audit.interval"
        )
        return Condition(None, "AuditOff", message)
    if uncompressed is None:
        why = f": {seen.audit_failure}" if seen.audit_failure else ""
        return Condition(None, "AuditPending", f"waiting for an audit of the stored values{why}")
    if uncompressed:
        message = (
            f"some stored {format_list(uncompressed)} are not compressed, and Kubernetes cannot migrate them "
            f"through a gateway: {_run(seen, f'enable {uncompressed[0]}')}"
        )
        return Condition(False, REWRITE_NEEDED, message)
    return Condition(True, "Complete", "no stored value is left to rewrite")


def _with_remedy(seen: Observation, ready: Condition) -> Condition:
    """Return a Ready that is not True, with the remedy for its reason where one is known."""
    gateways = seen.gateways
    if seen.lacks_rights:
        return Condition(False, Forbidden.reason, GRANT_RIGHTS)
    if seen.spec.cluster_ref is None or isinstance(seen.etcd.fault, ClusterNotFound):
        is_the_reason = ready.reason in ("NotThisCluster", ClusterNotFound.reason)
        why = str(seen.etcd.fault or seen.etcd.unproven).removesuffix(CONTROL_PLANE_NAMESPACE_HINT)
        return replace(ready, message=f"{why}. {_REFER}") if is_the_reason else ready
    # The policy compresses, but selects no resource by its name.
    only_wildcards = gateways and not gateways.verified and seen.file.policy.compresses
    if ready.reason == UNREADABLE:
        return replace(ready, message=f"{ready.message}. {_readability_advice(seen)}")
    match ready.reason:
        case "ApiServerUnknown" if seen.namespaced and seen.fleet and not seen.fleet.servers:
            message = WATCH_ALL
        case "NoGateway" | "NotThroughGateways" if only_wildcards:
            message = f"gateways ignore wildcards: {_enable_advice(seen)}"
        case "NotThroughGateways" if seen.namespaced and gateways and not gateways.api_servers:
            message = WATCH_ALL
        case "NotThroughGateways" if mentions_refused_probe(ready.message):
            message = add_probe_rights_advice(ready.message)
        case "NotThroughGateways" if gateways and gateways.through_gateways != gateways.api_servers:
            message = (
                f"{ready.message}. For the flags that API servers need, {_run(seen, 'status')}"
            )
        case "Encrypted":
            message = f"{ready.message}. Take the encrypted resources out of the spec"
            if gateways and gateways.compressed:
                message += f". To see whether they fit uncompressed, {_run(seen, 'status')}"
        case "MinCompatibilityTooLow" | "NotLoaded" if _is_before_1_38(seen):
            message = _begin_with_gateways(seen)
        # etcd has no room for the values that this policy stores uncompressed.
        case "NotLoaded" | "FilesDiffer" if seen.fits and seen.fits.status is False:
            # `compression install` would refuse.
            message = seen.fits.message
        case "NotLoaded" | "FilesDiffer" if seen.fleet and not seen.fleet.too_old:
            flag = connection_flag(seen)
            message = (
                f"{ready.message}{flag and ', with'}{flag}. Without kubeadm, `etcdmaint compression "
                f"migrate{flag}` prints what to set, and then rewrites the stored objects"
            )
        case _:
            return ready
    return replace(ready, message=message)


def _remaining_step(seen: Observation) -> str:
    """Return what is left to do although Ready is True, or ""."""
    # API servers have taken over from gateways once all have loaded the policy, or any has compressed.
    taken_over = (seen.converged and seen.converged.status) or _have_api_servers_begun(seen)
    if is_for_gateways(seen) or (seen.spec.gateway and not taken_over):
        upgrade = seen.survives_upgrade
        warning = upgrade.message if upgrade and not upgrade.status else ""
        return _write_back_advice(seen) or _compress_advice(seen) or warning
    if seen.fleet is None:
        return ""
    if seen.survives_upgrade and not seen.survives_upgrade.status:
        return seen.survives_upgrade.message
    had_frames = seen.fleet.framed or (seen.stored.migration and seen.stored.migration.compressed)
    if not seen.spec.migration.enabled:
        return _MIGRATE if seen.file.policy.compresses or had_frames or audited_frames(seen) else ""
    # After a rollback, encrypted values may be compressed by a policy that the status does not know. For
    # those that it knows, Migrated already gives this advice.
    is_reported = seen.stored.migration and seen.stored.migration.unverified
    has_encrypted = seen.audit and any("encrypted" in row.forms for row in seen.audit.resources)
    return _VERIFY if has_encrypted and not (is_reported or seen.file.policy.compresses) else ""


def _have_api_servers_begun(seen: Observation) -> bool:
    """Return whether API servers compress, or have done so. The gateways' markers do not show their work."""
    fleet = seen.fleet
    migration = seen.stored.migration
    if fleet and (fleet.framed or fleet.files):
        return True
    return bool(migration and (migration.compressed or migration.revision or migration.selected))


def _is_before_1_38(seen: Observation) -> bool:
    """Return whether no API server can compress. During an upgrade it is False, whichever one has answered."""
    if not isinstance(seen.server, ApiServerStatus) or not seen.server.version:
        return False
    others = (read_version(each.version) for each in (seen.fleet.servers if seen.fleet else ()))
    return not any(can_compress(each) for each in (seen.server, *others) if each)


def _begin_with_gateways(seen: Observation) -> str:
    return f"before Kubernetes 1.38, only a gateway compresses: {_enable_advice(seen)}"


def _enable_advice(seen: Observation) -> str:
    """Return the `gateway enable` command for a resource that the policy selects.

    Gateways need a resource by its name, and refuse one that is encrypted. For a wildcard, a usual one is
    suggested.
    """
    policy = seen.file.policy
    rows = seen.audit.resources if seen.audit else ()
    selected = [format_selector(each) for each, rule in policy.selected.items() if rule.compresses]
    names = [name for name in selected if "*" not in name]
    has_wildcard = names != selected
    if has_wildcard:
        # ConfigMaps and custom resources, and not the Events or Leases that the audit lists first.
        usual = ("configmaps", *(row.resource for row in rows if "json" in row.forms))
        suggestions = (*(seen.spec.gateway.compress if seen.spec.gateway else ()), *usual)
        names += [
            name for name in suggestions if policy.rule_for(*stored_resource(name)).compresses
        ]
    encrypted = {row.resource for row in rows if "encrypted" in row.forms}
    name = next((name for name in names if name not in encrypted), "RESOURCE" * has_wildcard)
    if not name:
        return (
            f"it cannot compress {format_list(names)}, which are encrypted, so upgrade Kubernetes"
        )
    step = f"{_run(seen, f'enable {name}')}. It prints how to set gateways up, and --verify only tries them"
    others = ". `etcdmaint storage estimate --gateway` shows which resources are worth it"
    return step + others if has_wildcard else step


def _write_back_advice(seen: Observation) -> str:
    """Return how to decompress the resources that are no longer to be compressed, or "" if none is left.

    Resources that still have a gateway's marker come first, and need `gateway disable`. Only then are those
    named that have frames without one, which need `storage rewrite`.
    """
    wanted = map(stored_name, seen.spec.gateway.compress if seen.spec.gateway else ())
    unwanted = (
        sorted(seen.gateway_keys.marked_resources.difference(wanted)) if seen.gateway_keys else ()
    )
    if not unwanted:
        with_frames = audited_frames(seen) if seen.with_frames is None else seen.with_frames
        if unmarked := [name for name in with_frames if is_left_to_rewrite(seen, name)]:
            step = _rewrite_command(seen, unmarked[0])
            return f"etcd holds compressed {format_list(unmarked)}. To write them back, {step}"
        return ""
    return (
        f"etcd may still hold compressed {format_list(unwanted)}. To write them back, "
        f"{_run(seen, f'disable {unwanted[0]}')}"
    )


def _readability_advice(seen: Observation) -> str:
    """Return what to do when an API server cannot read compressed values."""
    step = f"Start Kubernetes 1.38 there, or {_rewrite_command(seen)}"
    if seen.gateway_keys and seen.gateway_keys.records:
        step = f"For the flags that it needs, {_run(seen, 'status')}"
    return f"The objects are intact: do not delete them. {step}"


def _rewrite_command(seen: Observation, name: str = "") -> str:
    flag = connection_flag(seen) or f" --connection {_DEFAULT_CONNECTION}"
    return f"run `etcdmaint storage rewrite --to bare{name and ' --resource '}{name}{flag}`"


def _compress_advice(seen: Observation) -> str:
    """Return how to compress the stored values that gateways have not compressed yet, or ""."""
    if seen.gateways is None:
        return ""
    uncompressed = _uncompressed(seen)
    compressed = seen.gateways.compressed
    # Wait for an audit to show what is left. If audits are off, assume that all is.
    if uncompressed is None and not seen.spec.audit.interval:
        uncompressed = list(compressed)
    names = [
        *(uncompressed or ()),
        *(name for name in seen.gateways.verified if name not in compressed),
    ]
    if not names:
        return ""
    return f"To compress the stored {names[0]}, {_run(seen, f'enable {names[0]}')}"


def _uncompressed(seen: Observation) -> list[str] | None:
    """Return the resources with values that gateways would compress, or None without a current audit."""
    compressed = seen.gateways.compressed if seen.gateways else ()
    audit = seen.audit
    if not compressed:
        return []
    if audit is None or audit.uncompressed is None:
        return None
    # The audit began before the last rewrite, or before the gateways got their present policy.
    if (audit.first_revision or 0) < seen.gateways_changed_at:
        return None
    return [name for name in compressed if stored_name(name) in audit.uncompressed]


def _run(seen: Observation, words: str) -> str:
    """Return the advice to run `etcdmaint gateway` with these words."""
    return f"run `etcdmaint gateway {words}{connection_flag(seen)}` on a control-plane host"


def connection_flag(seen: Observation) -> str:
    """Return what a command needs after its name to find this object."""
    ref = seen.file.spec and seen.file.spec.cluster_ref
    if ref and (connection := f"{seen.ref.namespace}/{ref.name}") != _DEFAULT_CONNECTION:
        return f" --connection {connection}"
    return ""
