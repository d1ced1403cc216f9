"""Asks whether etcd's authentication is on."""

from __future__ import annotations

from etcdmaint.errors import AuthenticationRequired, PermissionDenied
from etcdmaint.etcd.calls import Caller, Rpc
from etcdmaint.etcd.proto import etcd_pb2 as pb

_AUTH_STATUS = Rpc("/etcdserverpb.Auth/AuthStatus", pb.AuthStatusResponse)


async def is_auth_enabled(member: Caller, timeout: float) -> bool:
    """Auth/AuthStatus, which needs a quorum. Raises EtcdError, and on etcd 3.4 RPCUnsupported."""
    try:
        return bool((await member.unary(_AUTH_STATUS, pb.AuthStatusRequest(), timeout)).enabled)
    except (PermissionDenied, AuthenticationRequired):
        return True
