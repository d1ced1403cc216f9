"""One address for whichever members there are, so that replacing them needs no restart of the API server."""

import contextlib
import select
import socket
import socketserver
import threading


@contextlib.contextmanager
def balancer(choose_port, tap=None):
    """Yield a URL whose connections are passed on to the loopback port that `choose_port` returns.

    `tap(client_socket)` returns a function that sees `(data, is_answer)` before it is passed on.
    """

    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with (
                contextlib.suppress(OSError, LookupError),
                socket.create_connection(("127.0.0.1", choose_port())) as member,
            ):
                other = {member: self.request, self.request: member}
                see = tap and tap(self.request)
                for each in other:
                    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while True:
                    for source in select.select(list(other), [], [])[0]:
                        if not (data := source.recv(1 << 20)):
                            return
                        if see:
                            see(data, source is member)
                        other[source].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
