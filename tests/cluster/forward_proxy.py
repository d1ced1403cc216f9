"""A stand-in for an HTTP CONNECT and SOCKS5 proxy. Every tunnel leads to one port on loopback."""

import contextlib
import select
import socket
import socketserver
import threading


class Tunnel(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            if self.accept():
                with socket.create_connection(("127.0.0.1", self.server.target)) as upstream:
                    other = {upstream: self.request, self.request: upstream}
                    while data := (ready := select.select(other, (), ())[0][0]).recv(1 << 16):
                        other[ready].sendall(data)

    def accept(self):
        """Let in the user `me` with the password `hush`."""
        client = self.request
        greeting = client.recv(4096)
        if greeting.startswith(b"CONNECT"):
            known = b"Basic bWU6aHVzaA==" in greeting
            client.sendall(b"HTTP/1.1 %d -\r\n\r\n" % (200 if known else 407))
            return known
        client.sendall(b"\5\2")
        known = client.recv(512) == b"\1\2me\4hush"
        client.sendall(b"\1\0" if known else b"\1\1")
        if known and client.recv(512):
            client.sendall(b"\5\0\0\1\0\0\0\0\0\0")
        return known


@contextlib.contextmanager
def forward_proxy(target):
    """Yield the proxy's host:port."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as server:
        server.target, server.daemon_threads = target, True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
