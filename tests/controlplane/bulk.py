"""Writes many bytes to one member over gRPC, which costs etcd less CPU time than JSON.

The messages are encoded here, so that this is not the client under test either.
"""

import math
import time
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Self

import grpc

from .gateway import Gateway, GatewayError, text

FILLING_RATE = 10_000_000
"""Bytes a second, for a writer that goes on until etcd refuses.

etcd compares the file with the quota as it was at the last commit, up to 0.1 s ago. So at this rate the file
passes the quota by about a megabyte.
"""
_IN_FLIGHT = 64
_OPTIONS = (("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1))


class BulkWriter:
    """Use it in a `with`. With TLS or a login, it writes through the `gateway` instead."""

    def __init__(self, gateway: Gateway, rate: float = math.inf) -> None:
        self._gateway, self._rate = gateway, rate
        host = f"[{gateway.host}]" if ":" in gateway.host else gateway.host
        self._channel = grpc.insecure_channel(f"{host}:{gateway.port}", _OPTIONS)
        self._txn = self._channel.unary_unary("/etcdserverpb.KV/Txn")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._channel.close()

    def put(self, keys: Sequence[bytes], value: bytes, timeout: float = 60.0) -> int:
        """Give these keys the value in one transaction, and return its revision. Raises as the gateway does."""
        due = time.monotonic() + len(keys) * len(value) / self._rate
        if self._gateway.context or self._gateway.credentials:
            encoded = text(value)
            puts = [{"requestPut": {"key": text(key), "value": encoded}} for key in keys]
            answer = self._gateway.post("/v3/kv/txn", {"success": puts}, timeout)
            revision = int(answer["header"]["revision"])
        else:
            ops = (_put(key, value) for key in keys)
            try:
                revision = _revision(self._txn(b"".join(ops), timeout=timeout))
            except grpc.RpcError as error:
                raise GatewayError(error.code().value[0], error.details()) from None
        time.sleep(max(0.0, due - time.monotonic()))
        return revision

    def put_each(self, keys: Iterable[bytes], value: bytes) -> list[str]:
        """Send a request for each key, many at a time and without TLS. Return the errors."""
        sent, errors = deque(), []
        for key in keys:
            sent.append(self._txn.future(_put(key, value), timeout=60))
            if len(sent) > _IN_FLIGHT:
                errors.append(sent.popleft().exception())
        errors += (each.exception() for each in sent)
        return [each.details() for each in errors if each]


def _put(key: bytes, value: bytes) -> bytes:
    """TxnRequest.success, RequestOp.request_put, and PutRequest's key and value."""
    return _field(2, _field(2, _field(1, key) + _field(2, value)))


def _field(number: int, content: bytes) -> bytes:
    """A field of protobuf that has a length."""
    head, length = bytearray([number << 3 | 2]), len(content)
    while length > 0x7F:
        head.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes([*head, length]) + content


def _revision(response: bytes) -> int:
    """The revision of a TxnResponse. Its header comes first, is short, and has only numbers."""
    numbers, number, shift = [], 0, 0
    for byte in response[2 : 2 + response[1]]:
        number, shift = number | (byte & 0x7F) << shift, shift + 7
        if byte < 0x80:
            numbers.append(number)
            number = shift = 0
    return dict(zip(numbers[::2], numbers[1::2], strict=True))[3 << 3]
