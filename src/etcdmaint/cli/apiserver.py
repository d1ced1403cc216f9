"""Asks an API server what `storage` has to know: its release, its policy, what it stores.

Imported when they are asked, since the Kubernetes client is not needed for anything else here. Only
metadata is listed: no object's content leaves the API server.
"""

from __future__ import annotations

import asyncio
import re
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import urlencode

import click

from etcdmaint.cli.console import CommandResult, print_line, print_rows
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdmaintError
from etcdmaint.kube.access import ApiAccess
from etcdmaint.kube.api_servers import api_server_hosts, served_resource
from etcdmaint.kube.client import Json, KubeApi, KubeError
from etcdmaint.kube.cluster_identity import unproven_reason
from etcdmaint.kube.fleet import LoadedPolicy
from etcdmaint.kube.resources import NAMESPACES
from etcdmaint.quantities import format_bytes
from etcdmaint.storage.verification import ApiServer

if TYPE_CHECKING:
    from etcdmaint.cli.connection import ConnectionOptions
    from etcdmaint.etcd.cluster import ClusterClient

_METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
_LATER = (429, 503, 504)
_PATIENCE, _RETRY_SECONDS = 30.0, 1.0
_STORAGE = re.compile(
    r"^apiserver_(resource_objects|storage_objects|resource_size_estimate_bytes|storage_size_bytes)"
    r"\{([^}]*)\} (\S+)",
    re.MULTILINE,
)
_LABEL = re.compile(r'(\w+)="([^"]*)"')


@dataclass(frozen=True, slots=True)
class StoredResource:
    """A resource as an API server counts it; null where it does not say how many bytes there are."""

    resource: str
    values: int
    bytes: int | None


@dataclass(frozen=True, slots=True)
class StorageMetrics(CommandResult):
    """What an API server says of its etcd: the size of the database's file, and the objects."""

    db_size: int | None
    resources: list[StoredResource]

    def tell(self, *, wide: bool) -> None:
        """A line for each resource, and what is not known."""
        print_rows(self.resources, "resource", "values", "bytes")
        print_line()
        if self.db_size is not None:
            print_line(f"The database's file has {format_bytes(self.db_size)}.")
        print_line(
            "These are the API server's own figures. It counts once a minute, and estimates sizes. It does not "
            "tell how much of the file is old revisions or free pages, which objects are large, nor what other "
            "clients store in this etcd."
        )
        if any(row.bytes is None for row in self.resources):
            print_line("It does not tell the sizes that are missing: no release does for Events.")


async def read_storage_metrics(api: KubeApi) -> StorageMetrics:
    """Read what an API server's /metrics say of storage. Raises KubeError."""
    values: dict[str, int] = {}
    sizes: dict[str, int] = {}
    db_size = None
    for family, labels, number in _STORAGE.findall(await api.text("/metrics")):
        label = dict(_LABEL.findall(labels))
        amount = int(float(number))
        if family == "storage_size_bytes":
            db_size = max(db_size or 0, amount)
        elif amount >= 0:  # -1: it could not count them
            name = ".".join(filter(None, (label["resource"], label.get("group"))))
            (sizes if family == "resource_size_estimate_bytes" else values)[name] = amount
    if not values:
        raise KubeError("the API server's /metrics do not say what it stores")
    rows = [
        StoredResource(name, number, sizes.get(name) or None) for name, number in values.items()
    ]
    rows = [row for row in rows if row.values]
    return StorageMetrics(
        db_size, sorted(rows, key=lambda row: (-(row.bytes or 0), -row.values, row.resource))
    )


async def check_etcd(
    connection: ConnectionOptions, cluster: ClusterClient, api: KubeApi, keyspace: Keyspace
) -> None:
    """Refuse keys that are not the API servers' own: what they have says nothing about them."""
    prefix, timeout = keyspace.root.decode("utf-8", "replace"), connection.command_timeout
    if why := await unproven_reason(cluster, api, prefix, timeout=timeout):
        raise click.ClickException(
            f"it is not proven that the API servers store their objects in this etcd, below {prefix}: {why}. "
            "Name the EtcdConnection by --connection"
        )


class ListExpired(EtcdmaintError):
    """The revision to list at has been compacted away."""

    reason = "ListExpired"
    retryable = True


class ApiServerClient:
    """A client of one API server, at `url` or else at the address in the kubeconfig."""

    def __init__(self, access: ApiAccess, url: str = "") -> None:
        access = access.at(url)
        self.url = access.server
        self._api = KubeApi(access, timeout=60.0)

    async def close(self) -> None:
        """Close the connections."""
        await self._api.close()

    async def facts(self) -> ApiServer:
        """Read the release and the compression policy of the API server."""
        version = str((await self._api.server_version()).get("gitVersion", ""))
        try:
            metrics = await self._api.text("/metrics")
        except KubeError:
            return ApiServer(self.url, version, None)
        loaded = LoadedPolicy.parse(metrics)
        # Two processes have not begun in the same hundredth of a second.
        return ApiServer(self.url, version, loaded.hash, loaded.started, loaded.framed)

    async def cluster_uid(self) -> str:
        """Read the UID of Namespace kube-system, which no two clusters share."""
        namespace = await self._api.get(NAMESPACES, "", "kube-system")
        return str(namespace["metadata"]["uid"])

    async def known_servers(self) -> int | None:
        """Count the API servers that renew an identity Lease; None if that is not known."""
        try:
            return len(await api_server_hosts(self._api)) or None
        except KubeError:
            return None

    async def count(self, group: str, resource: str, revision: int) -> int | None:
        """Count the objects at exactly this revision; None if the API server does not serve the resource.

        Raises ListExpired.
        """
        found = await served_resource(self._api, group, resource)
        return None if found is None else await self._count(found.path(), revision)

    async def has_objects(self, group: str, resource: str) -> bool:
        """Whether any object of this resource exists, in whichever etcd."""
        found = await served_resource(self._api, group, resource)
        return found is not None and bool((await self._page(f"{found.path()}?limit=1"))["items"])

    async def _count(self, path: str, revision: int) -> int:
        query = {"resourceVersion": str(revision), "resourceVersionMatch": "Exact"}
        number = 0
        while True:
            page = await self._page(f"{path}?{urlencode({'limit': '500', **query})}")
            number += len(page["items"] or [])
            if not (more := page["metadata"].get("continue")):
                return number
            query = {"continue": more}

    async def _page(self, path: str) -> Json:
        """Read a page of a list; try again for some seconds while the API server builds its cache."""
        deadline = time.monotonic() + _PATIENCE
        while True:
            try:
                return await self._api.document(path, _METADATA)
            except KubeError as error:
                if error.status == 410:
                    raise ListExpired("the revision has been compacted away") from None
                if error.status not in _LATER or time.monotonic() >= deadline:
                    raise
            await asyncio.sleep(_RETRY_SECONDS)
