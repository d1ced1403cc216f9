"""Decides whether the policy is given to API servers and gateways, and whether they follow it."""

from __future__ import annotations

from etcdmaint.api.compression import (
    ApiServerStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.rollout._advice import (
    GRANT_RIGHTS,
)
from etcdmaint.rollout._decision.actions import (
    Action,
)
from etcdmaint.rollout.fleet import converged as files_converged
from etcdmaint.rollout.observation import (
    EtcdIdentity,
    Observation,
)
from etcdmaint.rollout.policy import (
    config_map,
    is_owned,
    load_refusal,
    published,
    read_version,
    unreleased_field,
)


def publish(
    seen: Observation, server: ApiServerStatus | Condition
) -> Action | tuple[Condition, str | None]:
    """Return what the ConfigMap needs, or else the condition Published and the hash of the file in it."""
    name, existing = seen.config_map_name, seen.config_map
    if error := seen.config_map_error:
        message = f"{GRANT_RIGHTS} ({error})" if seen.lacks_rights else str(error)
        return Condition(
            None if error.retryable else False, error.reason, message
        ), seen.stored.hash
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


def strictest_server(seen: Observation) -> ApiServerStatus | Condition:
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
            if seen.etcd.by_fallback:
                message += ". An object without clusterRef.kind: EtcdConnection comes last"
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


def steer_gateways(seen: Observation) -> Action | Condition | None:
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


def converge(seen: Observation) -> Action | Condition | None:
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
