"""`etcdmaint storage verify-downgrade`: proves that no compressed value is left before a downgrade.

It says "verified" only for what it has proven. The API server counts the same objects at the same revision,
and must be one that uses this etcd.
"""

from __future__ import annotations

from contextlib import AsyncExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.connection import ConnectionOptions, with_connection
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import FILE, output_option
from etcdmaint.cli.scanning import (
    ClusterReading,
    Scope,
    read_policy,
    reading,
    reading_cluster,
    watched,
    with_scope,
)
from etcdmaint.cli.signals import run
from etcdmaint.compression.resources import Location, named
from etcdmaint.compression.stored_value import examine, identify
from etcdmaint.errors import InvalidInput, RevisionCompacted

if TYPE_CHECKING:
    from collections.abc import Sequence

    from etcdmaint.cli.apiserver import ApiServerClient
    from etcdmaint.storage.storage_statistics import StorageStatistics
    from etcdmaint.storage.verification import DowngradeFinding

_ATTEMPTS = 3


@dataclass(frozen=True, slots=True)
class Verification(console.CommandResult):
    """What was proven at `revision`, and why nothing more could be; `asked` for nothing is all.

    `file`: the file that was read instead of etcd.
    """

    asked: Sequence[str]
    verified: bool = False
    revision: int = 0
    faults: Sequence[str] = ()
    resources: Sequence[DowngradeFinding] = ()
    file: str = ""

    def tell(self, *, wide: bool) -> None:
        """A line for each resource, and the conclusion."""
        if self.resources:
            console.print_rows(self.resources, "resource", "stored", "listed", "verified", "faults")
            console.print_line()
        for fault in self.faults:
            console.print_line(f"{fault}.")
        if self.verified:
            only = f" of {', '.join(self.asked)}" if self.asked else ""
            place = f" in {self.file}" if self.file else ""
            console.print_line(
                f"Verified at revision {self.revision}: no frame{only} is left{place}."
            )
            if self.file:
                console.print_line(
                    "Whether an API server still compresses is not known from a file."
                )
        else:
            console.print_line("NOT VERIFIED: do not downgrade.")


@click.command(
    "verify-downgrade", epilog="\b\nExit codes besides 0, 1, 2 and 130:\n  15  not verified"
)
@partial(with_connection, kubernetes=True, files=True)
@with_scope
@click.option(
    "--apiserver",
    "apiservers",
    multiple=True,
    default=("",),
    show_default=False,
    metavar="URL",
    help="Address of one API server, not of a load balancer. Repeat it for each API server of this etcd.",
)
@click.option(
    "--policy",
    "policy_files",
    type=FILE,
    multiple=True,
    help="A policy file that API servers use: they report only its hash.",
)
@output_option()
def verify_downgrade(
    connection: ConnectionOptions,
    scope: Scope,
    apiservers: tuple[str, ...],
    policy_files: tuple[Path, ...],
    style: str,
) -> int:
    """Verify that no compressed value is left, before a downgrade to a release that cannot read any.

    Reads every value at one revision, and the API server lists the same objects at that revision: the
    numbers must be equal, and no value may be compressed or unreadable. Encrypted values need
    --encryption-config. Verification fails if an API server still compresses, or does not answer. With --file,
    only the file is searched for compressed values.
    """
    policies = list(map(read_policy, policy_files))
    wanted = [each for each in scope.resources if not isinstance(each, bytes)]
    if len(wanted) < len(scope.resources):
        raise InvalidInput(
            "--resource", "must be a resource, not a key prefix: API servers list resources"
        )
    asked = [named(*each) for each in wanted]

    async def work() -> Verification:
        if connection.file is not None:
            return await _verify_file(connection, scope, asked)
        from etcdmaint.cli.apiserver import ApiServerClient
        from etcdmaint.storage.verification import fleet_faults

        access = await connection.kubernetes.access()
        servers = [ApiServerClient(access, url) for url in apiservers]
        async with (
            reading_cluster(connection, scope, serializable=False) as etcd,
            AsyncExitStack() as stack,
        ):
            for server in servers:
                stack.push_async_callback(server.close)
            faults: Sequence[str] = await _foreign(scope, etcd, servers)
            if not faults:
                facts = [await server.facts() for server in servers]
                known = await servers[0].known_servers()
                faults = fleet_faults(facts, known, policies, wanted)
            if faults:
                return Verification(asked, faults=faults)
            return await _prove(scope, etcd, servers[0], asked)

    result = run(work())
    console.show(result, style)
    return ExitCode.DONE if result.verified else ExitCode.NOT_VERIFIED


