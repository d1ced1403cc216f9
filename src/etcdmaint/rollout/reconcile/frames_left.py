"""Says which resources may still contain *frames*, the stored form of compressed values. Pure.

An API server before Kubernetes 1.38 cannot read frames, so a rollback has to know them all. The evidence is the
last *audit* (a count of the stored values by their form), the markers that gateways leave in etcd, and the
policies that API servers have had. Each function gets `seen`, the observation of one reconcile.

A *gateway* is a proxy in front of etcd that compresses values. Its *markers* are keys that name the resources
which may have frames. Events never count: they are not rewritten, and expire.

A *selection* maps a resource or a wildcard to whether it was compressed. ANYTHING selects all, and stands for a
policy that is not known. `fleet.files` has the hashes of the policy files that the API servers have loaded, and
`fleet.framed` the resources of which they have seen frames.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.api.compression import ApiServerStatus, MigrationStatus, ResourceCount
from etcdmaint.compression.resources import OTHERS_ROW_NAME
from etcdmaint.compression.stored_value import FRAMED_CONTENTS, ValueContent
from etcdmaint.rollout.plan import EVENTS, group_and_plural
from etcdmaint.rollout.published_policy import can_compress
from etcdmaint.rollout.reconcile.observation import Observation
from etcdmaint.rollout.selected import ANYTHING, is_selected, merge_selected, selected_by

_FRAMED_FORMS: Final = frozenset(
    content.name.lower() for content in (*FRAMED_CONTENTS, ValueContent.NEWER)
)


def ever_selected(seen: Observation) -> dict[str, bool] | None:
    """Return what any policy of the API servers has selected for compression, or None if nothing is known.

    It adds the files that they have loaded now to what the status remembers.
    """
    stored = seen.stored.migration or MigrationStatus()
    policy = seen.file.policy
    selected = stored.selected
    files = seen.fleet.files if seen.fleet else frozenset()
    if not (seen.file.spec and seen.file.valid.status and isinstance(seen.server, ApiServerStatus)):
        return selected
    if selected is None and seen.spec.migration.enabled:
        # A new object that asks only for a rollback does not know what an earlier one has selected.
        is_rollback = not (policy.compresses or seen.spec.gateway or has_old_server(seen))
        # `stored.revision` is set once a migration of this object was planned.
        selected = dict(ANYTHING) if is_rollback and not stored.revision else {}
    if seen.fleet and files - {policy.hash}:
        # An API server has another file. That is usually the previous policy, whose selection is remembered.
        # If nothing is remembered, it may have been written by hand, and may select anything.
        known_hashes = {each.hash for each in seen.stored.api_servers or ()}
        has_unknown_file = stored.selected is None or files - known_hashes - {policy.hash}
        if has_unknown_file and not any((selected or {}).values()):
            selected = merge_selected(selected, ANYTHING)
        framed_unselected = (name for name in seen.fleet.framed if not is_selected(selected, name))
        selected = merge_selected(selected, dict.fromkeys(framed_unselected, True))
    return merge_selected(selected, selected_by(policy)) if files else selected


def has_old_server(seen: Observation) -> bool:
    """Whether an API server that has answered is older than Kubernetes 1.38."""
    is_old = isinstance(seen.server, ApiServerStatus) and not can_compress(seen.server)
    return is_old or bool(seen.fleet and seen.fleet.too_old)


def is_left_to_rewrite(seen: Observation, name: str) -> bool:
    """Return whether the policy stores this resource uncompressed, so that its frames must be rewritten."""
    return not seen.file.policy.rule_for(*group_and_plural(name)).compresses


def audited_frames(seen: Observation) -> list[str]:
    """The resources in which the last audit has found frames."""
    return [row.resource for row in _audited(seen) if not _FRAMED_FORMS.isdisjoint(row.forms)]


def given_to_api_servers(seen: Observation) -> set[str]:
    """The resources that API servers may have compressed, and that were not rewritten since."""
    stored = seen.stored.migration or MigrationStatus()
    names = (*(stored.selected or ()), *(row.resource for row in _audited(seen)))
    selected = (name for name in names if "*" not in name and is_selected(stored.selected, name))
    return {*stored.compressed, *selected} - {EVENTS}


def may_have_frames(seen: Observation) -> tuple[str, ...]:
    """The resources that may have frames, by the audit, the status or the gateways' markers."""
    marked = seen.gateway_keys.resources if seen.gateway_keys else ()
    return tuple(sorted({*audited_frames(seen), *given_to_api_servers(seen), *marked} - {EVENTS}))


def _audited(seen: Observation) -> list[ResourceCount]:
    """Return the rows of Kubernetes resources in the last audit, if that was of this etcd."""
    if seen.audit is None or seen.audit.cluster_id != seen.etcd.cluster_id:
        return []
    # A name that ends with "/" is a folder of keys of no known resource. OTHERS sums up the unlisted rows.
    rows = (row for row in seen.audit.resources if not row.resource.endswith("/"))
    return [row for row in rows if row.resource not in (EVENTS, OTHERS_ROW_NAME)]
