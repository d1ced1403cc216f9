"""Decides whether the compression policy is given to API servers and gateways, and if they follow it. Pure.

API servers get it as a file in a ConfigMap, and gateways as a key in etcd. They have *converged* when all apply
it. `decide` calls these functions with `seen`, the observation of one reconcile. Each returns either the action
that the operator has to take first, or the resulting condition.

`seen.done` has the actions that this reconcile has carried out. `seen.stored` is the status that it began with,
and `seen.fleet` the API servers. `etcd.unproven` says why the object's etcd may not be that of the operator's
own API server, or is "". A *gateway* is a proxy in front of etcd that compresses values for API servers.
"""

from __future__ import annotations

from etcdmaint.api.compression import (
    ApiServerStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.rollout.published_policy import (
    config_map,
    is_owned,
    load_refusal,
    published,
    read_version,
    unreleased_field,
)
from etcdmaint.rollout.reconcile.actions import (
    Action,
)
from etcdmaint.rollout.reconcile.advice import (
    GRANT_RIGHTS,
)
from etcdmaint.rollout.reconcile.observation import (
    EtcdIdentity,
    Observation,
)
from etcdmaint.rollout.servers.fleet import converged as files_converged


def publish(
    seen: Observation, server: ApiServerStatus | Condition
) -> Action | tuple[Condition, str | None]:
    """Return the action that the ConfigMap needs, or else the condition Published and the hash of its file."""
    name = seen.config_map_name
    existing = seen.config_map
    if error := seen.config_map_error:
        message = f"{GRANT_RIGHTS} ({error})" if seen.lacks_rights else str(error)
        return Condition(
            None if error.retryable else False, error.reason, message
        ), seen.stored.hash
    owned = existing is not None and is_owned(existing, seen.ref)
    if refusal := _refuse_file(seen, server):
        if not owned:
            return refusal, None
        # Our earlier file stays. But it may have the format of KEP-6264's draft, which lists the entries in
        # `resources`. Kubernetes 1.38 expects `compressionResources`, and no API server starts with the draft.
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
    """Return why the file must not be published, or None.

    The policy may be invalid, another object may be for the same etcd, or an API server may not start with the
    file.
    """
    file = seen.file
    fault = seen.etcd.fault
    if file.spec is None or not file.data:
        return Condition(False, "InvalidSpec", "the policy is not valid")
    if conflict := _find_conflict(seen):
        return conflict
    if fault is None:
        return load_refusal(file.spec, server)
    if seen.etcd.cluster_id is not None and seen.stored.hash == file.hash:
        # etcd does not answer now, but this file was published for it before. It stays.
        return None
    message = f"the etcd of spec.clusterRef cannot be identified: {fault}"
    return Condition(None, fault.reason, message)


def strictest_server(seen: Observation) -> ApiServerStatus | Condition:
    """Return the release of an API server that would refuse the file, or else of the one that has answered.

    Behind a load balancer, any of them may have answered.
    """
    if seen.fleet and seen.file.spec and not hold_reason(seen):
        for each in reversed(seen.fleet.servers):
            if (version := read_version(each.version)) and load_refusal(seen.file.spec, version):
                return version
    return seen.server


def _find_conflict(seen: Observation) -> Condition | None:
    """Return the condition Conflict if an object that takes precedence is for the same etcd."""
    for ref, etcd in seen.preceding.items():
        if _is_same_etcd(seen.etcd, etcd, same_namespace=ref.namespace == seen.ref.namespace):
            message = (
                f"{ref} is for the same etcd cluster and takes precedence: all API servers in front of "
                "one etcd need one file"
            )
            # Its clusterRef has the kind EtcdCluster, and has led to the EtcdConnection of that name.
            if seen.etcd.by_fallback:
                message += ". An object without clusterRef.kind: EtcdConnection comes last"
            return Condition(False, "Conflict", message)
    return None


def _is_same_etcd(one: EtcdIdentity, other: EtcdIdentity, *, same_namespace: bool) -> bool:
    """Return whether two objects lead to the same etcd.

    Two etcds can have the same cluster ID. So both must also be this API server's own etcd, or be in one
    namespace and share an address.
    """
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
    """Return the action that the gateways' policy needs, or their condition Converged. None without them."""
    spec = seen.file.spec
    valid = seen.file.valid
    etcd = seen.etcd
    # etcd may store a policy for the gateways: this process has written one, or the status shows one.
    has_policy = seen.wrote_gateway_policy or seen.gateways is not None
    if spec is None or not valid.status:
        consequence = "Gateways keep the last valid policy, and API servers are not checked"
        return (
            Condition(None, "InvalidSpec", f"{valid.message}. {consequence}")
            if has_policy
            else None
        )
    if spec.gateway is None and not has_policy:
        return None
    if etcd.target is None or etcd.unproven or _find_conflict(seen):
        why = etcd.fault or etcd.unproven or "another object is for the same etcd"
        message = f"the policy of the gateways is not changed: {why}"
        return Condition(None, "NotThisCluster", message)
    action = Action.WRITE_GATEWAY_POLICY
    return seen.gateways_converged if action in seen.done else action


def hold_reason(seen: Observation) -> Condition | None:
    """Return why this object may neither ask the API servers for their files nor migrate, or None."""
    # A condition stands in place of the API server's release if that is not known.
    if isinstance(seen.server, Condition):
        return seen.server
    return _find_conflict(seen) or (unreleased_field(seen.file.spec) if seen.file.spec else None)


def converge(seen: Observation) -> Action | Condition | None:
    """Return the API servers' condition Converged, or the action that checks it. None if they are not asked."""
    if seen.fleet is None:
        return None
    if condition := hold_reason(seen) or seen.converged:
        return condition
    if not (error := seen.migration_error):
        return Action.CHECK_CONVERGED
    # Without etcd, differing files can still be reported. But True would need etcd, to rule out a gateway.
    files = files_converged(seen.fleet, seen.file.policy)
    return Condition(None, error.reason, str(error)) if files.status else files
