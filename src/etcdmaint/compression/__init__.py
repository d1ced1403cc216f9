"""The codec of KEP-6264, storage object compression: it compresses and decompresses stored values.

A *frame* is the KEP's stored form of a value: a header, then the compressed or verbatim *plaintext*, which is
the serialized object. A value without a frame is *bare*.

Begin with `frame`, the byte format. `policy` loads the configuration that says which values become frames.
`transformer` applies a policy to each write and read, in front of encryption. `stored_value` classifies etcd
values. Importing any of these loads neither grpc nor kopf nor pydantic.

The names of docs/reference/compression-api.md can be imported from here. A module loads at its first use.
"""

from importlib import import_module
from typing import TYPE_CHECKING

# Without EncryptionChain and EncryptionConfiguration: encryption needs more packages than the codec.
__all__ = [
    "LABELS",
    "ChecksumMismatch",
    "CompressionAlgorithm",
    "CompressionRule",
    "DecryptionFailed",
    "Delegate",
    "EncryptionError",
    "EncryptionKeyMissing",
    "EncryptionUnsupported",
    "FrameError",
    "Identity",
    "InvalidInput",
    "Keyspace",
    "KmsRefused",
    "KmsUnavailable",
    "MalformedFrame",
    "Metrics",
    "PlaintextTooLarge",
    "Policy",
    "Stage",
    "Transformer",
    "Transformers",
    "UnsupportedAlgorithm",
    "convert",
    "decode",
    "describe",
    "encode",
    "frame",
    "frame_size",
    "identify",
    "is_framed",
    "metrics",
    "policy",
    "resources",
    "rule",
    "stored_value",
    "transformer",
    "unframing",
]

_MODULES = {
    "etcdmaint.compression.encryption.chain": ("EncryptionChain",),
    "etcdmaint.compression.encryption.configuration": ("EncryptionConfiguration",),
    "etcdmaint.compression.frame": ("decode", "describe", "encode", "is_framed"),
    "etcdmaint.compression.metrics": ("LABELS", "Metrics"),
    "etcdmaint.compression.policy": ("Policy", "Stage", "convert"),
    "etcdmaint.keyspace": ("Keyspace",),
    "etcdmaint.compression.rule": ("CompressionAlgorithm", "CompressionRule"),
    "etcdmaint.compression.stored_value": ("identify",),
    "etcdmaint.compression.transformer": ("Delegate", "Identity", "Transformer", "Transformers"),
    "etcdmaint.errors": (
        "ChecksumMismatch",
        "DecryptionFailed",
        "EncryptionError",
        "EncryptionKeyMissing",
        "EncryptionUnsupported",
        "FrameError",
        "InvalidInput",
        "KmsRefused",
        "KmsUnavailable",
        "MalformedFrame",
        "PlaintextTooLarge",
        "UnsupportedAlgorithm",
    ),
}

if TYPE_CHECKING:
    from etcdmaint.compression import (
        frame,
        frame_size,
        metrics,
        policy,
        resources,
        rule,
        stored_value,
        transformer,
        unframing,
    )
    from etcdmaint.compression.encryption.chain import EncryptionChain as EncryptionChain
    from etcdmaint.compression.encryption.configuration import (
        EncryptionConfiguration as EncryptionConfiguration,
    )
    from etcdmaint.compression.frame import decode, describe, encode, is_framed
    from etcdmaint.compression.metrics import LABELS, Metrics
    from etcdmaint.compression.policy import Policy, Stage, convert
    from etcdmaint.compression.rule import CompressionAlgorithm, CompressionRule
    from etcdmaint.compression.stored_value import identify
    from etcdmaint.compression.transformer import Delegate, Identity, Transformer, Transformers
    from etcdmaint.errors import (
        ChecksumMismatch,
        DecryptionFailed,
        EncryptionError,
        EncryptionKeyMissing,
        EncryptionUnsupported,
        FrameError,
        InvalidInput,
        KmsRefused,
        KmsUnavailable,
        MalformedFrame,
        PlaintextTooLarge,
        UnsupportedAlgorithm,
    )
    from etcdmaint.keyspace import Keyspace
else:
    # Hidden from type checkers, which would accept any mistyped name if they saw a `__getattr__`.
    def __getattr__(name: str) -> object:
        for module, names in _MODULES.items():
            if name in names:
                return getattr(import_module(module), name)
        if name in __all__:
            return import_module(f"{__name__}.{name}")
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
