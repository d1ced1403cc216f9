"""Compression in front of encryption: a decorator over whatever writes and reads the value below.

On the way in the plaintext is framed and then handed down, on the way out the delegate comes first:
there is no way to build the other order, which would compress ciphertext. Reading goes by the bytes
and never by the policy; only writing and staleness ask the rule (rule.py). One predicate decides both, so
a value written under a policy is never stale under it.

This module must not know what the delegate is, nor talk to etcd.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Final, Protocol

from etcdmaint.compression._missing_key import missing_key
from etcdmaint.compression.frame import (
    Algorithm,
    FrameError,
    MalformedFrame,
    UnsupportedAlgorithm,
    decode,
    encode,
)
from etcdmaint.compression.inflation import LIMITER, InflationLimiter
from etcdmaint.compression.metrics import Family, Metrics, ValueOutcome, adapted
from etcdmaint.compression.resources import INTERNAL, Keyspace, named, shown
from etcdmaint.compression.rule import CompressionRule
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC

if TYPE_CHECKING:
    from etcdmaint.compression.policy import Policy

# More kinds of objects than any cluster has; hostile keys could name any number.
_MOST_TRANSFORMERS: Final = 10_000
_MAGIC_BYTES: Final = len(ENCRYPTED_MAGIC)

_log = logging.getLogger(__name__)


class Delegate(Protocol):
    """What lies under the compression: the encryption of one resource, or nothing."""

    def to_storage(self, plaintext: bytes, key: bytes, /) -> bytes:
        """The value to store; `key` is the etcd key, which encryption authenticates."""

    def from_storage(self, stored: bytes, key: bytes, /) -> tuple[bytes, bool]:
        """The plaintext, and whether it should be written again."""


class Identity:
    """No encryption: values as they are."""

    __slots__ = ()

    def to_storage(self, plaintext: bytes, _key: bytes, /) -> bytes:
        """The same bytes."""
        return plaintext

    def from_storage(self, stored: bytes, _key: bytes, /) -> tuple[bytes, bool]:
        """The same bytes, never stale.

        Raises EncryptionKeyMissing for an encrypted value, which kube-apiserver's identity refuses too. As a
        plaintext it would be stale, and a rewrite would put a frame around the encryption.
        """
        if stored[:_MAGIC_BYTES] == ENCRYPTED_MAGIC:
            raise missing_key(stored, identity_only=True)
        return stored, False


class Transformer:
    """The compression of one resource. Synchronous and safe for threads.

    `resource` is the label of the metrics (`deployments.apps`). Errors and logs tell the etcd key, that of
    a Secret up to its namespace; `redact` replaces that with its own text for a key.
    """

    __slots__ = ("_counting", "_delegate", "_limiter", "_metrics", "_redact", "resource", "rule")

    def __init__(
        self,
        rule: CompressionRule,
        delegate: Delegate,
        *,
        resource: str = "",
        metrics: Metrics | None = None,
        limiter: InflationLimiter = LIMITER,
        redact: Callable[[bytes], str] | None = None,
    ) -> None:
        self.rule = rule
        self.resource = resource
        self._delegate = delegate
        self._metrics = metrics = adapted(metrics)
        self._redact = redact or _redaction_of(resource)
        self._limiter = limiter
        # A process without a file counts nothing before it meets a frame (R137).
        self._counting = None if rule.inert else metrics

    def to_storage(self, plaintext: bytes, key: bytes) -> bytes:
        """Frame the plaintext if the rule says so, then hand it down (KEP-6264, The write path).

        Raises PlaintextTooLarge where a plaintext that begins with a zero byte does not fit into a
        frame, and whatever the delegate raises.
        """
        if not self.rule.frames(plaintext):
            if self._counting is not None:
                self._count(self._counting, "compress", self._unframed(len(plaintext)))
            return self._delegate.to_storage(plaintext, key)
        start = time.perf_counter()
        framed = encode(plaintext)
        if self._metrics is not None:
            self._metrics.observe(Family.DURATION, time.perf_counter() - start, "compress")
            stored = framed[4] == Algorithm.STORED
            self._count(
                self._metrics,
                "compress",
                ValueOutcome.STORED if stored else ValueOutcome.COMPRESSED,
            )
        return self._delegate.to_storage(framed, key)

    def from_storage(
        self, stored: bytes, key: bytes, *, timeout: float | None = None
    ) -> tuple[bytes, bool]:
        """The plaintext, and whether the value should be written again (The read path).

        Raises ChecksumMismatch, UnsupportedAlgorithm or MalformedFrame, which carry the key; after
        `timeout` seconds in the queue TimeoutError, which is none of them; and whatever the delegate
        raises. Raises TypeError if the delegate returns a `str`, as `Identity` does when it is given one.
        """
        value, stale = self._delegate.from_storage(stored, key)
        try:
            # As `is_framed`, without the cost of a call.
            framed = len(value) > 0 and value[0] < 1
        except TypeError:
            raise TypeError(f"a stored value must be bytes, not {type(value).__name__}") from None
        metrics = self._metrics if framed else self._counting
        if framed:
            value = self._unframe(value, key, timeout)
        elif metrics is not None:
            self._count(metrics, "decompress", ValueOutcome.UNFRAMED)
        if self.rule.stale(framed, value):
            stale = True
            if metrics is not None:
                direction = "to_bare" if framed else "to_framed"
                metrics.count(Family.REWRITES_NEEDED, self.resource, direction)
        return value, stale

    def _unframe(self, value: bytes, key: bytes, timeout: float | None) -> bytes:
        metrics, start = self._metrics, time.perf_counter()
        turn = self._limiter if timeout is None else self._limiter.within(timeout)
        observed = None if metrics is None else _ObservedTurn(turn, metrics)
        try:
            plaintext = decode(value, observed or turn)
        except FrameError as error:
            raise self._failure(error, key) from None
        if metrics is not None and observed is not None:
            # The wait has its own histogram, so that a full queue does not look like slow decompression.
            seconds = time.perf_counter() - start - observed.waited
            metrics.observe(Family.DURATION, seconds, "decompress")
            stored = value[4] == Algorithm.STORED
            self._count(
                metrics, "decompress", ValueOutcome.STORED if stored else ValueOutcome.DECOMPRESSED
            )
        return plaintext

    def _count(self, metrics: Metrics, operation: str, outcome: ValueOutcome) -> None:
        metrics.count(Family.OPERATIONS, self.resource, operation, outcome)

    def _failure(self, error: FrameError, key: bytes) -> FrameError:
        where = self._redact(key)
        family = Family.FORMAT_ERRORS
        if isinstance(error, UnsupportedAlgorithm):
            family = Family.UNSUPPORTED_ALGORITHM
            _log.error("stored value of a newer release: key=%s %s", where, error)
        elif isinstance(error, MalformedFrame):
            # Which check failed helps to forge values: it is told at high verbosity only.
            _log.debug("stored value is no good frame: key=%s %s", where, error)
        else:
            _log.error("stored value is damaged: key=%s", where)
        if self._metrics is not None:
            self._metrics.count(family, self.resource)
        return type(error)(f"{where}: {error}")

    def _unframed(self, size: int) -> ValueOutcome:
        if not self.rule.compresses:
            return ValueOutcome.UNFRAMED_NOT_SELECTED
        if size > self.rule.ceiling:
            return ValueOutcome.UNFRAMED_ABOVE_CEILING
        return ValueOutcome.UNFRAMED_BELOW_THRESHOLD


class _ObservedTurn:
    """A turn to inflate that reports its wait. `waited` is in seconds, and 0 if it was not needed."""

    __slots__ = ("_metrics", "_turn", "waited")

    def __init__(self, turn: AbstractContextManager[None], metrics: Metrics) -> None:
        self._turn = turn
        self._metrics = metrics
        self.waited = 0.0

    def __enter__(self) -> None:
        start = time.perf_counter()
        try:
            self._turn.__enter__()
        except TimeoutError:
            self._metrics.observe(Family.INFLATION_WAIT, time.perf_counter() - start)
            raise
        self.waited = time.perf_counter() - start

    def __exit__(self, *_: object) -> None:
        self._turn.__exit__(None, None, None)
        self._metrics.observe(Family.INFLATION_WAIT, self.waited)


def _redaction_of(resource: str) -> Callable[[bytes], str]:
    if not resource:
        return _redacted_if_secret
    return _redacted if resource == "secrets" else shown


def _redacted_if_secret(key: bytes) -> str:
    return _redacted(key) if b"/secrets/" in key else shown(key)


def _redacted(key: bytes) -> str:
    """The key of a Secret up to its namespace, whatever prefix it begins with."""
    prefix, folder, rest = key.partition(b"/secrets/")
    namespace, slash, _ = rest.partition(b"/")
    return shown(prefix + folder + (namespace + slash if slash else b"") if folder else b"") + "…"


class Transformers:
    """The transformers of a process: one policy, and for each resource its own delegate."""

    __slots__ = ("_delegate_for", "_known", "_limiter", "_metrics", "_policy", "_redact", "keys")

    def __init__(
        self,
        policy: Policy,
        delegate_for: Callable[[str, str], Delegate],
        *,
        metrics: Metrics | None = None,
        prefix: bytes = b"/registry",
        limiter: InflationLimiter = LIMITER,
        redact: Callable[[bytes], str] | None = None,
    ) -> None:
        self.keys = Keyspace(prefix)
        self._policy = policy
        self._delegate_for = delegate_for
        self._metrics = adapted(metrics, policy.hash)
        self._redact = redact
        self._limiter = limiter
        self._known: dict[tuple[str, str], Transformer] = {}

    def for_key(self, key: bytes) -> Transformer | None:
        """The transformer of the object behind an etcd key, in constant time.

        None for a key that is no known resource's: leave such a value as it is.
        """
        resource = self.keys.resource(key)
        return self.for_resource(*resource) if resource else None

    def for_resource(self, group: str, resource: str) -> Transformer:
        """The transformer of a resource; that of core has the group ""."""
        known = self._known.get((group, resource))
        if known is not None:
            return known
        # What the API server keeps for itself passes by the policy and the encryption.
        internal = (group, resource) in INTERNAL
        transformer = Transformer(
            self._policy.rule_for(group, resource),
            Identity() if internal else self._delegate_for(group, resource),
            resource=named(group, resource),
            metrics=self._metrics,
            limiter=self._limiter,
            redact=self._redact,
        )
        if len(self._known) < _MOST_TRANSFORMERS:
            self._known[group, resource] = transformer
        return transformer
