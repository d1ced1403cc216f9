"""Explains the failure of a command that was given no etcd, and has tried etcdctl's default address."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import click

from etcdmaint.cli.exits import cause, one_line
from etcdmaint.errors import MemberUnreachable

_ADVICE = (
    "No etcd was named: give --endpoints, --profile or --connection. For an etcd in Pods, give "
    "--statefulset. If you have only a kubeconfig, "
    "`etcdmaint storage scan --from-apiserver` shows what the cluster stores"
)


def nothing_listens(error: BaseException) -> bool:
    """Whether no program has accepted the connection."""
    from etcdmaint.etcd.reachability import Unreachable

    silent = (Unreachable.REFUSED, Unreachable.CONNECT_TIMEOUT, Unreachable.NO_ROUTE)
    return isinstance(error, MemberUnreachable) and error.observed in silent


@contextmanager
def explained() -> Iterator[None]:
    """Replace the advice to check --endpoints and the network."""
    try:
        yield
    except (MemberUnreachable, ExceptionGroup) as raised:
        if not nothing_listens(error := cause(raised)):
            raise
        raise click.ClickException(f"{one_line(str(error)).rstrip('.')}. {_ADVICE}") from error
