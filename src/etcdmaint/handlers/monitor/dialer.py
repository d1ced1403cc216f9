"""Lets the tasks of one etcd share one connection to it, because a TLS channel takes 90 KiB.

A *user* is a caller of `acquire`, such as the `EtcdMonitor` of the status or that of quota protection. Each
user reads the object and its Secrets itself, and keeps the connection until it releases it. So none waits for
another's requests to the Kubernetes API, and protection stays connected when the leader Lease is lost. Users
that ask at the same time share one *dial*, an attempt to connect, even if it fails.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from dataclasses import dataclass

from etcdmaint.clock import Clock
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.runtime.limiter import ConcurrencyLimiter


@dataclass(slots=True, eq=False)
class SharedConnection:
    """Holds a client, and counts its users.

    `dial_settings` is everything that it was dialled with.
    `refreshed_at` is when its member list was last read.
    """

    dial_settings: object
    client: ClusterClient
    refreshed_at: float
    user_count: int = 0
    refreshing: bool = False

    async def refresh(self, now: float, interval: float) -> None:
        """Read the member list if it is `interval` seconds old, unless another user is reading it.

        Raises what `ClusterClient.refresh` raises.
        """
        if self.refreshing or now - self.refreshed_at < interval:
            return
        # A read that fails or is cancelled may have closed channels, so it must stay due for every user.
        self.refreshing = True
        self.refreshed_at = -math.inf
        try:
            await self.client.refresh()
            self.refreshed_at = now
        finally:
            self.refreshing = False


class Dialer:
    """Dials one etcd, and keeps the newest connection for as long as it has a user.

    Each dial takes a slot of `namespace` in `limit`, which all etcds share.
    """

    def __init__(self, clock: Clock, limit: ConcurrencyLimiter, namespace: str) -> None:
        self._clock = clock
        self._limit = limit
        self._namespace = namespace
        self._newest: SharedConnection | None = None
        self._lock = asyncio.Lock()
        self._last_failure: tuple[object, EtcdError] | None = None
        """The settings and the error of the latest dial that has failed."""

    async def acquire(
        self,
        dial_settings: object,
        dial: Callable[[], Awaitable[ClusterClient]],
        *,
        dials_alone: bool = False,
    ) -> SharedConnection:
        """Return the connection with these settings, or dial one. Raises what `dial` raises.

        While another user dials, this one waits and shares the result, even an error. With `dials_alone` it
        does not wait: the other dial may hang until its timeout, although etcd answers again.
        """
        earlier_failure = self._last_failure
        async with nullcontext() if dials_alone else self._lock:
            connection = self._newest
            if connection is None or connection.dial_settings != dial_settings:
                failure = self._last_failure
                if failure and failure is not earlier_failure:
                    failed_settings, error = failure
                    if failed_settings == dial_settings:
                        raise error
                connection = await self._dial(dial_settings, dial)
            connection.user_count += 1
            return connection

    async def _dial(
        self, dial_settings: object, dial: Callable[[], Awaitable[ClusterClient]]
    ) -> SharedConnection:
        try:
            async with self._limit.slot(self._namespace):
                client = await dial()
        except EtcdError as error:
            self._last_failure = dial_settings, error
            raise
        self._newest = SharedConnection(dial_settings, client, self._clock.monotonic())
        return self._newest

    def retire(self, connection: SharedConnection) -> None:
        """Give the connection to no new user, because the cluster may have been restored under another ID."""
        if self._newest is connection:
            self._newest = None

    async def release(self, connection: SharedConnection) -> None:
        """Give the connection back, and close it if this was its last user."""
        connection.user_count -= 1
        if not connection.user_count:
            self.retire(connection)
            await connection.client.close()
