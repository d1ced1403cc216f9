"""Helps `ClusterClient` not to wait at *vacant* endpoints: given ones at which no member is any more.

A deleted machine in a cloud drops packets. Each request to its address would take a whole timeout.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NoReturn

from etcdmaint.errors import EtcdError, MemberUnreachable
from etcdmaint.etcd._absences import SLOW_FAILURES
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.discovery import MemberLists
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.reachability import why_unreachable


class VacantClient(MemberClient):
    """The client of a vacant endpoint. It dials nothing, and every call fails at once."""

    async def open(self, *_: Any, **__: Any) -> NoReturn:
        """Raise MemberUnreachable."""
        where = str(self.endpoint)
        raise MemberUnreachable(
            f"{where}: no member was found at this address", code="UNAVAILABLE", endpoint=where
        )


def unanswered_endpoints(asked: Iterable[MemberClient], answers: MemberLists) -> set[Endpoint]:
    """Return the addresses that have neither accepted a connection nor refused it at once."""
    return {
        client.endpoint
        for client in asked
        if not client.connected
        and (
            (answer := answers.get(client)) is None
            or (isinstance(answer, EtcdError) and why_unreachable(answer) in SLOW_FAILURES)
        )
    }
