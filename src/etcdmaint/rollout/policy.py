"""A StorageCompressionConfiguration as the file that API servers load, and whether they may load it.

Pure. A published file may stop every API server that loads it, so what is not known of their release
counts against it (R116 to R119).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from etcdmaint.api.compression import (
    ApiServerStatus,
    StorageCompressionConfiguration,
    StorageCompressionSpec,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.api.names import POLICY_HASH_ANNOTATION
from etcdmaint.compression.policy import ANY_RELEASE, Policy, convert, file_hash, judge
from etcdmaint.compression.policy_file import PolicyEntry, render, render_draft
from etcdmaint.compression.rule import FIRST_READER, CompressionAlgorithm, Rewrite
from etcdmaint.errors import InvalidInput
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import CONFIG_MAPS, FIELD_MANAGER, ObjectRef

Release = tuple[int, int]

FIRST_WITH_POLICY: Final[Release] = (1, 38)
"""The first release that knows the file."""
FIRST_WITH_REWRITE: Final[Release] = (1, 39)
"""The release for which the KEP plans `rewrite`. Nothing is published because of this number."""

FILE_NAME: Final = "storage-compression.yaml"
SECRETS_SELECTED: Final = "SecretsSelected"
"""The reason of Valid where the warning of R121 is due."""
UNKNOWN_RESOURCE: Final = "UnknownResource"
"""The reason of Valid where the only warnings are of names that select nothing."""

_RELEASE = re.compile(r"v?([0-9]{1,4})\.([0-9]{1,4})", re.ASCII)


@dataclass(frozen=True, slots=True)
class PolicyFile:
    """What an object says. `valid` is its condition; where it does not hold there is no file.

    `spec` is None where not even the types of its fields are right.
    """

    valid: Condition
    spec: StorageCompressionSpec | None = None
    data: bytes = b""
    hash: str = ""
    policy: Policy = field(default_factory=Policy.absent)


def read_policy(obj: Mapping[str, Any]) -> PolicyFile:
    """Read an object, whatever was stored under that name; every fault is told with its path."""
    try:
        spec = StorageCompressionConfiguration.parse(obj).spec
    except InvalidInput as error:
        return PolicyFile(Condition(False, error.reason, str(error)))
    return render_policy(spec)


def render_policy(spec: StorageCompressionSpec) -> PolicyFile:
    """Validate the entries of a spec, and render their file."""
    entries = [
        PolicyEntry(entry.resources, entry.algorithm, entry.min_size, entry.rewrite)
        for entry in spec.resources
    ]
    # Whether a release may load the file is asked later, and of that release.
    policy, found = judge(
        render_draft(entries), stage=spec.stage, min_compatibility_version=ANY_RELEASE
    )
    if found:
        # The lines are those of the rendered file; the paths are the object's.
        faults = [f"spec.{each.field or 'resources'}: {each.fault}" for each in found]
        count = f"{len(faults)} faults: " if len(faults) > 1 else ""
        return PolicyFile(Condition(False, InvalidInput.reason, count + "; ".join(faults)), spec)
    if policy.warnings:
        reason = SECRETS_SELECTED if policy.rule_for("", "secrets").compresses else UNKNOWN_RESOURCE
        valid = Condition(True, reason, "; ".join(policy.warnings))
    else:
        count = "1 entry" if len(spec.resources) == 1 else f"{len(spec.resources)} entries"
        valid = Condition(True, "Valid", f"the policy has {count}")
    data = render(entries)
    rendered, _ = judge(data, stage=spec.stage, min_compatibility_version=ANY_RELEASE)
    return PolicyFile(valid, spec, data, rendered.hash, rendered)


def read_version(answer: Mapping[str, Any]) -> ApiServerStatus | None:
    """What an API server says of itself at /version; None where that names no release.

    Only recent releases tell which one they emulate, and their minimum compatibility version.
    """
    version = answer.get("gitVersion")
    if not isinstance(version, str) or not _RELEASE.match(version):
        return None

    def release(name: str) -> str | None:
        told = f"{answer.get(f'{name}Major')}.{answer.get(f'{name}Minor')}"
        return told if _RELEASE.fullmatch(told) else None

    return ApiServerStatus(
        version=version,
        emulation=release("emulation"),
        min_compatibility=release("minCompatibility"),
    )


def _dotted(release: Release) -> str:
    return f"{release[0]}.{release[1]}"


def _release(text: str | None) -> Release:
    match = _RELEASE.match(text or "")
    return (int(match[1]), int(match[2])) if match else (0, 0)


def _known(server: ApiServerStatus) -> Release:
    """The release whose fields it may be trusted to know."""
    return min(_release(server.version), _release(server.emulation or server.version))


def _told(server: ApiServerStatus) -> str:
    """For people; the release is only worth a word where it is another one than the program's."""
    told = f"the API server that answered is {server.version}"
    if server.emulation and _release(server.emulation) != _release(server.version):
        told += f" (emulating {server.emulation})"
    if server.min_compatibility:
        told += f", minimum compatibility version {server.min_compatibility}"
    return told


