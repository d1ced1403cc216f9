"""The name that is verified in a Pod's certificate, held against gRPC and Python's ssl themselves."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock, Mock

import grpc
import pytest
from cryptography import x509

from etcdmaint.kube.pods.credentials import name_to_verify, server_certificate_names
from tests.controlplane import certificates

CA = certificates.CertificateAuthority()


@pytest.mark.parametrize(
    ("host", "names"),
    [
        ("a.peers", ["*.peers", "*.peers.apps.svc"]),
        ("a.peers", ["*.peers"]),
        ("a_a.b.c", ["*.b.c"]),
        ("a.b_b.c", ["*.b_b.c"]),
        ("a.b-.c", ["*.b-.c"]),
        ("a.b.c", ["a.b.c.", "*.b.c.", "etcd"]),
        ("a-0.b.c", ["a-*.b.c", "*.*.c", "*.x"]),
        ("10.0.0.1", ["10.0.0.1", "etcd"]),
        ("a" * 64, ["a" * 64, "etcd"]),
    ],
)
async def test_both_libraries_accept_the_name(monkeypatch, host, names):
    # Also an address is entered as a DNS name.
    monkeypatch.setattr(certificates, "_general_name", x509.DNSName)
    pair = CA.issue("server", names=names)
    reader = Mock(value=AsyncMock(return_value=pair.certificate))
    name = name_to_verify(
        host, await server_certificate_names(reader, Mock(key_mounted_at=AsyncMock()))
    )
    server = grpc.server(ThreadPoolExecutor(1))
    credentials = grpc.ssl_server_credentials([(pair.key, pair.certificate)])
    port = server.add_secure_port("127.0.0.1:0", credentials)
    server.start()
    try:
        trust = grpc.ssl_channel_credentials(CA.certificate)
        options = [("grpc.ssl_target_name_override", name), ("grpc.enable_http_proxy", 0)]
        with grpc.secure_channel(f"127.0.0.1:{port}", trust, options) as channel:
            grpc.channel_ready_future(channel).result(5)
        context = ssl.create_default_context(cadata=CA.certificate.decode())
        context.set_alpn_protocols(["h2"])
        with socket.create_connection(("127.0.0.1", port), 5) as plain:
            context.wrap_socket(plain, server_hostname=name).close()
    finally:
        server.stop(0).wait()
