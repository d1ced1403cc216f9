"""Works out which resources may still have compressed values (frames) in etcd. Does no I/O.

An API server before Kubernetes 1.38 cannot read a compressed value, so a rollback has to find them all. A scan
is not enough, because encryption hides whether a value is compressed. So three sources are combined:

- The last audit, which is the operator's regular scan of the stored values.
- The keys in which gateways (compressing proxies in front of etcd) name what they may have compressed.
- The resources that any policy of the API servers has selected. The status remembers these.

Events are left out, because they are never rewritten, and expire.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.api.custom_resources.compression import (
    ApiServerStatus,
    MigrationStatus,
    ResourceCount,
)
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
    """Return what the API servers' policies have selected for compression so far, or None if nothing is known.

    The result maps selectors to whether they were compressed, such as {"*.apps": True}. It is what the status
    remembers, together with the policy files that API servers have loaded now. The caller stores it again.
    """
    migration = state.status_at_start.migration or MigrationStatus()
    policy = state.policy_file.policy
    selected = migration.selected
    has_valid_spec = state.policy_file.spec and state.policy_file.valid.status
    is_release_known = isinstance(state.api_server_release, ApiServerStatus)
    if not (has_valid_spec and is_release_known):
        return selected
    if selected is None and state.spec.migration.enabled:
        selected = _initial_selection(state, migration)
    if not (state.api_servers and state.api_servers.loaded_policy_hashes):
        return selected
    if state.api_servers.loaded_policy_hashes != {policy.hash}:
        selected = _with_other_files(state, selected, is_remembered=migration.selected is not None)
    return merge_selected(selected, selected_by(policy))


def _initial_selection(state: RolloutState, migration: MigrationStatus) -> dict[str, bool]:
    """Return what to assume about earlier policies if the status remembers none: all resources, or none.

    A new object that only asks to decompress is meant to undo an earlier policy. It cannot know what that has
    selected, so it assumes everything.
    """
    only_decompresses = not (
        state.policy_file.policy.compresses or state.spec.gateway or has_server_before_1_38(state)
    )
    has_planned_before = bool(migration.revision)
    return dict(ALL_RESOURCES_SELECTED) if only_decompresses and not has_planned_before else {}


def _with_other_files(
    state: RolloutState, selected: dict[str, bool] | None, *, is_remembered: bool
) -> dict[str, bool]:
    """Add what may be compressed by API servers that have loaded another file than this policy's.

    Only the hash of such a file is known. Usually it is the previous policy, which `selected` covers already.
    But if the status remembers no selection, or does not list the hash, the file may be hand-written. It is
    then assumed to select everything, unless `selected` names something.
    """
    assert state.api_servers is not None
    other_hashes = state.api_servers.loaded_policy_hashes - {state.policy_file.policy.hash}
    known_hashes = {each.hash for each in state.status_at_start.api_servers or ()}
    may_be_hand_written = not is_remembered or bool(other_hashes - known_hashes)
    selects_something = selected is not None and any(selected.values())
    if may_be_hand_written and not selects_something:
        selected = merge_selected(selected, ALL_RESOURCES_SELECTED)
    # API servers also report the resources in which they have seen compressed values.
    seen_but_unselected = {
        name: True
        for name in state.api_servers.resources_seen_compressed
        if not is_selected(selected, name)
    }
    return merge_selected(selected, seen_but_unselected)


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
    return [
        row.resource for row in _audited_resources(state) if not _FRAMED_FORMS.isdisjoint(row.forms)
    ]


def maybe_compressed_by_api_servers(state: RolloutState) -> set[str]:
    """The resources that API servers may have compressed, and that were not rewritten since."""
    stored = state.status_at_start.migration or MigrationStatus()
    # A wildcard names no resource, so the audit supplies the names that it may cover.
    names = (*(stored.selected or ()), *(row.resource for row in _audited_resources(state)))
    selected = (name for name in names if "*" not in name and is_selected(stored.selected, name))
    return {*stored.compressed, *selected} - {EVENTS}


def maybe_compressed_resources(state: RolloutState) -> tuple[str, ...]:
    """The resources that may have frames, by the audit, the status or the gateways' keys."""
    by_gateways = state.gateway_keys.resources if state.gateway_keys else ()
    names = {
        *compressed_in_last_audit(state),
        *maybe_compressed_by_api_servers(state),
        *by_gateways,
    }
    return tuple(sorted(names - {EVENTS}))


def _audited_resources(state: RolloutState) -> list[ResourceCount]:
    """Return the rows of Kubernetes resources in the last audit, if that was of this etcd."""
    if state.audit is None or state.audit.cluster_id != state.etcd.cluster_id:
        return []
    # A name that ends with "/" is a folder of keys of no known resource. The row OTHERS_ROW_NAME sums up the
    # resources that have no row of their own.
    rows = (row for row in state.audit.resources if not row.resource.endswith("/"))
    return [row for row in rows if row.resource not in (EVENTS, OTHERS_ROW_NAME)]
