"""Writes histories into a real etcd, and measures its file."""

from etcdmaint.compression import frame
from tests.controlplane.gateway import text
from tests.etcd.planting import client_of

SMALL = frame.encode(b'{"kind":"ConfigMap","apiVersion":"v1","data":{"a":"' + b"x" * 3000 + b'"}}')


def committed_size(member):
    """Return the file's size with all writes. etcd commits before it hashes."""
    member.gateway.post("/v3/maintenance/hash", {}, 60)
    return member.status().db_size


QUOTA = 16 << 20


async def fill(cluster, share, *, between=True):
    """Secrets of 100 KB, with the old revisions of a small value between them or after them.

    The amount is fixed, and `settle` removes the free pages. A larger share needs `fill_exactly`.
    """
    assert share <= 0.7, "with its free pages, the burst could fill etcd"
    number = int(share * QUOTA / 104_000)
    secrets = [(b"/registry/secrets/a/%d" % n, b"x" * 100_000) for n in range(number)]
    pulses = [(b"/registry/leases/a/pulse", b"")] * number
    mixed = [each for pair in zip(secrets, pulses, strict=True) for each in pair]
    async with client_of(cluster) as client:
        for key, value in mixed if between else secrets + pulses:
            await client.put(key, value)
    settle(cluster)


def settle(cluster):
    """A burst leaves up to a sixth of the quota in free pages, by chance."""
    cluster.etcdctl("defrag", "--command-timeout=60s")
    committed_size(cluster.members[0])


def expire_events_between_secrets(cluster, share, leases):
    """Each Secret was followed by an Event. The end of a lease deletes its Events in one revision."""
    door, number = cluster.members[0].gateway, int(share * QUOTA / 104_000)
    ids = [door.post("/v3/lease/grant", {"TTL": 3600})["ID"] for _ in range(leases)]
    for n in range(number):
        door.put(b"/registry/secrets/a/%d" % n, b"x" * 100_000)
        event = {"key": text(b"/registry/events/a/%d" % n), "lease": ids[n * leases // number]}
        door.post("/v3/kv/put", event)
        if n % 15 == 14:
            door.post("/v3/maintenance/defragment", {}, 60)  # or the burst itself can fill etcd
    settle(cluster)
    door.compact(door.status().revision)
    for each in ids:
        door.post("/v3/lease/revoke", {"ID": each})
