"""Averages separate estimates of the old revisions, and tells whether one writer surely has the most. Pure.

One random sample can blame the wrong writer by chance, and does not show its own error. So `estimate.py` draws
several, called rounds, and adds each one here. Their mean is the result, and their spread shows its error.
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
_TIE_SHARE = 0.9
# Below this share nobody is blamed alone, so the order of the writers does not matter.
_LEADING_SHARE = 0.25


class Rounds:
    """The finished rounds. A writer is a field manager, or a folder of keys that name none."""

    def __init__(self, grouper: Grouper) -> None:
        self._grouper = grouper
        self._summed_weights = defaultdict[KeyValue, float](float)
        self._bytes_by_writer: list[Counter[str]] = []
        self.value_bytes = 0
        """The size of the values that are held."""

    def __len__(self) -> int:
        return len(self._bytes_by_writer)

    def add(self, sample: RevisionSample) -> None:
        """Add one round's estimate. Raises KmsUnavailable."""
        sizes = Counter[str]()
        writers: dict[bytes, str] = {}
        for entry, stands_for in sample:
            # The record of a deletion names no manager. It counts for the writer of the value before it.
            if entry.version or entry.key not in writers:
                group = self._grouper.group(entry)
                field_manager = group.by
                writers[entry.key] = field_manager or group.resource
            sizes[writers[entry.key]] += round(entry_file_bytes(entry) * stands_for)
        for entry, stands_for in sample:
            if entry not in self._summed_weights:
                self.value_bytes += len(entry.value)
            self._summed_weights[entry] += stands_for
        self._bytes_by_writer.append(sizes)

    @property
    def sample(self) -> RevisionSample:
        """The mean of the rounds."""
        return [
            (entry, stands_for / len(self)) for entry, stands_for in self._summed_weights.items()
        ]

    @property
    def bytes(self) -> int:
        """The estimated size of all old revisions."""
        return sum(each.total() for each in self._bytes_by_writer) // max(len(self), 1)

    def has_clear_top_writer(
        self, standard_errors: float, expected_bytes: int, unseen_bytes: int = 0
    ) -> bool:
        """Return whether the writer with the most bytes stays ahead of 90 % of each rival, despite chance.

        Its mean lead must pass two tests:

        - It is at least so many `standard_errors`, as measured by the lead's spread over the rounds.
        - It covers the difference between the estimated total and `expected_bytes`, the size that is to be
          explained. If the total is 10 MB too high, the top writer may have got those 10 MB by luck. If it is
          too low, the rival may have missed them. Luck explains at most twice that writer's allowed error.

        `unseen_bytes`, which no round has found, are credited to each rival, since one may have them all.
        The result is also True if no writer has a quarter of the bytes, because then nobody is blamed alone.
        """
        if len(self) < MIN_ROUNDS:
            return False
        totals = sum(self._bytes_by_writer, Counter[str]())
        writers = [writer for writer, _ in totals.most_common()]
        if not writers or totals[writers[0]] < _LEADING_SHARE * totals.total():
            return True
        # Few rounds also misjudge their own spread. This is close to Student's t.
        standard_errors *= 1 + 3 / len(self)
        overestimated_bytes = self.bytes - expected_bytes
        top_bytes = [each[writers[0]] for each in self._bytes_by_writer]
        # A lone writer is compared with a nameless rival, which has only the unseen bytes.
        for rival in writers[1:] or [""]:
            rival_bytes = [
                _TIE_SHARE * (each[rival] + unseen_bytes) for each in self._bytes_by_writer
            ]
            leads = [ours - theirs for ours, theirs in zip(top_bytes, rival_bytes, strict=True)]
            misjudged_bytes = top_bytes if overestimated_bytes > 0 else rival_bytes
            max_luck = 2 * standard_errors * _standard_error(misjudged_bytes)
            lead_by_luck = min(abs(overestimated_bytes), max_luck)
            if fmean(leads) < max(standard_errors * _standard_error(leads), lead_by_luck):
                return False
        return True


def _standard_error(values: Sequence[float]) -> float:
    return stdev(values) / math.sqrt(len(values))
