"""Drawn workloads whose old revisions have a known writer, and the verdict on what a diagnosis says of them."""

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from itertools import count, islice
from random import Random

from etcdmaint.storage.usage import file_bytes

MIB = 1 << 20
NAMES = ("amber", "birch", "cedar", "dune")
Transaction = list[tuple[bytes, bytes | None]]
"""Keys with their values. None deletes a key."""


@cache
def _value(manager: str, size: int) -> bytes:
    head = b'{"metadata":{"managedFields":[{"manager":"%b"}]},"data":"' % manager.encode()
    return head.ljust(size - 2, b"x") + b'"}'


@dataclass
class Writer:
    """Writes `writes` values of about `size` bytes, and has `keys` keys below `folder` at a time.

    It `updates` them, `replaces` its oldest keys by new ones, or runs `jobs` that end with the deletion of
    all their keys. It is at work during `periods`, which are parts of the time from 0 to 1.
    """

    name: str
    folder: str
    style: str
    size: int
    keys: int
    writes: int
    periods: list[tuple[float, float]] = field(default_factory=lambda: [(0, 1)])
    batch: int = 1
    has_serial_names: bool = False

    def transactions(self, random: Random) -> Iterator[Transaction]:
        """Yield its transactions without end. The first ones create its keys."""
        serials = count()

        def new_keys() -> list[bytes]:
            numbers = islice(serials, self.keys)
            if not self.has_serial_names:
                numbers = (random.getrandbits(40) for _ in numbers)
            return [f"{self.folder}/{number:013}-{self.name}".encode() for number in numbers]

        def batches(keys: list[bytes], *, deletes: bool = False) -> Iterator[Transaction]:
            for start in range(0, len(keys), self.batch):
                value = _value(self.name, self.size * random.randint(18, 22) // 20)
                yield [
                    (key, None if deletes else value) for key in keys[start : start + self.batch]
                ]

        keys = new_keys()
        yield from batches(keys)
        while True:
            earlier = keys
            keys = earlier if self.style == "updates" else new_keys()
            if self.style == "replaces":
                for pair in zip(batches(keys), batches(earlier, deletes=True), strict=True):
                    yield from pair
                continue
            if self.style == "jobs":
                yield from batches(earlier, deletes=True)
            yield from batches(keys)

    def time_of(self, progress: float) -> float:
        """Return when it has done this share of its writes."""
        period, share = divmod(progress * len(self.periods), 1)
        start, end = self.periods[int(period)]
        return start + share * (end - start)


def _take(transactions: Iterator[Transaction], writes: int) -> Iterator[Transaction]:
    while writes > 0:
        yield (transaction := next(transactions))
        writes -= sum(value is not None for _, value in transaction)


class Workload:
    """The transactions `before` a compaction, if there is one, those `after` it, and the true `old_bytes`."""

    def __init__(self, writers: list[Writer], random: Random, *, is_compacted: bool = True) -> None:
        self.writers = writers
        self.before: list[Transaction] = []
        timed = []
        for writer in writers:
            source = writer.transactions(random)
            self.before += _take(source, writer.keys * is_compacted)
            own = list(_take(source, writer.writes))
            for number, transaction in enumerate(own):
                timed.append((writer.time_of((number + random.random()) / len(own)), transaction))
        self.after = [transaction for _, transaction in sorted(timed, key=lambda row: row[0])]
        self.old_bytes = Counter[str]()
        values = dict(pair for transaction in self.before for pair in transaction)
        for key, value in (pair for transaction in self.after for pair in transaction):
            name = key.rpartition(b"-")[2].decode()
            if replaced := values.get(key):
                self.old_bytes[name] += file_bytes(len(key) + len(replaced))
            if value is None:
                self.old_bytes[name] += file_bytes(len(key))
            values[key] = value

    def verdict(self, rows) -> str:
        """Judge the `rewritten` of a diagnosis: "right", "off" by 25 points, "silent" or "wrong"."""
        shares = Counter[str]()
        for row in rows:
            for name in self.old_bytes:
                if name == row.writer or name in row.resource:
                    shares[name] += row.percent
        if not shares:
            return "silent"
        if self.old_bytes[next(iter(shares))] < 0.9 * max(self.old_bytes.values()):
            return "wrong"
        total = self.old_bytes.total()
        errors = (abs(shares[name] - 100 * self.old_bytes[name] / total) for name in shares)
        return "off" if max(errors) > 25 else "right"


def drawn(seed: int, history_bytes: int = 80 * MIB, *, one_resource: bool = False) -> Workload:
    """Draw two to four writers. With `one_resource`, they share one, and some also a namespace."""
    random = Random(seed)

    def between(least: int, most: int) -> int:
        return round(math.exp(random.uniform(math.log(least), math.log(most))))

    is_kubernetes = one_resource or random.random() < 0.5
    shares = {name: random.expovariate(1) for name in random.sample(NAMES, random.randint(2, 4))}
    writers = []
    for name, share in shares.items():
        folder = f"/registry/{name}.example.com/items/web" if is_kubernetes else f"/app/{name}"
        if one_resource:
            folder = f"/registry/configmaps/{random.choice(['web', name])}"
        size = between(300, 200_000)
        writes = int(history_bytes * share / sum(shares.values()) / size)
        writes = min(max(writes, 5), 20_000)
        keys = min(between(1, 3000), writes // 5)
        batch = 1 if is_kubernetes else min(1 + writes // 3000, keys)
        writes = min(writes, 3000 * batch)
        bursts = random.randint(1, 10)
        starts = [(number + 0.8 * random.random()) / bursts for number in range(bursts)]
        in_bursts = [(start, start + random.uniform(0.02, 0.2) / bursts) for start in starts]
        periods = random.choice([[(0, 1)], [(0, 1)], [(0, random.uniform(0.3, 0.9))], in_bursts])
        style = random.choice(["updates", "updates", "replaces", "jobs"])
        is_serial = random.random() < 0.3
        writers.append(Writer(name, folder, style, size, keys, writes, periods, batch, is_serial))
    return Workload(writers, random, is_compacted=random.random() < 0.6)


def _kind(name: str) -> str:
    return f"/registry/{name}.example.com/items/web"


_PODS = "/registry/pods/web"
_STEADY = Writer("dune", _kind("dune"), "updates", 15_000, 100, 2500)
SHAPES = {
    "many keys are replaced": [
        Writer("amber", _PODS, "replaces", 1700, 20_000, 80_000, batch=50),
        _STEADY,
    ],
    "many serial keys are replaced": [
        Writer("amber", _PODS, "replaces", 1700, 20_000, 80_000, batch=50, has_serial_names=True),
        _STEADY,
    ],
    "too many keys to list are replaced": [
        Writer("amber", _PODS, "replaces", 1700, 50_000, 100_000, batch=100),
        _STEADY,
    ],
    "an ended job beside many still keys": [
        Writer("amber", _kind("amber"), "jobs", 100_000, 40, 1500, [(0, 0.7)]),
        Writer("birch", _kind("birch"), "replaces", 30_000, 500, 2000),
        Writer("cedar", _kind("cedar"), "updates", 900, 60_000, 0, batch=100),
        _STEADY,
    ],
    "short lives among many still keys": [
        Writer("amber", _PODS, "jobs", 50_000, 3, 3000),
        Writer("cedar", _PODS, "updates", 900, 15_000, 0, batch=100),
        _STEADY,
    ],
    "short lives among too many to list": [
        Writer("amber", "/registry/pods/ci", "jobs", 50_000, 3, 3000),
        Writer("cedar", _PODS, "updates", 900, 50_000, 0, batch=100),
        _STEADY,
    ],
    "a key that was busy among many": [
        Writer("amber", _PODS, "updates", 100_000, 1, 1500, [(0, 0.5)]),
        Writer("cedar", _PODS, "updates", 900, 15_000, 0, batch=100),
        _STEADY,
    ],
    "a busy key among too many to list": [
        Writer("amber", _PODS, "updates", 100_000, 1, 1500),
        Writer("cedar", _PODS, "updates", 900, 50_000, 0, batch=100),
        _STEADY,
    ],
    "too many keys to list are updated": [
        Writer("amber", _PODS, "updates", 1700, 50_000, 100_000, batch=100),
        _STEADY,
    ],
    "a few large keys beside more bytes in small ones": [
        Writer("amber", _kind("amber"), "updates", 7000, 1500, 9000),
        Writer("birch", _kind("birch"), "updates", 30_000, 60, 1500),
    ],
    "jobs with values of 1 MB": [
        Writer("amber", _kind("amber"), "jobs", 1_000_000, 150, 450),
        _STEADY,
    ],
}
"""Fixed workloads that are hard to sample. The writer of most old revisions is amber."""
