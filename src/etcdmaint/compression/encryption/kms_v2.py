"""Encrypts and decrypts the values of a KMS v2 provider, for `chain`.

Each value's data key is derived from a random secret, the seed. The KMS plugin wraps (encrypts) the seed, and
each value stores that wrapped seed. Unwrapped seeds are cached, so few values need a call to the plugin.

This reads all that kube-apiserver has written with KMS v2, and writes the form that it has used since 1.29. The
older form wraps a data key directly. Such a key is never used to encrypt: its nonces count up within one
process, so a second writer would repeat them.

The plugin's key can be rotated, so once its status is a minute old, the next caller asks for it again. A new
key ID leads to a new seed. Values with other key IDs, or of the older form, are reported as stale, which means
that they should be rewritten.

Source: apiserver's `storage/value/encrypt/envelope/kmsv2` and `encryptionconfig`. Unlike there, no seed is made
before the first write, so reading needs no Encrypt call. The prefix `k8s:enc:kms:v2:NAME:` is left to `chain`.
"""

from __future__ import annotations

import copy
import hashlib
import logging
import os
import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TypeVar

from etcdmaint.clock import Clock
from etcdmaint.compression.encryption.ciphers import SEED_BYTES, ExtendedGcm, Gcm
from etcdmaint.compression.encryption.kms import (
    SOURCE_KEY,
    SOURCE_SEED,
    EncryptedObject,
    KmsPluginClient,
    PluginStatus,
    WrappedKey,
    dump_object,
    parse_object,
)
from etcdmaint.errors import DecryptionFailed, EncryptionError, KmsRefused, KmsUnavailable

POLL_SECONDS = 60.0
RETRY_SECONDS = 10.0
# A seed may encrypt for this long after the plugin's status last named its key.
SEED_SECONDS = 180.0
# How long unwrapped keys are cached, and how many. These are kube-apiserver's limits.
KEPT_SECONDS = 24 * 3600.0
MOST_KEPT = 1000
# A refusal is cached too, so that a scan of 10,000 values with a deleted key does not make 10,000 calls.
# But only briefly, because plugins report an outage of their backend in the same way as a deleted key.
REFUSED_SECONDS = 10.0

_MAX_KEY_ID_BYTES = 1024
_MAX_WRAPPED_KEY_BYTES = 1024
_MAX_ANNOTATIONS_BYTES = 32 * 1024
_MAX_DOMAIN = 253
_LABEL = "[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?"
_DOMAIN = re.compile(rf"{_LABEL}(?:\.{_LABEL})+\.?")

_log = logging.getLogger(__name__)

Decrypt = Callable[[bytes, bytes], bytes]
_Answer = TypeVar("_Answer")


@dataclass(frozen=True, slots=True, repr=False)
class _Seed:
    """The seed that encrypts new values: its wrapped form, and the cipher that uses it."""

    wrapped: WrappedKey
    cipher: ExtendedGcm


class _SingleFlight:
    """Lets one thread at a time call the plugin. If that is unavailable, the waiting threads fail too.

    Otherwise, with a plugin that hangs, each thread would wait for the timeouts of all threads before it.
    """

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self._finished_calls = 0
        self._last_failure = ""

    @contextmanager
    def try_lock(self) -> Iterator[bool]:
        """Hold the lock if it is free, without waiting. Yield whether it is held."""
        is_held = self.lock.acquire(blocking=False)
        try:
            yield is_held
        finally:
            if is_held:
                self.lock.release()

    def ask(self, *, cached: Callable[[], _Answer | None], call: Callable[[], _Answer]) -> _Answer:
        """Take the lock, and return the result of `cached`, or of `call` if that is None.

        `cached` is asked under the lock, because the thread before may have fetched the answer already.
        Raises the errors of `call`, and KmsUnavailable if another thread's call failed so during the wait.
        """
        calls_before_wait = self._finished_calls
        with self.lock:
            if (cached_answer := cached()) is not None:
                return cached_answer
            # Another thread's call has ended while this one waited, and has found the plugin unavailable.
            if self._finished_calls != calls_before_wait and self._last_failure:
                raise KmsUnavailable(self._last_failure)
            # This text remains only if the call ends with an unexpected exception.
            self._last_failure = "the KMS plugin was not asked to the end"
            try:
                answer = call()
            except EncryptionError as error:
                self._last_failure = str(error) if isinstance(error, KmsUnavailable) else ""
                raise
            finally:
                self._finished_calls += 1
            self._last_failure = ""
            return answer


