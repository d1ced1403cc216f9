"""Reads the gauges that the controllers show."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from prometheus_client import REGISTRY

from etcdmaint.observability.metrics import StateCollector

LABELS = {"namespace": "team-a", "name": "etcd", "kind": "EtcdConnection"}


@contextmanager
def shown(show: Callable[[], None]) -> Iterator[Callable[..., float | None]]:
    """Reads a series, of what `show` fills anew at each scrape."""
    collector = StateCollector(show)

    def value(name: str, /, **labels: str) -> float | None:
        return REGISTRY.get_sample_value(f"etcdmaint_{name}", labels)

    try:
        yield value
    finally:
        REGISTRY.unregister(collector)