def can_compress(server: ApiServerStatus) -> bool:
    """Whether the release that an API server runs, or emulates, has compression."""
    return _known(server) >= FIRST_WITH_POLICY


def unreleased_field(spec: StorageCompressionSpec) -> Condition | None:
    """Why no release can apply the policy; None where 1.38 can."""
    for index, entry in enumerate(spec.resources):
        if entry.rewrite == Rewrite.ON_WRITE:
            message = (
                f"spec.resources[{index}].rewrite is OnWrite, and no tested release of Kubernetes has this "
                "field: an API server would not start with it. Remove the field to publish the file"
            )
            return Condition(False, "FieldTooNew", message)
    return None


def load_refusal(
    spec: StorageCompressionSpec, server: ApiServerStatus | Condition
) -> Condition | None:
    """Why an API server of this version cannot apply the policy; None where it can.

    `server` is a Condition where it is not known whose release counts.
    """
    if refusal := unreleased_field(spec):
        return refusal
    algorithms = [CompressionAlgorithm(entry.algorithm) for entry in spec.resources]
    compresses = next((i for i, each in enumerate(algorithms) if each in FIRST_READER), None)
    if compresses is None:
        return None
    if isinstance(server, Condition):
        message = (
            "an older API server would not start with this file, and the release of the API servers that "
            f"use this etcd is not known: {server.message}"
        )
        return Condition(None, server.reason, message)
    refused = f"{_told(server)}; it would not start with this file: "
    others = " Behind a load balancer other replicas may differ"
    reader = FIRST_READER[algorithms[compresses]]
    # It can never be newer than what is emulated (R118).
    oldest = _release(server.min_compatibility) if server.min_compatibility else _known(server)
    if oldest < reader:
        first = _dotted(reader)
        why = (
            f"spec.resources[{compresses}].algorithm compresses, which needs a minimum compatibility "
            f"version of {first} or newer (release {first} with --min-compatibility-version={first}; "
            "the default of a later one will do)."
        )
        if not can_compress(server):
            why += f" Before {first}, a gateway can compress instead."
        return Condition(False, "MinCompatibilityTooLow", refused + why + others)
    if not server.min_compatibility:
        message = f"{_told(server)}, and does not report its minimum compatibility version"
        return Condition(None, "VersionUnknown", message)
    return None


def published(name: str, server: ApiServerStatus | Condition) -> Condition:
    """The condition Published of a ConfigMap that has the file, with what is known of who may load it."""
    message = f"ConfigMap {name} has the file"
    if isinstance(server, ApiServerStatus):
        message += f"; {_told(server)}, "
        if _known(server) < FIRST_WITH_POLICY:
            first = _dotted(FIRST_WITH_POLICY)
            message += f"and cannot load it: KEP-6264 begins with release {first}"
        else:
            message += "and behind a load balancer other replicas may differ"
    return Condition(True, "Published", message)


def is_owned(found: Json, owner: ObjectRef) -> bool:
    """Whether a ConfigMap belongs to the object: no other is ever written."""
    return any(
        each.get("uid") == owner.uid for each in found["metadata"].get("ownerReferences") or ()
    )


def corrected(found: Json) -> PolicyFile | None:
    """Return the replacement for a published file with which no API server starts; None for a good one.

    It has the same meaning. Where Kubernetes cannot express that, it is empty, and the file is withdrawn.
    """
    data = (found.get("data") or {}).get(FILE_NAME, "").encode()
    try:
        converted = convert(data)
    except InvalidInput:
        converted = b""
    valid = Condition(bool(converted), "Converted", "")
    digest = file_hash(converted) if converted else ""
    return None if converted == data else PolicyFile(valid, data=converted, hash=digest)


def config_map(name: str, owner: ObjectRef, file: PolicyFile, found: Json | None) -> Json:
    """The ConfigMap as it should be, with whatever others have added to its metadata.

    The garbage collector deletes it with its owner.
    """
    metadata = found["metadata"] if found else {}
    reference = {
        "apiVersion": owner.resource.api_version,
        "kind": owner.resource.kind,
        "name": owner.name,
        "uid": owner.uid,
        "controller": True,
    }
    labels = {"app.kubernetes.io/managed-by": FIELD_MANAGER}
    wanted = {
        "apiVersion": CONFIG_MAPS.api_version,
        "kind": CONFIG_MAPS.kind,
        **(found or {}),
        "metadata": {
            "name": name,
            "namespace": owner.namespace,
            "ownerReferences": [reference],
            **metadata,
            "labels": {**(metadata.get("labels") or {}), **labels},
            "annotations": {
                **(metadata.get("annotations") or {}),
                POLICY_HASH_ANNOTATION: file.hash,
            },
        },
        "data": {FILE_NAME: file.data.decode()} if file.data else {},
    }
    wanted.pop("binaryData", None)
    return wanted