class KmsV2:
    """One KMS v2 provider. It is thread-safe, and its methods may block on calls to the plugin.

    Its state changes only under the lock of `_plugin_calls`, but is read without it, so that a slow plugin
    does not delay threads that need nothing from it.
    """

    def __init__(self, plugin: KmsPluginClient, clock: Clock) -> None:
        self.plugin = plugin
        self._clock = clock
        self._plugin_calls = _SingleFlight()
        # By `_cache_key`: the expiry time, and the refusal or the cipher's `decrypt` method. The cipher
        # itself is left out, so that a cached key cannot encrypt.
        self._keys: dict[bytes, tuple[float, Decrypt | KmsRefused]] = {}
        # The plugin's key ID, or "" before the first status, and when to ask for the status again.
        self._key_id = ""
        self._status_due_at = 0.0
        # The seed, or None before the first write, and until when it may encrypt.
        self._seed: _Seed | None = None
        self._seed_expires_at = 0.0
        self._last_health_fault = ""

    def encrypt(self, plaintext: bytes, key: bytes) -> bytes:
        """Return the body of the value to store at the etcd key `key`. Raises KmsUnavailable."""
        seed = self._seed_for_writing()
        data = seed.cipher.encrypt(plaintext, key)
        return dump_object(EncryptedObject(data, seed.wrapped, SOURCE_SEED))

    def decrypt(self, body: bytes, key: bytes) -> tuple[bytes, bool, str]:
        """Return the plaintext, whether the value is stale, and the ID of the plugin's key that it names.

        Raises DecryptionFailed, KmsRefused, KmsUnavailable.
        """
        stored = parse_object(body)
        if not stored.data:
            raise DecryptionFailed("the value holds no data")
        plaintext = self._decryptor_for(stored)(stored.data, key)
        key_id = stored.wrapped.key_id
        return (
            plaintext,
            key_id != self._current_key_id() or stored.source_type != SOURCE_SEED,
            key_id,
        )

    def refresh(self) -> None:
        """Ask the plugin for its status now. Raises KmsUnavailable, and then keeps the earlier status."""
        with self._plugin_calls.lock:
            self._refresh_status()

    def _decryptor_for(self, stored: EncryptedObject) -> Decrypt:
        """Return the function that decrypts this value, from the cache or after a call to the plugin."""
        digest = _cache_key(stored)

        def from_cache() -> Decrypt | KmsRefused | None:
            until, outcome = self._keys.get(digest, (0.0, None))
            return outcome if self._clock.monotonic() < until else None

        def from_plugin() -> Decrypt | KmsRefused:
            try:
                return self._cache(digest, self._unwrap(stored), KEPT_SECONDS)
            except KmsRefused as error:
                # Without its traceback, which would keep alive whatever the caller holds.
                return self._cache(digest, copy.copy(error), REFUSED_SECONDS)

        outcome = from_cache() or self._plugin_calls.ask(cached=from_cache, call=from_plugin)
        if isinstance(outcome, KmsRefused):
            # Raise a copy, because the caller may change the error's message.
            raise copy.copy(outcome)
        return outcome

    def _cache(
        self, digest: bytes, outcome: Decrypt | KmsRefused, seconds: float
    ) -> Decrypt | KmsRefused:
        """Cache and return an outcome, and evict the oldest if the cache is full. The lock must be held."""
        self._keys.pop(digest, None)
        self._keys[digest] = self._clock.monotonic() + seconds, outcome
        if len(self._keys) > MOST_KEPT:
            del self._keys[next(iter(self._keys))]
        return outcome

    def _unwrap(self, stored: EncryptedObject) -> Decrypt:
        """Validate the value's wrapped key, have the plugin unwrap it, and return its `decrypt` function."""
        if fault := _fault_of_wrapped(stored.wrapped):
            raise DecryptionFailed(fault)
        if stored.source_type not in (SOURCE_KEY, SOURCE_SEED):
            raise DecryptionFailed(f"the type {stored.source_type} of its data key is not known")
        secret = self.plugin.decrypt(stored.wrapped)
        try:
            cipher = Gcm(secret) if stored.source_type == SOURCE_KEY else ExtendedGcm(secret)
        except DecryptionFailed as error:
            raise self.plugin.unusable_data_key_error(error) from None
        return cipher.decrypt

    def _current_key_id(self) -> str:
        """Return the key ID of values that are not stale. Refresh the plugin's status first if it is due."""
        if not self._key_id:
            # Nothing can be answered without a first status, so wait for it.
            self._plugin_calls.ask(cached=self._recent_key_id, call=self._refresh_status)
        elif self._is_status_due():
            self._refresh_unless_busy()
        seed = self._seed
        return seed.wrapped.key_id if seed else self._key_id

    def _refresh_unless_busy(self) -> None:
        """Refresh the status, unless another thread is calling the plugin. The old key ID serves meanwhile."""
        with self._plugin_calls.try_lock() as is_held:
            try:
                if is_held and self._is_status_due():
                    self._refresh_status()
            except KmsUnavailable as error:
                _log.warning("kms status is not known: %s", error)

    def _recent_key_id(self) -> str | None:
        return None if self._is_status_due() else self._key_id

    def _is_status_due(self) -> bool:
        return not self._key_id or self._clock.monotonic() >= self._status_due_at

    def _seed_for_writing(self) -> _Seed:
        """Return a seed that may encrypt now. Ask the plugin if there is none, or if it has expired."""
        # This refreshes the status if that is due, which renews or replaces the seed.
        self._current_key_id()
        return self._usable_seed() or self._plugin_calls.ask(
            cached=self._usable_seed, call=self._refresh_with_seed
        )

    def _usable_seed(self) -> _Seed | None:
        return self._seed if self._clock.monotonic() < self._seed_expires_at else None

    def _refresh_with_seed(self) -> _Seed:
        self._refresh_status(writing=True)
        assert self._seed is not None
        return self._seed

    def _refresh_status(self, *, writing: bool = False) -> str:
        """Ask the plugin for its key ID, make a new seed if needed, and return the ID. The lock must be held.

        A seed is made if the key has changed since the last seed, or if there is none and `writing` is set.
        """
        now = self._clock.monotonic()
        # Schedule a quick retry first, so that it stands if anything below raises.
        self._status_due_at = now + RETRY_SECONDS
        status = self.plugin.status()
        if fault := _fault_of_key_id(status.key_id):
            raise self._protocol_error(f"has a status in which {fault}")
        self._record_health(status)
        if self._seed is None:
            # Reads need only the key ID, so record it first, in case no seed can be made.
            self._record_key_id(status.key_id)
            if writing:
                self._seed = self._new_seed(status.key_id)
        elif self._seed.wrapped.key_id != status.key_id:
            # The key was rotated. If the new key cannot wrap a seed, this raises before the new ID is recorded.
            # Values are then still written with the old seed until it expires, and must not count as stale.
            self._seed = self._new_seed(status.key_id)
        self._seed_expires_at = now + SEED_SECONDS
        self._record_key_id(status.key_id)
        self._status_due_at = now + POLL_SECONDS
        return status.key_id

    def _record_key_id(self, key_id: str) -> None:
        if self._key_id != key_id:
            extra = {"provider": self.plugin.name, "key_id": _key_id_for_log(key_id)}
            _log.info("kms key", extra=extra)
        self._key_id = key_id

    def _new_seed(self, key_id: str) -> _Seed:
        """Draw a seed, have the plugin wrap it with the key `key_id`, and cache it for reading."""
        secret = os.urandom(SEED_BYTES)
        wrapped = self.plugin.encrypt(secret)
        if wrapped.key_id != key_id:
            raise self._protocol_error("encrypts with another key than its status names")
        if fault := _fault_of_wrapped(wrapped):
            raise self._protocol_error(f"gives an encrypted seed of which {fault}")
        cipher = ExtendedGcm(secret)
        digest = _cache_key(EncryptedObject(b"", wrapped, SOURCE_SEED))
        self._cache(digest, cipher.decrypt, KEPT_SECONDS)
        return _Seed(wrapped, cipher)

    def _record_health(self, status: PluginStatus) -> None:
        # Like kube-apiserver, keep using an unhealthy plugin, because it may still answer.
        unhealthy = "" if status.healthz == "ok" else "is not healthy"
        if status.version not in ("v2", "v2beta1"):
            unhealthy = "does not call its version v2"
        if unhealthy and unhealthy != self._last_health_fault:
            _log.warning("kms plugin %s", unhealthy, extra={"provider": self.plugin.name})
        self._last_health_fault = unhealthy

    def _protocol_error(self, what: str) -> KmsUnavailable:
        return KmsUnavailable(f"the KMS plugin {self.plugin.name!a} {what}")


