"""`etcdmaint compression status`: shows the policy, the file of each API server, and the migration.

The *policy* says which resources are compressed, and each API server loads it from a file. The *fleet*, all API
servers, has *converged* when each has loaded the current one. The *migration* then rewrites the stored objects.
*Gateways* are proxies that compress for API servers that are `addresses_before_1_38` to do it themselves.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.compression.object import CompressionObject
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import output_option
from etcdmaint.cli.signals import run_until_signal
from etcdmaint.cli.source.allowed import ETCD_OF_KUBECONFIG
from etcdmaint.cli.source.connection import ConnectionOptions, with_connection

if TYPE_CHECKING:
    from etcdmaint.api.compression import ApiServerRow, MigrationStatus

_POLICY = {True: "current", False: "other", None: "unknown"}


@dataclass(frozen=True, slots=True)
class CompressionResult(console.CommandResult):
    """The API servers as they answer now, and the migration as the operator has reported it.

    `problems` is empty when nothing is left to do. `warnings` do not change the exit code.
    """

    compressed: Sequence[str]
    excluded: Sequence[str]
    hash: str
    converged: bool | None
    api_servers: Sequence[ApiServerRow]
    migration: MigrationStatus | None
    problems: Sequence[str]
    warnings: Sequence[str] = ()
    knows_policy: bool = field(default=True, metadata={"shown": False})

    def print_for_people(self, *, wide: bool) -> None:
        """Print a line for each API server, and then the policy and the migration."""
        rows = [
            (
                each.address,
                each.version or "-",
                "-" if each.hash is None else each.hash[: None if wide else 19] or "none",
                _POLICY[each.current] if self.knows_policy else "-",
            )
            for each in self.api_servers
        ]
        console.print_table(("API SERVER", "VERSION", "FILE", "POLICY"), rows)
        console.print_line()
        if self.knows_policy:
            console.print_list("The policy compresses", self.compressed)
        if self.excluded and self.compressed:
            console.print_list("Except", self.excluded)
        if self.migration and self.migration.phase:
            progress = f", {self.migration.progress} resources" if self.migration.progress else ""
            console.print_line(f"Migration: {self.migration.phase}{progress}")
        for problem in self.problems:
            console.print_line(f"Not done: {problem}")
        for warning in self.warnings:
            console.print_line(f"Warning: {warning}")


@click.command("status")
@with_connection(ETCD_OF_KUBECONFIG, kubernetes=True)
@output_option()
def status(connection: ConnectionOptions, style: str) -> int:
    """Show what is compressed, the file that each API server has loaded, and the migration.

    Exits with 1 until all API servers have loaded the policy and the migration is complete.
    """
    result = run_until_signal(_read(connection))
    console.show(result, style)
    return ExitCode.FAILED if result.problems else ExitCode.DONE


async def _read(connection: ConnectionOptions) -> CompressionResult:
    """Ask the API servers, read the operator's report, and list what is not done yet.

    The operator's conditions count only if they are about the object's current generation.
    """
    from etcdmaint.api.compression import StorageCompressionStatus
    from etcdmaint.api.conditions import find_condition
    from etcdmaint.api.metadata import generation_of
    from etcdmaint.cli.compression.plan import render_policy_file
    from etcdmaint.compression.policy_selectors import format_selector
    from etcdmaint.rollout.servers.fleet import (
        BEHIND_GATEWAY,
        converged_condition,
        read_api_servers,
        server_rows,
    )
    from etcdmaint.rollout.servers.kubeadm import survives_upgrade

    async with connection.kubernetes.api() as api:
        objects = CompressionObject(api, connection.object_name)
        obj = await objects.find_unless_elsewhere() or {}
        fleet = await read_api_servers(api)
        spec = obj.get("spec", {})
        reported = StorageCompressionStatus.from_object(obj)
        policy = render_policy_file(spec).policy
        # Whether `kubeadm upgrade` would keep the API servers' flags; None if that does not apply.
        upgrade = await survives_upgrade(api, fleet, policy)
    convergence = converged_condition(fleet, policy)
    # A status is True, False, or None for unknown.
    problems = [] if convergence.status else [convergence.message]
    if convergence.status is False and not obj:
        problems = ["no StorageCompressionConfiguration describes the file of the API servers"]
    elif (
        problems and "gateway" in spec and ("migration" not in spec or fleet.addresses_before_1_38)
    ):
        problems = ["this policy is for gateways: see `etcdmaint gateway status`"]
    is_report_current = not obj or reported.observed_generation == generation_of(obj)
    if not is_report_current:
        problems.append("the operator has not seen this policy yet")
    ready = find_condition(reported.conditions if is_report_current else (), "Ready") or {}
    if ready.get("status") == "False" and (
        fleet.addresses_before_1_38 or ready.get("reason") == "Forbidden"
    ):
        # The operator knows its own rights, and the gateways.
        problems = [str(ready.get("message"))]
    problems += [
        str(each.get("message"))
        for each in (reported.conditions if is_report_current else ())
        if each.get("status") != "True"
        and (each.get("type") in ("Fits", "Migrated") or each.get("reason") == BEHIND_GATEWAY)
    ]
    warnings = [upgrade.message] if upgrade and not upgrade.status else []
    if not obj:
        # Gateways go on compressing after their object was deleted.
        warnings.append(f"{objects.not_found}. For gateways, see `etcdmaint gateway status`")
    return CompressionResult(
        [format_selector(each) for each, rule in policy.selected.items() if rule.compresses],
        [format_selector(each) for each, rule in policy.selected.items() if not rule.compresses],
        policy.hash,
        convergence.status,
        server_rows(fleet, policy),
        reported.migration if is_report_current else None,
        list(dict.fromkeys(problems)),
        warnings,
        knows_policy=bool(obj),
    )
