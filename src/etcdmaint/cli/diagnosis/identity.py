"""Finds out for `diagnose` whether the kubeconfig leads to the cluster that stores its objects in this etcd.

`diagnose` prints a plan of commands. Those that use the Kubernetes API must not reach another cluster. The
*identity* is OWN, ANOTHER or UNKNOWN. The comparison of the API server's cache may have shown it already.
"""

from __future__ import annotations

import asyncio
import os
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis.conclusions import findings_of
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.errors import EtcdmaintError
from etcdmaint.health.identity import ClusterIdentity, identity_of

DEFAULT_KUBECONFIG = "~/.kube/config"


async def with_cluster_identity(
    connection: ConnectionOptions, keyspace: Keyspace, facts: DiagnosisFacts
) -> DiagnosisFacts:
    """Return `facts` with the identity. Ask an API server only if the plan depends on the answer.

    The request takes at most --command-timeout. If it fails, the identity stays UNKNOWN.
    """
    if (
        facts.identity is ClusterIdentity.UNKNOWN
        and facts.is_kubernetes
        and _plan_depends_on_identity(facts)
    ):
        with suppress(EtcdmaintError, TimeoutError, ModuleNotFoundError, KeyError, TypeError):
            facts = replace(facts, identity=await _read_identity(connection, keyspace))
    # The plan has kubectl commands too, and the proof is only for the API that etcdmaint has reached.
    if facts.identity is ClusterIdentity.OWN and _kubectl_differs(connection):
        return replace(facts, identity=ClusterIdentity.UNKNOWN)
    return facts


async def pinning_flags(connection: ConnectionOptions) -> tuple[str, ...]:
    """Return the flags that name the kubeconfig and the context which have led to etcd by default.

    With them, a printed command reaches the same cluster in a terminal that has other defaults.
    """
    if not (connection.pods or connection.object_name):
        return ()
    given = connection.kubernetes
    login = (await connection.kubernetes.access()).login
    path = "" if given.kubeconfig else os.environ.get("KUBECONFIG")
    context = "" if given.context or login is None else login.context.name
    flags = {"kubeconfig": path, "context": context}
    return tuple(f"--{name}={value}" for name, value in flags.items() if value)


def _plan_depends_on_identity(facts: DiagnosisFacts) -> bool:
    """Return whether the findings for this etcd's own cluster differ from those for another."""
    own = ClusterIdentity.OWN
    other = ClusterIdentity.ANOTHER
    return findings_of(replace(facts, identity=own)) != findings_of(replace(facts, identity=other))


async def _read_identity(connection: ConnectionOptions, keyspace: Keyspace) -> ClusterIdentity:
    from etcdmaint.kube.api_servers.cluster_identity import why_not_proven_own_etcd

    # With --statefulset, the login has taken place already.
    kubernetes = connection.kubernetes if connection.pods else connection.named_kubernetes
    if (kubernetes := kubernetes or _default_without_login()) is None:
        return ClusterIdentity.UNKNOWN
    prefix = keyspace.root.decode("utf-8", "replace")
    timeout = connection.command_timeout
    async with asyncio.timeout(timeout), await connection.open() as etcd, kubernetes.api() as api:
        return identity_of(await why_not_proven_own_etcd(etcd, api, prefix, timeout=timeout))


def _default_without_login() -> KubernetesOptions | None:
    """Return the default kubeconfig, which a pasted command would use.

    Return None if there is none, or if it runs a credential plugin, which may open a browser.
    """
    from etcdmaint.kube.auth.kubeconfig import read_context

    if (path := _default_kubeconfig()) is None:
        return None
    user = read_context([path]).user
    return None if user.plugin or user.auth_provider else KubernetesOptions(str(path))


def _kubectl_differs(connection: ConnectionOptions) -> bool:
    """Return whether kubectl may reach another cluster than etcdmaint does.

    In a Pod, etcdmaint prefers the Pod's own account, and kubectl prefers ~/.kube/config.
    """
    is_chosen = connection.kubernetes.flags or os.environ.get("KUBECONFIG")
    return bool(
        os.environ.get("KUBERNETES_SERVICE_HOST") and not is_chosen and _default_kubeconfig()
    )


def _default_kubeconfig() -> Path | None:
    path = os.path.expanduser(DEFAULT_KUBECONFIG)
    return Path(path) if os.path.isfile(path) else None
