"""Shows what a new compression policy does to the sizes in etcd, before a command applies it.

The policy says which resources the API servers store compressed. Values that are no longer
compressed grow, and can fill etcd's quota. So `show_effect` scans etcd, prints each resource's
size now and afterwards, and refuses a policy under which the values may not fit.
"""

from collections.abc import Sequence
from contextlib import suppress

import click

from etcdmaint.api.custom_resources.compression import (
    MigrationStatus,
    StorageCompressionStatus,
)
from etcdmaint.cli import console
from etcdmaint.defrag.locking.scanning import reading_cluster
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError
from etcdmaint.health.room.fit import has_room
from etcdmaint.quantities import format_list, format_size
from etcdmaint.rollout.by_command.batching import measure_for_forecast, print_forecast
from etcdmaint.rollout.by_command.control_plane import ControlPlane
from etcdmaint.rollout.migration.room import fits_condition
from etcdmaint.rollout.plan import (
    EVENTS,
    ResourcePlan,
    group_and_plural,
    unchanged_min_sizes,
)
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.rollout.servers.fleet import ApiServerSet
from etcdmaint.storage.room.quota_usage import quota_usage_of_all_members
lazy from etcdmaint.compression.policy import Policy
lazy from etcdmaint.kube.client import Json


async def show_effect(
    plane: ControlPlane,
    obj: Json,
    policy: Policy,
    fleet: ApiServerSet,
    *,
    force: bool,
    history: float | None = None,
) -> None:
    """Print the sizes under this policy. Unless forced, raise if values grow and are not shown to fit.

    Given `history`, the seconds of history that a compaction keeps, also print how many batches the
    migration needs. etcd is compacted between two batches, to make room for the next.
    """
    status = StorageCompressionStatus.from_object(obj).migration or MigrationStatus()
    seen_compressed = _seen_compressed_by_other_policy(fleet, policy)
    # The scan puts the values that have to be rewritten into this list.
    worklist = Worklist(plane.scope.below_prefix.key_ranges)
    rows = await plane.plan(
        policy,
        maybe_compressed=seen_compressed.union(status.compressed),
        settled_resources=unchanged_min_sizes(status.min_sizes, policy),
        ever_selected=status.selected,
        worklist=worklist,
    )
    _print_sizes(rows)
    if any(row.growth_bytes for row in rows):
        await _check_growth(plane, rows, force=force)
    if history is not None and worklist.values:
        # The migration itself waits for a member that does not answer.
        with suppress(EtcdmaintError):
            await _show_batches(plane, worklist, history)


async def _show_batches(plane: ControlPlane, worklist: Worklist, history_seconds: float) -> None:
    """Print a forecast of the batches, if the rewritten values do not all fit into etcd at once."""
    async with reading_cluster(plane.connection, plane.scope) as etcd:
        usage = await measure_for_forecast(plane.connection, plane.scope, etcd, worklist)
    # If all fits, the operator uses StorageVersionMigrations, which need no batches.
    if not has_room(usage, worklist.new_bytes(0, len(worklist.values)), len(worklist.values)):
        print_forecast(plane.reporter, worklist, usage, history_seconds, defragments=True)


async def _check_growth(plane: ControlPlane, rows: Sequence[ResourcePlan], *, force: bool) -> None:
    """Raise ClickException unless the uncompressed values are known to fit. `force` only warns."""
    try:
        async with await plane.connection.open() as cluster:
            usage = await quota_usage_of_all_members(cluster, plane.connection.target.quota_bytes)
    except ClusterNotHealthy as error:
        fault = f"it is not known whether the uncompressed values fit: {error}"
    else:
        verdict = fits_condition(rows, usage)
        share = usage.share(sum(row.growth_bytes for row in rows))
        # True: the values fit. False: they do not. None: the size of encrypted values is not known.
        if verdict.status:
            if any(row.growth_unknown for row in rows):
                console.print_line("Unknown sizes are counted as the largest that they can be.")
            console.print_line(
                f"Uncompressed, the current objects fit: {share:.0%} of etcd's quota would be in use. "
                "Old revisions of objects that change often grow too, and that is not counted."
            )
            return
        fault = f"{verdict.message}: give --encryption-config"
        if verdict.status is False:
            fault = f"{verdict.message} (up to {share:.0%} of the quota would be in use)"
    if not force:
        raise click.ClickException(
            f"{fault}. Values grow as soon as API servers load this policy, and a full etcd refuses "
            "every write; --accept-growth goes on anyway"
        )
    console.print_note(f"warning: {fault}")


def _seen_compressed_by_other_policy(fleet: ApiServerSet, policy: Policy) -> set[str]:
    """Return the resources whose values API servers may have compressed under another policy than this one.

    A policy file is installed host by host, so some API servers may already compress by this policy. If all
    the others have no policy yet, we take it to be the first. It has then written the compressed values of its
    own resources, and those need no rewrite.
    """
    # An API server without a policy reports an empty hash.
    is_first_policy = all(
        server.loaded_policy and server.loaded_policy.hash in ("", policy.hash)
        for server in fleet.servers
    )
    seen = set(fleet.resources_seen_compressed)
    if not is_first_policy:
        return seen
    return {name for name in seen if not policy.rule_for(*group_and_plural(name)).compresses}


def _print_sizes(rows: Sequence[ResourcePlan]) -> None:
    """Print each resource's size in etcd now and under the policy, and how many values must be rewritten."""
    if not rows:
        console.print_line("No stored value has to change its form.")
        return
    columns = ("RESOURCE", "OBJECTS", "TO REWRITE", "IN ETCD NOW", "ESTIMATE AFTERWARDS")
    cells = [
        (
            row.name,
            str(row.values),
            f"up to {row.stale + row.unread_encrypted}" if row.unread_encrypted else str(row.stale),
            format_size(row.pages_before.bytes),
            "unknown" if row.unread_encrypted else format_size(row.pages_after.bytes),
        )
        for row in rows
    ]
    console.print_table(columns, cells, numbers=frozenset(columns[1:]))
    if any(row.unread_encrypted for row in rows):
        console.print_line("Sizes of encrypted values need the keys: give --encryption-config.")
    if stopped := [row.name for row in rows if row.rule and not row.rule.compresses]:
        why = " No wildcard selects secrets." if "secrets" in stopped else ""
        console.print_line(f"This policy does not compress {format_list(stopped)}.{why}")
    if any(row.name == EVENTS for row in rows):
        console.print_line("Events are not rewritten: they expire, by default after an hour.")
