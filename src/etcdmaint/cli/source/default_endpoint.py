"""Explains the failure of a command that was given no etcd, and has tried etcdctl's default address."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import click

from etcdmaint.cli.exits import cause, one_line
from etcdmaint.errors import MemberUnreachable

_ONLY_KUBECONFIG = (
    "If you have only a kubeconfig, "
    "`etcdmaint storage scan --from-apiserver` shows what the cluster stores"
)


def list_source_flags() -> str:
    """List the flags of the running command that can name its etcd, for a message."""
    context = click.get_current_context()
    options = (each for each in context.command.params if isinstance(each, click.Option))
    offered = {each.opts[0] for each in options if not each.hidden}
    # `storage purge` accepts --statefulset only with --in-etcd.
    if context.params.get("in_etcd") is False:
        offered.discard("--statefulset")
    flags = ("--statefulset", "--profile", "--connection", "--endpoints")
    *first, last = (each for each in flags if each in offered)
    return f"{', '.join(first)} or {last}"


def nothing_listens(error: BaseException) -> bool:
    """Whether no program has accepted the connection."""
    from etcdmaint.etcd.reachability import Unreachable

    no_listener = (Unreachable.REFUSED, Unreachable.CONNECT_TIMEOUT, Unreachable.NO_ROUTE)
    return isinstance(error, MemberUnreachable) and error.observed in no_listener


@contextmanager
def explaining_default_endpoint() -> Iterator[None]:
    """If nothing listens at the default address, advise to name an etcd, and not to check the network."""
    try:
        yield
    except (MemberUnreachable, ExceptionGroup) as raised:
        if not nothing_listens(error := cause(raised)):
            raise
        advice = f"No etcd was named: give {list_source_flags()}. {_ONLY_KUBECONFIG}"
        raise click.ClickException(f"{one_line(str(error)).rstrip('.')}. {advice}") from error
