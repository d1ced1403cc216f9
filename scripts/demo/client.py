"""A client that works on during the demo's defragmentation, and notices whether its lease survives."""

import threading
import time
from typing import Self

from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import UNANSWERED, GatewayError, text

TTL_SECONDS, BEAT_SECONDS = 5, 0.5


class Client:
    """An application of this etcd: it keeps a lease alive, and it writes.

    It does what a careful client does: when one member does not answer within a second it asks the
    next. Only under writes can a leader that is busy defragmenting lose a lease.
    """

    KEY = b"demo/alive"

    def __init__(self, cluster: EtcdCluster) -> None:
        self._doors = [member.gateway for member in cluster.members]
        answer = self._doors[0].post("/v3/lease/grant", {"TTL": TTL_SECONDS})
        self.lease = int(answer["ID"])
        self._doors[0].put(self.KEY, b"yes", lease=self.lease)
        self.beats = self.writes = 0
        self.lost = False
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._live, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._end.set()
        self._thread.join(10)

    @property
    def alive(self) -> bool:
        """Whether lease and key were there all the time and still are."""
        return not self.lost and self._doors[0].get_value(self.KEY) == b"yes"

    def _live(self) -> None:
        door, beaten_at = 0, 0.0
        while not self._end.wait(0.05):
            try:
                self._doors[door].post(
                    "/v3/kv/put", {"key": text(b"demo/write"), "value": text(b"x")}, 1.0
                )
                self.writes += 1
                # By the clock: on a slow machine even a few writes take as long as the lease.
                if time.monotonic() - beaten_at >= BEAT_SECONDS:
                    self._beat(door)
                    beaten_at = time.monotonic()
            except UNANSWERED:
                door = (door + 1) % len(self._doors)

    def _beat(self, door: int) -> None:
        answer = self._doors[door].post("/v3/lease/keepalive", {"ID": str(self.lease)}, 1.0)
        if "result" not in answer:
            raise GatewayError(0, str(answer))
        if int(answer["result"].get("TTL", 0)) > 0:
            self.beats += 1
        else:
            self.lost = True
            self._end.set()
