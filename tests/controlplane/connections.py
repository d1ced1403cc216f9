"""HTTP connections that stay open: a TLS handshake costs more than most requests of a test."""

import http.client
import ssl
from collections import deque
from collections.abc import Mapping

_CLOSED = (BrokenPipeError, ConnectionResetError, ssl.SSLEOFError, ssl.SSLZeroReturnError)


class KeptConnections:
    """The connections to one server. Any thread may use them."""

    def __init__(self, host: str, port: int, context: ssl.SSLContext | None) -> None:
        self._host, self._port, self._context = host, port, context
        # A deque's append and pop are atomic: threads share the idle connections as they come.
        self._idle: deque[http.client.HTTPConnection] = deque()

    def exchange(
        self, method: str, path: str, body: bytes | None, headers: Mapping[str, str], timeout: float
    ) -> tuple[int, bytes, http.client.HTTPMessage]:
        """Send one request; the status, the content and the headers of the answer."""
        while True:
            connection, used = self._take(timeout)
            try:
                connection.request(method, path, body, headers)
                with connection.getresponse() as answer:
                    status, content = answer.status, answer.read()
            except _CLOSED:
                connection.close()
                # A kept one that the server closed meanwhile, for instance by a restart.
                if not used:
                    raise
            except BaseException:
                connection.close()
                raise
            else:
                self._idle.append(connection)
                return status, content, answer.headers

    def close(self) -> None:
        """Drop the idle connections."""
        while self._idle:
            self._idle.pop().close()

    def _take(self, timeout: float) -> tuple[http.client.HTTPConnection, bool]:
        """An open connection that is idle, or a new one; and whether it was used before."""
        try:
            kept = self._idle.pop()
        except IndexError:
            if self._context is None:
                return http.client.HTTPConnection(self._host, self._port, timeout=timeout), False
            return (
                http.client.HTTPSConnection(
                    self._host, self._port, timeout=timeout, context=self._context
                ),
                False,
            )
        kept.timeout = timeout
        if kept.sock is not None:
            kept.sock.settimeout(timeout)
        return kept, True
