"""Says which keys a scan reads. `cli/source/scan_flags.py` builds that from the command line."""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

lazy from etcdmaint.etcd.types import prefix_end
lazy from etcdmaint.storage.object_reader import ObjectReader
lazy from etcdmaint.storage.scan import (
    ALL_KEYS,
    Span,
    merge_ranges,
)

if TYPE_CHECKING:
    from etcdmaint.compression.encryption.chain import EncryptionChain
    from etcdmaint.keyspace import Keyspace


@dataclass(frozen=True, slots=True)
class ScanOptions:
    """Which keys a scan reads (its scope), how fast, and how it decrypts their values."""

    keyspace: Keyspace
    """The layout of Kubernetes' keys below --storage-prefix."""
    resources: tuple[tuple[str, str] | bytes, ...] = ()
    """Each is an API group and a plural, or a key prefix. Without any, all keys are read."""
    bytes_per_second: int | None = None
    chain: EncryptionChain | None = None
    """The keys of --encryption-config."""
    decrypt_kms: bool = False
    patience: float = 30.0
    """For how many seconds to keep trying when no member can be read from."""

    @property
    def key_ranges(self) -> tuple[Span, ...]:
        """The keys to read."""
        prefixes = [
            each if isinstance(each, bytes) else self.keyspace.prefix(*each)
            for each in self.resources
        ]
        return merge_ranges([(each, prefix_end(each)) for each in prefixes]) or (ALL_KEYS,)

    @property
    def below_prefix(self) -> ScanOptions:
        """This scope, limited to Kubernetes' key prefix if it names no resources."""
        return self if self.resources else replace(self, resources=(self.keyspace.root,))

    @property
    def object_reader(self) -> ObjectReader:
        """The reader of the scanned values, with the encryption keys."""
        return ObjectReader(self.keyspace, self.chain)