async def _verify_file(
    connection: ConnectionOptions, scope: Scope, asked: Sequence[str]
) -> Verification:
    """Look for frames in a file. No API server is asked: the file may be another cluster's."""
    from etcdmaint.storage.scan import ScanProgress
    from etcdmaint.storage.storage_statistics import StorageStatistics
    from etcdmaint.storage.verification import judge

    statistics = StorageStatistics(scope.keyspace, decrypt_for=scope.decrypt_for)
    progress = ScanProgress(scope.below_prefix.spans)
    async with reading(connection, scope) as file, watched(progress):
        await file.feed(progress, statistics.add)
        origin = await file.origin()
    findings = judge(statistics, None, asked)
    faults = [f"{origin.name}: {origin.fault}"] if origin.fault else []
    verified = not faults and all(finding.verified for finding in findings)
    return Verification(asked, verified, progress.revisions[0], faults, findings, origin.name)


async def _foreign(scope: Scope, etcd: ClusterReading, servers: list[ApiServerClient]) -> list[str]:
    """List the API servers that are not proven to use this etcd: the UID of kube-system must be the same."""
    key = scope.keyspace.key(Location("", "namespaces", "", "kube-system"))
    reader = await etcd.scanner.source.reader()
    found = await reader.client.range(key, timeout=etcd.timeout)
    plaintext = None
    if found.kvs:
        decrypt = scope.decrypt_for("", "namespaces")
        _, plaintext, _ = examine(found.kvs[0].value, key, decrypt)
    uid = identify(plaintext).uid if plaintext else ""
    if not uid:
        return [
            f"{key.decode()} cannot be read, which would prove that the API servers use this etcd"
        ]
    return [
        f"{server.url} does not use this etcd: its namespace kube-system has another UID"
        for server in servers
        if await server.cluster_uid() != uid
    ]


async def _prove(
    scope: Scope, etcd: ClusterReading, server: ApiServerClient, asked: Sequence[str]
) -> Verification:
    """Compare the numbers of each resource. Start again when the revision is compacted meanwhile."""
    from etcdmaint.cli.apiserver import ListExpired
    from etcdmaint.storage.scan import ScanProgress
    from etcdmaint.storage.storage_statistics import StorageStatistics
    from etcdmaint.storage.verification import judge

    for attempt in range(_ATTEMPTS):
        if attempt:
            console.print_note("etcd compacted the revision; starting again")
        statistics = StorageStatistics(scope.keyspace, decrypt_for=scope.decrypt_for)
        progress = ScanProgress(scope.below_prefix.spans)
        try:
            async with watched(progress):
                await etcd.scanner.feed(progress, statistics.add, exact=True)
            revision = progress.revisions[0]
            findings = judge(statistics, await _listed(server, statistics, revision), asked)
        except (RevisionCompacted, ListExpired):
            continue
        verified = all(finding.verified for finding in findings)
        return Verification(asked, verified, revision, (), findings)
    fault = (
        f"etcd compacted the revision {_ATTEMPTS} times: verify one --resource at a time, or raise "
        "--limit-rate"
    )
    return Verification(asked, faults=[fault])


async def _listed(
    server: ApiServerClient, statistics: StorageStatistics, revision: int
) -> dict[str, int | str | None]:
    """Ask the API server how many objects each resource has, or why it does not tell."""
    from etcdmaint.kube.client import KubeError
    from etcdmaint.storage.verification import is_to_be_listed

    listed: dict[str, int | str | None] = {}
    for row in statistics:
        if is_to_be_listed(row):
            resource, _, group = row.name.partition(".")
            try:
                listed[row.name] = await server.count(group, resource, revision)
            except KubeError as error:
                listed[row.name] = str(error)
    return listed
