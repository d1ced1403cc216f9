"""Finds each member's /metrics: at its client URL, at a given port, or where this host's etcd serves them.

A page counts only if it has the member's own ID, so a wrong address never gives another member's figures.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace

from etcdmaint.errors import EtcdError, RPCTimeout
from etcdmaint.etcd.access import Access
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.metrics import MemberMetrics, read_metrics


class MetricsFinder:
    """Remembers where each member's page was found. `port` replaces that of the client URLs."""

    def __init__(self, access: Access, port: int | None) -> None:
        self._access = access
        self._port = port
        self._found_at: dict[int, Endpoint] = {}

    async def read(
        self, member_id: int, client_urls: Sequence[Endpoint], timeout: float
    ) -> MemberMetrics | None:
        """Return the member's metrics, or None. `timeout` is in seconds, as `read_metrics` has it."""
        loop = asyncio.get_running_loop()
        deadline, places = loop.time() + timeout, self._places(member_id, client_urls)
        if self._access.readable_pages.get(member_id) not in places:
            self._access.readable_pages.pop(member_id, None)
        known = self._found_at.get(member_id)
        if known is not None and known in places:
            if found := await self._ask(member_id, known, timeout):
                return found
            self._found_at.pop(member_id, None)
            places.remove(known)
        # All at once: an address that drops packets must not use up the time of the others.
        async with asyncio.TaskGroup() as group:
            left = deadline - loop.time()
            tasks = [group.create_task(self._ask(member_id, p, left)) for p in places if left > 0]
            for earliest in asyncio.as_completed(tasks):
                if found := await earliest:
                    for task in tasks:
                        task.cancel()
                    return found
        return None

    async def _ask(self, member_id: int, place: Endpoint, timeout: float) -> MemberMetrics | None:
        try:
            found = await read_metrics(place, self._access, timeout=timeout)
        except RPCTimeout:
            return None
        except EtcdError:
            found = None
        readable = self._access.readable_pages
        if found is None or found.server_id != member_id:
            # Behind a balancer, a new connection may lead to the right member.
            if self._access.kept_pages is not None:
                self._access.kept_pages.drop(place)
            if readable.get(member_id) == place:
                del readable[member_id]
            return None
        self._found_at[member_id] = readable[member_id] = place
        if found.log_reading is None:
            return found
        counter, now = self._access.raft_logs[member_id], asyncio.get_running_loop().time()
        return replace(found, log=counter.note(found.log_reading, now, found.put_bytes))

    def _places(self, member_id: int, client_urls: Sequence[Endpoint]) -> list[Endpoint]:
        has_tls = self._access.tls is not None
        if self._port is None:
            places = [url for url in client_urls if url.secure or not has_tls]
        else:
            # Members commonly serve it without TLS there, and nothing secret is sent.
            places = [
                Endpoint(u.host, self._port, s) for s in (has_tls, False) for u in client_urls
            ]
        listeners = self._access.metrics_listeners
        local = [each for each in listeners if each.is_local and not each.is_unspecified]
        if not any(at in local for other, at in self._found_at.items() if other != member_id):
            places += local
        # The other hosts are likely to listen on the same port of their own address.
        places += (
            replace(each, host=url.host)
            for each in listeners
            if each not in local
            for url in client_urls
        )
        return list(dict.fromkeys(places))
