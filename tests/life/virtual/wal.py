"""A model of a member's write-ahead log on its disk. tests/etcd/test_aged_twins.py compares it with etcd's."""

SEGMENT, KEPT_FILES, PURGE_SECONDS = 64_000_000, 5, 30
_BESIDE_A_VALUE = 100


class Wal:
    """`logged` and `snapshots` are the counters of /metrics. `count` is --snapshot-count."""

    def __init__(self, count):
        self.count = count
        self.logged = self.snapshots = self.entries = 0
        self._snapshot_at = self._first_file = 0

    def append(self, entries, size):
        size += _BESIDE_A_VALUE
        self.logged += entries * size
        snapshots, self.entries = divmod(self.entries + entries, self.count + 1)
        if snapshots:
            self.snapshots += snapshots
            self._snapshot_at = self.logged - self.entries * size

    def purge(self):
        """Remove the files before the one with the last snapshot, as etcd does every `PURGE_SECONDS`."""
        beyond_kept = self.logged // SEGMENT + 1 - KEPT_FILES
        self._first_file = max(self._first_file, min(self._snapshot_at // SEGMENT, beyond_kept))

    @property
    def on_disk(self):
        """The open file has its full size, and the next one is allocated too."""
        return (self.logged // SEGMENT + 2 - self._first_file) * SEGMENT
