"""Averages separate estimates of the old revisions, and tells from their spread who surely leads. Pure.

A *round* is one such estimate: a sample of old revisions, each with the number of revisions that it stands for.
The *leader* is the writer with the most bytes.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from statistics import fmean, stdev
from typing import Final

from etcdmaint.diagnosis.old_revisions.key_history import RevisionSample
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.groups import Grouper
from etcdmaint.storage.usage import entry_file_bytes

MIN_ROUNDS: Final = 4
"""The spread of fewer rounds says too little about their error."""
# A writer with this share of the largest one's bytes is as good an answer.
_AS_LARGE = 0.9
# Below this share nobody is blamed alone, so the order of the writers does not matter.
_LEADING_SHARE = 0.25


class Rounds:
    """The finished rounds. A writer is a field manager, or a folder of keys that name none."""

    def __init__(self, grouper: Grouper) -> None:
        self._grouper = grouper
        self._numbers = defaultdict[KeyValue, float](float)
        self._bytes_by_writer: list[Counter[str]] = []
        self.value_bytes = 0
        """The size of the values that are held."""

    def __len__(self) -> int:
        return len(self._bytes_by_writer)

    def add(self, sample: RevisionSample) -> None:
        """Add one round's estimate. Raises KmsUnavailable."""
        sizes = Counter[str]()
        writers: dict[bytes, str] = {}
        for entry, number in sample:
            # The record of a deletion names no manager. It counts for the writer of the value before it.
            if entry.version or entry.key not in writers:
                group = self._grouper.group(entry)
                writers[entry.key] = group.by or group.resource
            sizes[writers[entry.key]] += round(entry_file_bytes(entry) * number)
        for entry, number in sample:
            self.value_bytes += len(entry.value) * (entry not in self._numbers)
            self._numbers[entry] += number
        self._bytes_by_writer.append(sizes)

    @property
    def sample(self) -> RevisionSample:
        """The mean of the rounds."""
        return [(entry, number / len(self)) for entry, number in self._numbers.items()]

    @property
    def bytes(self) -> int:
        """The estimated size of all old revisions."""
        return sum(each.total() for each in self._bytes_by_writer) // max(len(self), 1)

    def has_clear_top_writer(
        self, errors: float, expected_bytes: int, unseen_bytes: int = 0
    ) -> bool:
        """Whether no writer is much larger than the first, even if so many standard `errors` are allowed for.

        A sum above the `expected_bytes` shows that the first may have been lucky, and one below them that
        another was unlucky. That writer's estimate may then be off by twice as many errors.
        `unseen_bytes` may all belong to one other writer.
        """
        if len(self) < MIN_ROUNDS:
            return False
        totals = sum(self._bytes_by_writer, Counter[str]())
        writers = [writer for writer, _ in totals.most_common()]
        if not writers or totals[writers[0]] < _LEADING_SHARE * totals.total():
            return True
        # Few rounds also misjudge their own spread. This is close to Student's t.
        errors *= 1 + 3 / len(self)
        excess = self.bytes - expected_bytes
        first = [each[writers[0]] for each in self._bytes_by_writer]
        for rival in writers[1:] or [""]:
            other = [_AS_LARGE * (each[rival] + unseen_bytes) for each in self._bytes_by_writer]
            leads = [ours - theirs for ours, theirs in zip(first, other, strict=True)]
            # The part of the lead that the miss of `expected_bytes` could explain, up to twice the allowed
            # errors.
            by_luck = min(abs(excess), 2 * errors * _standard_error(first if excess > 0 else other))
            if fmean(leads) < max(errors * _standard_error(leads), by_luck):
                return False
        return True


def _standard_error(values: Sequence[float]) -> float:
    return stdev(values) / math.sqrt(len(values))
