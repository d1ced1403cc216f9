"""`etcdmaint connect`: creates the EtcdConnection of a control plane's own etcd.

It uses the certificates that it has connected with, and the addresses that the members advertise. Run again,
it renews them. Printing the objects needs no Kubernetes client: `kubectl apply` can create them.
"""

from __future__ import annotations

import base64
import ipaddress
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from etcdmaint.api.names import (
    COZYSTACK_GROUP,
    COZYSTACK_VERSION,
    ETCDMAINT_GROUP,
    ETCDMAINT_VERSION,
)
from etcdmaint.cli import console
from etcdmaint.cli.connection import ConnectionOptions, with_connection
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import output_option
from etcdmaint.cli.signals import run
from etcdmaint.errors import EtcdError, InvalidInput

if TYPE_CHECKING:
    from etcdmaint.defrag.run import Target
    from etcdmaint.etcd.cluster import ClusterClient
    from etcdmaint.etcd.endpoint import Endpoint
    from etcdmaint.kube.client import KubeApi

CONNECTION_KIND, POLICY_KIND = "EtcdConnection", "EtcdDefragPolicy"
NAMESPACE = "kube-system"
NAME = "kube-etcd"

POLICY = {
    "clusterRef": {"kind": CONNECTION_KIND, "name": NAME},
    "schedule": {"cron": "0 3 * * *", "jitterSeconds": 3600},
    "startingDeadlineSeconds": 3600,
    "when": {"noSpace": True, "quotaUsageAbove": "80%"},
    "rule": {"fragmentationAbove": "45%"},
}
"""examples/etcddefragpolicy.yaml says the same."""
COMPACTION = {"interval": "5m"}
"""As kube-apiserver's own compactor has it; they take turns."""
QUOTA_PROTECTION = {"earlyCompaction": True, "rescue": True}
_PROTECTED = (
    "Quota protection is on. If history would fill etcd, the operator shortens it to as little as 75s (10s "
    "above 90% of the quota). If etcd is full, it drops all history. No live data is deleted; clients that "
    "read old revisions must list again. To turn this off, remove spec.quotaProtection."
)

Json = dict[str, Any]


@click.command("connect")
@partial(with_connection, kubernetes=True, without="connection")
@click.option(
    "--policy",
    is_flag=True,
    help="Also have etcd compacted every 5m, and defragmented each night and above 80% of its quota. A new "
    "connection also gets quota protection, which shortens history when it would fill etcd.",
)
@output_option(
    console.YAML, console.JSON, default=None, help="Print the objects instead of creating them."
)
def connect(connection: ConnectionOptions, policy: bool, style: str | None) -> int:
    """Tell the operator how to reach the etcd of this Kubernetes cluster.

    Run it on a control-plane host. It finds the certificates, asks etcd for its members, and creates in
    namespace kube-system the EtcdConnection kube-etcd with the Secrets kube-etcd-ca and
    kube-etcd-client. Run again, it renews them and says what has changed; fields that you have added
    to the EtcdConnection stay. With --policy it creates the EtcdDefragPolicy kube-etcd too, unless there
    is one.
    """
    if connection.target.access.login is not None:
        raise InvalidInput(
            "--user", "is not written into Kubernetes: make the EtcdConnection yourself"
        )
    run(_connect(connection, policy, style))
    return ExitCode.DONE


async def _connect(connection: ConnectionOptions, policy: bool, style: str | None) -> None:
    async with await connection.open() as cluster:
        objects = objects_for(connection.target, await _advertised(connection, cluster))
        if policy:
            objects[-1]["spec"]["compaction"] = COMPACTION
            objects[-1]["spec"]["quotaProtection"] = QUOTA_PROTECTION
            version = f"{COZYSTACK_GROUP}/{COZYSTACK_VERSION}"
            objects.append(_object(version, POLICY_KIND, NAME, spec=POLICY))
        if style is None:
            await _store(connection, cluster, objects)
            return
    console.print_document({"apiVersion": "v1", "kind": "List", "items": objects}, style)
    if policy:
        console.print_note(_PROTECTED)
    if connection.target.access.tls is not None:
        console.print_note(
            "warning: this has a private key with which everything in etcd can be read and changed"
        )


async def _store(
    connection: ConnectionOptions, cluster: ClusterClient, objects: list[Json]
) -> None:
    """Create or renew the objects, but never give the key of one cluster's etcd to another cluster."""
    from etcdmaint.kube.cluster_identity import unproven_reason

    prefix, timeout = connection.target.kubernetes_prefix, connection.command_timeout
    async with connection.kubernetes.api() as api:
        if why := await unproven_reason(cluster, api, prefix, timeout=timeout):
            server = (await connection.kubernetes.access()).server
            raise click.ClickException(
                f"nothing is created: it is not proven that {server} stores its objects in this "
                f"etcd: {why}. Check --kubeconfig, or print the objects with -o yaml and apply them"
            )
        await _apply(api, objects)


