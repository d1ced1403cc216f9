"""Counts what an automatic rescue does to members, for the operator and for `etcdmaint protect`."""

from __future__ import annotations

from etcdmaint.defrag.run import Instrumentation
from etcdmaint.observability import metrics


class RescueCounter(Instrumentation):
    """Counts a rescue's work on members, but no runs: a rescue makes several, and repeats refused ones."""

    def member_finished(self, outcome: str, reason: str, reclaimed_bytes: int) -> None:
        """Count the bytes that a member has given back."""
        metrics.RECLAIMED_BYTES.inc(max(0, reclaimed_bytes))

    def defragment_seconds(self, seconds: float) -> None:
        """Count how long one successful Defragment RPC took."""
        metrics.DEFRAG_DURATION.observe(seconds)

    def leadership_transfer(self, result: str) -> None:
        """Count an attempt to move etcd's leadership."""
        metrics.LEADERSHIP_TRANSFERS.labels(result).inc()
