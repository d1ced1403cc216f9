"""Finds what most bytes of a resource share: an owner, a finished phase, or the beginning of a name. Pure.

Of an object, only its metadata and its phase are looked at. Its name is also readable if it is encrypted.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final, TypeVar

from etcdmaint.compression import protobuf
from etcdmaint.compression.resources import Location
from etcdmaint.compression.stored_value import PROTOBUF_MAGIC
from etcdmaint.storage.attribution import document_of, escaped
from etcdmaint.storage.groups import attribution_of, metadata_of

_K = TypeVar("_K", bound=Hashable)

# Pods, Jobs, and the workflows and backups of custom resources do not leave these phases.
_FINISHED: Final = frozenset({"Failed", "Succeeded", "Complete", "Completed"})
# Fewer objects are no group, and may be alike by chance.
_FEWEST: Final = 8
_END_OF_WORD: Final = re.compile(r"[-.:]")
# Any client of etcd can store a label with a comma, which would change the meaning of a selector.
_LABEL: Final = re.compile(r"[A-Za-z0-9][\w./-]{0,316}=[A-Za-z0-9][\w.-]{0,62}", re.ASCII)
_TEMPLATE, _OF_A_JOB = "pod-template-hash", "job-name"
_MOST_LABELS: Final = 2
_MALFORMED: Final = (ValueError, TypeError, LookupError, AttributeError, RecursionError)


@dataclass(frozen=True, slots=True)
class Traits:
    """What an object may share with others. It stands for a `weight` of bytes, in any unit."""

    at: Location
    weight: float
    owner: str = ""
    phase: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    created: float | None = None


@dataclass(frozen=True, slots=True)
class Kin:
    """Objects that have so many `percent` of a sample's bytes. What they do not share is empty."""

    percent: int
    owner: str = ""
    phases: tuple[str, ...] = ()
    prefix: str = ""
    namespace: str = ""
    labels: tuple[str, ...] = ()
    """Conditions that they all fulfil. Other objects may fulfil them too."""
    phase_label: str = ""
    """A condition that only those in these phases fulfil."""
    created_by: float | None = None
    """The Unix time by which nine tenths of them were created."""

    @property
    def helm_release(self) -> str:
        """The release whose revisions they are, as their label `name` has it."""
        name = self.owner.removeprefix("Helm release ")
        return name if name != self.owner and _LABEL.fullmatch(f"name={name}") else ""

    def of(self, objects: str) -> str:
        """Describe them, such as `failed pods of Deployment/web`."""
        named = f" named {self.prefix}*" if self.prefix else ""
        whose = f" of {self.owner}" if self.owner else named
        return f"{' or '.join(self.phases).lower()} {objects}{whose}".lstrip()


def traits_of(at: Location, plaintext: bytes | None, weight: float) -> Traits:
    """Read an object, whose plaintext is None if it is encrypted. Never raises."""
    metadata, owner = metadata_of(plaintext) or {}, attribution_of(plaintext, at).owner
    labels, created, phase = dict[str, str](), None, ""
    with suppress(*_MALFORMED):
        pairs = metadata["labels"].items()
        labels = {k: v for k, v in pairs if isinstance(v, str) and _LABEL.fullmatch(k + "=" + v)}
    with suppress(*_MALFORMED):
        created = datetime.fromisoformat(metadata["creationTimestamp"]).timestamp()
    with suppress(*_MALFORMED):
        phase = _phase(at, plaintext or b"")
    kind, _, name = owner.partition("/")
    # The Deployment controller names each ReplicaSet so.
    if kind == "ReplicaSet" and _TEMPLATE in labels and name.endswith(f"-{labels[_TEMPLATE]}"):
        owner = f"Deployment/{name.rpartition('-')[0]}"
    return Traits(at, weight, owner, phase, labels, created)


