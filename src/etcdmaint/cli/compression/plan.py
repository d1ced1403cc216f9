"""Makes the checks of the `compression` commands before a change: API servers, stored values and room.

The commands open a `ControlPlane` with `control_plane`. A *policy* says which resources the API servers
compress. A *frame* is a value in its compressed form. The *fleet* is the cluster's API servers.

A *gateway* is a proxy between an API server and etcd that compresses and decompresses values.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Collection, Iterable, Sequence
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from etcdmaint.api.compression import (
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
        framed: Collection[str],
        resource: str = "",
        since: int | None = None,
        settled: Collection[str] = (),
        selected: ResourceSelection | None = None,
        work: Worklist | None = None,
    ) -> list[ResourcePlan]:
        """Compare the stored values with the policy, and return a row for each resource that is affected.

        With `resource`, only that one is scanned, and its row lists the values to rewrite. With `work`, its key
        ranges are scanned, and it receives those values. The other arguments are about encrypted values, whose
        form may not be visible. Those of the `framed` resources may be frames, and so may those that an earlier
        policy has `selected`. Those of the `settled` resources, and those written after the revision `since`,
        follow the policy.
        """
        plan = MigrationPlan(
            self.scope.object_reader,
            policy,
            framed,
            settled_resources=settled,
            settled_after_revision=since,
            keep_pending_values=bool(resource or work),
            ever_selected=selected,
        )

        def take(entries: Iterable[KeyValue]) -> None:
            entries = list(entries)
            plan.add(entries)
            if work:
                work.record_scanned(entries)
                for row in plan.rows:
                    # Events are not rewritten: they expire.
                    if row.name != EVENTS:
                        work.add(row.pending)
                        # `unread_encrypted` values could not be decrypted, so their new sizes are not known.
                        work.has_exact_sizes &= not row.unread_encrypted
                    row.pending.clear()

        progress = ScanProgress(work.spans) if work else plan.scan_of(resource)
        async with (
            reading_cluster(self.connection, self.scope) as etcd,
            show_scan_progress(progress),
        ):
            await etcd.feed(progress, take)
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
        """Print the sizes under this policy. Unless forced, raise if growth is not shown to fit.

        With the seconds of `history` that a compaction keeps, it also names the batches of the migration.
        """
        status = StorageCompressionStatus.from_object(obj).migration or MigrationStatus()
        # While this file goes from host to host as the first policy, only it can have written the frames of
        # the resources that it compresses. Those frames follow the policy already.
        is_first_rollout = all(
            s.loaded_policy and s.loaded_policy.hash in ("", policy.hash) for s in fleet.servers
        )
        framed = {
            name
            for name in fleet.resources_seen_compressed
            if not (is_first_rollout and policy.rule_for(*group_and_plural(name)).compresses)
        }
        settled = unchanged_min_sizes(status.min_sizes, policy)
        work = Worklist(self.scope.below_prefix.key_ranges)
        rows = await self.plan(
            policy,
            framed.union(status.compressed),
            settled=settled,
            selected=status.selected,
            work=work,
        )
        _print_sizes(rows)
        if any(row.growth_bytes for row in rows):
            await self._check_growth(rows, force=force)
        if history is not None and work.values:
            # The migration itself waits for a member that does not answer.
            with suppress(EtcdmaintError):
                await self._show_batches(work, history)

    async def _show_batches(self, work: Worklist, history: float) -> None:
        async with reading_cluster(self.connection, self.scope) as etcd:
            usage = await measure_for_forecast(self.connection, self.scope, etcd, work)
        # If all fits, the operator uses StorageVersionMigrations, which need no batches.
        if not has_room(usage, work.new_bytes(0, len(work.values)), len(work.values)):
            print_forecast(work, usage, history, defragments=True)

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
        if scope.chain is None and (chain := _keys_of_host(options.manifest)):
            scope = replace(scope, chain=stack.enter_context(closing(chain)))
        async with connection.kubernetes.api() as api:
            yield ControlPlane(connection, api, scope)


def _keys_of_host(manifest: Path) -> EncryptionChain | None:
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


def _print_sizes(rows: Sequence[ResourcePlan]) -> None:
    """Print each resource's size `pages_before`, and `pages_after` under the policy.

    `stale` values have the wrong form. `unread_encrypted` ones are encrypted, and may have it.
    """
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
