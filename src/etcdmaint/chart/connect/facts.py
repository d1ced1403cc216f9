"""Finds the settings that `etcdmaint connect` has to write into the spec of an EtcdConnection.

On a control-plane host, `connect` can read the files of the installer, such as kubeadm or k3s. The operator
runs in a Pod and cannot. So whatever the operator could not find out later is written down now: the members'
URLs, the port of /metrics, the quota, and how long a defragmentation may block a member. For a setting that is
not found, the user gets a sentence that says what to do.
"""

import asyncio
import math
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, NamedTuple

from etcdmaint.chart.connect.connection import HostConnection
from etcdmaint.errors import CommandFailed, EtcdError
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.etcd.discovery import advertised_endpoints
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.metrics_finder import MetricsFinder
from etcdmaint.etcd.target import RENEW_DEADLINE_SECONDS
from etcdmaint.etcd.types import Member, MemberStatus
from etcdmaint.health.control_plane.controllers import other_defragmenters
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.host.profiles import INSTALLERS, METRICS_SETTING, InstallerLayout
from etcdmaint.quantities import format_duration, format_part_of_whole

_K0S_ADVICE = (
    "The operator cannot maintain this etcd. Use the command line on a controller: with several, open a "
    "tunnel to port 2379 of each other one, and list all in --endpoints beside --profile k0s. Or set "
    "listen-client-urls and advertise-client-urls in spec.storage.etcd.extraArgs of each k0s.yaml"
)


@dataclass(slots=True)
class ConnectionFacts:
    """What `connect` has found out about an etcd.

    `endpoints` are the voters' URLs for Pods. `spec` has further fields of the EtcdConnection. `unknown` has a
    sentence for each field that could not be filled, by the field's name.
    """

    endpoints: list[str]
    spec: dict[str, Any] = field(default_factory=dict)
    unknown: dict[str, str] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    other_defragmenters: list[str] = field(default_factory=list)
    """A warning for each other program that may defragment this etcd."""


class _MetricsPort(NamedTuple):
    """A port, and the IDs of the members whose /metrics other hosts can read there."""

    port: int | None
    """None stands for the client port, which needs no field in the spec."""
    readable_ids: set[int]


async def gather_facts(connection: HostConnection, cluster: ClusterClient) -> ConnectionFacts:
    """Find the settings for this etcd. Raises CommandFailed if a voter has no URL that a Pod can reach."""
    timeout = connection.command_timeout
    voters = [member for member in cluster.members if member.started and not member.is_learner]
    endpoints = {member.id: _endpoints_for_pods(connection, member) for member in voters}
    facts = ConnectionFacts(
        endpoints=sorted({endpoint.url for each in endpoints.values() for endpoint in each})
    )
    answers = await cluster.statuses(timeout)
    for member in voters:
        if isinstance(fault := answers[member.id], EtcdError):
            facts.warnings.append(f"member {member} does not answer: {fault}")
    statuses = {
        member_id: status
        for member_id, status in answers.items()
        if member_id in endpoints and isinstance(status, MemberStatus)
    }
    installer = INSTALLERS[connection.host_profile.profile] if connection.host_profile else None

    metrics = await _find_metrics_port(
        connection, {member_id: endpoints[member_id] for member_id in statuses}
    )
    if metrics.port:
        facts.spec["metricsPort"] = metrics.port
    if unreadable_count := len(statuses) - len(metrics.readable_ids):
        message = _describe_unreadable_metrics(unreadable_count, len(statuses), installer)
        if metrics.readable_ids or connection.target.metrics_port:
            facts.warnings.append(message)
        else:
            facts.unknown["metricsPort"] = f"{message} or set spec.metricsPort"

    # The operator reads a member's quota from its status or /metrics. The spec needs it only if both fail.
    ids_without_quota = [
        member_id
        for member_id, status in statuses.items()
        if member_id not in metrics.readable_ids and not status.db_size_quota
    ]
    if ids_without_quota:
        await _add_quota(facts, connection, cluster, ids_without_quota)

    _add_time_limits(facts, connection.host_probes, installer)

    find_others = partial(
        other_defragmenters, prefix=connection.target.kubernetes_prefix, timeout=timeout
    )
    try:
        _, facts.other_defragmenters = await ask_any_voter(cluster, find_others)
    except EtcdError as error:
        facts.warnings.append(f"whether another controller defragments is not known: {error}")
    return facts


def _endpoints_for_pods(connection: HostConnection, member: Member) -> list[Endpoint]:
    """Return the member's advertised URLs that are not local. Raises CommandFailed if it has none."""
    if remote_urls := [each for each in advertised_endpoints(member)[0] if not each.is_local]:
        return remote_urls
    advice = "Have etcd listen on the host's address as well, and advertise that"
    if connection.host_profile and connection.host_profile.profile == "k0s":
        advice = _K0S_ADVICE
    urls = ", ".join(member.client_urls) or "nothing"
    raise CommandFailed(f"member {member} advertises {urls}, which no Pod can reach. {advice}")


