"""Two kinds of data with which `fill_exactly` brings real members to their quota, and arms NOSPACE."""

from tests.controlplane.bulk import BulkWriter
from tests.controlplane.quota import fill_exactly


def fill_with_history(cluster, key=b"/registry/events/default/k"):
    """Old revisions of one key."""
    gateway = cluster.members[0].gateway
    fill_exactly(cluster, lambda _: gateway.put(key, b"x" * 60_000))


def fill_with_values(cluster, key, size=6000, share=1.0):
    """Transactions of 48 kB. `key` gets the number of the transaction, and that of the value in it.

    Return the stored keys. A `share` of the quota below 1 arms no alarm.
    """

    def keys(batch):
        return [key(batch, number) for number in range(48_000 // size)]

    def write(batch):
        # A connection would not outlast the restarts.
        with BulkWriter(cluster.members[0].gateway) as writer:
            writer.put(keys(batch), b"x" * size)

    return {each for batch in range(fill_exactly(cluster, write, share)) for each in keys(batch)}
