"""The policy of the gateways, which etcd stores at `/etcdmaint.io/gateway<storage prefix>/policy`.

The operator writes it, and every gateway in front of that etcd applies it. With each compressed write, etcd
checks that the policy has not changed. Each gateway writes a record of itself below the same prefix.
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
PROBE: Final = "etcdmaint-probe"
"""The name of an object that does not exist. The operator asks API servers for it, and gateways count that."""

# JSON may be nested too deeply, and has infinite numbers.
_UNREADABLE: Final = (
    ValueError,
    TypeError,
    KeyError,
    AttributeError,
    OverflowError,
    RecursionError,
)


def policy_key(prefix: str) -> bytes:
    """The key of the policy for the API servers that store below `prefix`."""
    return f"{_root(prefix)}policy".encode()


def records_prefix(prefix: str) -> bytes:
    """The prefix of the records that their gateways keep as long as they run."""
    return f"{_root(prefix)}gateways/".encode()


def markers_prefix(prefix: str) -> bytes:
    """The prefix of one key for each resource that may hold compressed values. They outlast the policy."""
    return f"{_root(prefix)}compressed/".encode()


def _root(prefix: str) -> str:
    return f"/etcdmaint.io/gateway/{prefix.strip('/')}".rstrip("/") + "/"


@dataclass(frozen=True, slots=True)
class GatewayRecord:
    """What a gateway reports. The operator shows it, and no safety depends on it.

    `probes` counts how often API servers have asked this gateway for PROBE, by key. `damaged_at` has, by
    resource, the Unix time at which a value last did not survive compression.
    """

    name: str
    version: str
    policy_revision: int = 0
    probes: Mapping[str, int] = field(default_factory=dict)
    damaged_at: Mapping[str, int] = field(default_factory=dict)

    @classmethod
    def parse(cls, data: bytes) -> Self | None:
        """Read a record; None where this release cannot."""
        try:
            found = json.loads(data)
            probes = {str(key): int(number) for key, number in found["probes"].items()}
            name, version = str(found["name"]), str(found["version"])
            damaged = {str(key): int(at) for key, at in found.get("damagedAt", {}).items()}
            return (
                cls(name, version, int(found["policyRevision"]), probes, damaged) if name else None
            )
        except _UNREADABLE:
            return None

    def render(self) -> bytes:
        """What `parse` reads."""
        found = {
            "name": self.name,
            "version": self.version,
            "policyRevision": self.policy_revision,
            "probes": self.probes,
            **({"damagedAt": self.damaged_at} if self.damaged_at else {}),
        }
        return json.dumps(found).encode()


@dataclass(frozen=True, slots=True)
class GatewayPolicy:
    """Which values gateways verify, by a policy file, and of which resources they store them compressed.

    `owner` is the UID of Namespace kube-system of the cluster that writes it. `largest_value` is the longest
    value, in bytes, that etcd still takes when it is written back as it was. `paused` is for the operator:
    the resources that were compressed until an API server read past the gateways.
    """

    file: bytes = field(repr=False)
    compress: tuple[str, ...] = ()
    owner: str = ""
    largest_value: int = MAX_PLAINTEXT_BYTES
    policy: Policy = field(default_factory=Policy.absent, repr=False)
    paused: tuple[str, ...] = ()

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read the policy. Raises InvalidInput where this release cannot apply it."""
        try:
            found = json.loads(data)
            known, compress = found["frameFormat"], tuple(map(str, found["compress"]))
            owner, largest = str(found["owner"]), int(found["largestValue"])
            file = found["file"].encode()
            paused = tuple(map(str, found.get("paused", ())))
        except _UNREADABLE:
            raise InvalidInput("policy", "this release cannot read the policy in etcd") from None
        if known != FRAME_FORMAT:
            fault = f"is {known!r}, and this release knows {FRAME_FORMAT} alone"
            raise InvalidInput("policy: frameFormat", fault)
        policy = Policy.load(
            file, stage=CompressionStage.ALPHA, min_compatibility_version=ANY_RELEASE
        )
        selected = {
            selector: replace(rule, ceiling=min(rule.ceiling, largest))
            for selector, rule in policy.selected.items()
        }
        return cls(file, compress, owner, largest, replace(policy, selected=selected), paused)

    def render(self) -> bytes:
        """What `parse` reads."""
        found = {
            "frameFormat": FRAME_FORMAT,
            "compress": self.compress,
            **({"paused": self.paused} if self.paused else {}),
            "owner": self.owner,
            "largestValue": self.largest_value,
            # Gateways of earlier releases know only the draft's name for the list of entries.
            "file": self.file.decode().replace(f"\n{RELEASED_FIELD}:", f"\n{DRAFT_FIELD}:"),
        }
        return json.dumps(found, indent=1).encode()


def owner_of(data: bytes) -> str | None:
    """The owner of a policy, also of one that this release cannot apply; None where it has none."""
    try:
        return str(json.loads(data)["owner"])
    except _UNREADABLE:
        return None


def transformers(policy: Policy, prefix: bytes, metrics: Metrics | None = None) -> Transformers:
    """The transformers of a gateway: it compresses, and does not encrypt."""
    return Transformers(policy, lambda *_: Identity(), metrics=metrics, prefix=prefix)


def framed(transformer: Transformer, value: bytes, key: bytes) -> bytes | None:
    """The frame to store in place of a value that an API server wrote; None where it stays as it is.

    A frame is not framed again, and what is encrypted does not compress. Raises FrameError for a frame that
    does not give the value back.
    """
    if value[:1] == b"\0" or value.startswith(ENCRYPTED_MAGIC):
        return None
    frame = transformer.to_storage(value, key)
    if frame is value:
        return None
    if decode(frame) != value:
        raise MalformedFrame("it holds another value than was compressed")
    return frame
