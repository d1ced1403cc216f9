"""A control plane with encryption at rest, and the resources that it encrypts."""

import base64
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.types import Compare, KeyValue, PutOp, prefix_end
from etcdmaint.keyspace import Keyspace, Location
from tests.controlplane.apiserver import ControlPlane
from tests.kms_plugin import KmsPlugin


@dataclass(frozen=True)
class Resource:
    """One resource of the API, where it lies in etcd, and the provider that encrypts it here."""

    group: str
    version: str
    plural: str
    kind: str
    provider: str
    key_name: str

    def key(self, name: str) -> bytes:
        return Keyspace().key(Location(self.group, self.plural, "default", name))

    def path(self, name: str = "") -> str:
        api = f"/apis/{self.group}/{self.version}" if self.group else f"/api/{self.version}"
        return f"{api}/namespaces/default/{self.plural}{'/' if name else ''}{name}"

    @property
    def selector(self) -> str:
        return f"{self.plural}.{self.group}".rstrip(".")


RESOURCES = [
    Resource("", "v1", "secrets", "Secret", "kms:v2", "vault"),
    Resource("", "v1", "configmaps", "ConfigMap", "aesgcm", "gcm-1"),
    Resource("", "v1", "serviceaccounts", "ServiceAccount", "secretbox", "box-1"),
    Resource("coordination.k8s.io", "v1", "leases", "Lease", "aescbc", "cbc-1"),
    Resource("example.com", "v1", "widgets", "Widget", "secretbox", "wild-1"),
]


def _keyed(provider: str, names: list[str]) -> list[dict[str, Any]]:
    keys = [
        {"name": name, "secret": base64.b64encode(name.encode().ljust(32, b"."))} for name in names
    ]
    return [{provider: {"keys": [{**key, "secret": key["secret"].decode()} for key in keys]}}]


def configuration(plugin: KmsPlugin, generations: list[int]) -> bytes:
    """The file, with the keys of these generations; the first one writes."""
    kms = {"apiVersion": "v2", "name": "vault", "endpoint": plugin.endpoint, "timeout": "30s"}
    entries = [{"resources": ["secrets"], "providers": [{"kms": kms}]}]
    for resources, provider, name in (
        ("configmaps", "aesgcm", "gcm"),
        ("serviceaccounts", "secretbox", "box"),
        ("leases.coordination.k8s.io", "aescbc", "cbc"),
        ("*.example.com", "secretbox", "wild"),
    ):
        providers = _keyed(provider, [f"{name}-{generation}" for generation in generations])
        entries.append({"resources": [resources], "providers": [*providers, {"identity": {}}]})
    return json.dumps(
        {
            "apiVersion": "apiserver.config.k8s.io/v1",
            "kind": "EncryptionConfiguration",
            "resources": entries,
        }
    ).encode()


@dataclass
class Encrypted:
    """A control plane whose values are encrypted, and the means to change how."""

    plane: ControlPlane
    plugin: KmsPlugin
    file: Path

    def restart(self) -> None:
        self.plane.restart()
        self.plane.wait_established("widgets.example.com")

    def open_chain(self) -> EncryptionChain:
        return EncryptionChain(EncryptionConfiguration.load(self.file.read_bytes()))

    def create(self, resource: Resource, name: str, marker: str) -> None:
        api = f"{resource.group}/{resource.version}".lstrip("/")
        body: dict[str, Any] = {
            "apiVersion": api,
            "kind": resource.kind,
            "metadata": {"name": name, "annotations": {"marker": marker}},
        }
        self.plane.api.request("POST", resource.path(), body)

    def marker(self, resource: Resource, name: str) -> str:
        found = self.plane.kubectl(
            *("get", resource.selector, name, "--namespace=default"),
            "--output=jsonpath={.metadata.annotations.marker}",
        )
        return found.stdout

    @asynccontextmanager
    async def etcd(self) -> AsyncIterator[MemberClient]:
        endpoint = Endpoint.parse(self.plane.etcd.client_urls[0])
        async with MemberClient(endpoint, Access()) as client:
            yield client

    async def read(self, key: bytes) -> KeyValue:
        async with self.etcd() as client:
            return (await client.range(key)).kvs[0]

    async def read_all(self, resource: Resource) -> tuple[KeyValue, ...]:
        prefix = Keyspace().prefix(resource.group, resource.plural)
        async with self.etcd() as client:
            return (await client.range(prefix, prefix_end(prefix))).kvs

    async def replace(self, found: KeyValue, value: bytes) -> bool:
        """Compare and swap; False where somebody else was quicker."""
        async with self.etcd() as client:
            unchanged = Compare.mod_revision(found.key, found.mod_revision)
            result = await client.txn([unchanged], [PutOp(found.key, value, found.lease)])
        return result.succeeded
