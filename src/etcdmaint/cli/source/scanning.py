"""Opens an etcd or a file for the commands that scan many keys, with their options and progress line.

A `ScanOptions` says which keys to read, and how. `open_scan` returns a `ClusterScan` or a `FileScan`, whose
`feed` hands the keys to a function. Nothing large is imported before a command runs.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from etcdmaint.cli import console
from etcdmaint.cli.options import (
    DURATION,
    FILE,
    KEY,
    KEYSPACE,
    RATE,
    ParsedType,
    option,
    option_group,
)
from etcdmaint.cli.source.file_input import collecting_less, open_database
from etcdmaint.cli.source.resource_names import resource_named
from etcdmaint.clock import SystemClock
from etcdmaint.errors import InvalidInput
from etcdmaint.quantities import format_size
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND

if TYPE_CHECKING:
    from etcdmaint.cli.source.connection import ConnectionOptions
    from etcdmaint.compression.encryption.chain import EncryptionChain
    from etcdmaint.compression.policy import Policy
    from etcdmaint.compression.resources import Keyspace
    from etcdmaint.etcd.cluster import ClusterClient
    from etcdmaint.etcd.snapshot.database_file import DatabaseFile
    from etcdmaint.etcd.types import KeyValue
    from etcdmaint.storage.groups import Group
    from etcdmaint.storage.history import RevisionHistory
    from etcdmaint.storage.object_reader import ObjectReader
    from etcdmaint.storage.scan import Scanner, ScanProgress, Span

storage_prefix = option(
    "--storage-prefix",
    "kube-apiserver's --etcd-prefix. If etcd stores objects below one other prefix only, that one is used.",
    name="keyspace",
    type=KEYSPACE,
    default="/registry",
)


def _read_chain(
    ctx: click.Context, _: click.Parameter, path: Path | None
) -> EncryptionChain | None:
    """Load the keys of --encryption-config until the command ends. Raises InvalidInput."""
    if path is None:
        return None
    from etcdmaint.compression.encryption.chain import EncryptionChain
    from etcdmaint.compression.encryption.configuration import EncryptionConfiguration

    chain = EncryptionChain(EncryptionConfiguration.read(path))
    chain.reads_kms_v1 = False
    ctx.meta["etcdmaint.encryption_config"] = path
    # It may have dialled a KMS plugin.
    ctx.call_on_close(chain.close)
    return chain


encryption_config = option(
    "--encryption-config",
    "kube-apiserver's --encryption-provider-config, to decrypt values.",
    name="chain",
    type=FILE,
    callback=_read_chain,
)


@dataclass(frozen=True, slots=True)
class ScanOptions:
    """Which keys a scan reads, how fast, and how it decrypts their values.

    Each of `resources` is a group and a plural, or a key prefix. If it is empty, all keys are read. `chain` has
    the encryption keys. `patience` is the seconds to keep trying when no member can be read from.
    """

    keyspace: Keyspace
    resources: tuple[tuple[str, str] | bytes, ...] = ()
    bytes_per_second: int | None = None
    chain: EncryptionChain | None = None
    decrypt_kms: bool = False
    patience: float = 30.0

    @property
    def key_ranges(self) -> tuple[Span, ...]:
        """The keys to read."""
        from etcdmaint.etcd.types import prefix_end
        from etcdmaint.storage.scan import ALL_KEYS, merge_ranges

        prefixes = [
            each if isinstance(each, bytes) else self.keyspace.prefix(*each)
            for each in self.resources
        ]
        return merge_ranges([(each, prefix_end(each)) for each in prefixes]) or (ALL_KEYS,)

    @property
    def below_prefix(self) -> ScanOptions:
        """This scope, limited to Kubernetes' key prefix if it names no resources."""
        return self if self.resources else replace(self, resources=(self.keyspace.root,))

    @property
    def object_reader(self) -> ObjectReader:
        """The reader of the scanned values, with the encryption keys."""
        from etcdmaint.storage.object_reader import ObjectReader

        return ObjectReader(self.keyspace, self.chain)


