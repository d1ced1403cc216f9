"""Defines `status.flood` of an EtcdConnection: the source of the new objects that are filling etcd."""

from __future__ import annotations

from etcdmaint.api.schema import Status


class FloodSource(Status):
    """Who creates most of the new bytes, and where. Keys that are no objects have only a `prefix`."""

    resource: str | None = None
    prefix: str | None = None
    namespace: str | None = None
    writer: str | None = None
