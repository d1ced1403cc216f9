"""Which address families the probes and the gateway answer in."""

import errno
import socket
from contextlib import asynccontextmanager

import pytest

from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.gateway import server
from etcdmaint.observability.http import probes_and_metrics_app, serving


def probes(host):
    return serving(probes_and_metrics_app({}, {}), f"[{host}]:0" if ":" in host else f"{host}:0")


@asynccontextmanager
async def gateway(host):
    address = Endpoint(host=host, port=0, secure=True)
    with server._listening(server.Listener(address, address)) as sock:
        yield sock.getsockname()[1]


def answers(host, port):
    try:
        socket.create_connection((host, port)).close()
    except OSError:
        return False
    return True


@pytest.mark.parametrize("listen", [probes, gateway])
@pytest.mark.parametrize(
    ("host", "ipv4", "ipv6"),
    [
        ("", True, True),
        ("0.0.0.0", True, True),
        ("::", True, True),
        ("127.0.0.1", True, False),
        ("::1", False, True),
    ],
)
async def test_only_a_wildcard_means_both_families(listen, host, ipv4, ipv6):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    async with listen(host) as port:
        assert (answers("127.0.0.1", port), answers("::1", port)) == (ipv4, ipv6)


@pytest.mark.parametrize("listen", [probes, gateway])
@pytest.mark.parametrize("host", ["", "0.0.0.0", "::"])
async def test_a_wildcard_works_without_ipv6(listen, host, monkeypatch):
    class OnlyIPv4(socket.socket):
        """A fake of a kernel that was started with ipv6.disable=1."""

        def __init__(self, family=-1, *args, **kwargs):
            if family == socket.AF_INET6:
                raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
            super().__init__(family, *args, **kwargs)

    monkeypatch.setattr(socket, "socket", OnlyIPv4)
    async with listen(host) as port:
        assert answers("127.0.0.1", port)


@pytest.mark.parametrize("listen", [probes, gateway])
async def test_a_name_that_cannot_be_is_refused(listen):
    with pytest.raises(InvalidInput, match="names no host"):
        async with listen("a..b"):
            pass