def _scope(kms_rate: float, **values: Any) -> ScanOptions:
    """Build the Scope from the options, and apply the KMS options to its encryption keys."""
    from etcdmaint.compression.encryption.rate_limit import RateLimiter

    if not kms_rate > 0:
        raise InvalidInput("--kms-rate", "must be more than 0")
    scope = ScanOptions(**values)
    source = click.get_current_context().get_parameter_source("kms_rate")
    # Limit the calls to the KMS plugin if KMS v1 is read, which takes one for each value, or if --kms-rate was
    # typed.
    if scope.chain and (scope.decrypt_kms or source is ParameterSource.COMMANDLINE):
        scope.chain.reads_kms_v1 = scope.decrypt_kms
        scope.chain.pace = RateLimiter(kms_rate)
    return scope


def _resource(text: str) -> tuple[str, str] | bytes:
    return KEY.read(text) if "/" in text else resource_named(text)


limit_rate = option(
    "--limit-rate",
    "Read at most this many bytes per second, and pause while etcd responds slowly. 0: no limit.",
    name="bytes_per_second",
    type=RATE,
    default=format_size(DEFAULT_BYTES_PER_SECOND),
)
_decryption = (
    encryption_config,
    option(
        "--decrypt-kms",
        "Also decrypt KMS v1 values. Each one takes a call to the KMS plugin.",
        is_flag=True,
    ),
    option(
        "--kms-rate",
        "Make at most N Decrypt calls per second. The default applies only with --decrypt-kms.",
        type=float,
        default=10.0,
        metavar="N",
    ),
)
with_scope = option_group(
    "scope",
    _scope,
    option(
        "--resource",
        "Read only this resource, such as pods or deployments.apps, or only keys with this prefix, such "
        "as /registry/pods/kube-system/. Can be repeated.",
        name="resources",
        type=ParsedType("resource", _resource),
        multiple=True,
    ),
    storage_prefix,
    limit_rate,
    option(
        "--patience",
        "How long to keep trying when no member can be read from during a scan.",
        type=DURATION,
        default="30s",
    ),
    *_decryption,
)
with_prefix_and_keys = option_group("scope", _scope, storage_prefix, *_decryption)


def read_policy(path: Path) -> Policy:
    """Read a policy file with every feature allowed. Raises InvalidInput."""
    from etcdmaint.api.vocabulary import CompressionStage as Stage
    from etcdmaint.compression.policy import Policy
    from etcdmaint.compression.rule import FIRST_READER

    major, minor = max(FIRST_READER.values())
    return Policy.read(path, stage=Stage.BETA, min_compatibility_version=f"{major}.{minor}")


@dataclass(frozen=True, slots=True)
class ScanOrigin:
    """Where values were read from: a member, or a file. `fault` says what of a file is missing or damaged.

    Sizes are those of the database's file, None where the member does not tell.
    """

    name: str
    cluster_id: int | None = None
    db_size: int | None = None
    db_size_in_use: int | None = None
    fault: str = ""
    member: str | None = field(default=None, kw_only=True)


@dataclass(frozen=True, slots=True)
class ClusterScan:
    """An open cluster and its scanner. `timeout` is the seconds for a call."""

    cluster: ClusterClient
    scanner: Scanner
    timeout: float

    async def feed(
        self, progress: ScanProgress, take: Callable[[Iterable[KeyValue]], object]
    ) -> None:
        """Scan the keys of `progress`, and pass them with their values to `take`, in a thread."""
        with collecting_less():
            await self.scanner.feed(progress, take)

    async def history(
        self, progress: ScanProgress, group_of: Callable[[KeyValue], Group], keep: int
    ) -> RevisionHistory:
        """Count old revisions, and `keep` keys that have the most. Raises EtcdmaintError."""
        from etcdmaint.storage.history import estimate_history

        return await estimate_history(self.scanner, progress, group_of, keep=keep)

    async def origin(self) -> ScanOrigin:
        """Return the member that was read, and its sizes. Call it after `feed`."""
        from etcdmaint.etcd.types import MemberStatus

        member = self.scanner.source.member
        assert member is not None
        status = (await self.cluster.statuses(self.timeout))[member.id]
        sizes = (status.db_size, status.db_size_in_use) if isinstance(status, MemberStatus) else ()
        return ScanOrigin(f"member {member}", self.cluster.cluster_id, *sizes, member=str(member))

    async def beside_keys(self) -> dict[str, int]:
        """Estimate the bytes that the member stores apart from keys: its leases. Call it after `feed`."""
        from etcdmaint.storage.account import LEASE_BYTES, LEASES, count_leases

        member = self.scanner.source.member
        assert member is not None
        leases = await count_leases(self.cluster.client(member.id), self.timeout)
        return {LEASES: leases * LEASE_BYTES}


