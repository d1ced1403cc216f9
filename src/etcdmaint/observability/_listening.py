"""Opens listening sockets as Go programs do, because users copy their addresses from etcd and Kubernetes."""

from __future__ import annotations

import socket
from typing import Final

WILDCARDS: Final = ("", "0.0.0.0", "::")  # noqa: S104 - the user chooses
"""Each means every address of this host, in both families."""


def listening_socket(host: str, port: int, backlog: int | None = None) -> socket.socket:
    """Listen at a wildcard, an address or a name. Of a name, IPv4 is preferred. Raises OSError."""
    if host in WILDCARDS:
        is_dual_stack = socket.has_dualstack_ipv6()
        family = socket.AF_INET6 if is_dual_stack else socket.AF_INET
        return socket.create_server(
            ("", port), family=family, backlog=backlog, dualstack_ipv6=is_dual_stack
        )
    candidates = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    family, *_, address = min(candidates, key=lambda each: each[0] != socket.AF_INET)
    return socket.create_server(address, family=family, backlog=backlog)
