"""The deprecated command `etcdmaint finalizers strip`."""

from __future__ import annotations

import contextlib

import click

from etcdmaint.api.defrag import ETCD_DEFRAGS
from etcdmaint.api.names import FINALIZER
from etcdmaint.cli.commands import finalizers
from etcdmaint.cli.console import print_line
from etcdmaint.cli.options import (
    KUBERNETES_OPTIONS,
    LABEL,
    OBJECT,
    WAIT,
    Kubernetes,
    ObjectName,
    grouped,
)
from etcdmaint.cli.signals import run
from etcdmaint.clock import SystemClock
from etcdmaint.kube.client import NotFound
from etcdmaint.kube.finalizer import set_finalizer
from etcdmaint.kube.resources import DEPLOYMENTS, ObjectRef


@click.command()
@click.argument("objects", nargs=-1, type=OBJECT)
@click.option("--all", "everything", is_flag=True, help="Every EtcdDefrag instead of named ones.")
@click.option("--namespace", multiple=True, type=LABEL, help="With --all: only in this namespace.")
@click.option("--stop-deployment", "stop", type=OBJECT, help="First scale this Deployment to zero.")
@click.option("--lease", type=OBJECT, help="Then wait until no operator holds this Lease.")
@click.option("--wait", type=WAIT, default="90s", help="How long to wait for that at most.")
@grouped("kubernetes", Kubernetes, *KUBERNETES_OPTIONS)
def strip(
    kubernetes: Kubernetes,
    objects: tuple[ObjectName, ...],
    everything: bool,
    namespace: tuple[str, ...],
    stop: ObjectName | None,
    lease: ObjectName | None,
    wait: float,
) -> None:
    """Remove the operator's finalizer from unfinished EtcdDefrags."""
    if bool(objects) == everything:
        raise click.UsageError("give either the names of EtcdDefrags or --all")
    if namespace and not everything:
        raise click.UsageError("--namespace goes with --all")

    async def work() -> int:
        async with kubernetes.api() as api:
            if stop:
                deployment = ObjectRef(DEPLOYMENTS, stop.namespace, stop.name)
                with contextlib.suppress(NotFound):
                    await api.merge(deployment, {"spec": {"replicas": 0}}, "scale")
            if lease:
                await finalizers.wait_for_release(api, lease, SystemClock(), patience=wait)
            count = await finalizers.strip(api, namespace or ("",)) if everything else 0
            for each in objects:
                ref = ObjectRef(ETCD_DEFRAGS, each.namespace, each.name)
                if await set_finalizer(api, ref, present=False):
                    print_line(f"{ETCD_DEFRAGS.kind} {each}")
                    count += 1
            return count

    count = run(work())
    print_line(f"{count} {ETCD_DEFRAGS.kind}{'' if count == 1 else 's'} freed of {FINALIZER}")