@dataclass(frozen=True, slots=True)
class FileScan:
    """An open snapshot, or the database of a stopped member. It has the methods of `ClusterScan`."""

    file: DatabaseFile

    async def feed(
        self, progress: ScanProgress, take: Callable[[Iterable[KeyValue]], object]
    ) -> None:
        """Scan the keys of `progress`, and pass them with their values to `take`, in a thread."""
        from etcdmaint.storage.scan import read_file

        await asyncio.to_thread(read_file, self.file, progress, take)

    async def history(
        self, progress: ScanProgress, group_of: Callable[[KeyValue], Group], keep: int
    ) -> RevisionHistory:
        """Read every old revision."""
        from etcdmaint.storage.history import read_history

        return await asyncio.to_thread(read_history, self.file, progress, group_of, keep)

    async def origin(self) -> ScanOrigin:
        """Return the file's name, sizes and damage. This computes the checksum of a snapshot."""
        file = self.file
        fault = await asyncio.to_thread(file.damage)
        return ScanOrigin(file.name, None, file.size, file.bytes_in_use, fault)

    async def beside_keys(self) -> dict[str, int]:
        """Count the bytes that the file has apart from keys, by part."""
        from etcdmaint.storage.account import parts_of_buckets

        return dict(parts_of_buckets(await asyncio.to_thread(self.file.measure_other_buckets)))


Reading = ClusterScan | FileScan
"""An etcd that is open to be read."""


@asynccontextmanager
async def open_scan(connection: ConnectionOptions, scope: ScanOptions) -> AsyncIterator[Reading]:
    """Open the file of --file or the cluster, and the KMS plugins, and close it at the end."""
    if connection.file is None:
        async with reading_cluster(connection, scope) as cluster:
            yield cluster
        return
    if scope.chain is not None:
        await scope.chain.connect()
    with open_database(connection.file) as file:
        yield FileScan(file)


@asynccontextmanager
async def reading_cluster(
    connection: ConnectionOptions,
    scope: ScanOptions,
    *,
    serializable: bool = True,
    keys_only: bool = False,
) -> AsyncIterator[ClusterScan]:
    """Open the cluster and the KMS plugins for a scan, and close the cluster at the end."""
    from etcdmaint.defrag.locking.lock import ClusterLockObserver
    from etcdmaint.storage.scan import Scanner
    from etcdmaint.storage.source import ReaderSource

    async with await connection.open() as cluster:
        if scope.chain is not None:
            await scope.chain.connect()
        timeout = max(connection.command_timeout, 5.0)
        source = ReaderSource(
            cluster, timeout=timeout, serializable=serializable, keys_only=keys_only
        )
        scanner = Scanner(
            source,
            clock=SystemClock(),
            lock=ClusterLockObserver(cluster),
            bytes_per_second=scope.bytes_per_second,
            patience=scope.patience,
        )
        yield ClusterScan(cluster, scanner, timeout)


def print_nothing_found(scope: ScanOptions, keys: int) -> None:
    """Say that a scan of so many keys has met no Kubernetes object."""
    if not keys:
        console.print_note("NO KEYS FOUND: check --resource and --storage-prefix")
        return
    root = scope.keyspace.root.decode("utf-8", "replace")
    console.print_note(f"no Kubernetes objects found below {root}: check --storage-prefix")


def show_scan_progress(progress: ScanProgress, what: str = "") -> AbstractAsyncContextManager[None]:
    """Return a context manager that shows the progress of a scan, after the words `what`.

    It gives no remaining time. That depends on the bytes of the keys that are left, which only reading shows.
    """
    begun = time.monotonic()

    def line() -> str:
        seconds = time.monotonic() - begun
        total = "" if progress.expected_keys is None else f" of about {progress.expected_keys}"
        text = f"{what}{progress.keys}{total} keys, {format_size(progress.bytes)}"
        if progress.waiting_for:
            return f"{text}; waiting for {progress.waiting_for}"
        return f"{text}, {format_size(int(progress.bytes / seconds))}/s"

    return console.ProgressLine(line).shown()
