"""Asks the API servers for `diagnose` whether they can read frames. No failure ends the diagnosis.

A *frame* is a value in its compressed form. An *old* API server, one before Kubernetes 1.38, can read it only
through a gateway, a proxy that decompresses it. A gateway probe, a special read, shows whether an API server
uses one.
"""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from etcdmaint.cli.exits import missing_package
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.errors import EtcdmaintError, InvalidInput
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.quantities import format_list
from etcdmaint.storage.frames.value_search import ValueSearch, is_frame

if TYPE_CHECKING:
    from etcdmaint.api.conditions import Condition
    from etcdmaint.kube.client import KubeApi

# An API server that reads etcd directly takes three seconds for each resource.
_PROBING_SECONDS: Final = 60.0
# Older releases have the group in the label `resource`.
_DECODE_ERRORS: Final = re.compile(
    r'^apiserver_storage_decode_errors_total\{(?:group="([^"]*)",)?resource="([^"]*)"\} (?!0$)',
    re.MULTILINE,
)


async def with_frame_reader_faults(
    connection: ConnectionOptions, cluster: ClusterClient, keyspace: Keyspace, facts: DiagnosisFacts
) -> DiagnosisFacts:
    """Return `facts`, with which API server cannot read the frames in etcd, or why that is not known."""
    # The resources that have frames, each with whether such a value is also encrypted.
    framed = {**dict.fromkeys(facts.compressed, False), **facts.frame_encrypted_by_resource}
    kubernetes = connection.named_kubernetes
    why = connection.why_no_kubernetes
    # Ask only for an etcd of Kubernetes that has a majority, and that has frames or was only sampled
    # (`live_bytes_are_sampled`).
    if not (
        facts.is_kubernetes
        and facts.quorum_read_succeeded
        and (framed or facts.live_bytes_are_sampled)
    ):
        return facts
    try:
        if kubernetes:
            from etcdmaint.kube.api_servers.cluster_identity import why_not_proven_own_etcd
            from etcdmaint.rollout.servers.readers import servers_before_1_38

            prefix = keyspace.root.decode("utf-8", "replace")
            timeout = connection.command_timeout
            async with asyncio.timeout(2 * timeout) as deadline, kubernetes.api() as api:
                # `why` is empty if these API servers are proven to use this etcd.
                if not (
                    why := await why_not_proven_own_etcd(cluster, api, prefix, timeout=timeout)
                ):
                    old = await servers_before_1_38(api)
                    # The facts come from a sample, which may have missed the frames.
                    if old and not framed:
                        framed = await _missed_by_sample(api, old[0], cluster, keyspace)
                    deadline.reschedule(asyncio.get_running_loop().time() + _PROBING_SECONDS)
                    condition = (
                        await _check_readable(api, cluster, prefix, framed, old)
                        if old and framed
                        else None
                    )
                    if condition and condition.status is False:
                        return replace(facts, unreadable=condition.message)
                    why = condition.message if condition else ""
    except ModuleNotFoundError as error:
        why = missing_package(error)
    except (EtcdmaintError, TimeoutError) as error:
        why = str(error) or "the API servers do not answer in time"
    except (KeyError, TypeError, ValueError):
        why = "the API server's answer is no list of objects"
    if not (why and framed):
        return facts
    unknown = (
        f"Whether every API server can read the compressed {format_list(sorted(framed))}: {why}."
    )
    return replace(facts, unknown=(*facts.unknown, unknown))


async def _check_readable(
    api: KubeApi, cluster: ClusterClient, prefix: str, framed: dict[str, bool], old: list[str]
) -> Condition | None:
    """Return the condition that says whether the `old` API servers can read the `framed` resources."""
    from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
    from etcdmaint.rollout.servers.readers import probe_routes, readable_condition
    from etcdmaint.rollout.servers.routes import RouteChecker

    # No gateway helps with a frame inside the encryption.
    encrypted_routes = {
        name: GatewayRoutes(bypassing_addresses=tuple(old))
        for name, encrypted in framed.items()
        if encrypted
    }
    checker = RouteChecker(api, SystemClock(), prefix, 0)
    return readable_condition(
        encrypted_routes or await probe_routes(checker, cluster, sorted(framed)), old
    )


async def _missed_by_sample(
    api: KubeApi, address: str, cluster: ClusterClient, keyspace: Keyspace
) -> dict[str, bool]:
    """Return the resources that have a frame, among those that this API server has failed to decode."""
    server = api.for_server(address)
    framed = {}
    try:
        metrics = await server.get_text("/metrics")
    finally:
        await server.close()
    for group, resource in _DECODE_ERRORS.findall(metrics):
        name = f"{resource}.{group}".rstrip(".")
        plural, _, whole_group = name.partition(".")
        with suppress(InvalidInput):
            search = ValueSearch(keyspace.prefix(whole_group, plural), is_frame)
            if (await ask_any_voter(cluster, search.finds))[1]:
                framed[name] = False
    return framed
