"""Builds the files of nearly full stores, for `bench_migration_room`.

Gateways compress `things`, and leave `releases` alone. A key ends with the size of its value.
"""

import random
from functools import cache

from etcdmaint.compression import frame
from etcdmaint.storage.usage import file_bytes
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.etcd import EtcdCluster

PREFIX = b"/registry/example.com/"
THINGS = PREFIX + b"things/"
BUILT_FILL = 0.8
LITTLE_LOG = "--snapshot-count=2000"


@cache
def _text():
    draw = random.Random(1)
    fields = [
        f'"field{draw.randrange(30)}":"a fairly long value number {draw.randrange(10**6)}",'
        for _ in range(40_000)
    ]
    return "".join(['{"apiVersion":"v1","kind":"Thing",', *fields]).encode()


def value_of(key, *, compressed=False):
    bare = _text()[: int(key.rpartition(b"-")[2])] + b"}"
    return frame.encode(bare) if compressed and key.startswith(THINGS) else bare


def _namespace(shape, draw):
    """Return the resource and size of each object, in the order of their writes."""
    large = b"releases", draw.randrange(100_000, 1_400_000) if "aged" in shape else 440_000

    def medium(resource, number):
        return [(resource, draw.randrange(4000, 48_000)) for _ in range(number)]

    if shape == "between":
        return [*medium(b"things", 1), large]
    if shape == "even":
        return medium(b"things", 1) + medium(b"releases", 2)
    if shape == "aged-pairs":
        small = b"things", 2800
        return [small, large, small, large, small, *medium(b"releases", 30)]
    sizes = [2800] * 13 + [7500] * 5 + [80_000, 20_000, 17_000, 8000, 7000, 5000, 4000, 2000]
    things = [*medium(b"things", 18), *((b"things", size) for size in sizes)]
    # The large values stay at about a third of the bytes.
    objects = [*things * (2 if "aged" in shape else 1), large]
    return draw.sample(objects, len(objects))


def uncompressed_size(keys):
    return sum(file_bytes(len(key) + int(key.rpartition(b"-")[2])) for key in keys)


def build(folder, shape, quota):
    """Leave the files `db`, `size` and `keys` in the folder.

    An aged store grows while namespaces are deployed again, and etcd is compacted.
    """
    draw = random.Random(shape)
    namespaces = []
    flags = [LITTLE_LOG, "--backend-batch-limit=4"]
    with (
        EtcdCluster(
            folder, size=1, version="3.6.5", quota_backend_bytes=8 << 30, extra_arguments=flags
        ) as etcd,
        BulkWriter((member := etcd.members[0]).gateway) as bulk,
    ):

        def write(keys):
            for key in keys:
                bulk.put([key], value_of(key, compressed=shape == "compressed"))

        def add(size):
            while size > 0:
                name = draw.getrandbits(48)
                objects = enumerate(_namespace(shape, draw))
                namespaces.append(
                    [b"%s%s/%x/%d-%d" % (PREFIX, r, name, n, s) for n, (r, s) in objects]
                )
                write(namespaces[-1])
                size -= uncompressed_size(namespaces[-1])

        add(BUILT_FILL * quota * (0.7 if "aged" in shape else 1))
        while "aged" in shape and member.status(60).db_size < (BUILT_FILL - 0.02) * quota:
            add(0.012 * quota)
            for keys in draw.sample(namespaces, len(namespaces) // 10):
                write(keys)
            compact(member)
        bulk.put([b"built"], b"")
        compact(member)
        (folder / "size").write_text(str(member.status(60).db_size))
        member.stop()
        member.db_file.rename(folder / "db")
    (folder / "keys").write_bytes(b"\n".join(key for keys in namespaces for key in keys))


def compact(member):
    """Compact all history in one step, as a regular compactor does."""
    request = {"revision": member.status(60).revision, "physical": True}
    member.gateway.post("/v3/kv/compaction", request, 600)
