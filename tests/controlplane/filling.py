"""Give an etcd something to compact and defragment, quickly.

A defragmentation is only worth testing on a database with free pages in it. Those are made as they
are in life: keys are written, some are deleted, and a compaction drops the deleted revisions.
"""

import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from .bulk import BulkWriter
from .gateway import Gateway, GatewayError, text
from .processes import wait_until

# etcd refuses requests above 1.5 MiB and transactions of more than 128 operations.
_BATCH_BYTES = 1_000_000
_BATCH_KEYS = 100
_WRITERS = 4
# gRPC's Unavailable: an election is going on, or one cost the request its answer.
_UNAVAILABLE = 14


def fill(
    gateway: Gateway,
    *,
    bytes_live: int,
    bytes_deleted: int,
    value_size: int,
    prefix: bytes,
    compact: bool = True,
) -> None:
    """Write both kinds of data in one mixture, delete the one kind, and compact.

    The two are interleaved, as old and new revisions are in life, so that free pages lie all over
    the file. Keys are PREFIX + ``live/`` or ``dead/`` + a number.
    """
    live, dead = bytes_live // value_size, bytes_deleted // value_size
    kinds = _interleaved(live, dead)
    keys = [prefix + b"%s/%08d" % (kind, number) for number, kind in enumerate(kinds)]
    size = max(1, min(_BATCH_KEYS, _BATCH_BYTES // value_size))
    batches = [keys[at : at + size] for at in range(0, len(keys), size)]
    # Random, so that no layer can compress it; the same for all keys, since nobody looks.
    value = random.randbytes(value_size)

    def write(batch: list[bytes]) -> None:
        _ask(lambda: writer.put(batch, value))

    with BulkWriter(gateway) as writer, ThreadPoolExecutor(_WRITERS) as writers:
        for _ in writers.map(write, batches):
            pass
    if dead:
        _delete_prefix(gateway, prefix + b"dead/")
    if compact and keys:
        gateway.compact(gateway.put(prefix + b"done", b""))


def _interleaved(live: int, dead: int) -> list[bytes]:
    total = live + dead
    # Bresenham's rule: the dead ones spread evenly over the whole.
    return [
        b"dead" if (at + 1) * dead // total > at * dead // total else b"live" for at in range(total)
    ]


def _delete_prefix(gateway: Gateway, prefix: bytes) -> None:
    end = prefix[:-1] + bytes([prefix[-1] + 1])
    span = {"key": text(prefix), "range_end": text(end)}
    _ask(lambda: gateway.post("/v3/kv/deleterange", span, timeout=60.0))


def _ask(request: Callable[[], object]) -> None:
    """Ask for what may be done twice; a busy machine has elections that nobody called for."""

    def done() -> bool:
        try:
            request()
        except GatewayError as error:
            if error.code != _UNAVAILABLE:
                raise
            return False
        return True

    wait_until(done, "etcd answers", 60.0, pause=0.1)
