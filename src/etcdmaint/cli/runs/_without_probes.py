"""Says how to rescue an etcd without its probes. That takes new Pods, which can do harm."""

from __future__ import annotations

import json
import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress

import click

from etcdmaint.api.objects import part_of
from etcdmaint.cli.console import print_note
from etcdmaint.cli.source._statefulset import EtcdInPods
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.kube._pods.pod import etcd_container
from etcdmaint.kube._pods.volume import data_volume


def advise(
    why: str, connection: ConnectionOptions, pods: EtcdInPods, down: Collection[str]
) -> None:
    """Print the commands, or what speaks against them."""
    if risk := next(_risks(pods, down), ""):
        print_note(
            f"{why}. Relaxing the probe replaces the Pods, which is risky here: {risk}. See "
            "docs/how-to/etcd-in-pods.md#relax-the-probe"
        )
        return
    found, kubectl = pods.statefulset, pods.kubectl(connection.kubernetes)
    # With a readiness probe that fails, the controller may never create the second Pod.
    probes = dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"))
    container = {"name": pods.container, **probes}
    patch = json.dumps(
        {"spec": {"template": {"spec": {"containers": [container]}}}}, separators=(",", ":")
    )
    print_note(f"{why}. You can rescue it without probes, which restarts all members:")
    for line in (
        f"{kubectl} patch statefulset {found.name} --patch={shlex.quote(patch)}",
        f"{kubectl} delete pod --ignore-not-found {' '.join(pod.name for pod in found.pods)}",
        "# Run this rescue again. When it has succeeded, put the probes back:",
        f"{kubectl} rollout undo statefulset {found.name}",
    ):
        with suppress(OSError):
            click.echo(f"   {line}", err=True)


def _risks(pods: EtcdInPods, down: Collection[str]) -> Iterator[str]:
    found = pods.statefulset
    for pod in found.pods:
        log = pod.settings.get("wal-dir")
        volumes = [data_volume(pod), *([pod.mounted(log)[0]] if log else [])]
        if not all("persistentVolumeClaim" in each for each in volumes):
            yield "etcd's files are not known to be on a claim, so a new Pod may start empty"
        # Bitnami's script restores if the other members are not healthy, and a full one is not.
        restores = pod.settings.get("disaster-recovery", "").lower() in ("1", "yes", "true")
        if restores and found.pods[1:]:
            yield "ETCD_DISASTER_RECOVERY may replace their data with a snapshot, at any restart"
        if part_of(etcd_container(pod.obj), "lifecycle", "preStop") and found.pods[1:]:
            yield "their preStop hook may remove each member from etcd, also when the probe restarts it"
        if down or part_of(pod.obj, "status").get("phase") != "Running" or pods.tunnels.broken:
            yield "a Pod is down or out of reach, and may hold up the others"
        if part_of(pod.obj, "metadata", "labels").get("controller-revision-hash") != found.revision:
            yield "the StatefulSet has a change that is not rolled out, which they would get too"
