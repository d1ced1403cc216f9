"""Finds what `connect` must record because the operator cannot find it out later, and what stays unknown."""

from __future__ import annotations

import asyncio
import math
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import click

from etcdmaint._control_plane.controllers import other_defragmenters
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.defrag._duration.turn_limit import Probes
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.etcd.discovery import advertised
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.metrics_finder import MetricsFinder
from etcdmaint.etcd.types import Member, MemberStatus
from etcdmaint.host.profiles import INSTALLERS, METRICS_SETTING
from etcdmaint.quantities import format_duration, format_part
from etcdmaint.target import RENEW_DEADLINE

_K0S = (
    "The operator cannot maintain this etcd. Use the command line on a controller: with several, open a "
    "tunnel to port 2379 of each other one, and list all in --endpoints beside --profile k0s. Or set "
    "listen-client-urls and advertise-client-urls in spec.storage.etcd.extraArgs of each k0s.yaml"
)
_EXITS_BEHIND_SNAPSHOT = "A defragmentation during a snapshot can make k3s exit."


@dataclass(slots=True)
class ConnectionFacts:
    """`spec` has fields of the EtcdConnection. `unknown` has a sentence for each field that is missing."""

    endpoints: list[str]
    spec: dict[str, Any] = field(default_factory=dict)
    unknown: dict[str, str] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)


async def gather_facts(connection: ConnectionOptions, cluster: ClusterClient) -> ConnectionFacts:
    """Ask the members at the addresses that a Pod would use. Raises ClickException if there are none."""
    target, timeout = connection.target, connection.command_timeout
    voters = [member for member in cluster.members if member.started and not member.is_learner]
    urls = {member.id: _for_pods(connection, member) for member in voters}
    facts = ConnectionFacts(sorted({url.url for each in urls.values() for url in each}))
    answers = await cluster.statuses(timeout)
    for member in voters:
        if isinstance(fault := answers[member.id], EtcdError):
            facts.warnings.append(f"member {member} does not answer: {fault}")
    up = {
        i: status for i, status in answers.items() if i in urls and isinstance(status, MemberStatus)
    }
    readable = await _record_metrics(connection, {i: urls[i] for i in up}, facts)
    if silent := [i for i in up if i not in readable and not up[i].db_size_quota]:
        # What the running member says goes before a file that may have changed since it started.
        pages = await asyncio.gather(*(cluster.metrics(i, timeout) for i in silent))
        quota = min(
            (page.quota for page in pages if page and page.quota), default=target.quota_bytes
        )
        if quota is None:
            facts.unknown["quotaBackendBytes"] = (
                "the quota is not known, so nothing can act before etcd is full: set spec.quotaBackendBytes"
            )
        elif quota > 0:
            facts.spec["quotaBackendBytes"] = str(quota)
    _record_limits(connection, facts)
    facts.unknown["volumeSize"] = (
        "the size of etcd's volume is not known, so free disk space is not checked: set spec.volumeSize"
    )
    others = partial(other_defragmenters, prefix=target.kubernetes_prefix, timeout=timeout)
    try:
        facts.warnings += (await ask_any(cluster, others))[1]
    except EtcdError as error:
        facts.warnings.append(f"whether another controller defragments is not known: {error}")
    return facts


def _for_pods(connection: ConnectionOptions, member: Member) -> list[Endpoint]:
    if found := [each for each in advertised(member)[0] if not each.is_local]:
        return found
    advice = "Have etcd listen on the host's address as well, and advertise that"
    if connection.place and connection.place.profile == "k0s":
        advice = _K0S
    urls = ", ".join(member.client_urls) or "nothing"
    raise click.ClickException(
        f"member {member} advertises {urls}, which no Pod can reach. {advice}"
    )


async def _record_metrics(
    connection: ConnectionOptions, urls: dict[int, list[Endpoint]], facts: ConnectionFacts
) -> set[int]:
    """Record the port at which most members serve /metrics to other hosts; return these members."""
    target, place = connection.target, connection.place
    access = replace(target.access, metrics_listeners=())
    exposed = (
        e.port for e in target.access.metrics_listeners if e.is_unspecified or not e.is_local
    )
    best: set[int] = set()
    for port in (target.metrics_port,) if target.metrics_port else (None, *exposed):
        read = partial(MetricsFinder(access, port).read, timeout=connection.command_timeout)
        pages = await asyncio.gather(*map(read, urls, urls.values()))
        found = {member_id for member_id, page in zip(urls, pages, strict=True) if page}
        if len(found) > len(best):
            best = found
            facts.spec.update({"metricsPort": port} if port else {})
        if len(best) == len(urls):
            return best
    profile = INSTALLERS[place.profile] if place else None
    setting = profile.metrics_setting if profile else METRICS_SETTING
    remedy = f": {setting}"
    if profile and profile.one_process:
        remedy = (
            f". {_EXITS_BEHIND_SNAPSHOT} To prevent that, {setting}, restart one server at a time"
        )
    told = (
        f"/metrics of {format_part(len(urls) - len(best), len(urls), 'member')} cannot be read from a Pod, so "
        f"disk latency and snapshots in progress are not known{remedy}, then connect again"
    )
    if best or target.metrics_port:
        facts.warnings.append(told)
    else:
        facts.unknown["metricsPort"] = f"{told} or set spec.metricsPort"
    return best


def _record_limits(connection: ConnectionOptions, facts: ConnectionFacts) -> None:
    """Record the time limits that no Pod will tell the operator."""
    place, probes = connection.place, connection.host_probes
    if probes == Probes() or place is None:
        facts.unknown["maxTurn"] = (
            "no liveness probe was found on this host. The operator looks for one in the Pods that it "
            "may read; otherwise set spec.maxTurn"
        )
        return
    profile = INSTALLERS[place.profile]
    if not profile.labels_pods and probes.shortest and probes.shortest.budget < math.inf:
        facts.spec["maxTurn"] = format_duration(probes.shortest.budget)
    deadline = probes.renew_deadline or RENEW_DEADLINE
    if probes.api_server and deadline < math.inf and not profile.labels_pods:
        stated = {"renewDeadline": format_duration(max(1.0, deadline))}
        facts.spec["controlPlane"] = {
            **stated,
            **({"enforce": True} if profile.one_process else {}),
        }
