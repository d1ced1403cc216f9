"""Proves that no compressed value is left, for `storage verify-downgrade` and `compression disable`.

A *frame* is a value in its compressed form, which older API servers cannot read. For a running etcd, the proof
has three parts: the API servers use this etcd, none of them can still write frames, and a scan at one revision
finds no frame and agrees with the API server's lists.
"""

from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING
lazy from collections.abc import Sequence

from etcdmaint.compression.stored_value import identify
from etcdmaint.defrag.locking.scanning import reading_cluster
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.keyspace import Location, resource_display_name
from etcdmaint.storage.reading import ClusterScan, Reading, scan_progress_text
from etcdmaint.storage.scan_options import ScanOptions
lazy from etcdmaint.compression.policy import Policy
lazy from etcdmaint.errors import KubeError
lazy from etcdmaint.kube.client import conversion_failure
lazy from etcdmaint.kube.command_connection import KubeCommandConnection
lazy from etcdmaint.rollout.plan import group_and_plural
lazy from etcdmaint.rollout.servers.api_server import ApiServerClient, ListExpired
lazy from etcdmaint.rollout.verification import (
    downgrade_findings,
    is_to_be_listed,
    why_servers_may_still_compress,
)
lazy from etcdmaint.storage.scan import ScanProgress
lazy from etcdmaint.storage.statistics import StorageStatistics

if TYPE_CHECKING:
    from etcdmaint.rollout.verification import DowngradeFinding


_ATTEMPTS = 3


@dataclass(frozen=True)
class Verification:
    """The result of a verification at `revision`.

    `asked` are the resources to verify; if it is empty, all are. `resources` has the finding for each, and
    `faults` the other reasons why nothing is proven. `file` names the file that was read instead of etcd.
    """

    asked: Sequence[str]
    verified: bool = False
    revision: int = 0
    faults: Sequence[str] = ()
    resources: Sequence[DowngradeFinding] = ()
    file: str = ""


async def verify_cluster(
    connection: KubeCommandConnection,
    scope: ScanOptions,
    apiservers: Sequence[str],
    policies: Sequence[Policy],
) -> Verification:
    """Verify that a running etcd has no frames, and that no API server may write any.

    `apiservers` are the URLs of the API servers, and `policies` the policy files that they may have loaded.
    """
    wanted = _resources(scope)
    asked = [resource_display_name(*each) for each in wanted]
    access = await connection.kubernetes.access()
    servers = [ApiServerClient(access, url) for url in apiservers]
    async with (
        reading_cluster(connection, scope, serializable=False) as etcd,
        AsyncExitStack() as stack,
    ):
        for server in servers:
            stack.push_async_callback(server.close)
        faults: Sequence[str] = await _faults_of_identity(scope, etcd, servers)
        # If this branch is skipped, the function returns below, before `read_release_and_policy` is needed.
        if not faults:
            facts = [await server.read_release_and_policy() for server in servers]
            server_count = await servers[0].count_api_servers()
            # The reasons why some API server may still write frames.
            faults = why_servers_may_still_compress(facts, server_count, policies, wanted)
            for warning in await servers[0].warnings(for_all_resources=not asked):
                connection.reporter.print_note(f"warning: {warning}")
        if faults:
            return Verification(asked, faults=faults)
        result = await _prove(scope, etcd, servers[0], asked)
        if asked or not result.verified:
            return result
        # A claim about all resources must also cover those that an API server stores in another etcd.
        # `resources_seen_compressed` has the resources of which an API server has read or written frames.
        scanned = {each.resource for each in result.resources}
        faults = [
            f"{name} had frames, and are not stored in this etcd: see --etcd-servers-overrides"
            for name in sorted(
                {name for each in facts for name in each.resources_seen_compressed} - scanned
            )
            if await servers[0].has_objects(*group_and_plural(name))
        ]
        return replace(result, verified=not faults, faults=faults)


def _resources(scope: ScanOptions) -> list[tuple[str, str]]:
    """Return the scope's resources as group and plural, without its plain key prefixes."""
    return [each for each in scope.resources if not isinstance(each, bytes)]


async def verify_file(scope: ScanOptions, file: Reading, reporter: Reporter) -> Verification:
    """Look for frames in a file. No API server is asked: the file may be another cluster's."""
    statistics = StorageStatistics(scope.object_reader)
    progress = ScanProgress(scope.below_prefix.key_ranges)
    async with reporter.show_progress(scan_progress_text(progress)):
        await file.feed(progress, statistics.add)
        origin = await file.origin()
    asked = [resource_display_name(*each) for each in _resources(scope)]
    findings = downgrade_findings(statistics, None, asked)
    faults = [f"{origin.name}: {origin.fault}"] if origin.fault else []
    verified = not faults and all(finding.verified for finding in findings)
    return Verification(asked, verified, progress.revisions[0], faults, findings, origin.name)


async def _faults_of_identity(
    scope: ScanOptions, etcd: ClusterScan, servers: list[ApiServerClient]
) -> list[str]:
    """Return a fault for each API server that is not proven to use this etcd.

    The proof is that its namespace kube-system has the same UID as the one in this etcd.
    """
    key = scope.keyspace.key(Location("", "namespaces", "", "kube-system"))
    reader = await etcd.scanner.source.reader()
    response = await reader.client.range(key, timeout=etcd.timeout)
    plaintext = scope.object_reader.plaintext(response.kvs[0]) if response.kvs else None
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
    scope: ScanOptions, etcd: ClusterScan, server: ApiServerClient, asked: Sequence[str]
) -> Verification:
    """Scan etcd at one revision, and compare each resource with the API server's list at that revision.

    Starts again if the revision is compacted meanwhile, for three attempts in all.
    """
    for attempt in range(_ATTEMPTS):
        if attempt:
            etcd.reporter.print_note("etcd compacted the revision; starting again")
        statistics = StorageStatistics(scope.object_reader)
        progress = ScanProgress(scope.below_prefix.key_ranges)
        try:
            async with etcd.show_progress(progress):
                await etcd.scanner.feed(progress, statistics.add, exact=True)
            revision = progress.revisions[0]
            findings = downgrade_findings(
                statistics, await _count_listed(server, statistics, revision), asked
            )
        except RevisionCompacted, ListExpired:
            continue
        verified = all(finding.verified for finding in findings)
        return Verification(asked, verified, revision, (), findings)
    fault = (
        f"etcd compacted the revision {_ATTEMPTS} times: verify one --resource at a time, or raise "
        "--limit-rate"
    )
    return Verification(asked, faults=[fault])


async def _count_listed(
    server: ApiServerClient, statistics: StorageStatistics, revision: int
) -> dict[str, int | str | None]:
    """Return how many objects the API server lists for each resource, or the text of its error."""
    listed: dict[str, int | str | None] = {}
    for row in statistics:
        if is_to_be_listed(row):
            resource, _, group = row.name.partition(".")
            try:
                listed[row.name] = await server.count(group, resource, revision)
            except KubeError as error:
                listed[row.name] = conversion_failure(error) or str(error)
    return listed
