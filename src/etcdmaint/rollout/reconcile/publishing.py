"""Decides whether the compression policy is given to API servers and gateways, and if they follow it. Pure.

API servers get it as a file in a ConfigMap, and gateways as a key in etcd. They have *converged* when all apply
it. `decide` calls these functions with `state`, the observation of one reconcile. Each returns either
the action that the operator has to take first, or the resulting condition.

`state.completed_actions` has the actions that this reconcile has carried out. `state.status_at_start` is the
status that it began with, and `state.api_servers` the API servers. `etcd.why_not_proven_own` says why the
object's etcd may not be that of the operator's own API server, or is "". A *gateway* is a proxy in front of
etcd that compresses values for API servers.
"""

from __future__ import annotations

from etcdmaint.api.compression import (
    ApiServerStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.rollout.published_policy import (
    config_map_manifest,
    is_owned,
    published_condition,
    read_version,
    unreleased_field_condition,
    why_server_cannot_load,
)
from etcdmaint.rollout.reconcile.actions import (
    RolloutAction,
)
from etcdmaint.rollout.reconcile.advice import (
    GRANT_RIGHTS_ADVICE,
)
from etcdmaint.rollout.reconcile.observation import (
    EtcdIdentity,
    RolloutState,
)
from etcdmaint.rollout.servers.fleet import converged_condition as files_converged


def decide_publication(
    state: RolloutState, server: ApiServerStatus | Condition
) -> RolloutAction | tuple[Condition, str | None]:
    """Return the action that the ConfigMap needs, or else the condition Published and the hash of its file."""
    name = state.config_map_name
    existing = state.config_map
    if error := state.config_map_error:
        message = f"{GRANT_RIGHTS_ADVICE} ({error})" if state.lacks_rights else str(error)
        return Condition(
            None if error.retryable else False, error.reason, message
        ), state.status_at_start.hash
    owned = existing is not None and is_owned(existing, state.ref)
    if refusal := _refuse_file(state, server):
        if not owned:
            return refusal, None
        # Our earlier file stays. But it may have the format of KEP-6264's draft, which lists the entries in
        # `resources`. Kubernetes 1.38 expects `compressionResources`, and no API server starts with the draft.
        if RolloutAction.CORRECT_FILE not in state.completed_actions:
            return RolloutAction.CORRECT_FILE
        message = f"{refusal.message}. ConfigMap {name} keeps the file that it has"
        file_hash = (
            (state.corrected_file.hash or None)
            if state.corrected_file
            else state.status_at_start.hash
        )
        return Condition(refusal.status, refusal.reason, message), file_hash
    if existing is not None and not owned:
        message = f"another object's ConfigMap {name} exists: it is not changed"
        return Condition(False, "NameTaken", message), None
    is_current = config_map_manifest(name, state.ref, state.policy_file, existing) == existing
    if not is_current and RolloutAction.PUBLISH_FILE not in state.completed_actions:
        return RolloutAction.PUBLISH_FILE
    return published_condition(name, server), state.policy_file.hash


def _refuse_file(state: RolloutState, server: ApiServerStatus | Condition) -> Condition | None:
    """Return why the file must not be published, or None.

    The policy may be invalid, another object may be for the same etcd, or an API server may not start with the
    file.
    """
    file = state.policy_file
    fault = state.etcd.fault
    if file.spec is None or not file.data:
        return Condition(False, "InvalidSpec", "the policy is not valid")
    if conflict := _find_conflict(state):
        return conflict
    if fault is None:
        return why_server_cannot_load(file.spec, server)
    if state.etcd.cluster_id is not None and state.status_at_start.hash == file.hash:
        # etcd does not answer now, but this file was published for it before. It stays.
        return None
    message = f"the etcd of spec.clusterRef cannot be identified: {fault}"
    return Condition(None, fault.reason, message)


def strictest_server(state: RolloutState) -> ApiServerStatus | Condition:
    """Return the release of an API server that would refuse the file, or else of the one that has answered.

    Behind a load balancer, any of them may have answered.
    """
    if state.api_servers and state.policy_file.spec and not why_rollout_is_blocked(state):
        for each in reversed(state.api_servers.servers):
            if (version := read_version(each.version)) and why_server_cannot_load(
                state.policy_file.spec, version
            ):
                return version
    return state.api_server_release


def _find_conflict(state: RolloutState) -> Condition | None:
    """Return the condition Conflict if an object that takes precedence is for the same etcd."""
    for ref, etcd in state.higher_priority_objects.items():
        if _is_same_etcd(state.etcd, etcd, same_namespace=ref.namespace == state.ref.namespace):
            message = (
                f"{ref} is for the same etcd cluster and takes precedence: all API servers in front of "
                "one etcd need one file"
            )
            # Its clusterRef has the kind EtcdCluster, and has led to the EtcdConnection of that name.
            if state.etcd.resolved_by_kind_fallback:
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
    if not (one.why_not_proven_own or other.why_not_proven_own):
        return True
    if not same_namespace:
        return False
    if one.target is None or other.target is None:
        return True  # it cannot be ruled out now
    return not set(one.target.seeds).isdisjoint(other.target.seeds)


def decide_gateway_policy(state: RolloutState) -> RolloutAction | Condition | None:
    """Return the action that the gateways' policy needs, or their condition Converged. None without them."""
    spec = state.policy_file.spec
    valid = state.policy_file.valid
    etcd = state.etcd
    # etcd may store a policy for the gateways: this process has written one, or the status shows one.
    has_policy = state.wrote_gateway_policy or state.gateways is not None
    if spec is None or not valid.status:
        consequence = "Gateways keep the last valid policy, and API servers are not checked"
        return (
            Condition(None, "InvalidSpec", f"{valid.message}. {consequence}")
            if has_policy
            else None
        )
    if spec.gateway is None and not has_policy:
        return None
    if etcd.target is None or etcd.why_not_proven_own or _find_conflict(state):
        why = etcd.fault or etcd.why_not_proven_own or "another object is for the same etcd"
        message = f"the policy of the gateways is not changed: {why}"
        return Condition(None, "NotThisCluster", message)
    action = RolloutAction.WRITE_GATEWAY_POLICY
    return state.gateways_converged if action in state.completed_actions else action


def why_rollout_is_blocked(state: RolloutState) -> Condition | None:
    """Return why this object may neither ask the API servers for their files nor migrate, or None."""
    # A condition stands in place of the API server's release if that is not known.
    if isinstance(state.api_server_release, Condition):
        return state.api_server_release
    return _find_conflict(state) or (
        unreleased_field_condition(state.policy_file.spec) if state.policy_file.spec else None
    )


def decide_convergence(state: RolloutState) -> RolloutAction | Condition | None:
    """Return the API servers' condition Converged, or the action that checks it. None if they are not asked."""
    if state.api_servers is None:
        return None
    if condition := why_rollout_is_blocked(state) or state.converged:
        return condition
    if not (error := state.migration_error):
        return RolloutAction.CHECK_CONVERGED
    # Without etcd, differing files can still be reported. But True would need etcd, to rule out a gateway.
    files = files_converged(state.api_servers, state.policy_file.policy)
    return Condition(None, error.reason, str(error)) if files.status else files
