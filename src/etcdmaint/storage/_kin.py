"""Finds what most bytes of a resource share: an owner, a finished phase, or the beginning of a name. Pure.

Of an object, only its metadata and its phase are looked at. Its name is also readable if it is encrypted.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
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
_TEMPLATE: Final = "pod-template-hash"
_OF_PHASE: Final = ("phase", "state", "status")
_ENDED_AT: Final = ("completionTime", "completionTimestamp", "finishedAt")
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
    is_finished: bool = False
    has_finalizer: bool = False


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
    labels_suffice: bool = False
    """Whether a label names their owner, and no object of another owner was seen with all of the labels."""
    others_percent: float = 0.0
    """The share of the bytes that other objects with these labels have."""
    has_finalizer: bool = True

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
    labels, created, phase, has_ended = dict[str, str](), None, "", False
    with suppress(*_MALFORMED):
        pairs = metadata["labels"].items()
        labels = {k: v for k, v in pairs if isinstance(v, str) and _LABEL.fullmatch(k + "=" + v)}
    with suppress(*_MALFORMED):
        created = datetime.fromisoformat(metadata["creationTimestamp"]).timestamp()
    with suppress(*_MALFORMED):
        phase, has_ended = _state(at, plaintext or b"")
    kind, _, name = owner.partition("/")
    # The Deployment controller names each ReplicaSet so.
    if kind == "ReplicaSet" and _TEMPLATE in labels and name.endswith(f"-{labels[_TEMPLATE]}"):
        owner = f"Deployment/{name.rpartition('-')[0]}"
    # The phase Succeeded of a custom resource can also mean that it is installed, and works.
    is_finished = phase in _FINISHED and (has_ended or bool(_phase_keys(labels, phase)))
    has_finalizer = not metadata or bool(metadata.get("finalizers"))
    return Traits(at, weight, owner, phase, labels, created, is_finished, has_finalizer)


def _state(at: Location, plaintext: bytes) -> tuple[str, bool]:
    """The phase, and whether a finished one is known to be the end."""
    if plaintext.startswith(PROTOBUF_MAGIC):
        return _phase(at, plaintext), True
    status = document_of(plaintext)["status"]
    has_ended = any(map(status.get, _ENDED_AT))
    if phase := status.get("phase"):
        return str(phase), has_ended or (at.group, at.resource) == ("", "pods")
    conditions = {each.get("type"): each.get("status") for each in status.get("conditions") or ()}
    state = str(status.get("state") or "").capitalize()
    if "Succeeded" in conditions and state != "Running":  # as in Tekton
        return {"True": "Succeeded", "False": "Failed"}.get(
            conditions["Succeeded"], "Running"
        ), True
    if has_ended and not state:
        return "Completed", True
    return state or "Running" * ("Running" in conditions), has_ended


def _phase_keys(labels: Mapping[str, str], phase: str) -> set[str]:
    """The labels that repeat a phase, as workflows.argoproj.io/phase does."""
    return {k for k, v in labels.items() if k.endswith(_OF_PHASE) and v.lower() == phase.lower()}


def _phase(at: Location, plaintext: bytes) -> str:
    """Field numbers: PodStatus, JobStatus and JobCondition in generated.proto of k8s.io/api."""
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


def kin_of(objects: Sequence[Traits], *, by_name: bool = True, fewest: int = _FEWEST) -> Kin | None:
    """Return the narrowest group with over half of the weight. Without `by_name`, only phases count."""
    half = _weight(objects) / 2
    finished = [each for each in objects if each.is_finished]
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
    if not (owner or prefix or is_over) or len({each.at for each in kin}) < fewest:
        return None
    namespaces = {each.at.namespace for each in kin}
    times = sorted(each.created for each in kin if each.created is not None)
    found = Kin(
        percent=int(50 * _weight(kin) / half),
        owner=owner,
        phases=tuple(sorted({each.phase for each in kin})) if is_over else (),
        prefix=escaped(prefix),
        namespace=escaped(namespaces.pop()) if len(namespaces) == 1 else "",
        phase_label=_phase_label(kin, objects) if is_over else "",
        created_by=times[9 * len(times) // 10] if times else None,
    )
    return _with_selection(found, kin, objects)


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


def _with_selection(found: Kin, kin: Sequence[Traits], objects: Sequence[Traits]) -> Kin:
    """Add the labels that they share, and what else a deletion by those would meet."""
    shared = set.intersection(*(set(each.labels.items()) for each in kin))
    inside = (each for each in objects if found.namespace in ("", each.at.namespace))
    met = [each for each in inside if shared <= each.labels.items()]
    name = found.owner.partition("/")[2]
    names_owner = any(key == _TEMPLATE or value == name for key, value in shared)
    return replace(
        found,
        labels=tuple(map("=".join, sorted(shared))),
        labels_suffice=names_owner and all(each.owner == found.owner for each in met),
        others_percent=100 * (_weight(met) - _weight(kin)) / _weight(objects),
        has_finalizer=any(each.has_finalizer for each in objects),
    )


def _phase_label(kin: Sequence[Traits], objects: Sequence[Traits]) -> str:
    for key in sorted(set.intersection(*(_phase_keys(each.labels, each.phase) for each in kin))):
        first, *more = values = sorted({each.labels[key] for each in kin})
        if all(each.is_finished for each in objects if each.labels.get(key) in values):
            return f"{key} in ({','.join(values)})" if more else f"{key}={first}"
    return ""
