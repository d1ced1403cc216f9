"""Finds out whether the etcd user may do everything, without changing or delaying anything."""

from __future__ import annotations

import contextlib

from etcdmaint.errors import FutureRevision, RPCTimeout
from etcdmaint.etcd.client import MemberClient

_NEVER_REACHED = 1 << 62


async def require_root(member: MemberClient, timeout: float) -> None:
    """Raise PermissionDenied if authentication is on and the user lacks the role root. Raises EtcdError."""
    with contextlib.suppress(FutureRevision, RPCTimeout):
        await member.hash_kv(_NEVER_REACHED, timeout=timeout)
