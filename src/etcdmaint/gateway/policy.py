"""Compresses values by the policy in etcd, and decompresses every compressed value.

The gateway reads the policy when it starts, and then watches it. Decompression needs no policy.
"""

from __future__ import annotations

import asyncio
import itertools
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from etcdmaint import __version__
from etcdmaint.compression.frame import decode
from etcdmaint.compression.gateway_policy import (
    PROBE,
    GatewayPolicy,
    GatewayRecord,
    framed,
    policy_key,
    records_prefix,
    transformers,
)
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.resources import named
from etcdmaint.errors import EtcdError, FrameError, InvalidInput
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.types import EventKind, KeyValue
from etcdmaint.gateway.messages import conditional, examine

if TYPE_CHECKING:
    from etcdmaint.observability.gateway import GatewayMetrics

log = logging.getLogger(__name__)

_RETRY: Final = 1.0
_RECORD_SECONDS: Final = 60
_LEAST_PAUSE: Final = 0.2
_MOST_PROBES: Final = 32
# Group, resource and namespace take less. API servers pass on namespaces of any length, and what is noted is
# written into etcd.
_LONGEST_PROBE: Final = 512
_PROBE_END: Final = f"/{PROBE}".encode()


class ValueTransformer:
    """Compresses and decompresses values by the newest policy. `prefix` is the clients' `--etcd-prefix`."""

    def __init__(self, prefix: str, metrics: GatewayMetrics) -> None:
        self.key = policy_key(prefix)
        """The key of the policy."""
        self.records = records_prefix(prefix)
        """The prefix of the gateways' records."""
        self.probes: dict[str, int] = {}
        """As `GatewayRecord` has them."""
        self.damaged_at: dict[str, int] = {}
        self.record_changed = asyncio.Event()
        """Set when the record of this gateway has to be written again."""
        self._prefix = prefix.encode()
        self._metrics = metrics
        self.adopt(None, 0)

    def adopt(self, policy: GatewayPolicy | None, revision: int, lease: int = 0) -> None:
        """Apply the policy that was written at this revision, with this lease; without one, none."""
        self.revision = revision
        self._lease = lease
        self._compress = frozenset(policy.compress if policy else ())
        rules = policy.policy if policy else Policy.absent()
        self._transformers = transformers(rules, self._prefix, self._metrics)
        self._metrics.begin(named(*selector) for selector in rules.selected)
        self.record_changed.set()

    def request(self, path: bytes, message: bytes | bytearray) -> tuple[bytes | bytearray, int]:
        """Look into a request; what to send in its place. Raises CallFailed.

        A number beside it is the revision of the policy that it rests on: etcd carries it out only while that
        is the newest. 0: it is as it was, and rests on none.
        """
        request, puts, asked = examine(path, message, self._transformers.keys.root)
        if asked.endswith(_PROBE_END) and len(asked) <= _LONGEST_PROBE:
            self._note_probe(asked.decode("utf-8", "replace"))
        frames = [(put, frame) for put in puts if (frame := self._framed(put)) is not None]
        if not frames:
            return message, 0
        for put, frame in frames:
            put.value = frame
        return conditional(request, self.key, self.revision, self._lease), self.revision

    def outdated(self, revision: int) -> None:
        """Frame nothing until the next policy arrives: etcd has another one than that of this revision."""
        if revision == self.revision:
            self.adopt(None, 0)

    def stored(self, value: bytes, key: bytes) -> bytes:
        """The plaintext of a frame. Raises FrameError."""
        transformer = self._transformers.for_key(key)
        return decode(value) if transformer is None else transformer.from_storage(value, key)[0]

    def _note_probe(self, key: str) -> None:
        # The newest one is the last.
        self.probes[key] = self.probes.pop(key, 0) + 1
        if len(self.probes) > _MOST_PROBES:
            del self.probes[next(iter(self.probes))]
        self.record_changed.set()

    def _framed(self, put: Any) -> bytes | None:
        """The frame to store in place of a PutRequest's value; verifies also what is stored as it is."""
        transformer = self._transformers.for_key(put.key)
        if transformer is None:
            return None
        try:
            frame = framed(transformer, put.value, put.key)
        except FrameError:
            self._metrics.verified(transformer.resource, intact=False)
            self.damaged_at[transformer.resource] = int(time.time())
            self.record_changed.set()
            log.error(
                "a value does not survive compression", extra={"resource": transformer.resource}
            )
            return None
        if frame is None:
            return None
        self._metrics.verified(transformer.resource, intact=True)
        return frame if transformer.resource in self._compress else None


class PolicyFollower:
    """Gives `values` the newest policy in etcd, and writes the record of this gateway.

    It asks one of `members` at a time; `connect` gives a client with the certificates as they are now.
    """

    def __init__(
        self,
        values: ValueTransformer,
        name: str,
        members: Sequence[Endpoint],
        connect: Callable[[Endpoint], MemberClient],
    ) -> None:
        self._values = values
        self._name = name
        self._members = members
        self._connect = connect
        self.fault: str | None = "the policy was not read yet"
        """Why the policy may be out of date, None while it is followed."""

    async def run(self) -> None:
        """Do both for ever. Whatever ends a watch, the policy is read anew: etcd may have been restored."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._repeat(self._follow))
            group.create_task(self._repeat(self._report))

    async def _repeat(self, work: Callable[[MemberClient], Awaitable[None]]) -> None:
        for member in itertools.cycle(self._members):
            try:
                async with self._connect(member) as client:
                    await work(client)
            except (EtcdError, InvalidInput) as error:
                if work == self._follow:
                    self.fault = str(error)
                log.warning("etcd cannot be asked about the policy", extra={"why": str(error)})
            await asyncio.sleep(_RETRY)

    async def _follow(self, member: MemberClient) -> None:
        key = self._values.key
        found = await member.range(key)
        self._take(found.kvs[0] if found.kvs else None)
        async with member.watch(key, start_revision=found.header.revision + 1) as batches:
            async for batch in batches:
                for event in batch.events:
                    self._take(event.kv if event.kind is EventKind.PUT else None)

    def _take(self, kv: KeyValue | None) -> None:
        self.fault, policy, revision, lease = None, None, 0, 0
        if kv is not None:
            try:
                policy = GatewayPolicy.parse(kv.value)
                revision, lease = kv.mod_revision, kv.lease
            except InvalidInput as error:
                # A gateway compresses nothing by a policy that it cannot read.
                self.fault = str(error)
                log.error("the policy in etcd cannot be used", extra={"why": str(error)})
        if revision != self._values.revision:
            told = policy.policy.hash if policy else "none"
            log.info("new policy", extra={"policy": told, "revision": revision})
        self._values.adopt(policy, revision, lease)

    async def _report(self, member: MemberClient) -> None:
        """Keep the record as long as this process runs: it goes with its lease."""
        values, key = self._values, self._values.records + self._name.encode()
        lease, seconds = await member.lease_grant(_RECORD_SECONDS)
        while True:
            values.record_changed.clear()
            record = GatewayRecord(
                self._name, __version__, values.revision, values.probes, values.damaged_at
            )
            await member.put(key, record.render(), lease=lease)
            # An API server could be made to ask for the probe all the time.
            await asyncio.sleep(_LEAST_PAUSE)
            while not values.record_changed.is_set():
                await member.lease_keep_alive(lease)
                with suppress(TimeoutError):
                    async with asyncio.timeout(seconds / 3):
                        await values.record_changed.wait()
