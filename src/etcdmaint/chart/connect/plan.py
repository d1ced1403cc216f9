"""Asks the etcds of a control plane what `etcdmaint connect` has to record about them. Writes nothing.

Besides its main etcd, an API server can have others for single resources (--etcd-servers-overrides). A separate
etcd for Events gets an EtcdConnection of its own. For any other, the user is told to write one.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, replace
from functools import partial

from etcdmaint.api.object_name import ObjectName
from etcdmaint.chart.connect.connection import HostConnection
from etcdmaint.chart.connect.facts import ConnectionFacts, gather_facts
from etcdmaint.chart.connect.hosts import HostSurvey, survey_this_host
from etcdmaint.chart.connect.objects import Json, objects_for
from etcdmaint.errors import ClusterNotHealthy, CommandFailed, EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.host.clusters import EVENTS_RESOURCE


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdPlan:
    """The objects to write for one etcd, and what was found out about it."""

    name: str
    """The name of its EtcdConnection."""
    secrets: list[Json]
    etcd_connection: Json
    defrag_policy: Json | None = None
    spec_from_flags: Json
    """The fields of the connection's spec that the user has set by flags."""
    facts: ConnectionFacts
    configured_quota_bytes: int | None
    cluster_id: int | None
    survey: HostSurvey

    @property
    def objects(self) -> list[Json]:
        """The Secrets, the EtcdConnection, and the EtcdDefragPolicy if there is one."""
        policies = [self.defrag_policy] if self.defrag_policy else []
        return [*self.secrets, self.etcd_connection, *policies]


async def plan_etcds(
    connection: HostConnection, main: ClusterClient, name: ObjectName, spec_from_flags: Json
) -> dict[str, EtcdPlan]:
    """Return the plans by name: first the main etcd's, and then that of an etcd for Events if one answers."""
    plans = {name.name: await _plan_etcd(connection, main, name, spec_from_flags)}
    plan_events = partial(_plan_etcd, name=name, spec_from_flags={})
    if events := await ask_events_etcd(connection, main, plan_events):
        events_name = events.etcd_connection["metadata"]["name"] = f"{name.name}-events"
        # An API server uses the same certificate for all its etcds, so only the main plan has Secrets.
        plans[events_name] = replace(events, name=events_name, secrets=[])
    return plans


def surveys_by_name(plans: Iterable[EtcdPlan]) -> dict[str, HostSurvey]:
    """Return what the plans have measured of this host, by the name of their connection."""
    return {plan.name: plan.survey for plan in plans}


async def _plan_etcd(
    connection: HostConnection, cluster: ClusterClient, name: ObjectName, spec_from_flags: Json
) -> EtcdPlan:
    """Ask the members, measure this host, and build the EtcdConnection `name`."""
    facts = await gather_facts(connection, cluster)
    secrets, etcd_connection = objects_for(connection.target, facts.endpoints, name)
    etcd_connection["spec"] |= facts.spec | spec_from_flags
    survey = await survey_this_host(connection, cluster)
    return EtcdPlan(
        name=name.name,
        secrets=secrets,
        etcd_connection=etcd_connection,
        spec_from_flags=spec_from_flags,
        facts=facts,
        configured_quota_bytes=connection.target.quota_bytes,
        cluster_id=cluster.cluster_id,
        survey=survey,
    )


async def ask_events_etcd[T](
    connection: HostConnection,
    main: ClusterClient,
    ask: Callable[[HostConnection, ClusterClient], Awaitable[T]],
) -> T | None:
    """Call `ask` for the separate etcd for Events, and return its answer. Return None without such an etcd.

    A separate etcd for another resource only gets a warning. So does one that cannot be reached, because it
    must not block the main etcd.
    """
    target = connection.target
    answer: T | None = None
    seen_cluster_ids = {main.cluster_id}
    others = connection.host_profile.clusters_by_resource if connection.host_profile else {}
    # Events come first, so that an etcd which they share with another resource counts as theirs.
    for resource in sorted(others, key=lambda each: each != EVENTS_RESOURCE):
        override = others[resource]
        tls = None if override.plaintext else target.access.tls
        access = replace(target.access, tls=tls, metrics_listeners=override.metrics)
        other_target = replace(
            target,
            seeds=override.endpoints,
            access=access,
            quota_bytes=override.quota,
            metrics_port=None,
        )
        other = connection.with_target(other_target)
        missing = f"warning: the etcd for {resource} at {override.endpoints[0]} is not connected"
        try:
            async with await other.open() as cluster:
                if cluster.cluster_id in seen_cluster_ids:
                    continue
                seen_cluster_ids.add(cluster.cluster_id)
                if resource == EVENTS_RESOURCE:
                    answer = await ask(other, cluster)
                else:
                    connection.reporter.print_note(f"{missing}: write an EtcdConnection for it")
        except (EtcdError, ClusterNotHealthy, CommandFailed) as error:
            connection.reporter.print_note(f"{missing}: {error}")
    return answer
