"""Fills the metrics of StorageCompressionConfigurations from their stored statuses."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from etcdmaint.api.compression import StorageCompressionStatus
from etcdmaint.handlers.runtime.controller import Tracked
from etcdmaint.moved import moved_names
from etcdmaint.observability import metrics

__getattr__ = moved_names(__name__)


def show_statuses(objects: Iterable[Tracked]) -> None:
    """Fill the gauges from the stored statuses."""
    conditions: Counter[tuple[str, str]] = Counter()
    for it in objects:
        status, labels = StorageCompressionStatus.of(it.obj), (it.ref.namespace, it.ref.name)
        conditions.update((str(c.get("type")), str(c.get("status"))) for c in status.conditions)
        for found in status.conditions:
            words = (str(found.get(key)) for key in ("type", "status", "reason"))
            metrics.COMPRESSION_CONDITION.show(1, *labels, *words)
        if status.last_audit is not None:
            metrics.STORAGE_LAST_AUDIT.show(status.last_audit.completed_at, *labels)
            for each in status.last_audit.forms:
                metrics.STORAGE_VALUES.show(each.values, *labels, each.form)
                metrics.STORAGE_VALUES_BYTES.show(each.bytes, *labels, each.form)
    for said, count in conditions.items():
        metrics.COMPRESSION_CONFIGURATIONS.show(count, *said)
