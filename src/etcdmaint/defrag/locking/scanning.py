"""Opens a running etcd for a scan that waits while a run holds the cluster's lock."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from etcdmaint.clock import SystemClock
from etcdmaint.storage.reading import ClusterScan
from etcdmaint.storage.scan_options import ScanOptions
lazy from etcdmaint.defrag.locking.lock import ClusterLockObserver
lazy from etcdmaint.etcd.command_connection import CommandConnection
lazy from etcdmaint.storage.scan import Scanner
lazy from etcdmaint.storage.source import ReaderSource

_MIN_CALL_TIMEOUT_SECONDS = 5.0


@asynccontextmanager
async def reading_cluster(
    connection: CommandConnection,
    scope: ScanOptions,
    *,
    serializable: bool = True,
    keys_only: bool = False,
) -> AsyncIterator[ClusterScan]:
    """Open the cluster and the KMS plugins for a scan, and close the cluster at the end."""
    async with await connection.open() as cluster:
        if scope.chain is not None:
            await scope.chain.connect()
        timeout = max(connection.command_timeout, _MIN_CALL_TIMEOUT_SECONDS)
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
        yield ClusterScan(cluster, scanner, timeout, connection.reporter)