async def _advertised(connection: ConnectionOptions, cluster: ClusterClient) -> list[str]:
    """Return the addresses at which Pods reach the voters; warn of each voter that does not answer."""
    from etcdmaint.etcd.discovery import advertised

    found: list[str] = []
    answers = await cluster.statuses(connection.command_timeout)
    for member in cluster.members:
        if member.is_learner or not member.started:
            continue
        endpoints = advertised(member)[0]
        reachable = [endpoint.url for endpoint in endpoints if not _is_local(endpoint)]
        if not reachable:
            urls = ", ".join(member.client_urls) or "nothing"
            raise click.ClickException(
                f"member {member} advertises {urls}, which no Pod can reach: have etcd listen on the "
                "host's address as well, and advertise that"
            )
        found += reachable
        if isinstance(fault := answers[member.id], EtcdError):
            console.print_note(f"warning: member {member} does not answer: {fault}")
    return sorted(set(found))


def _is_local(endpoint: Endpoint) -> bool:
    """Whether the address leads to the host that uses it, as localhost does."""
    try:
        address = ipaddress.ip_address(endpoint.host)
    except ValueError:
        return endpoint.host == "localhost"
    return address.is_loopback or address.is_unspecified


def objects_for(target: Target, endpoints: list[str]) -> list[Json]:
    """Build the Secrets, and then the EtcdConnection that names them."""
    spec: Json = {"endpoints": endpoints, "kubernetesStorage": {"prefix": target.kubernetes_prefix}}
    objects = []
    if (tls := target.access.tls) is not None:
        authority, client = f"{NAME}-ca", f"{NAME}-client"
        spec["tls"] = {"caSecretRef": {"name": authority, "key": "ca.crt"}}
        objects.append(_secret(authority, "Opaque", {"ca.crt": tls.ca}))
        if tls.certificate is not None and tls.key is not None:
            pair = {"tls.crt": tls.certificate, "tls.key": tls.key}
            spec["tls"]["clientCertSecretRef"] = {"name": client}
            objects.append(_secret(client, "kubernetes.io/tls", pair))
        if tls.server_name is not None:
            spec["tls"]["serverName"] = tls.server_name
    version = f"{ETCDMAINT_GROUP}/{ETCDMAINT_VERSION}"
    return [*objects, _object(version, CONNECTION_KIND, NAME, spec=spec)]


def _secret(name: str, kind: str, data: dict[str, bytes]) -> Json:
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    return _object("v1", "Secret", name, type=kind, data=encoded)


def _object(version: str, kind: str, name: str, **content: Any) -> Json:
    metadata = {"name": name, "namespace": NAMESPACE}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **content}


async def _apply(api: KubeApi, objects: list[Json]) -> None:
    from etcdmaint.api.connection import ETCD_CONNECTIONS
    from etcdmaint.api.policy import DEFRAG_POLICIES
    from etcdmaint.kube.client import NotFound
    from etcdmaint.kube.resources import SECRETS

    try:
        await api.schema(ETCD_CONNECTIONS)
    except NotFound:
        raise click.ClickException(
            f"this Kubernetes API has no kind {CONNECTION_KIND}: install the chart first"
        ) from None
    for each in objects:
        resource = next(
            known
            for known in (SECRETS, ETCD_CONNECTIONS, DEFRAG_POLICIES)
            if known.kind == each["kind"]
        )
        name = each["metadata"]["name"]
        try:
            before = await api.get(resource, NAMESPACE, name)
        except NotFound:
            before = None
        if before is not None and resource is DEFRAG_POLICIES:
            console.print_line(f"{resource.kind} {NAMESPACE}/{name} left as it is")
            continue
        if before is not None and (compaction := (before.get("spec") or {}).get("compaction")):
            # To renew a certificate must neither end compaction nor change its interval.
            each["spec"]["compaction"] = compaction
        if before is not None and resource is ETCD_CONNECTIONS:
            # Only a new connection gets protection, and an existing one keeps what it has.
            each["spec"].pop("quotaProtection", None)
            if protection := before["spec"].get("quotaProtection"):
                each["spec"]["quotaProtection"] = protection
        after = await api.apply(resource, NAMESPACE, each)
        what = "created" if before is None else _difference(before, after)
        console.print_line(f"{resource.kind} {NAMESPACE}/{name} {what}")
        if before is None and "quotaProtection" in each.get("spec", {}):
            console.print_note(_PROTECTED)


def _difference(before: Json, after: Json) -> str:
    """Name the fields that have changed, without their values."""
    part = "data" if "data" in after else "spec"
    old, new = before.get(part) or {}, after[part]
    changed = [name for name in sorted({*old, *new}) if old.get(name) != new.get(name)]
    return f"changed: {', '.join(changed)}" if changed else "unchanged"
