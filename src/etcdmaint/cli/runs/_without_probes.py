"""Says how to rescue an etcd without its probes. That takes new Pods, which can do harm."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress

import click

from etcdmaint.api.objects import part_of
from etcdmaint.cli.console import print_note
from etcdmaint.cli.source._statefulset import EtcdInPods
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.kube._pods.pod import EtcdPod, etcd_container
from etcdmaint.kube._pods.volume import data_volume

_SCRIPT = "/opt/bitnami/scripts/etcd/prestop.sh"
# Bitnami's script removes the member. In github.com/milvus-io/bitnami-docker-etcd, it is empty at the tags of
# _EMPTY, and still Bitnami's at some with "debian".
_MILVUS = re.compile(r"(.*/)?milvusdb/etcd([:@](?!.*debian).*)?")
_EMPTY = re.compile(r"(.*/)?milvusdb/etcd:3\.5\.(0-r[1-7]|5-r[24]|14-r[1-3]|(1|4|15|16)-r1)")


def advise_rescue_without_probes(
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
    container: dict[str, object] = {"name": pods.container, **probes}
    if hooked := {image: pod.name for pod in found.pods for image in _images_of_milvus(pod)}:
        # New Pods have the template's image, which may be another.
        container["lifecycle"] = {"preStop": None}
    patch = json.dumps(
        {"spec": {"template": {"spec": {"containers": [container]}}}}, separators=(",", ":")
    )
    offer = "You can rescue it without probes, which restarts all members"
    if found.pods[1:] and (unknown := sorted(it for it in hooked if not _EMPTY.fullmatch(it))):
        show = f"{kubectl} exec {hooked[unknown[0]]} --container={pods.container} -- cat {_SCRIPT}"
        offer = (
            "A preStop hook may remove a member. Its script is empty in the releases of Milvus' image that "
            f"etcdmaint knows, but it does not know {', '.join(unknown)}. Read it while etcd runs, with "
            f"`{show}`. Only if it has nothing but comments, rescue etcd without probes, which restarts "
            "all members"
        )
    print_note(f"{why}. {offer}:")
    for line in (
        f"{kubectl} patch statefulset {found.name} --patch={shlex.quote(patch)}",
        f"{kubectl} delete pod --ignore-not-found {' '.join(pod.name for pod in found.pods)}",
        "# Run this rescue again. When it has succeeded, put the probes back:",
        f"{kubectl} rollout undo statefulset {found.name}",
    ):
        with suppress(OSError):
            click.echo(f"   {line}", err=True)


def _images_of_milvus(pod: EtcdPod) -> set[str]:
    """Return the image that is asked for and the one that runs, if the hook is the script of Milvus' image."""
    container = etcd_container(pod.obj)
    command = part_of(container, "lifecycle", "preStop", "exec").get("command")
    statuses = part_of(pod.obj, "status").get("containerStatuses") or ()
    own = (each for each in (container, *statuses) if each["name"] == container["name"])
    images = {each["image"] for each in own if each.get("image")}
    is_theirs = command == [_SCRIPT] and not pod.mounted(_SCRIPT)[0]
    # A runtime may report an image by its ID.
    named = {each for each in images if not each.startswith("sha256:")}
    return images if is_theirs and named and all(map(_MILVUS.fullmatch, named)) else set()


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
        hook = part_of(etcd_container(pod.obj), "lifecycle", "preStop")
        if hook and found.pods[1:] and not _images_of_milvus(pod):
            yield "their preStop hook may remove each member from etcd, also when the probe restarts it"
        if down or part_of(pod.obj, "status").get("phase") != "Running" or pods.tunnels.broken:
            yield "a Pod is down or out of reach, and may hold up the others"
        if part_of(pod.obj, "metadata", "labels").get("controller-revision-hash") != found.revision:
            yield "the StatefulSet has a change that is not rolled out, which they would get too"