def _phase(at: Location, plaintext: bytes) -> str:
    """Field numbers: PodStatus, JobStatus and JobCondition in generated.proto of k8s.io/api."""
    if not plaintext.startswith(PROTOBUF_MAGIC):
        return str(document_of(plaintext)["status"]["phase"])
    (raw,) = protobuf.last(plaintext[len(PROTOBUF_MAGIC) :], 2)
    (status,) = protobuf.last(raw, 3)
    if at.resource == "pods":
        return protobuf.last(status, 1)[0].decode()
    for number, condition in protobuf.fields(status if at.resource == "jobs" else b""):
        if number == 1 and isinstance(condition, bytes):
            kind, holds = protobuf.last(condition, 1, 2)
            if holds == b"True" and kind.decode() in _FINISHED:
                return kind.decode()
    return ""


def kin_of(objects: Sequence[Traits], *, by_name: bool = True) -> Kin | None:
    """Return the narrowest group with over half of the weight. Without `by_name`, only phases count."""
    half = _weight(objects) / 2
    finished = [each for each in objects if each.phase in _FINISHED]
    is_over = _weight(finished) > half
    kin, owner, prefix = finished if is_over else objects, "", ""
    if by_name:
        owners = _weights(kin, lambda each: [(each.at.namespace, each.owner)] * bool(each.owner))
        for whose in (each for each, weight in owners.items() if weight > half):
            kin, owner = (
                [each for each in kin if (each.at.namespace, each.owner) == whose],
                whose[1],
            )
        prefix = _prefix(kin, half)
        kin = [each for each in kin if owner or each.at.name.startswith(prefix)]
    if not (owner or prefix or is_over) or len({each.at for each in kin}) < _FEWEST:
        return None
    namespaces = {each.at.namespace for each in kin}
    times = sorted(each.created for each in kin if each.created is not None)
    return Kin(
        percent=int(50 * _weight(kin) / half),
        owner=owner,
        phases=tuple(sorted({each.phase for each in kin})) if is_over else (),
        prefix=escaped(prefix),
        namespace=escaped(namespaces.pop()) if len(namespaces) == 1 else "",
        labels=_labels(kin, objects, f"{owner}-{prefix}"),
        phase_label=_phase_label(kin) if is_over else "",
        created_by=times[9 * len(times) // 10] if times else None,
    )


def _weight(objects: Iterable[Traits]) -> float:
    return sum(each.weight for each in objects)


def _weights(objects: Iterable[Traits], keys: Callable[[Traits], Iterable[_K]]) -> Counter[_K]:
    found = Counter[_K]()
    for each in objects:
        found.update(dict.fromkeys(keys(each), each.weight))
    return found


def _prefix(objects: Sequence[Traits], least: float) -> str:
    """The longest run of whole words that covers nearly as much as any."""

    def beginnings(each: Traits) -> Iterable[str]:
        return (each.at.name[: end.end()] for end in _END_OF_WORD.finditer(each.at.name[:253]))

    weights = _weights(objects, beginnings)
    least = max(least, 0.9 * max(weights.values(), default=0))
    return max((name for name, weight in weights.items() if weight > least), key=len, default="")


def _labels(kin: Sequence[Traits], objects: Sequence[Traits], names: str) -> tuple[str, ...]:
    """Shared labels that tell them from the other objects, or that repeat a part of their `names`."""
    shared = set.intersection(*(set(each.labels.items()) for each in kin))

    def worth(label: tuple[str, str]) -> tuple[int, bool]:
        left_out = sum(label not in each.labels.items() for each in objects)
        return left_out, bool(re.search(rf"[-/.]{re.escape(label[1])}[-.]", names))

    best = sorted((each for each in sorted(shared) if any(worth(each))), key=worth, reverse=True)
    of_jobs = all(_OF_A_JOB in each.labels for each in kin)
    return tuple(map("=".join, best[:_MOST_LABELS])) or (_OF_A_JOB,) * of_jobs


def _phase_label(kin: Sequence[Traits]) -> str:
    """A label that repeats the phase, as workflows.argoproj.io/phase does."""
    for key in sorted(kin[0].labels):
        if all(each.labels.get(key, "").lower() == each.phase.lower() for each in kin):
            first, *more = values = sorted({each.labels[key] for each in kin})
            return f"{key} in ({','.join(values)})" if more else f"{key}={first}"
    return ""
