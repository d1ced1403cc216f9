"""Makes a small etcd compact as one of 2 GiB does.

A compaction grows the file by the pages that one batch copies. With etcd's batch of 1,000 revisions, that is a
few percent of 2 GiB, and a quarter of 64 MiB. So the batch shrinks with the quota. The pause after a batch
shrinks too, or a compaction of many small keys would take minutes.
"""

import re
from collections.abc import Sequence

# etcd's defaults: bytes, revisions, and seconds.
_QUOTA, _BATCH, _PAUSE = 2 << 30, 1000, 0.01
_SMALLEST_BATCH, _FEWEST_BATCHES = 2, 20
# These releases have no flag for the pause.
_FIXED_PAUSE = ("3.4", "3.5.15")


def scaled(arguments: Sequence[str]) -> list[str]:
    """Return the flags to add to a member's command, by its quota and the name of its program.

    A member that has its own compaction flags gets none. Neither does a release whose pause is fixed.
    """
    given = " ".join(arguments)
    named = re.search(r"/etcd-(3\.[\d.]+) ", given)
    version = named[1] if named else "3.7"
    quotas = re.findall(r"--quota-backend-bytes=(-?\d+)", given)
    batch = _batch(int(quotas[-1])) if quotas else _BATCH
    if batch == _BATCH or version in _FIXED_PAUSE or re.search("compaction-(batch|sleep)", given):
        return []
    return _flags(version, batch, _PAUSE * batch / _BATCH)


def unscaled(version: str = "3.7") -> list[str]:
    """Return the flags of a member whose quota really is small."""
    return _flags(version, _BATCH, _PAUSE)


def slow(seconds: float, keys: float, quota: int = _QUOTA, version: str = "3.7") -> list[str]:
    """Return the flags with which a compaction takes about `seconds`, as it does in a large cluster.

    `keys` is what it walks: the live keys and the old revisions, up to the revision that is compacted.
    """
    if version in _FIXED_PAUSE:
        return _flags(version, max(_SMALLEST_BATCH, int(keys * _PAUSE / seconds)), _PAUSE)
    batch = min(_batch(quota), max(_SMALLEST_BATCH, int(keys / _FEWEST_BATCHES)))
    return _flags(version, batch, seconds * batch / keys)


def _batch(quota: int) -> int:
    return max(_SMALLEST_BATCH, round(_BATCH * quota / _QUOTA)) if 0 < quota < _QUOTA else _BATCH


def _flags(version: str, batch: int, pause: float) -> list[str]:
    prefix = "--experimental-" if version.startswith(("3.4", "3.5")) else "--"
    limit = f"{prefix}compaction-batch-limit={batch}"
    sleep = f"{prefix}compaction-sleep-interval={round(pause * 1e6)}us"
    return [limit] if version in _FIXED_PAUSE else [limit, sleep]
