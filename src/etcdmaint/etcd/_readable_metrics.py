"""Distinguishes a member whose /metrics are late from one whose /metrics cannot be read at all."""

from __future__ import annotations

from etcdmaint.etcd.endpoint import Endpoint


class ReadableMetrics(dict[int, Endpoint]):
    """Where each member's /metrics were last read by any connection to its cluster, by member ID.

    An entry outlasts a timeout, which may be this process's own fault, but no other failure.
    """
