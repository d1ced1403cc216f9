"""Defines what the operator and the gateways exchange through etcd: the policy and the gateways' records.

A *gateway* is etcdmaint's proxy between an API server and etcd, which compresses values on their way. The
operator writes the policy to `/etcdmaint.io/gateway<storage prefix>/policy`, and every gateway in front of that
etcd applies it. With each compressed write, etcd checks that the policy has not changed. Each gateway writes a
*record*, its own status, below the same prefix.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Final, Self

from etcdmaint.api.vocabulary import CompressionStage
from etcdmaint.compression.frame import MAX_PLAINTEXT_BYTES, decode
from etcdmaint.compression.metrics import Metrics
from etcdmaint.compression.policy import ANY_RELEASE, Policy
from etcdmaint.compression.policy_file import DRAFT_FIELD, RELEASED_FIELD
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC
from etcdmaint.compression.transformer import Identity, Transformer, Transformers
from etcdmaint.errors import InvalidInput, MalformedFrame

FRAME_FORMAT: Final = 1
"""The frame of Kubernetes 1.38. A gateway that does not know the format of a policy compresses nothing."""
PROBE_OBJECT_NAME: Final = "etcdmaint-probe"
"""The name of an object that does not exist. The operator asks each API server for it, and gateways count
those reads. That shows whether the API server reaches etcd through a gateway."""

# What malformed JSON can raise, including nesting that is too deep and infinite numbers.
_UNREADABLE: Final = (
    ValueError,
    TypeError,
    KeyError,
    AttributeError,
    OverflowError,
    RecursionError,
)


def policy_key(prefix: str) -> bytes:
    """Return the etcd key of the policy for the API servers that store below `prefix`."""
    return f"{_root(prefix)}policy".encode()


def records_prefix(prefix: str) -> bytes:
    """Return the key prefix of the gateways' records. A record exists while its gateway runs."""
    return f"{_root(prefix)}gateways/".encode()


def markers_prefix(prefix: str) -> bytes:
    """Return the key prefix of the markers, one for each resource that may have compressed values.

    The markers remain after the policy is deleted.
    """
    return f"{_root(prefix)}compressed/".encode()


def _root(prefix: str) -> str:
    return f"/etcdmaint.io/gateway/{prefix.strip('/')}".rstrip("/") + "/"


@dataclass(frozen=True, slots=True)
class GatewayRecord:
    """The status that a gateway writes to etcd. The operator shows it, and no safety depends on it.

    `probes` counts, by key, how often API servers have asked this gateway for PROBE. `damaged_at` gives, by
    resource, the last Unix time at which a new frame did not decode to the original value.
    """

    name: str
    version: str
    policy_revision: int = 0
    probes: Mapping[str, int] = field(default_factory=dict)
    damaged_at: Mapping[str, int] = field(default_factory=dict)

    @classmethod
    def parse(cls, data: bytes) -> Self | None:
        """Parse a record, or return None if this release cannot read it."""
        try:
            document = json.loads(data)
            probes = {str(key): int(number) for key, number in document["probes"].items()}
            name = str(document["name"])
            version = str(document["version"])
            damaged = {str(key): int(at) for key, at in document.get("damagedAt", {}).items()}
            return (
                cls(name, version, int(document["policyRevision"]), probes, damaged)
                if name
                else None
            )
        except _UNREADABLE:
            return None

    def render(self) -> bytes:
        """Return the record as the JSON that is stored in etcd."""
        document = {
            "name": self.name,
            "version": self.version,
            "policyRevision": self.policy_revision,
            "probes": self.probes,
            **({"damagedAt": self.damaged_at} if self.damaged_at else {}),
        }
        return json.dumps(document).encode()


@dataclass(frozen=True, slots=True)
class GatewayPolicy:
    """Says which values the gateways compress.

    `file` is a policy file, and `policy` its parsed form. Gateways compress and verify each value that it
    selects, but store the frame only for the resources in `compress`.

    `owner` is the UID of Namespace kube-system in the cluster that writes the policy. `max_value_bytes` is the
    size in bytes up to which etcd accepts a value that is written back uncompressed. The operator keeps in
    `paused` the resources that were compressed until an API server bypassed the gateways.
    """

    file: bytes = field(repr=False)
    compress: tuple[str, ...] = ()
    owner: str = ""
    max_value_bytes: int = MAX_PLAINTEXT_BYTES
    policy: Policy = field(default_factory=Policy.absent, repr=False)
    paused: tuple[str, ...] = ()

    @property
    def compressed_or_paused(self) -> tuple[str, ...]:
        """The resources that are compressed, or will be again when no API server bypasses the gateways."""
        return (*self.compress, *self.paused)

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read the policy. Raises InvalidInput where this release cannot apply it."""
        try:
            document = json.loads(data)
            frame_format = document["frameFormat"]
            compress = tuple(map(str, document["compress"]))
            owner = str(document["owner"])
            largest = int(document["largestValue"])
            file = document["file"].encode()
            paused = tuple(map(str, document.get("paused", ())))
        except _UNREADABLE:
            raise InvalidInput("policy", "this release cannot read the policy in etcd") from None
        if frame_format != FRAME_FORMAT:
            fault = f"is {frame_format!r}, and this release knows {FRAME_FORMAT} alone"
            raise InvalidInput("policy: frameFormat", fault)
        policy = Policy.load(
            file, stage=CompressionStage.ALPHA, min_compatibility_version=ANY_RELEASE
        )
        # Never compress a value that etcd would refuse when it is written back uncompressed.
        selected = {
            selector: replace(rule, ceiling=min(rule.ceiling, largest))
            for selector, rule in policy.selected.items()
        }
        return cls(file, compress, owner, largest, replace(policy, selected=selected), paused)

    def render(self) -> bytes:
        """Return the policy as the JSON that is stored in etcd."""
        document = {
            "frameFormat": FRAME_FORMAT,
            "compress": self.compress,
            **({"paused": self.paused} if self.paused else {}),
            "owner": self.owner,
            "largestValue": self.max_value_bytes,
            # Gateways of earlier releases know only the draft's name for the list of entries.
            "file": self.file.decode().replace(f"\n{RELEASED_FIELD}:", f"\n{DRAFT_FIELD}:"),
        }
        return json.dumps(document, indent=1).encode()


def owner_of(data: bytes) -> str | None:
    """Return the owner of a stored policy, even one that this release cannot apply, or None."""
    try:
        return str(json.loads(data)["owner"])
    except _UNREADABLE:
        return None


def gateway_transformers(
    policy: Policy, prefix: bytes, metrics: Metrics | None = None
) -> Transformers:
    """Return the transformers for a gateway, which compress but do not encrypt."""
    return Transformers(policy, lambda *_: Identity(), metrics=metrics, prefix=prefix)


def verified_frame(transformer: Transformer, value: bytes, key: bytes) -> bytes | None:
    """Return the frame to store in place of an API server's value, or None to store the value unchanged.

    A frame is not framed again, and an encrypted value would not compress. Raises FrameError if the new frame
    does not decode to the value.
    """
    if value[:1] == b"\0" or value.startswith(ENCRYPTED_MAGIC):
        return None
    frame = transformer.to_storage(value, key)
    # The rule does not compress this value, so the transformer has returned it unchanged.
    if frame is value:
        return None
    if decode(frame) != value:
        raise MalformedFrame("it holds another value than was compressed")
    return frame
