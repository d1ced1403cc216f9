"""Finds the EtcdDefragPolicies of a cluster without reading those of the whole fleet."""

from __future__ import annotations

from typing import Generic, TypeVar

from etcdmaint.api.objects import cluster_of
from etcdmaint.handlers.runtime.controller import Tracked
from etcdmaint.kube.resources import ObjectRef

T = TypeVar("T", bound=Tracked)


class PolicyIndex(Generic[T]):
    """Policies by the namespace and name in their clusterRef. Not by its kind, which discovery can change."""

    def __init__(self) -> None:
        self._policies: dict[tuple[str, str], list[T]] = {}
        self._names: dict[T, tuple[str, str]] = {}

    def note(self, policy: T, exists: bool) -> None:
        """A policy is new, has changed, or is gone."""
        name = cluster_of(policy.obj)[:2] if exists else None
        if self._names.get(policy) == name:
            return  # It keeps its place: of two policies with the same cause, the first creates the run.
        if (before := self._names.pop(policy, None)) is not None:
            self._policies[before].remove(policy)
            if not self._policies[before]:
                del self._policies[before]
        if name is not None:
            self._names[policy] = name
            self._policies.setdefault(name, []).append(policy)

    def naming(self, cluster: ObjectRef) -> tuple[T, ...]:
        """Return the policies that name this cluster, or one of another kind with its name."""
        return tuple(self._policies.get((cluster.namespace, cluster.name), ()))
