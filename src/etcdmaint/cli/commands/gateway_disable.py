"""`etcdmaint gateway disable`: stops compressing resources, and writes their values back uncompressed.

A *gateway* is a proxy between an API server and etcd that compresses values. The operator copies the *policy*,
which says what gateways compress, from the StorageCompressionConfiguration into etcd. A *frame* is a compressed
value, and a *bare* value is uncompressed. The command can be interrupted at any time, and run again.

`history` is the seconds of history that a compaction keeps. A `ScanOptions` says which keys are read.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.compaction.compacting import compact_until_now
from etcdmaint.cli.compression.consent import ProposedRewrite
from etcdmaint.cli.compression.gateway_api import REQUEST_TIMEOUT, refuse_after_the_move
from etcdmaint.cli.compression.gateway_object import GatewayObject, convergence_condition
from etcdmaint.cli.compression.object import RESOURCE, describe_other
from etcdmaint.cli.compression.rewriting import (
    BARE,
    count_frames,
    gateway_policy,
    rewrite_scan_options,
    with_history,
)
from etcdmaint.cli.compression.room_to_stop import require_room
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.signals import run_until_signal
from etcdmaint.cli.source.allowed import ETCD_OF_KUBECONFIG
from etcdmaint.cli.source.connection import ConnectionOptions, with_connection
from etcdmaint.cli.source.scanning import (
    ScanOptions,
    encryption_config,
    reading_cluster,
)
from etcdmaint.compression.resources import resource_display_name
from etcdmaint.quantities import format_count, format_duration, format_list, format_size

if TYPE_CHECKING:
    from etcdmaint.api.compression import StorageCompressionStatus
    from etcdmaint.compression.encryption.chain import EncryptionChain


@click.command("disable")
@click.argument("resources", type=RESOURCE, nargs=-1, required=True)
@with_connection(ETCD_OF_KUBECONFIG, kubernetes=True, volume=True)
@with_history
@click.option("--yes", is_flag=True, help="Answer yes to every question.")
def disable(
    connection: ConnectionOptions,
    resources: tuple[tuple[str, str], ...],
    history: float,
    yes: bool,
    chain: EncryptionChain | None = None,
) -> int:
    """Stop compressing resources, and write their compressed values back as they were.

    Checks that etcd has room for them, has gateways stop compressing, writes every value back, waits until old
    revisions are compacted, and says whether API servers may read etcd directly again. Keep their flags until
    then. With little room, it writes in batches. It has the members defragmented between them only with --yes,
    or if you agree at a terminal. It also works after the StorageCompressionConfiguration was deleted.

    Gateways compress no encrypted values, but API servers of Kubernetes 1.38 may have. To find those and write
    them back too, give --encryption-config.
    """
    scope = replace(rewrite_scan_options(connection, *resources), chain=chain)
    names = [resource_display_name(*each) for each in dict.fromkeys(resources)]
    if any("," in name for name in names):
        raise click.UsageError("separate the resources by spaces, not by commas")
    return run_until_signal(_disable(connection, names, scope, history, yes))


disable.params.append(encryption_config)


async def _disable(
    connection: ConnectionOptions, names: list[str], scope: ScanOptions, history: float, yes: bool
) -> int:
    """Check the quota, ask, change the policy, rewrite the values, and compact. Return the exit code."""
    from etcdmaint.cli.source.apiserver import check_etcd

    listed = format_list(names)
    async with reading_cluster(connection, scope, serializable=False) as etcd:
        async with connection.kubernetes.api(REQUEST_TIMEOUT) as api:
            await check_etcd(connection, etcd.cluster, api, scope.keyspace)
            # Without an object, there may be no operator to defragment.
            obj = await GatewayObject(api, connection.object_name).find_if_installed()
        # Raise if the API servers have taken over from the gateways, and compress by themselves.
        await refuse_after_the_move(connection.kubernetes, f"disable {' '.join(names)}")
        count = await count_frames(scope, etcd)
        frames = count.frames
        console.print_line(
            f"{format_count(frames, 'value')} of {listed} {'is' if frames == 1 else 'are'} compressed. "
            f"Without compression, etcd needs {format_size(count.file_growth)} more."
        )
        if frames and (empty := format_list(name for name in names if not count.resources[name])):
            console.print_note(f"no compressed value of {empty} was found")
        await require_room(etcd.cluster, connection.target.quota_bytes, count)
    console.print_line(
        f"Afterwards, this command waits at least {format_duration(history)} until old revisions are "
        "compacted."
    )
    rewrite = ProposedRewrite(connection, scope, BARE, history, defragments=obj is not None)
    if not yes and not await rewrite.confirm(
        f"Stop compressing {listed}, and write the values back?"
    ):
        return ExitCode.DONE
    await _stop_gateways(connection, names, scope)
    result = await rewrite.run()
    result.print_for_people(wide=False)
    if result.damaged or not result.complete:
        console.print_note(
            f"compressed values of {listed} may be left: keep the API servers' flags"
        )
        return ExitCode.FAILED
    # A client that reads a list in pages has a `continue` token, for which the API server reads an old
    # revision. Without a gateway, it could not decode a compressed value there.
    console.print_note(
        "old revisions may still have compressed values: waiting until they are compacted"
    )
    await compact_until_now(connection, history)
    return await _conclude(connection, names, replace(scope, resources=()))


async def _stop_gateways(
    connection: ConnectionOptions, names: list[str], scope: ScanOptions
) -> None:
    """Take the resources out of the object, if there is one, and out of the policy in etcd.

    Raises ClickException if another object would bring them back.
    """
    from etcdmaint.storage.frames.gateway_keys import read_keys, stop_compressing

    prefix = scope.keyspace.root.decode()
    async with await connection.open() as cluster:
        keys = await read_keys(cluster, prefix)
    async with connection.kubernetes.api(REQUEST_TIMEOUT) as api:
        gateway_object = GatewayObject(api, connection.object_name, keys.policy)
        if (own := await gateway_object.find_if_installed()) is not None:
            await gateway_object.wait(
                await gateway_object.deselect(names),
                partial(_are_disabled, names),
                without_operator="delete the StorageCompressionConfiguration, and run this command again",
            )
        # Check the policy in etcd, and not the object: etcd compares that one with each write.
        async with await connection.open() as cluster:
            policy, _ = await gateway_policy(scope, cluster)
            if not (
                active := format_list(name for name in names if name in policy.compressed_or_paused)
            ):
                return
            if other := await gateway_object.other_in_control(own):
                raise click.ClickException(
                    f"the policy in etcd still compresses {active}, and {describe_other(other)}"
                )
            chosen = set(map(keys.prefix_of, names))
            await stop_compressing(cluster, prefix, lambda each: each in chosen)


def _are_disabled(names: list[str], status: StorageCompressionStatus) -> bool:
    """Whether the operator has acted on the change. Raises ClickException if waiting cannot help."""
    # `verified` has every resource in the gateways' policy, also the compressed ones.
    if status.gateways is None or set(names).isdisjoint(status.gateways.verified):
        return True
    condition = convergence_condition(status)
    if condition.get("reason") == "InvalidSpec":
        raise click.ClickException(
            f"correct the StorageCompressionConfiguration first: {condition['message']}"
        )
    # This command has checked the room. The operator may lack the quota, or go by an earlier count.
    return condition.get("reason") == "NoRoom"


async def _conclude(
    connection: ConnectionOptions, names: list[str], everything: ScanOptions
) -> int:
    """Check that these resources have no compressed value, and print whether gateways are still needed.

    It removes each resource's mark in etcd, which says that it may have compressed values. Raises
    ClickException if one was compressed again.
    """
    from etcdmaint.storage.frames.gateway_keys import read_keys, unmark

    async with reading_cluster(connection, everything, serializable=False) as etcd:
        keys = await read_keys(etcd.cluster, everything.keyspace.root.decode())
        policy, _ = await gateway_policy(everything, etcd.cluster)
        # While gateways compress other resources, they are needed anyway. So scan only the disabled ones.
        scope = (
            replace(everything, resources=tuple(map(keys.prefix_of, names)))
            if policy.compress
            else everything
        )
        count = await count_frames(scope, etcd)
        for name in names:
            if count.resources[name] or name in policy.compress:
                raise click.ClickException(
                    f"{name} was compressed again meanwhile: keep the API servers' flags"
                )
            await unmark(etcd.cluster, keys, name)
    why_keep = f"gateways compress {format_list(policy.compress)}" if policy.compress else ""
    if not why_keep and count.frames:
        why_keep = f"{count.frames} other values are compressed"
    # `undecrypted_values` values are encrypted. Only an API server can have compressed those.
    # So if there are any, the messages claim only that no gateway has compressed a value.
    checked = " by a gateway" if count.undecrypted_values else ""
    if count.undecrypted_values:
        console.print_line(
            f"{count.undecrypted_values} encrypted values were not checked. "
            f"They may be compressed if an API server ever "
            "ran with --storage-compression-config. To check them, give the API server's --encryption-config."
        )
    if why_keep:
        console.print_line(
            f"No value of {format_list(names)} is compressed{checked}. Keep the API servers' flags: {why_keep}."
        )
        return ExitCode.DONE
    console.print_line(
        f"No value in etcd is compressed{checked}. Set --etcd-servers and --etcd-servers-overrides of "
        "each API server back to what they were, and then remove the gateways. Snapshots taken until now hold "
        "compressed values: after you restore one, run `etcdmaint storage rewrite --to bare` before an API "
        "server starts."
    )
    return ExitCode.DONE
