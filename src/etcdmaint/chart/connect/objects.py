"""Builds the Kubernetes objects that `etcdmaint connect` creates, except for --statefulset. Does no I/O.

An EtcdConnection tells the operator where etcd is, and names the Secrets with its certificates. An
EtcdDefragPolicy says when to defragment that etcd.
"""

import base64
from typing import Any, NamedTuple

from etcdmaint.api.names import (
    COZYSTACK_GROUP,
    COZYSTACK_VERSION,
    ETCDMAINT_GROUP,
    ETCDMAINT_VERSION,
)
from etcdmaint.api.object_name import ObjectName
lazy from etcdmaint.etcd.target import Target

Json = dict[str, Any]

CONNECTION_KIND = "EtcdConnection"

POLICY_KIND = "EtcdDefragPolicy"

NAMESPACE = "kube-system"

NAME = "kube-etcd"

EVENTS_NAME = "kube-etcd-events"
"""The name of the objects for a separate etcd that stores only Events."""

CONTROL_PLANE = ObjectName(NAMESPACE, NAME)
"""The EtcdConnection of the etcd in which the cluster stores its own objects."""


class ConnectionObjects(NamedTuple):
    """An EtcdConnection, and the Secrets that it names: first the CA's, and then the client's."""

    secrets: list[Json]
    etcd_connection: Json


def objects_for(target: Target, endpoints: list[str], name: ObjectName) -> ConnectionObjects:
    """Build an EtcdConnection, and Secrets with the target's certificates that are named after it."""
    spec: Json = {"endpoints": endpoints, "kubernetesStorage": {"prefix": target.kubernetes_prefix}}
    secrets = []
    if (tls := target.access.tls) is not None:
        authority = ObjectName(name.namespace, f"{name.name}-ca")
        client = ObjectName(name.namespace, f"{name.name}-client")
        spec["tls"] = {"caSecretRef": {"name": authority.name, "key": "ca.crt"}}
        secrets.append(_secret(authority, "Opaque", {"ca.crt": tls.ca}))
        if tls.certificate is not None and tls.key is not None:
            pair = {"tls.crt": tls.certificate, "tls.key": tls.key}
            spec["tls"]["clientCertSecretRef"] = {"name": client.name}
            secrets.append(_secret(client, "kubernetes.io/tls", pair))
        if tls.server_name is not None:
            spec["tls"]["serverName"] = tls.server_name
    return ConnectionObjects(secrets, connection_object(name, spec))


def connection_object(name: ObjectName, spec: Json) -> Json:
    """Return an EtcdConnection with this name and spec."""
    return _object(f"{ETCDMAINT_GROUP}/{ETCDMAINT_VERSION}", CONNECTION_KIND, name, spec=spec)


def policy_object(name: ObjectName, spec: Json) -> Json:
    """Return an EtcdDefragPolicy with this name and spec."""
    return _object(f"{COZYSTACK_GROUP}/{COZYSTACK_VERSION}", POLICY_KIND, name, spec=spec)


def name_of(obj: Json) -> ObjectName:
    """Return an object's namespace and name."""
    return ObjectName(obj["metadata"]["namespace"], obj["metadata"]["name"])


def _secret(name: ObjectName, kind: str, data: dict[str, bytes]) -> Json:
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    return _object("v1", "Secret", name, type=kind, data=encoded)


def _object(version: str, kind: str, name: ObjectName, **content: Any) -> Json:
    metadata = {"name": name.name, "namespace": name.namespace}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **content}
