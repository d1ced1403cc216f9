"""Opens the Kubernetes API for a `compression` command, with the encryption keys for its scans."""

import os
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, closing
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from etcdmaint.cli import console
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from etcdmaint.errors import InvalidInput
from etcdmaint.host.api_server_manifest import ApiServerManifest
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.scan_options import ScanOptions
lazy from etcdmaint.cli.compression.options import CompressionOptions

if TYPE_CHECKING:
    from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.rollout.by_command.control_plane import ControlPlane


@asynccontextmanager
async def control_plane(
    connection: ConnectionOptions, options: CompressionOptions
) -> AsyncIterator[ControlPlane]:
    """Open the Kubernetes API. Without --encryption-config, use the keys of this host's API server."""
    keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
    scope = ScanOptions(keyspace, (), options.bytes_per_second, options.chain)
    with ExitStack() as stack:
        if scope.chain is None and (chain := _encryption_keys_of_host(options.manifest)):
            scope = replace(scope, chain=stack.enter_context(closing(chain)))
        async with connection.kubernetes.api() as api:
            yield ControlPlane(connection, api, scope)


def _encryption_keys_of_host(manifest: Path) -> EncryptionChain | None:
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
