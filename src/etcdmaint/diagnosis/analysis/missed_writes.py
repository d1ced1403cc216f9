"""Compares the writes that a watch has seen with what etcd has measured meanwhile. Pure.

On a busy etcd, the watch rests and skips revisions. On a starved machine, it falls behind. A client that
writes in batches can then be missed altogether, and the writers that were seen must not get its blame.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace

from etcdmaint.diagnosis.analysis.snapshots import members_with_snapshot
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.model.growth import NOISE_BYTES
from etcdmaint.diagnosis.model.pace import file_bytes_of
from etcdmaint.storage.writes.activity import WriteActivity

# A commit copies the last pages of the file, so a few large writes can grow the size in use severalfold.
_MAX_GROWTH_BY_COPIES = 10


@dataclass(frozen=True, slots=True, kw_only=True)
class MeasuredWrites:
    """The bytes that the watched member reports to have taken, in so many `seconds` around the watch."""

    seconds: float
    put: int | None
    """The keys and values of all puts. None if /metrics does not tell."""
    in_use: int
    """The growth of the size in use. It includes what no watch shows, such as leases."""


def without_minor_writers(
    facts: DiagnosisFacts, watch: WriteActivity, measured: MeasuredWrites
) -> DiagnosisFacts:
    """Return the facts without the writers in `most_written_groups`, if they explain little of what
    was measured.
    """
    rate = _unexplained_rate(facts, watch, measured) if facts.most_written_groups else 0.0
    if not rate:
        return facts
    pace = facts.growth_rates and replace(facts.growth_rates, is_unexplained=True)
    return replace(
        facts, most_written_groups=(), unexplained_bytes_per_second=rate, growth_rates=pace
    )


def _unexplained_rate(
    facts: DiagnosisFacts, watch: WriteActivity, measured: MeasuredWrites
) -> float:
    """Return the measured bytes a second if the watch explains little of them, else 0.

    The watch must explain half of the bytes that etcd counts as put, and a tenth of the growth of the size in
    use. These shares are choices, and not measurements.
    """
    watched = facts.bytes_per_second * measured.seconds
    if measured.put is not None and measured.put > max(2 * watched, NOISE_BYTES):
        return measured.put / measured.seconds
    # A snapshot or a compaction grows the size in use far beyond what is written.
    if members_with_snapshot(facts) or facts.compacting:
        return 0.0
    seen_bytes = sum(each.bytes for each in watch.groups.values())
    in_file = watched * file_bytes_of(watch) / max(seen_bytes, 1)
    # Without the count of puts, only the size in use can show what the skipped revisions held.
    is_only_measure = measured.put is None and watch.share_seen < 1
    explainable_bytes = in_file * (2 if is_only_measure else _MAX_GROWTH_BY_COPIES)
    return (
        measured.in_use / measured.seconds
        if measured.in_use > explainable_bytes + NOISE_BYTES
        else 0.0
    )


def what_was_missed(facts: DiagnosisFacts, watch: WriteActivity) -> list[str]:
    """Return the line for `DiagnosisFacts.unknown` if the watch has seen only a part, else no line."""
    sentences = []
    if watch.share_seen < 1:
        percent = math.floor(100 * watch.share_seen)
        sentences.append(f"{percent}% of the writes were seen, so the figures are estimates.")
    if facts.unexplained_bytes_per_second:
        sentences.append("The writes that were seen explain little of the growth.")
    return [f"Who writes: {' '.join(sentences)}"] if sentences else []
