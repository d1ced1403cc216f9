"""Checks API servers, stored values and room, before a `compression` command changes the policy.

The policy says which resources the API servers store compressed. A change can do harm in two ways: an API
server older than Kubernetes 1.38 cannot read compressed values, and values that are no longer compressed grow,
and can fill etcd's quota.

A command opens a `ControlPlane` with `control_plane`. It calls `proven_fleet` to check the API servers, and
`show_effect` to print the sizes under the new policy and check that they fit. Those sizes come from `plan`,
which scans etcd.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Collection, Iterable, Sequence
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from etcdmaint.api.custom_resources.compression import (
    MigrationStatus,
    StorageCompressionSpec,
    StorageCompressionStatus,
)
from etcdmaint.api.schema import parse
from etcdmaint.cli import console
from etcdmaint.cli.compression.batching import measure_for_forecast, print_forecast
from etcdmaint.cli.compression.object import CompressionObject
from etcdmaint.cli.source.apiserver import check_etcd
from etcdmaint.cli.source.scanning import ScanOptions, reading_cluster, show_scan_progress
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError, InvalidInput
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import has_room
from etcdmaint.host.api_server_manifest import ApiServerManifest
from etcdmaint.quantities import format_list, format_size
from etcdmaint.rollout.migration.room import fits_condition
from etcdmaint.rollout.plan import (
    EVENTS,
    MigrationPlan,
    ResourcePlan,
    group_and_plural,
    unchanged_min_sizes,
)
from etcdmaint.rollout.published_policy import (
    PolicyFile,
    can_compress,
    read_version,
    render_policy,
    unreleased_field_condition,
)
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.rollout.selected import ResourceSelection
from etcdmaint.rollout.servers.fleet import ApiServerSet, read_api_servers
from etcdmaint.storage.room.quota_usage import quota_usage_of_all_members
from etcdmaint.storage.scan import ScanProgress

if TYPE_CHECKING:
    from etcdmaint.cli.compression.options import CompressionOptions
    from etcdmaint.cli.source.connection import ConnectionOptions
    from etcdmaint.compression.policy import Policy
    from etcdmaint.kube.client import Json, KubeApi


@dataclass(frozen=True, slots=True)
class ControlPlane:
    """The Kubernetes API and its etcd. `scope` has the key prefix, read rate and encryption keys."""

    connection: ConnectionOptions
    api: KubeApi
    scope: ScanOptions

    @property
    def objects(self) -> CompressionObject:
        """Access to the StorageCompressionConfiguration."""
        return CompressionObject(self.api, self.connection.object_name)

    async def proven_fleet(self) -> ApiServerSet:
        """Return the API servers. Raises unless all are up, can compress, and store in this etcd."""
        fleet = await read_api_servers(self.api)
        for each in fleet.servers:
            version = read_version(each.version)
            if each.version and not (version and can_compress(version)):
                release = (
                    (version.emulation or version.version) if version else "an unknown release"
                )
                raise click.ClickException(
                    f"API server {each.address} runs {release}, and compression needs Kubernetes 1.38 on all "
                    "of them. Upgrade, or compress with a gateway: `etcdmaint gateway --help`"
                )
        if fleet.fault:
            fault = (
                f"not every API server is proven to be up and to run 1.38 or later: {fleet.fault}"
            )
            raise ClusterNotHealthy("ApiServerUnknown", fault)
        async with await self.connection.open() as cluster:
            await check_etcd(self.connection, cluster, self.api, self.scope.keyspace)
        return fleet

    async def plan(
        self,
        policy: Policy,
        *,
        maybe_compressed: Collection[str] = (),
        resource: str = "",
        settled_after_revision: int | None = None,
        settled_resources: Collection[str] = (),
        ever_selected: ResourceSelection | None = None,
        worklist: Worklist | None = None,
    ) -> list[ResourcePlan]:
        """Scan etcd, and return a row of counts and sizes for each resource that the policy affects.

        By default, all resources are scanned and only counted. To learn which values have to be rewritten, give
        either one `resource`, whose row then lists them, or a `worklist`, which has the key ranges to scan and
        receives them.

        Without its key, an encrypted value does not show whether it is compressed, so the caller says what to
        assume. Such a value may be compressed if its resource is in `maybe_compressed`, or if an earlier policy
        has `ever_selected` it. It already follows the policy if its resource is in `settled_resources`, or if
        it was written after `settled_after_revision`.
        """
        plan = MigrationPlan(
            self.scope.object_reader,
            policy,
            maybe_compressed,
            settled_resources=settled_resources,
            settled_after_revision=settled_after_revision,
            keep_pending_values=bool(resource or worklist),
            ever_selected=ever_selected,
        )

        def add_entries(entries: Iterable[KeyValue]) -> None:
            entries = list(entries)
            plan.add(entries)
            if worklist:
                worklist.record_scanned(entries)
                _move_pending_values(plan.rows, worklist)

        progress = ScanProgress(worklist.spans) if worklist else plan.scan_of(resource)
        async with (
            reading_cluster(self.connection, self.scope) as etcd,
            show_scan_progress(progress),
        ):
            await etcd.feed(progress, add_entries)
        return plan.rows

    async def show_effect(
        self,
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
        worklist = Worklist(self.scope.below_prefix.key_ranges)
        rows = await self.plan(
            policy,
            maybe_compressed=seen_compressed.union(status.compressed),
            settled_resources=unchanged_min_sizes(status.min_sizes, policy),
            ever_selected=status.selected,
            worklist=worklist,
        )
        _print_sizes(rows)
        if any(row.growth_bytes for row in rows):
            await self._check_growth(rows, force=force)
        if history is not None and worklist.values:
            # The migration itself waits for a member that does not answer.
            with suppress(EtcdmaintError):
                await self._show_batches(worklist, history)

    async def _show_batches(self, worklist: Worklist, history_seconds: float) -> None:
        """Print a forecast of the batches, if the rewritten values do not all fit into etcd at once."""
        async with reading_cluster(self.connection, self.scope) as etcd:
            usage = await measure_for_forecast(self.connection, self.scope, etcd, worklist)
        # If all fits, the operator uses StorageVersionMigrations, which need no batches.
        if not has_room(usage, worklist.new_bytes(0, len(worklist.values)), len(worklist.values)):
            print_forecast(worklist, usage, history_seconds, defragments=True)

    async def _check_growth(self, rows: Sequence[ResourcePlan], *, force: bool) -> None:
        """Raise ClickException unless the uncompressed values are known to fit. `force` only warns."""
        try:
            async with await self.connection.open() as cluster:
                usage = await quota_usage_of_all_members(
                    cluster, self.connection.target.quota_bytes
                )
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


@asynccontextmanager
async def control_plane(
    connection: ConnectionOptions, options: CompressionOptions
) -> AsyncIterator[ControlPlane]:
    """Open the Kubernetes API. Without --encryption-config, use the keys of this host's API server."""
    keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
    scope = ScanOptions(keyspace, (), options.bytes_per_second, options.chain)
    with ExitStack() as stack:
        if scope.chain is None and (chain := _encryption_keys_of_host(options.manifest)):
            scope = replace(scope, chain=stack.enter_context(closing(chain)))
        async with connection.kubernetes.api() as api:
            yield ControlPlane(connection, api, scope)


