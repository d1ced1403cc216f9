"""Compresses or decompresses stored values directly in etcd, for `storage rewrite` and `gateway`.

A gateway is a proxy between an API server and etcd that compresses values as they are written.
Values that nobody writes keep their old form, so turning compression on or off needs a rewrite
into the new `form`: "framed" (compressed) or "bare" (uncompressed). `rewrite_all` does that:

1. `find_values` scans etcd, and lists the values that are in the other form.
2. `Rewriter` writes them, except those that another client has changed since the scan.
3. These two steps, a pass, repeat until there is nothing left to write, five times at most.

`scope` always has the resources to scan, and in `scope.chain` the user's encryption keys, if any.
"""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from etcdmaint.errors import EncryptionKeyMissing, EtcdError, InvalidInput
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.keyspace import Keyspace
from etcdmaint.rollout.by_command.rewrite_outcome import BARE, RewriteOutcome
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND
from etcdmaint.storage.scan_options import ScanOptions
lazy from etcdmaint.clock import SystemClock
lazy from etcdmaint.compression.encryption.chain import ResourceChain
lazy from etcdmaint.compression.gateway_policy import (
    GatewayPolicy,
    gateway_transformers,
    policy_key,
)
lazy from etcdmaint.defrag.locking.scanning import reading_cluster
lazy from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
lazy from etcdmaint.etcd.command_connection import CommandConnection
lazy from etcdmaint.etcd.types import Compare
lazy from etcdmaint.rollout.by_command.batching import room_maker
lazy from etcdmaint.rollout.rewrite.in_etcd import RewriteGoal, RewritePass, Rewriter
lazy from etcdmaint.storage.frames.count import FrameCount
lazy from etcdmaint.storage.frames.gateway_keys import note_rewrite, read_keys
lazy from etcdmaint.storage.reading import ClusterScan
lazy from etcdmaint.storage.scan import ScanProgress

_MAX_PASSES = 5


async def rewrite_all(
    connection: CommandConnection,
    scope: ScanOptions,
    form: str,
    *,
    encrypted: bool,
    history: float,
    defragment: Callable[[], Awaitable[object]] | None,
    first_pass: RewritePass | None,
) -> RewriteOutcome:
    """Rewrite until a pass finds nothing left to write, five times at most. Raises EtcdError.

    With `encrypted`, or with keys in `scope`, also look for compressed values inside encrypted ones. Only API
    servers write those; gateways do not. `first_pass` saves the first scan, if the caller has made it already.

    Each write adds a revision, so etcd may run out of room. The rewrite then pauses for a compaction that keeps
    `history` seconds, and may call `defragment`.
    """
    written = 0
    async with reading_cluster(connection, scope, serializable=False) as etcd:
        target = connection.target
        room_callbacks = room_maker(connection, scope, etcd, history, defragment)
        if first_pass:
            # The caller has printed the forecast of the batches already.
            room_callbacks = replace(room_callbacks, announce=None)
        rewriter = Rewriter(
            cluster=etcd.cluster,
            scanner=etcd.scanner,
            clock=SystemClock(),
            quota=target.quota_bytes,
            keyspace=scope.keyspace,
            volumes=target,
        )
        for pass_index in range(_MAX_PASSES):
            if pass_index == 0 and first_pass:
                this_pass = first_pass
            else:
                this_pass = await find_values(scope, etcd, form, encrypted=encrypted)
            progress_text = partial(_progress_text, this_pass, len(this_pass.worklist.values))
            async with connection.reporter.show_progress(progress_text):
                await rewriter.write(this_pass, room_callbacks)
            report = this_pass.report
            del this_pass, progress_text  # Free the list of values before the next scan.
            written += report.written
            # `changed` counts the values that other clients wrote between the scan and the write. The next pass
            # checks them again.
            found_nothing = not (report.changed or report.written)
            if found_nothing:
                break
        await request_audit(etcd.cluster, scope, connection.reporter, has_written=bool(written))
    return RewriteOutcome(
        form=form,
        written=written,
        damaged=report.damaged,
        complete=found_nothing and not (report.unopened or report.newer),
        unreadable=report.unreadable,
        unopened=report.unopened,
        unopened_keys=report.unopened_keys,
        newer=report.newer,
    )


