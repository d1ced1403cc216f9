"""Prints the kubectl commands that remove the probes of etcd's StatefulSet, so that a rescue can finish.

`crash_loop` calls it. Without probes the Pods are replaced, which can lose data or remove members. Where that
may happen, the risk is printed instead of the commands.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms NOSPACE.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress

import click

from etcdmaint.api.objects import nested_mapping
from etcdmaint.cli.console import print_note
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.statefulset import EtcdInPods
from etcdmaint.kube.pods.pod import EtcdPod, etcd_container
from etcdmaint.kube.pods.volume import data_volume

_PRESTOP_SCRIPT = "/opt/bitnami/scripts/etcd/prestop.sh"
# Bitnami's script removes the member. In github.com/milvus-io/bitnami-docker-etcd, it is empty at the tags of
# _IMAGE_WITH_EMPTY_SCRIPT, and still Bitnami's at some with "debian".
_MILVUS_IMAGE = re.compile(r"(.*/)?milvusdb/etcd([:@](?!.*debian).*)?")
_IMAGE_WITH_EMPTY_SCRIPT = re.compile(
    r"(.*/)?milvusdb/etcd:3\.5\.(0-r[1-7]|5-r[24]|14-r[1-3]|(1|4|15|16)-r1)"
)


def advise_rescue_without_probes(
    why: str, connection: ConnectionOptions, pods: EtcdInPods, down: Collection[str]
) -> None:
    """Print `why`, and then the commands or the first risk that speaks against them.

    `down` names the members that the user has accepted as down.
    """
    if risk := next(_risks(pods, down), ""):
        print_note(
            f"{why}. Relaxing the probe replaces the Pods, which is risky here: {risk}. See "
            "docs/how-to/etcd-in-pods.md#relax-the-probe"
        )
        return
    statefulset = pods.statefulset
    kubectl = pods.kubectl(connection.kubernetes)
    # With a readiness probe that fails, the controller may never create the second Pod.
    probes = dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"))
    container: dict[str, object] = {"name": pods.container, **probes}
    if hooked_pods := {
        image: pod.name for pod in statefulset.pods for image in _images_of_milvus(pod)
    }:
        # Remove the hook too. New Pods get the template's image, which may have another script.
        container["lifecycle"] = {"preStop": None}
    patch = json.dumps(
        {"spec": {"template": {"spec": {"containers": [container]}}}}, separators=(",", ":")
    )
    offer = "You can rescue it without probes, which restarts all members"
    # The hook matters only if there are several members.
    if statefulset.pods[1:] and (
        unknown := sorted(
            each for each in hooked_pods if not _IMAGE_WITH_EMPTY_SCRIPT.fullmatch(each)
        )
    ):
        show = f"{kubectl} exec {hooked_pods[unknown[0]]} --container={pods.container} -- cat {_PRESTOP_SCRIPT}"
        offer = (
            "A preStop hook may remove a member. Its script is empty in the releases of Milvus' image that "
            f"etcdmaint knows, but it does not know {', '.join(unknown)}. Read it while etcd runs, with "
            f"`{show}`. Only if it has nothing but comments, rescue etcd without probes, which restarts "
            "all members"
        )
    print_note(f"{why}. {offer}:")
    for line in (
        f"{kubectl} patch statefulset {statefulset.name} --patch={shlex.quote(patch)}",
        f"{kubectl} delete pod --ignore-not-found {' '.join(pod.name for pod in statefulset.pods)}",
        "# Run this rescue again. When it has succeeded, put the probes back:",
        f"{kubectl} rollout undo statefulset {statefulset.name}",
    ):
        with suppress(OSError):
            click.echo(f"   {line}", err=True)


def _images_of_milvus(pod: EtcdPod) -> set[str]:
    """Return etcd's images in the Pod's spec and status, if its preStop hook is Milvus' own script.

    Return none for any other hook or image, or if a volume is mounted over the script.
    """
    container = etcd_container(pod.obj)
    command = nested_mapping(container, "lifecycle", "preStop", "exec").get("command")
    statuses = nested_mapping(pod.obj, "status").get("containerStatuses") or ()
    spec_and_status = (each for each in (container, *statuses) if each["name"] == container["name"])
    images = {each["image"] for each in spec_and_status if each.get("image")}
    is_image_script = (
        command == [_PRESTOP_SCRIPT] and not pod.volume_and_subpath(_PRESTOP_SCRIPT)[0]
    )
    # A runtime may report an image by its ID.
    named = {each for each in images if not each.startswith("sha256:")}
    return (
        images if is_image_script and named and all(map(_MILVUS_IMAGE.fullmatch, named)) else set()
    )


def _risks(pods: EtcdInPods, down: Collection[str]) -> Iterator[str]:
    """Yield each reason why replacing the Pods may do harm."""
    statefulset = pods.statefulset
    for pod in statefulset.pods:
        wal_dir = pod.settings.get("wal-dir")
        volumes = [data_volume(pod), *([pod.volume_and_subpath(wal_dir)[0]] if wal_dir else [])]
        if not all("persistentVolumeClaim" in each for each in volumes):
            yield "etcd's files are not known to be on a claim, so a new Pod may start empty"
        # Bitnami's script restores if the other members are not healthy, and a full one is not.
        restores = pod.settings.get("disaster-recovery", "").lower() in ("1", "yes", "true")
        if restores and statefulset.pods[1:]:
            yield "ETCD_DISASTER_RECOVERY may replace their data with a snapshot, at any restart"
        hook = nested_mapping(etcd_container(pod.obj), "lifecycle", "preStop")
        if hook and statefulset.pods[1:] and not _images_of_milvus(pod):
            yield "their preStop hook may remove each member from etcd, also when the probe restarts it"
        if (
            down
            or nested_mapping(pod.obj, "status").get("phase") != "Running"
            or pods.tunnels.pods_with_broken_tunnel
        ):
            yield "a Pod is down or out of reach, and may hold up the others"
        if (
            nested_mapping(pod.obj, "metadata", "labels").get("controller-revision-hash")
            != statefulset.revision
        ):
            yield "the StatefulSet has a change that is not rolled out, which they would get too"