async def _find_metrics_port(
    connection: HostConnection, endpoints_by_member: dict[int, list[Endpoint]]
) -> _MetricsPort:
    """Return the port at which most of these members serve /metrics to other hosts.

    A port that the user has given is the only one tried. Otherwise the client port is tried first, and then
    each port of etcd's --listen-metrics-urls that is not bound to localhost.
    """
    target = connection.target
    exposed_ports = [
        listener.port
        for listener in target.access.metrics_listeners
        if listener.is_unspecified or not listener.is_local
    ]
    ports = (target.metrics_port,) if target.metrics_port else (None, *exposed_ports)
    # The operator will not know this host's listeners, so the search must succeed without them.
    access_from_pod = replace(target.access, metrics_listeners=())
    best = _MetricsPort(port=None, readable_ids=set())
    for port in ports:
        finder = MetricsFinder(access_from_pod, port)
        scrapes = await asyncio.gather(
            *(
                finder.read(member_id, endpoints, timeout=connection.command_timeout)
                for member_id, endpoints in endpoints_by_member.items()
            )
        )
        readable_ids = {
            member_id
            for member_id, scrape in zip(endpoints_by_member, scrapes, strict=True)
            if scrape
        }
        if len(readable_ids) > len(best.readable_ids):
            best = _MetricsPort(port, readable_ids)
        if len(best.readable_ids) == len(endpoints_by_member):
            break
    return best


def _describe_unreadable_metrics(
    unreadable_count: int, member_count: int, installer: InstallerLayout | None
) -> str:
    """Say what the operator misses without the /metrics of some members, and how to expose them."""
    problem = (
        f"/metrics of {format_part_of_whole(unreadable_count, member_count, 'member')} cannot be read "
        "from a Pod, so disk latency and snapshots in progress are not known"
    )
    how_to_expose = installer.metrics_setting if installer else METRICS_SETTING
    if installer and installer.etcd_in_controller_process:
        return (
            f"{problem}. A defragmentation during a snapshot can make k3s exit. To prevent that, "
            f"{how_to_expose}, restart one server at a time, then connect again"
        )
    return f"{problem}: {how_to_expose}, then connect again"


async def _add_quota(
    facts: ConnectionFacts,
    connection: HostConnection,
    cluster: ClusterClient,
    member_ids: list[int],
) -> None:
    """Add the smallest quota of these members, whose /metrics this host may reach although no Pod does."""
    scrapes = await asyncio.gather(
        *(cluster.metrics(member_id, connection.command_timeout) for member_id in member_ids)
    )
    # The configured quota is only the fallback, because its file may have changed since etcd started.
    quota = min(
        (scrape.quota for scrape in scrapes if scrape and scrape.quota),
        default=connection.target.quota_bytes,
    )
    if quota is None:
        facts.unknown["quotaBackendBytes"] = (
            "the quota is not known, so nothing can act before etcd is full: set spec.quotaBackendBytes"
        )
    elif quota > 0:
        facts.spec["quotaBackendBytes"] = str(quota)


def _add_time_limits(
    facts: ConnectionFacts, probes: Probes, installer: InstallerLayout | None
) -> None:
    """Add how long a defragmentation may block a member before something on its host is restarted.

    There are two limits. The kubelet restarts a container whose liveness probe keeps failing, which gives
    `maxTurn`. And an API server on the same host is blocked together with the member, so the controller
    manager cannot renew its Lease, and exits after `controlPlane.renewDeadline`.
    """
    nothing_was_found = probes == Probes()
    if nothing_was_found or installer is None:
        facts.unknown["maxTurn"] = (
            "no liveness probe was found on this host. The operator looks for one in the Pods that it "
            "may read; otherwise set spec.maxTurn"
        )
        return
    if installer.labels_pods:
        # The control plane runs in Pods with kubeadm's labels, from which the operator reads both limits.
        return

    # Either limit is infinite if nothing is ever restarted, as with a tcpSocket probe.
    strictest_probe = probes.shortest
    if strictest_probe and strictest_probe.tolerated_seconds < math.inf:
        facts.spec["maxTurn"] = format_duration(strictest_probe.tolerated_seconds)
    host_runs_api_server = probes.api_server
    deadline_seconds = probes.renew_deadline or RENEW_DEADLINE_SECONDS
    if host_runs_api_server and deadline_seconds < math.inf:
        facts.spec["controlPlane"] = {"renewDeadline": format_duration(max(1.0, deadline_seconds))}
        if installer.etcd_in_controller_process:
            # With k3s, etcd would exit together with the controllers. `enforce` makes the operator skip a
            # member that may take longer than the deadline, except under NOSPACE or where `maxTurn` is set.
            facts.spec["controlPlane"]["enforce"] = True
