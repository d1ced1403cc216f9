"""Rewrites values directly in etcd, for `storage rewrite` and the `gateway` commands, and shows the progress.

A value has one of two forms: *framed* is compressed, and *bare* is not. A *pass* scans etcd for the values in
the other form, and writes them. Other clients write meanwhile, so passes repeat until one finds nothing.

A *gateway* is a proxy between an API server and etcd that compresses and decompresses values.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.options import DURATION
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.scanning import (
    ClusterScan,
    ScanOptions,
    reading_cluster,
    show_scan_progress,
)
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EncryptionKeyMissing, EtcdError, InvalidInput
from etcdmaint.quantities import format_count
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND

if TYPE_CHECKING:
    from etcdmaint.compression.encryption.chain import ResourceChain
    from etcdmaint.compression.gateway_policy import GatewayPolicy
    from etcdmaint.etcd.cluster import ClusterClient
    from etcdmaint.etcd.types import Compare
    from etcdmaint.rollout.rewrite.in_etcd import RewriteGoal, RewritePass, UnopenedKey
    from etcdmaint.storage.frames.count import FrameCount


BARE = "bare"
FRAMED = "framed"
HISTORY_SECONDS = 300.0
"""The history that a compaction keeps by default: as much as API servers promise their watchers."""
_MAX_PASSES = 5

with_history = click.option(
    "--history",
    type=DURATION,
    default=f"{HISTORY_SECONDS:g}s",
    help="How much history to keep whenever old revisions are compacted. Each compaction waits that long.",
)


@dataclass(frozen=True, slots=True)
class RewriteResult(console.CommandResult):
    """How many values were written, and which cannot be read; `complete` if none is left in the old form.

    `unopened` values are encrypted and could not be checked or converted. `newer` values are intact, and
    only a newer release can read them.
    """

    form: str
    written: int
    damaged: int
    complete: bool
    unreadable: Sequence[str] = ()
    unopened: int = 0
    unopened_keys: Sequence[UnopenedKey] = ()
    newer: int = 0

    def print_for_people(self, *, wide: bool) -> None:
        """Print the keys that could not be converted, and how many values were written."""
        for key in self.unreadable:
            console.print_line(f"{key} cannot be read: it stays as it is")
        if more := self.damaged - len(self.unreadable):
            console.print_line(f"{more} more values cannot be read")
        for each in self.unopened_keys:
            console.print_line(f"{each.key} stays as it is: {each.reason}")
        rest = ""
        if not (self.complete or self.unopened or self.newer):
            rest = "; other clients kept changing some of them: run it again"
        if self.newer:
            rest += (
                f". A newer release has compressed {format_count(self.newer, 'intact value')}, which this "
                "one cannot read. Upgrade etcdmaint, and run the command again"
            )
        if self.unopened:
            rest += (
                f". {format_count(self.unopened, 'encrypted value')} could not be checked or converted. "
                "Such values may be compressed if an API server ever ran with "
                "--storage-compression-config. To check them, "
                "--encryption-config must be the API server's file"
            )
        done = {BARE: "written back uncompressed", FRAMED: "compressed"}[self.form]
        console.print_line(
            f"{format_count(self.written, 'value was', 'values were')} {done}{rest}."
        )


async def rewrite_all(
    connection: ConnectionOptions,
    scope: ScanOptions,
    form: str,
    *,
    encrypted: bool,
    history: float,
    defragment: Callable[[], Awaitable[object]] | None,
    found: RewritePass | None,
) -> RewriteResult:
    """Rewrite until a pass finds nothing left to write, five times at most. Raises EtcdError.

    With `encrypted`, or with keys in `scope`, it also looks for frames in encrypted values. Only API servers
    write those; gateways do not. Compactions between batches keep `history` seconds.
    `found` is the first pass, if it was read and announced already.

    A *batch* is the writes between two compactions. `room_maker` supplies the compactions, and `defragment`, to
    `Rewriter`, which writes a pass and counts the outcomes in its `report`.
    """
    from etcdmaint.cli.compression.batching import room_maker
    from etcdmaint.clock import SystemClock
    from etcdmaint.rollout.rewrite.in_etcd import Rewriter

    written = 0
    async with reading_cluster(connection, scope, serializable=False) as etcd:
        target = connection.target
        maker = room_maker(connection, scope, etcd, history, defragment)
        if found:
            maker = replace(maker, announce=None)
        rewriter = Rewriter(
            etcd.cluster, etcd.scanner, SystemClock(), target.quota_bytes, scope.keyspace, target
        )
        for _ in range(_MAX_PASSES):
            found = found or await find_values(scope, etcd, form, encrypted=encrypted)
            async with console.ProgressLine(
                partial(_progress_of, found, len(found.worklist.values))
            ).shown():
                await rewriter.write(found, maker)
            report = found.report
            found = None
            written += report.written
            # `changed` counts the values that other clients wrote between the scan and the write. The next pass
            # checks them again.
            complete = not (report.changed or report.written)
            if complete:
                break
        await request_audit(etcd.cluster, scope, has_written=bool(written))
    return RewriteResult(
        form,
        written,
        report.damaged,
        complete and not (report.unopened or report.newer),
        report.unreadable,
        report.unopened,
        report.unopened_keys,
        report.newer,
    )


async def find_values(
    scope: ScanOptions, etcd: ClusterScan, form: str, *, encrypted: bool
) -> RewritePass:
    """Scan etcd, and return one pass with the values to write. Raises as `rewrite_all`."""
    from etcdmaint.rollout.rewrite.in_etcd import RewritePass
    from etcdmaint.storage.scan import ScanProgress

    goal = await _goal(scope, etcd.cluster, form)
    if encrypted or scope.chain:
        goal = replace(goal, chain_for=partial(_chain_for, scope))
    progress = ScanProgress(scope.below_prefix.key_ranges)
    async with show_scan_progress(progress):
        return await RewritePass.scan(etcd.scanner, progress, goal)


def _progress_of(found: RewritePass, total: int) -> str:
    waiting = found.progress.waiting_for
    return (
        f"{found.report.written} of {total} values written{waiting and '; waiting for '}{waiting}"
    )


async def request_audit(cluster: ClusterClient, scope: ScanOptions, *, has_written: bool) -> None:
    """Note in etcd that a rewrite has ended, so that the operator audits the stored values again.

    A failure is only printed, because it merely delays the operator's status.
    """
    from etcdmaint.storage.frames.gateway_keys import note_rewrite, read_keys

    prefix = scope.keyspace.root.decode()
    try:
        # The status may have asked for this rewrite, although other clients have written the values since.
        # `stored`: etcd has a policy for gateways.
        if has_written or (await read_keys(cluster, prefix)).stored:
            await note_rewrite(cluster, prefix)
    except EtcdError as error:
        console.print_note(f"the operator shows the result only after its next audit: {error}")


async def count_frames(scope: ScanOptions, etcd: ClusterScan) -> FrameCount:
    """Count the compressed values, also inside the encryption if `scope` has keys. Raises EtcdError."""
    from etcdmaint.storage.frames.count import FrameCount
    from etcdmaint.storage.scan import ScanProgress

    count = FrameCount(scope.keyspace, partial(_chain_for, scope) if scope.chain else None)
    progress = ScanProgress(scope.below_prefix.key_ranges)
    async with show_scan_progress(progress):
        await etcd.feed(progress, count.add)
    return count


def _chain_for(scope: ScanOptions, key: bytes) -> ResourceChain:
    """Return the encryption keys for the value of this key. Raises EncryptionKeyMissing without any."""
    if scope.chain is None:
        raise EncryptionKeyMissing("no --encryption-config was given")
    # A built-in resource that is newer than this release may still be encrypted by the entry for `*.*`.
    return scope.chain.for_stored_resource(*(scope.keyspace.resource(key) or ("*", "*")))


async def gateway_policy(
    scope: ScanOptions, cluster: ClusterClient
) -> tuple[GatewayPolicy, Compare]:
    """Return the gateways' policy in etcd, and a transaction's condition that it is still the same.

    If etcd has none, the policy selects nothing.
    """
    from etcdmaint.compression.gateway_policy import GatewayPolicy, policy_key
    from etcdmaint.etcd.cluster import ask_any_voter
    from etcdmaint.etcd.types import Compare

    key = policy_key(scope.keyspace.root.decode())
    _, response = await ask_any_voter(cluster, lambda member: member.range(key))
    if not response.kvs:
        return GatewayPolicy(b""), Compare.mod_revision(key, 0)
    (kv,) = response.kvs
    return GatewayPolicy.parse(kv.value), Compare.mod_revision(key, kv.mod_revision)


async def _goal(scope: ScanOptions, cluster: ClusterClient, form: str) -> RewriteGoal:
    """Return what values have to become. Raises InvalidInput if no policy lets frames be written."""
    from etcdmaint.compression.gateway_policy import gateway_transformers
    from etcdmaint.rollout.rewrite.in_etcd import RewriteGoal

    if form == BARE:
        return RewriteGoal()
    policy, unchanged = await gateway_policy(scope, cluster)
    if not policy.compress:
        fault = (
            "needs gateways that compress: see spec.gateway.compress of the StorageCompressionConfiguration, "
            "and its condition Converged"
        )
        raise InvalidInput("--to framed", fault)
    return RewriteGoal(
        gateway_transformers(policy.policy, scope.keyspace.root), policy.compress, unchanged
    )


def rewrite_scan_options(
    connection: ConnectionOptions, resource: tuple[str, str], *others: tuple[str, str]
) -> ScanOptions:
    """Return a scope of only these resources, with the default read rate of `storage rewrite`."""
    keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
    return ScanOptions(keyspace, (resource, *others), bytes_per_second=DEFAULT_BYTES_PER_SECOND)