async def find_values(
    scope: ScanOptions, etcd: ClusterScan, form: str, *, encrypted: bool
) -> RewritePass:
    """Scan etcd, and return one pass with the values to write. Raises as `rewrite_all`."""
    goal = await _rewrite_goal(scope, etcd.cluster, form)
    if encrypted or scope.chain:
        goal = replace(goal, chain_for=partial(_encryption_keys_for, scope))
    progress = ScanProgress(scope.below_prefix.key_ranges)
    async with etcd.show_progress(progress):
        return await RewritePass.scan(etcd.scanner, progress, goal)


def _progress_text(rewrite_pass: RewritePass, total: int) -> str:
    text = f"{rewrite_pass.report.written} of {total} values written"
    waiting_for = rewrite_pass.progress.waiting_for
    return f"{text}; waiting for {waiting_for}" if waiting_for else text


async def request_audit(
    cluster: ClusterClient, scope: ScanOptions, reporter: Reporter, *, has_written: bool
) -> None:
    """Note in etcd that a rewrite has ended, so that the operator checks the stored values again.

    The operator calls that check an audit, and shows its result in the status. A failure here is
    only printed, because it merely delays that status.
    """
    prefix = scope.keyspace.root.decode()
    try:
        # Even if we have written nothing, the status may be out of date: other clients may have
        # converted the values since the last audit. So where gateways have a policy, always ask.
        if has_written or (await read_keys(cluster, prefix)).stored:
            await note_rewrite(cluster, prefix)
    except EtcdError as error:
        reporter.print_note(f"the operator shows the result only after its next audit: {error}")


async def count_frames(scope: ScanOptions, etcd: ClusterScan) -> FrameCount:
    """Count the compressed values, also inside the encryption if `scope` has keys. Raises EtcdError."""
    count = FrameCount(
        scope.keyspace, partial(_encryption_keys_for, scope) if scope.chain else None
    )
    progress = ScanProgress(scope.below_prefix.key_ranges)
    async with etcd.show_progress(progress):
        await etcd.feed(progress, count.add)
    return count


def _encryption_keys_for(scope: ScanOptions, key: bytes) -> ResourceChain:
    """Return the encryption keys for the value of this key. Raises EncryptionKeyMissing without any."""
    if scope.chain is None:
        raise EncryptionKeyMissing("no --encryption-config was given")
    # We may not know the resource of a key, such as a built-in one that is newer than this release.
    # The EncryptionConfiguration's entry for `*.*` still applies to it.
    group, plural = scope.keyspace.resource(key) or ("*", "*")
    return scope.chain.for_stored_resource(group, plural)


async def gateway_policy(
    scope: ScanOptions, cluster: ClusterClient
) -> tuple[GatewayPolicy, Compare]:
    """Return the gateways' policy in etcd, and a transaction's condition that it is still the same.

    If etcd has none, the policy selects nothing.
    """
    key = policy_key(scope.keyspace.root.decode())
    _, response = await ask_any_voter(cluster, lambda member: member.range(key))
    if not response.kvs:
        return GatewayPolicy(b""), Compare.mod_revision(key, 0)
    (kv,) = response.kvs
    return GatewayPolicy.parse(kv.value), Compare.mod_revision(key, kv.mod_revision)


async def _rewrite_goal(scope: ScanOptions, cluster: ClusterClient, form: str) -> RewriteGoal:
    """Return how to convert values into this form. Raises InvalidInput if gateways compress nothing.

    Values are compressed by the gateways' policy, and each write requires that this policy is still the same.
    """
    if form == BARE:
        return RewriteGoal()
    policy, policy_is_unchanged = await gateway_policy(scope, cluster)
    if not policy.compress:
        fault = (
            "needs gateways that compress: see spec.gateway.compress of the StorageCompressionConfiguration, "
            "and its condition Converged"
        )
        raise InvalidInput("--to framed", fault)
    return RewriteGoal(
        transformers=gateway_transformers(policy.policy, scope.keyspace.root),
        compress=policy.compress,
        condition=policy_is_unchanged,
    )


def rewrite_scan_options(
    connection: CommandConnection, resource: tuple[str, str], *others: tuple[str, str]
) -> ScanOptions:
    """Return a scope of only these resources, with the default read rate of `storage rewrite`."""
    keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
    return ScanOptions(keyspace, (resource, *others), bytes_per_second=DEFAULT_BYTES_PER_SECOND)