def _encryption_keys_of_host(manifest: Path) -> EncryptionChain | None:
    """Return the encryption keys of this host's API server, or None if there are none to use."""
    # Any other host has no such manifest, and only root may read it.
    if not os.access(manifest, os.R_OK):
        return None
    try:
        path = ApiServerManifest.read(manifest).host_path("--encryption-provider-config")
    except InvalidInput as error:
        console.print_note(f"the encryption keys of this host are not used: {error}")
        return None
    if path is None:
        return None
    console.print_note(f"using the encryption keys in {path}")
    return EncryptionChain(EncryptionConfiguration.read(path))


def render_policy_file(spec: Json) -> PolicyFile:
    """Render the file of a spec. Raises ClickException where no API server would load it."""
    file = render_policy(parse(StorageCompressionSpec, spec))
    # A valid policy can still have a field that no released API server knows.
    fault = unreleased_field_condition(file.spec) if file.spec and file.valid.status else file.valid
    if fault is not None:
        raise click.ClickException(f"the policy cannot be used: {fault.message}")
    return file


def _move_pending_values(rows: Iterable[ResourcePlan], worklist: Worklist) -> None:
    """Move the values that have to be rewritten from the rows to the worklist."""
    for row in rows:
        # Events are not rewritten, because they expire.
        if row.name != EVENTS:
            worklist.add(row.pending)
            if row.unread_encrypted:
                # These values could not be decrypted, so their new sizes are not known.
                worklist.has_exact_sizes = False
        row.pending.clear()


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
