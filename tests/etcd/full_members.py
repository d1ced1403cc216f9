"""Fills real members to their quota, and reads their history."""

from __future__ import annotations

from collections.abc import Callable

from tests.controlplane.etcd import EtcdCluster
from tests.etcd import protecting


def fill(cluster: EtcdCluster, key: Callable[[int], bytes]) -> None:
    """With small values, so that the files of all members are about equally full."""
    protecting.fill(cluster, key, 20_000)


def history(number: int) -> bytes:
    return b"/registry/events/default/k%d" % (number % 3)
