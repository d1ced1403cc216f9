"""Defines what the client needs of tunnels, such as port-forwards to the Pods of a StatefulSet.

A client that has tunnels dials no other address.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from pathlib import Path

    from etcdmaint.errors import EtcdError
    from etcdmaint.etcd.endpoint import Endpoint
    from etcdmaint.etcd.types import Member


class Tunnels(Protocol):
    """The only route to the members. `delay` is the seconds that a tunnel may add to a new connection."""

    delay: float

    def endpoints_of(self, member: Member, members: Sequence[Member]) -> list[Endpoint]:
        """Return where a member may be. Only the ID in an answer proves it."""

    async def route(self, endpoint: Endpoint) -> tuple[Path, str]:
        """Return the Unix socket to dial, and the name that TLS verifies. Raises MemberUnreachable."""

    async def fault(self, endpoint: Endpoint, since: float) -> EtcdError | None:
        """Say why no connection has got through since a time of `time.monotonic`; None if one has."""
