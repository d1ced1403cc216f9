"""Decides whether the compression policy may be handed out, and whether it is being followed. Does no I/O.

API servers get the policy as a file in a ConfigMap. Gateways, the proxies that compress for API servers before
Kubernetes 1.38, get it as a key in etcd. A file that an API server cannot load keeps it from starting, and all
API servers of one etcd need the same file. So the file is held back if it is invalid, if an API server would
refuse it, or if another StorageCompressionConfiguration for the same etcd takes precedence. Gateways get their
policy even if an API server would refuse the file.

Each decision here gives a condition for the status. If that needs a read or a write first, the function returns
the `RolloutAction` instead. The controller carries it out, adds it to `state.completed_actions`, and asks
again.
"""

from __future__ import annotations

from typing import NamedTuple

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import (
    ApiServerStatus,
)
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


class Publication(NamedTuple):
    """The condition Published, and the hash of this object's file in the ConfigMap, or None without one."""

    condition: Condition
    file_hash: str | None


def decide_publication(
    state: RolloutState, server: ApiServerStatus | Condition
) -> RolloutAction | Publication:
    """Return the write that the ConfigMap needs, or else what is published.

    `server` is the API server's release, or a condition that says why that is not known.
    """
    name = state.config_map_name
    existing = state.config_map
    if error := state.config_map_error:
        message = f"{GRANT_RIGHTS_ADVICE} ({error})" if state.lacks_rights else str(error)
        failed = Condition(None if error.retryable else False, error.reason, message)
        return Publication(failed, file_hash=state.status_at_start.hash)
    is_ours = existing is not None and is_owned(existing, state.ref)
    if refusal := _why_file_is_refused(state, server):
        if is_ours:
            return _keep_earlier_file(state, refusal)
        return Publication(refusal, file_hash=None)
    if existing is not None and not is_ours:
        message = f"another object's ConfigMap {name} exists: it is not changed"
        return Publication(Condition(False, "NameTaken", message), file_hash=None)
    is_current = config_map_manifest(name, state.ref, state.policy_file, existing) == existing
    if not is_current and RolloutAction.PUBLISH_FILE not in state.completed_actions:
        return RolloutAction.PUBLISH_FILE
    return Publication(published_condition(name, server), file_hash=state.policy_file.hash)


def _keep_earlier_file(state: RolloutState, refusal: Condition) -> RolloutAction | Publication:
    """Report that the new file is refused, and that the ConfigMap keeps the one that was published before.

    That file may have the format of KEP-6264's draft, which lists the entries in `resources`. Kubernetes 1.38
    expects `compressionResources`, and does not start with the draft. CORRECT_FILE converts such a file, or
    withdraws it if Kubernetes cannot express its meaning. It leaves a good file alone.
    """
    if RolloutAction.CORRECT_FILE not in state.completed_actions:
        return RolloutAction.CORRECT_FILE
    file_hash = state.status_at_start.hash
    if state.corrected_file:
        # The file was rewritten, so the hash in the status is outdated.
        file_hash = state.corrected_file.hash or None
    message = f"{refusal.message}. ConfigMap {state.config_map_name} keeps the file that it has"
    return Publication(Condition(refusal.status, refusal.reason, message), file_hash)


def _why_file_is_refused(
    state: RolloutState, server: ApiServerStatus | Condition
) -> Condition | None:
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
        for server in reversed(state.api_servers.servers):
            release = read_version(server.version)
            if release and why_server_cannot_load(state.policy_file.spec, release):
                return release
    return state.api_server_release


def _find_conflict(state: RolloutState) -> Condition | None:
    """Return the condition Conflict if an object that takes precedence is for the same etcd."""
    for ref, etcd in state.higher_priority_objects.items():
        if _is_same_etcd(state.etcd, etcd, same_namespace=ref.namespace == state.ref.namespace):
            message = (
                f"{ref} is for the same etcd cluster and takes precedence: all API servers in front of "
                "one etcd need one file"
            )
            # This object's clusterRef has the kind EtcdCluster, and was only resolved to an EtcdConnection
            # as a fallback. That lowers its rank, so tell the user.
            if state.etcd.resolved_by_kind_fallback:
                message += ". An object without clusterRef.kind: EtcdConnection comes last"
            return Condition(False, "Conflict", message)
    return None


def _is_same_etcd(one: EtcdIdentity, other: EtcdIdentity, *, same_namespace: bool) -> bool:
    """Return whether two objects lead to the same etcd.

    Two etcds can have the same cluster ID. So both must also be proven to be the etcd of the operator's own API
    server, or else the objects must be in one namespace and share an endpoint.
    """
    if one.cluster_id is None or one.cluster_id != other.cluster_id:
        return False
    are_both_own_etcd = not one.why_not_proven_own and not other.why_not_proven_own
    if are_both_own_etcd:
        return True
    if not same_namespace:
        return False
    if one.target is None or other.target is None:
        return True  # One is unreachable, so the endpoints cannot be compared. Assume a conflict.
    return not set(one.target.seeds).isdisjoint(other.target.seeds)


def decide_gateway_policy(state: RolloutState) -> RolloutAction | Condition | None:
    """Have the gateways' policy written to etcd, and then return their condition Converged.

    Return None if this object does not use gateways, and has left no policy for them.
    """
    spec = state.policy_file.spec
    valid = state.policy_file.valid
    etcd = state.etcd
    # etcd may store a policy for the gateways: this process has written one, or the status shows one.
    has_policy = state.wrote_gateway_policy or state.gateways is not None
    if spec is None or not valid.status:
        if not has_policy:
            return None
        consequence = "Gateways keep the last valid policy, and API servers are not checked"
        return Condition(None, "InvalidSpec", f"{valid.message}. {consequence}")
    if spec.gateway is None and not has_policy:
        return None
    if etcd.target is None or etcd.why_not_proven_own or _find_conflict(state):
        why = etcd.fault or etcd.why_not_proven_own or "another object is for the same etcd"
        message = f"the policy of the gateways is not changed: {why}"
        return Condition(None, "NotThisCluster", message)
    if RolloutAction.WRITE_GATEWAY_POLICY not in state.completed_actions:
        return RolloutAction.WRITE_GATEWAY_POLICY
    return state.gateways_converged


def why_rollout_is_blocked(state: RolloutState) -> Condition | None:
    """Return why this object may neither ask the API servers for their files nor migrate, or None."""
    # A condition stands in place of the API server's release if that is not known.
    if isinstance(state.api_server_release, Condition):
        return state.api_server_release
    if conflict := _find_conflict(state):
        return conflict
    spec = state.policy_file.spec
    return unreleased_field_condition(spec) if spec else None


def decide_convergence(state: RolloutState) -> RolloutAction | Condition | None:
    """Return the condition Converged, which says whether all API servers follow the file, or have it checked.

    Return None if API servers are not asked, as when they cannot compress and no migration is enabled.
    """
    if state.api_servers is None:
        return None
    if blocked := why_rollout_is_blocked(state):
        return blocked
    if state.converged:
        return state.converged
    error = state.migration_error
    if not error:
        return RolloutAction.CHECK_CONVERGED
    # The check has failed, for example because etcd is down. The loaded files can still be compared, which can
    # show False. But True also needs etcd, to rule out that an API server reaches it through a gateway.
    by_files_alone = files_converged(state.api_servers, state.policy_file.policy)
    return Condition(None, error.reason, str(error)) if by_files_alone.status else by_files_alone
