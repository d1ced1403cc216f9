"""Works out the flags for the commands that `etcdmaint diagnose` advises.

People paste those commands as they are printed. Each must therefore reach the same etcd, the same keys and the
same API server as the diagnosis did, also where the diagnosis has found them by a default.
"""

from __future__ import annotations

import os
import shlex
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdmaint.cli.diagnosis.member_file import host_cluster
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.compression.resources import Keyspace
from etcdmaint.health.identity import ClusterIdentity

if TYPE_CHECKING:
    from etcdmaint.cli.source.scanning import ScanOptions
    from etcdmaint.diagnosis.facts import DiagnosisFacts

_API_FLAG_PREFIXES = ("--kubeconfig=", "--context=")


def with_advised_flags(
    facts: DiagnosisFacts, connection: ConnectionOptions, scope: ScanOptions
) -> DiagnosisFacts:
    """Add the flags and names with which the advised commands reach the same etcd and API server."""
    identities = (check.identity for check in facts.checks if check.identity)
    identity = next(identities, ClusterIdentity.UNKNOWN)
    key_prefix = scope.keyspace.root
    if _needs_prefix_flag(connection, key_prefix, identity):
        facts = replace(facts, storage_prefix=key_prefix.decode("utf-8", "surrogateescape"))

    # An installer such as kubeadm leaves a kubeconfig on the host, which commands use if none is given.
    installer_kubeconfig = connection.kubernetes.otherwise
    has_kubeconfig_variable = bool(os.environ.get("KUBECONFIG"))
    has_other_kubeconfig = bool(connection.kubernetes.kubeconfig) or has_kubeconfig_variable
    api_flags = tuple(given_api_flags(connection))
    if installer_kubeconfig and not api_flags and has_kubeconfig_variable:
        # The installer's kubeconfig was compared with etcd, but without a flag, commands prefer $KUBECONFIG.
        api_flags = (f"--kubeconfig={installer_kubeconfig}",)

    object_name = connection.object_name
    cluster_of_host = host_cluster(connection)
    return replace(
        facts,
        flags=shlex.join(_etcd_flags(connection)),
        api_flags=api_flags,
        identity=identity,
        statefulset=str(connection.pods.statefulset) if connection.pods else "",
        host_kubeconfig="" if has_other_kubeconfig else installer_kubeconfig,
        connection=f"{object_name.namespace}/{object_name.name}" if object_name else "",
        profile=connection.host_profile.profile if connection.host_profile else "",
        installer=cluster_of_host.installer if cluster_of_host else None,
    )


def given_api_flags(connection: ConnectionOptions) -> list[str]:
    """Return the --kubeconfig and --context that the user has given."""
    return [flag for flag in shlex.split(connection.flags) if flag.startswith(_API_FLAG_PREFIXES)]


def _needs_prefix_flag(
    connection: ConnectionOptions, key_prefix: bytes, identity: ClusterIdentity
) -> bool:
    """Whether an advised command would assume another prefix of Kubernetes' keys without --storage-prefix."""
    # An EtcdConnection may describe the etcd of another Kubernetes cluster than the one that it is stored in.
    # A command for that other cluster's objects cannot read the prefix from it, and assumes the default.
    may_be_other_cluster = bool(connection.object_name) and identity is not ClusterIdentity.OWN
    if may_be_other_cluster and key_prefix != Keyspace().root:
        return True
    return key_prefix != Keyspace(connection.target.kubernetes_prefix.encode()).root


def _etcd_flags(connection: ConnectionOptions) -> list[str]:
    """Return the flags with which another command connects to the same etcd."""
    target = connection.target
    flags = shlex.split(connection.flags)
    is_found_through_kubernetes = connection.object_name is not None or connection.pods is not None
    if not is_found_through_kubernetes:
        # Other commands take --kubeconfig and --context only if they need them to find etcd.
        flags = [flag for flag in flags if not flag.startswith(_API_FLAG_PREFIXES)]
        if not any(flag.startswith(("--endpoints=", "--profile=")) for flag in flags):
            flags.append(f"--endpoints={','.join(seed.url for seed in target.seeds)}")
    # The login may need the longer timeout that the user has given.
    timeout = connection.command_timeout
    if target.access.login and timeout > ConnectionOptions(target).command_timeout:
        flags.append(f"--command-timeout={timeout:g}s")
    return flags
