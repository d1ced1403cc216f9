"""`etcdmaint compression disable`: stores resources uncompressed again, and verifies that.

The *policy* says which resources are compressed. Each API server loads it from a `file`, which is rendered from
the StorageCompressionConfiguration. The *fleet* is the cluster's API servers. *Gateways* are proxies that
compress for older API servers.

`history` is the seconds that a compaction keeps. `accept_growth` goes on although the uncompressed values may
not fit. `accept_changes` also rewrites objects whose content the write would change.
"""

from __future__ import annotations

from dataclasses import replace

import click

from etcdmaint.cli import console
from etcdmaint.cli.compression.object import RESOURCE
from etcdmaint.cli.compression.options import (
    CompressionOptions,
    accept_changes,
    accept_growth,
    with_options,
)
from etcdmaint.cli.compression.rewriting import with_history
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.signals import run_until_signal
from etcdmaint.cli.source.allowed import ETCD_OF_KUBECONFIG
from etcdmaint.cli.source.connection import ConnectionOptions, with_connection
from etcdmaint.compression.policy import entries_with, entries_without
from etcdmaint.compression.resources import resource_display_name
from etcdmaint.quantities import format_list


@click.command("disable", epilog="\b\nExit codes besides 0, 1, 2, 3 and 130:\n  15  not verified")
@click.argument("resources", type=RESOURCE, nargs=-1)
@with_connection(ETCD_OF_KUBECONFIG, kubernetes=True, volume=True)
@with_options
@with_history
@accept_growth
@accept_changes
def disable(
    connection: ConnectionOptions,
    options: CompressionOptions,
    resources: tuple[tuple[str, str], ...],
    history: float,
    accept_growth: bool,
    accept_changes: bool,
) -> int:
    """Stop compressing these resources, or all, and store their objects uncompressed.

    First shows that etcd has room for them. Then it changes the StorageCompressionConfiguration, says what each
    control-plane host needs, waits for the migration, and ends with the answer of `storage verify-downgrade`.
    Encrypted values cannot be verified without the keys. You can interrupt it, and run it again.
    """
    from etcdmaint.cli.compression.downgrade import verify_cluster
    from etcdmaint.cli.compression.hosts import print_host_steps, warn_of_restarts
    from etcdmaint.cli.compression.migration import MigrationFollower
    from etcdmaint.cli.compression.plan import control_plane, render_policy_file
    from etcdmaint.kube.api_servers.gateway_routes import served_resource
    from etcdmaint.rollout.plan import EVENTS

    names = format_list(resource_display_name(*each) for each in resources) or "all resources"

    async def work() -> int:
        async with control_plane(connection, options) as plane:
            # This raises unless all API servers are up, can compress, and store their objects in this etcd.
            fleet = await plane.proven_fleet()
            # Without an object, it is not known what else the API servers compress.
            objects = plane.objects
            existing = await (objects.require() if resources else objects.find_unless_elsewhere())
            spec = {**(existing or {}).get("spec", {}), "migration": {"enabled": True}}
            # A manifest may keep spec.gateway after API servers have taken over. So refuse only if none of
            # them has loaded a policy file.
            if spec.pop("gateway", {}).get("compress") and not fleet.loaded_policy_hashes:
                raise click.ClickException(
                    "gateways compress in this cluster: use `etcdmaint gateway disable`"
                )
            spec["resources"] = spec.get("resources", []) if resources else []
            for resource in resources:
                selected = render_policy_file(spec).policy.rule_for(*resource).compresses
                if not selected and await served_resource(plane.api, *resource) is None:
                    raise click.ClickException(
                        f"the policy does not compress {resource_display_name(*resource)}, "
                        f"and the API server does not serve it"
                    )
                spec["resources"] = entries_without(
                    spec["resources"], resource_display_name(*resource)
                )
                if render_policy_file(spec).policy.rule_for(*resource).compresses:  # by a wildcard
                    spec["resources"] = entries_with(
                        spec["resources"], resource_display_name(*resource), "None"
                    )
            file = render_policy_file(spec)
            await plane.show_effect(
                existing or {}, file.policy, fleet, force=accept_growth, history=history
            )
            console.print_line(
                "Older snapshots may hold compressed values, which 1.37 cannot read."
            )
            warn_of_restarts(file, fleet)
            question = f"Stop compressing {names}, rewrite the stored objects, and defragment etcd?"
            if not options.yes and not console.confirm(question):
                return ExitCode.DONE
            obj = await plane.objects.replace_spec(existing, spec)
            await print_host_steps(plane.api, file, fleet)
            follower = MigrationFollower(plane, obj, history, accept_changes=accept_changes)
            await follower.follow_to_end()
            urls = [f"https://{each.address}" for each in fleet.servers]
            scope = replace(plane.scope, resources=resources)
            result = await verify_cluster(connection, scope, urls, [file.policy])
        unverified = [each for each in result.resources if not each.verified]
        replace(result, resources=unverified).print_for_people(wide=False)
        if any(each.resource == EVENTS for each in unverified):
            console.print_line("Events are not rewritten: run this again when they have expired.")
        if not result.verified:
            return ExitCode.NOT_VERIFIED
        follower.require_complete()
        return ExitCode.DONE

    return run_until_signal(work())
