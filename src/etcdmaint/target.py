"""How to reach one etcd cluster, and what is known about it that etcd does not tell.

A command builds a `Target` from its flags, and the operator from an EtcdConnection or an EtcdCluster.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from etcdmaint.etcd._local_disk import MeasuredDisk
from etcdmaint.etcd.access import Access
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.types import DesiredMember, MemberStatus

RENEW_DEADLINE = 10.0
"""Seconds without its API server after which kube-controller-manager exits, by default."""


@dataclass(frozen=True, slots=True)
class Controllers:
    """Controllers run beside the members, and exit after so many seconds. `enforce` makes that a limit."""

    renew_deadline: float = RENEW_DEADLINE
    enforce: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Fields:
    """How notes and messages name the settings that they advise (D27).

    The defaults are the flags of a command. The operator names a field together with its object.
    """

    max_turn: str = "--max-turn"
    metrics: str = "--metrics-port"
    quota: str = "--quota-backend-bytes"
    volume_size: str = "--volume-size"
    fragmentation: str = "--fragmentation-above"
    auto_transfer: str = "--move-leader=auto"
    request_max_turn: str = "--max-turn"
    """Where the run's own time limit came from. `max_turn` is where a person sets another."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """How to reach the cluster, and what is known about it beside etcd itself.

    `desired` None: nobody manages the members, etcd's own list is the truth. `paused`: the sentence that
    says who stopped it, or None (D9). `member_names`: what a member is called where people look for it,
    by member ID; else etcd's own name for it is used. `kubernetes_prefix`: below which keys a Kubernetes
    API server would have its objects. `max_turn`: as in `RunRequest`, which goes before it.
    """

    seeds: tuple[Endpoint, ...]
    access: Access = field(default_factory=Access)
    metrics_port: int | None = None
    volume_size: int | None = None
    quota_bytes: int | None = None
    desired: tuple[DesiredMember, ...] | None = None
    paused: str | None = None
    member_names: Mapping[int, str] = field(default_factory=dict)
    kubernetes_prefix: str = "/registry"
    max_turn: float | None = None
    controllers: Controllers | None = None
    fields: Fields = Fields()
    measure_disk: Callable[[MemberStatus], MeasuredDisk | None] | None = field(
        default=None, compare=False, repr=False
    )
    """Measures the disk of a member on this host. Only commands have it."""