def _fault_of_wrapped(wrapped: WrappedKey) -> str:
    """Return which limit of KMS v2 a wrapped key breaks, or "" if it is valid."""
    if fault := _fault_of_key_id(wrapped.key_id):
        return fault
    if not 1 <= len(wrapped.ciphertext) <= _MAX_WRAPPED_KEY_BYTES:
        return f"the encrypted data key is not 1 to {_MAX_WRAPPED_KEY_BYTES} bytes long"
    size = 0
    for name, value in wrapped.annotations.items():
        size += len(name.encode()) + len(value)
        if len(name.rstrip(".")) > _MAX_DOMAIN or not _DOMAIN.fullmatch(name):
            return "the name of an annotation is not a domain"
    if size > _MAX_ANNOTATIONS_BYTES:
        return f"the annotations are longer than {_MAX_ANNOTATIONS_BYTES} bytes"
    return ""


def _fault_of_key_id(key_id: str) -> str:
    if not 1 <= len(key_id.encode()) <= _MAX_KEY_ID_BYTES:
        return f"the key id is not 1 to {_MAX_KEY_ID_BYTES} bytes long"
    return ""


def _cache_key(stored: EncryptedObject) -> bytes:
    """Return a digest of the wrapped key and its type. Values with the same digest share one unwrapping."""
    wrapped = stored.wrapped
    parts = [b"%d" % stored.source_type, wrapped.ciphertext, wrapped.key_id.encode()]
    for name in sorted(wrapped.annotations):
        parts += (name.encode(), wrapped.annotations[name])
    # Include the lengths, so that different lists of parts cannot join to the same bytes.
    lengths = ",".join([str(len(part)) for part in parts]).encode()
    return hashlib.sha256(b":".join((lengths, *parts))).digest()


def _key_id_for_log(key_id: str) -> str:
    # Key IDs can be long, and are private to the plugin. A short hash is enough to distinguish them.
    return f"sha256:{hashlib.sha256(key_id.encode()).hexdigest()[:12]}"
