"""Gives each command its way to etcd, so that all commands share the same connection options.

The decorator `with_connection` adds options such as --endpoints, --profile and --statefulset to a
command. The command gets them as one `ConnectionOptions`, and connects with its `open`:

    @click.command("example")
    @with_connection(ANY_RUNNING_ETCD)
    def example(connection: ConnectionOptions) -> int: ...

`resolution.py` decides which etcd the options name. Every `--help` imports this module, so the etcd
and Kubernetes clients are imported only when a command runs.
"""

import functools
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import replace
from typing import Any

import click
from click.core import ParameterSource

from etcdmaint.cli.exits import unwrap_exception_group
from etcdmaint.cli.options import KEYSPACE, VOLUME_SIZE, option_group
from etcdmaint.cli.signals import run_until_signal
from etcdmaint.cli.source.allowed import READS_ETCD, EtcdSource, Flags, SourceRule
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.connection_flags import TUNNEL_DIAL_SECONDS, options_for_sources
from etcdmaint.cli.source.default_endpoint import explaining_default_endpoint
from etcdmaint.cli.source.file_input import checking_file
from etcdmaint.cli.source.given_options import GivenOptions, SourcePolicy, current_policy
from etcdmaint.cli.source.resolution import resolve_source
from etcdmaint.cli.source_flag_advice import remember_source_flags
from etcdmaint.errors import EtcdError, RPCTimeout
lazy from etcdmaint.cli.source.storage_prefix import keyspace_of_source
lazy from etcdmaint.etcd.local.disk import LocalDisks
lazy from etcdmaint.etcd.local.host import LocalHosts
lazy from etcdmaint.health.leaderless import require_leader
lazy from etcdmaint.keyspace import Keyspace


def with_connection[Command: Callable[..., Any]](
    sources: frozenset[EtcdSource],
    rule: SourceRule | Callable[[Flags], SourceRule] = READS_ETCD,
    *,
    kubernetes: bool = False,
    volume: bool = False,
) -> Callable[[Command], Command]:
    """Give a click command the options of these sources, after its own, as one argument `connection`.

    - `rule` says, for example, whether the command changes etcd. If that depends on the command's
      flags, such as --dry-run, pass a function of those.
    - `kubernetes`: the command itself calls the Kubernetes API, so --kubeconfig and --context may
      go with any source.
    - `volume`: the command checks the free space on the members' disks, and gets --volume-size.
    """

    def from_option_values(**values: Any) -> ConnectionOptions:
        policy = current_policy(sources, rule)
        return _build_connection(GivenOptions(values), policy, calls_kubernetes=kubernetes)

    def decorate(command: Command) -> Command:
        @functools.wraps(command)
        def run_command(*arguments: Any, connection: ConnectionOptions, **keywords: Any) -> Any:
            policy = current_policy(sources, rule)
            # The advice in error messages depends on the flag that has named the etcd.
            remember_source_flags(connection.source_flag)
            # `keyspace` is the parameter of --storage-prefix. For a command without it, the origin
            # is None.
            prefix_origin = click.get_current_context().get_parameter_source("keyspace")
            if prefix_origin is ParameterSource.DEFAULT:
                keywords["keyspace"] = _default_keyspace(
                    connection, keywords["keyspace"], policy.rule
                )
            with _explaining_errors(connection, policy.sources), _naming_lost_majority(connection):
                return command(*arguments, connection=connection, **keywords)

        options = options_for_sources(sources)
        if volume:
            options = [VOLUME_SIZE, *options]
        # At each call, the values of `options` go to `from_option_values`, and its result to
        # `run_command`.
        add_options = option_group("connection", from_option_values, *options)
        return add_options(checking_file(run_command))  # type: ignore[return-value]  # called by click only

    return decorate


def _build_connection(
    given: GivenOptions, policy: SourcePolicy, *, calls_kubernetes: bool
) -> ConnectionOptions:
    """Find the etcd that the options name, and add the timeouts and the safeguards for it."""
    connection = replace(
        resolve_source(given, policy, calls_kubernetes=calls_kubernetes),
        dial_timeout=given.values["dial_timeout"],
        command_timeout=given.values["command_timeout"],
    )
    if connection.pods is not None:
        # The Pods of --statefulset are reached through tunnels, which have a default timeout of
        # their own.
        timeout_origin = click.get_current_context().get_parameter_source("dial_timeout")
        if timeout_origin is ParameterSource.DEFAULT:
            connection.dial_timeout = TUNNEL_DIAL_SECONDS
        return connection

    # A member may run on this host, where its disk and memory can be measured.
    disks = LocalDisks()
    connection.target = replace(
        connection.target, measure_disk=disks.measure, measure_host=LocalHosts(disks).measure
    ).with_flags(volume_size=given.values.get("volume_size"))
    if policy.rule.changes_etcd and connection.target.access.memory.known_cluster is None:
        connection.keep_to_one_cluster("run the command again")
    return connection


def _explaining_errors(
    connection: ConnectionOptions, sources: frozenset[EtcdSource]
) -> AbstractContextManager[None]:
    """Return a context manager that gives etcd's errors the advice that fits this source."""
    if connection.tries_default_endpoint:
        return explaining_default_endpoint(sources)
    return connection.pods.with_pod_advice() if connection.pods else nullcontext()


@contextmanager
def _naming_lost_majority(connection: ConnectionOptions) -> Iterator[None]:
    """If a timeout ends the command because etcd has no leader, raise ClusterNotHealthy in its place."""

    async def ask_members() -> None:
        with suppress(EtcdError):
            async with await connection.open() as cluster:
                await require_leader(cluster)

    try:
        yield
    except (RPCTimeout, ExceptionGroup) as raised:
        # If connecting has timed out, it would only do so again.
        if connection.has_connected and isinstance(unwrap_exception_group(raised), RPCTimeout):
            run_until_signal(ask_members(), doing="asking the members for their leader")
        raise


def _default_keyspace(
    connection: ConnectionOptions, default: Keyspace, rule: SourceRule
) -> Keyspace:
    """Return the keyspace for a command that was given no --storage-prefix."""
    keyspace: Keyspace = KEYSPACE.read(connection.target.kubernetes_prefix)
    # Detect the prefix, unless an EtcdConnection or the host profile names another than the
    # default.
    if keyspace.root == default.root and rule.detects_prefix:
        return keyspace_of_source(keyspace, connection.file, connection.open)
    return keyspace
