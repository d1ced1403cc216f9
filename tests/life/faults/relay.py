"""The network between the product and one member. It reports gRPC calls, and can lose or delay them."""

import contextlib
import socket
import threading
import time

import hpack

from tests.life.balancer import balancer

_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_FRAME_HEADER, _HEADERS = 9, 1


class _Calls:
    """Finds the calls of one connection (RFC 9113). gRPC neither pads nor splits such short headers."""

    def __init__(self):
        self._unread = {False: bytearray(), True: bytearray()}
        self._decoder, self._methods, self._is_grpc = hpack.Decoder(), {}, None

    def read(self, data, is_answer):
        """Yield the method of each request, or of each answer, that begins in these bytes."""
        if self._is_grpc is None:
            self._is_grpc = is_answer or data.startswith(_PREFACE)
        if not self._is_grpc:
            return
        unread = self._unread[is_answer]
        unread += data.removeprefix(_PREFACE)
        while len(unread) >= (size := _FRAME_HEADER + int.from_bytes(unread[:3])):
            kind, stream, block = unread[3], bytes(unread[5:9]), bytes(unread[_FRAME_HEADER:size])
            del unread[:size]
            if kind == _HEADERS and not is_answer:
                path = dict(self._decoder.decode(block, raw=True))[b":path"]
                self._methods[stream] = path.decode().split("/")[-1]
                yield self._methods[stream]
            elif kind == _HEADERS and stream in self._methods:
                yield self._methods.pop(stream)


class Relay:
    """Calls `report(method, is_answer, sent)` before it passes a message on."""

    def __init__(self, stack, port, report):
        self._port, self._report, self._clients = port, report, []
        self._is_cut, self._gate = False, threading.Lock()
        self._delayed = (0.0, 0.0)
        self.url = stack.enter_context(balancer(self._target, self._tap))
        stack.callback(self.reset)

    def reset(self):
        """End every connection. A message that is being reported is lost."""
        while self._clients:
            client, ended = self._clients.pop()
            ended.set()
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def cut(self):
        self._is_cut = True
        self.reset()
        yield
        self._is_cut = False

    @contextlib.contextmanager
    def delayed(self):
        with self._gate:
            began = time.time()
            yield
            self._delayed = (began, time.time())

    def _target(self):
        if self._is_cut:
            raise ConnectionRefusedError
        return self._port

    def _tap(self, client):
        calls, ended = _Calls(), threading.Event()
        self._clients.append((client, ended))

        def see(data, is_answer):
            # What is read right after a delay may have waited since its beginning.
            (began, over), now = self._delayed, time.time()
            for method in calls.read(data, is_answer):
                self._report(method, is_answer, began if now < over + 1 else now)
            with self._gate:
                if ended.is_set():
                    raise ConnectionResetError

        return see
