"""Counts the values that an API server cannot read, or may soon be unable to write.

It judges a value by `examine`, as a scan does. Only keys and sizes are kept, in bounded memory.

`examine` returns a value's `StorageForm`: its `content`, such as protobuf, a *frame* (a compressed
value) or unknown bytes (OPAQUE), and the `provider` that has encrypted it, or "". `stale` says that it is not
encrypted as the configuration would do it now.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final, NamedTuple

from etcdmaint.compression.resources import OTHERS_ROW_NAME, resource_display_name
from etcdmaint.compression.stored_value import (
    DAMAGED_CONTENTS,
    FRAMED_CONTENTS,
    StorageForm,
    ValueContent,
)
from etcdmaint.errors import EncryptionKeyMissing
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.statistics import NEAR_LIMIT_BYTES, uncompressed_size

REQUEST_LIMIT_BYTES: Final = 3 << 19
"""Bytes: the default of etcd's --max-request-bytes."""
DATA_LIMIT_BYTES: Final = 1 << 20
"""Bytes of data that Kubernetes allows in a Secret or a ConfigMap."""
LARGE_VALUE_BYTES: Final = DATA_LIMIT_BYTES * 9 // 10
"""No value up to this size is near a limit."""

_WITH_DATA_LIMIT: Final = (("", "secrets"), ("", "configmaps"))
_NO_OBJECT: Final = (ValueContent.OPAQUE, ValueContent.EMPTY)
_NAMED_KEYS: Final = 3
# More than any cluster has; hostile values could make up any number of key names.
_MAX_GROUPS: Final = 200


class ValueFault(Enum):
    """What is wrong with a value."""

    NO_KEY = auto()
    """The value is encrypted with a key whose name is not among the given keys."""
    WRONG_KEY = auto()
    """A given key has that name, but does not decrypt the value."""
    NO_IDENTITY = auto()
    """It is not encrypted, and the providers of its resource read only encrypted values."""
    DAMAGED = auto()
    NEWER = auto()
    """It is compressed in a newer format than this release can read."""
    PAST_REQUEST_LIMIT = auto()
    NEAR_REQUEST_LIMIT = auto()
    NEAR_DATA_LIMIT = auto()
    NOT_DECRYPTED = auto()
    """No keys were given for it, so it is not known whether anything is wrong."""


class FaultGroup(NamedTuple):
    """Values of one resource with one fault. The faults of size have no `form`."""

    fault: ValueFault
    resource: str
    form: StorageForm | None = None


@dataclass(slots=True)
class FaultyValues:
    """The number of values in a group, and the uncompressed sizes and the keys of the `largest`."""

    values: int = 0
    largest: list[tuple[int, bytes]] = field(default_factory=list)


def fault_of(form: StorageForm, *, is_object: bool, with_keys: bool) -> ValueFault | None:
    """Return why a value of this form cannot be read. Other applications may store any bytes.

    `is_object`: it is under the key of a Kubernetes object. `with_keys`: encryption keys were tried on it.
    """
    content = form.content
    if content is ValueContent.ENCRYPTED:
        return ValueFault.NO_KEY if with_keys else ValueFault.NOT_DECRYPTED
    if content is ValueContent.NEWER:
        return ValueFault.NEWER
    unreadable = content in DAMAGED_CONTENTS or (is_object and content in _NO_OBJECT)
    # aescbc has no authentication. A wrong key mostly gives invalid padding, but for one value in 256 the
    # padding is valid by chance, and the result is noise.
    if content is ValueContent.UNDECRYPTABLE or (
        unreadable and form.provider == "aescbc" and content is ValueContent.OPAQUE
    ):
        return ValueFault.WRONG_KEY
    return ValueFault.DAMAGED if unreadable else None


class ValueFaults:
    """Examines values, and collects the faulty ones in `groups`.

    `no_objects` counts the values under an object's key that are no object. `framed` has the resources with a
    compressed value, and whether such a value is also encrypted.
    """

    def __init__(self, object_reader: ObjectReader) -> None:
        self.groups: dict[FaultGroup, FaultyValues] = {}
        self.no_objects = 0
        self.framed: dict[str, bool] = {}
        self._object_reader = object_reader

    def add(self, key: bytes, value: bytes) -> None:
        """Examine one value, if it has the key of a Kubernetes object. Raises KmsUnavailable."""
        reader = self._object_reader.for_cluster_of(key)
        is_our_cluster = reader is self._object_reader
        # `kind` is the key's API group and resource.
        kind = reader.keyspace.resource(key)
        if kind is None:
            return
        form, plaintext, stale = reader.examiner_for(*kind)(value, key)
        size = uncompressed_size(value, plaintext)
        if size > LARGE_VALUE_BYTES and (too_large := _fault_of_size(size, kind)):
            self._count(FaultGroup(too_large, resource_display_name(*kind)), key, size)
        if form.content in FRAMED_CONTENTS and is_our_cluster and len(self.framed) < _MAX_GROUPS:
            self.framed[resource_display_name(*kind)] = bool(form.provider) or self.framed.get(
                resource_display_name(*kind), False
            )
        # Each KMS v1 value takes a call to the plugin, which only a scan makes.
        with_keys = reader.has_encryption_keys and form.provider != "kms:v1"
        fault = fault_of(form, is_object=True, with_keys=with_keys)
        # A plain value where the configuration would encrypt: test whether its providers can read it.
        if stale and not (fault or form.provider):
            try:
                reader.decrypt(value, key)
            except EncryptionKeyMissing:
                fault = ValueFault.NO_IDENTITY
        if fault:
            self.no_objects += fault is ValueFault.DAMAGED and form.content in _NO_OBJECT
            self._count(FaultGroup(fault, resource_display_name(*kind), form), key, size)

    def _count(self, group: FaultGroup, key: bytes, size: int) -> None:
        if group not in self.groups:
            if len(self.groups) >= _MAX_GROUPS:
                group = FaultGroup(group.fault, OTHERS_ROW_NAME)
            self.groups.setdefault(group, FaultyValues())
        faulty = self.groups[group]
        faulty.values += 1
        push = heapq.heappush if len(faulty.largest) < _NAMED_KEYS else heapq.heappushpop
        push(faulty.largest, (size, key))

    def among(self, objects: int) -> dict[FaultGroup, FaultyValues]:
        """Return the faults, given the number of values that were under the keys of objects.

        If none of them is an object, then another application uses these keys, as service registries do.
        """
        return self.groups if self.no_objects < objects else {}


def _fault_of_size(size: int, kind: tuple[str, str]) -> ValueFault | None:
    if size > REQUEST_LIMIT_BYTES:
        return ValueFault.PAST_REQUEST_LIMIT
    # A Secret or ConfigMap meets its limit on data first, unless it is within a tenth of etcd's limit already.
    if kind in _WITH_DATA_LIMIT and 10 * size < 9 * REQUEST_LIMIT_BYTES:
        return ValueFault.NEAR_DATA_LIMIT
    return ValueFault.NEAR_REQUEST_LIMIT if size > NEAR_LIMIT_BYTES else None
