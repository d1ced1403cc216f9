"""Reads objects that no model describes, without importing the models."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from etcdmaint.api.vocabulary import ClusterKind

ClusterKey = tuple[str, str, str]
"""Namespace, name and kind of an object that leads to an etcd cluster."""


def part_of(obj: Mapping[str, Any], *keys: str) -> Mapping[str, Any]:
    """A nested object, empty where anything on the way is missing or is no object."""
    for key in keys:
        found = obj.get(key)
        if not isinstance(found, Mapping):
            return {}
        obj = found
    return obj


def cluster_of(obj: Mapping[str, Any]) -> ClusterKey:
    """Return what an object's clusterRef says. `ClusterResolver` finds out what it means."""
    reference = part_of(obj, "spec", "clusterRef")
    kind = reference.get("kind") or ClusterKind.ETCD_CLUSTER.value
    return str(obj["metadata"]["namespace"]), str(reference.get("name") or ""), str(kind)
