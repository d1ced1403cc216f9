"""Says which resources may still contain *frames*, the stored form of compressed values. Pure.

An API server before Kubernetes 1.38 cannot read frames, so a rollback has to know them all. The evidence is the
last *audit* (a count of the stored values by their form), the markers that gateways leave in etcd, and the
policies that API servers have had. Each function gets `state`, the observation of one reconcile.

A *gateway* is a proxy in front of etcd that compresses values. Its *markers* are keys that name the resources
which may have frames. Events never count: they are not rewritten, and expire.

A *selection* maps a resource or a wildcard to whether it was compressed. ANYTHING selects all, and stands for a
policy that is not known. `api_servers.loaded_policy_hashes` has the hashes of the policy files that the API
servers have loaded, and `api_servers.resources_seen_compressed` the resources of which they have seen frames.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.api.compression import ApiServerStatus, MigrationStatus, ResourceCount
from etcdmaint.compression.resources import OTHERS_ROW_NAME
from etcdmaint.compression.stored_value import FRAMED_CONTENTS, ValueContent
from etcdmaint.rollout.plan import EVENTS, group_and_plural
from etcdmaint.rollout.published_policy import can_compress
from etcdmaint.rollout.reconcile.observation import RolloutState
from etcdmaint.rollout.selected import (
    ALL_RESOURCES_SELECTED,
    is_selected,
    merge_selected,
    selected_by,
)

_FRAMED_FORMS: Final = frozenset(
    content.name.lower() for content in (*FRAMED_CONTENTS, ValueContent.NEWER)
)


def ever_selected(state: RolloutState) -> dict[str, bool] | None:
    """Return what any policy of the API servers has selected for compression, or None if nothing is known.

    It adds the files that they have loaded now to what the status remembers.
    """
    stored = state.status_at_start.migration or MigrationStatus()
    policy = state.policy_file.policy
    selected = stored.selected
    files = state.api_servers.loaded_policy_hashes if state.api_servers else frozenset()
    if not (
        state.policy_file.spec
        and state.policy_file.valid.status
        and isinstance(state.api_server_release, ApiServerStatus)
    ):
        return selected
    if selected is None and state.spec.migration.enabled:
        # A new object that asks only for a rollback does not know what an earlier one has selected.
        is_rollback = not (policy.compresses or state.spec.gateway or has_server_before_1_38(state))
        # `status_at_start.revision` is set once a migration of this object was planned.
        selected = dict(ALL_RESOURCES_SELECTED) if is_rollback and not stored.revision else {}
    if state.api_servers and files - {policy.hash}:
        # An API server has another file. That is usually the previous policy, whose selection is remembered.
        # If nothing is remembered, it may have been written by hand, and may select anything.
        known_hashes = {each.hash for each in state.status_at_start.api_servers or ()}
        has_unknown_file = stored.selected is None or files - known_hashes - {policy.hash}
        if has_unknown_file and not any((selected or {}).values()):
            selected = merge_selected(selected, ALL_RESOURCES_SELECTED)
        framed_unselected = (
            name
            for name in state.api_servers.resources_seen_compressed
            if not is_selected(selected, name)
        )
        selected = merge_selected(selected, dict.fromkeys(framed_unselected, True))
    return merge_selected(selected, selected_by(policy)) if files else selected


def has_server_before_1_38(state: RolloutState) -> bool:
    """Whether an API server that has answered is older than Kubernetes 1.38."""
    is_old = isinstance(state.api_server_release, ApiServerStatus) and not can_compress(
        state.api_server_release
    )
    return is_old or bool(state.api_servers and state.api_servers.addresses_before_1_38)


def should_be_uncompressed(state: RolloutState, name: str) -> bool:
    """Return whether the policy stores this resource uncompressed, so that its frames must be rewritten."""
    return not state.policy_file.policy.rule_for(*group_and_plural(name)).compresses


def compressed_in_last_audit(state: RolloutState) -> list[str]:
    """The resources in which the last audit has found frames."""
    return [row.resource for row in _audited(state) if not _FRAMED_FORMS.isdisjoint(row.forms)]


def maybe_compressed_by_api_servers(state: RolloutState) -> set[str]:
    """The resources that API servers may have compressed, and that were not rewritten since."""
    stored = state.status_at_start.migration or MigrationStatus()
    names = (*(stored.selected or ()), *(row.resource for row in _audited(state)))
    selected = (name for name in names if "*" not in name and is_selected(stored.selected, name))
    return {*stored.compressed, *selected} - {EVENTS}


def maybe_compressed_resources(state: RolloutState) -> tuple[str, ...]:
    """The resources that may have frames, by the audit, the status or the gateways' markers."""
    marked = state.gateway_keys.resources if state.gateway_keys else ()
    return tuple(
        sorted(
            {*compressed_in_last_audit(state), *maybe_compressed_by_api_servers(state), *marked}
            - {EVENTS}
        )
    )


def _audited(state: RolloutState) -> list[ResourceCount]:
    """Return the rows of Kubernetes resources in the last audit, if that was of this etcd."""
    if state.audit is None or state.audit.cluster_id != state.etcd.cluster_id:
        return []
    # A name that ends with "/" is a folder of keys of no known resource. OTHERS sums up the unlisted rows.
    rows = (row for row in state.audit.resources if not row.resource.endswith("/"))
    return [row for row in rows if row.resource not in (EVENTS, OTHERS_ROW_NAME)]
