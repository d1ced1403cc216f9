"""Stores the objects of `etcdmaint connect --statefulset`, and finds what to warn of."""

from collections.abc import Iterator, Sequence

from etcdmaint.api.containers import command_line_of, containers_of
from etcdmaint.api.names import Resource
from etcdmaint.api.raw_objects import nested_mapping
from etcdmaint.chart.connect.naming import is_same_etcd
from etcdmaint.chart.connect.store import create_or_update
from etcdmaint.chart.fields import field_managers
from etcdmaint.chart.writes import read_live_object
from etcdmaint.clock import SystemClock
from etcdmaint.errors import CommandFailed, KubeError
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.etcd.host import Host, smallest_capacity
from etcdmaint.kube.client import Json, KubeApi, NotFound
from etcdmaint.kube.pods.pod import etcd_container
from etcdmaint.kube.pods.reader import naming_missing_right
from etcdmaint.kube.pods.statefulset import StatefulSet
from etcdmaint.kube.resources import FIELD_MANAGER
from etcdmaint.kube.targets.pod_hosts import PodHosts
from etcdmaint.quantities import format_size, parse_duration, size_or_none

CRON_JOBS = Resource("batch", "v1", "cronjobs", "CronJob")


async def write_objects(
    api: KubeApi, reporter: Reporter, objects: list[Json], cluster_id: int, given: Json
) -> Json:
    """Store the objects, and return the earlier spec of the first, the EtcdConnection. Raises CommandFailed.

    An existing connection is changed only if it has this cluster's ID, or shares an endpoint with it.
    """
    spec = objects[0]["spec"]
    if before := await read_live_object(api, objects[0]):
        if not is_same_etcd(before, spec, cluster_id):
            raise CommandFailed(
                f"EtcdConnection {before['metadata']['name']} exists, and may describe another etcd. Print "
                "the objects with -o yaml, and apply them under another name"
            )
        existing_limit, limit = (each.get("maxTurn") for each in (before["spec"], spec))
        if (
            existing_limit
            and limit
            and parse_duration(existing_limit, "spec.maxTurn") > parse_duration(limit, "")
        ):
            reporter.print_note(
                f"warning: spec.maxTurn stays {existing_limit}, but the liveness probe allows only {limit}"
            )
        # Server-side apply would remove a volumeSize that an earlier release has written.
        if field_managers(before, "volumeSize") == {FIELD_MANAGER}:
            spec["volumeSize"] = before["spec"]["volumeSize"]
    for each in objects:
        try:
            await create_or_update(api, reporter, each, given=given)
        except NotFound:
            fault = f"this Kubernetes API has no kind {each['kind']}: install the chart first"
            raise CommandFailed(fault) from None
        except KubeError as error:
            if "field not declared in schema" not in str(error):
                raise
            fault = f"the CRD of {each['kind']} is older than this command: upgrade the chart first"
            raise CommandFailed(fault) from None
    return dict(nested_mapping(before or {}, "spec"))


async def hosts_for_operator(api: KubeApi, statefulset: StatefulSet) -> list[Host] | None:
    """Return the sizes as the operator will find them, or None if a claim cannot be read."""
    hosts = PodHosts(api, statefulset.namespace, SystemClock())
    answered = await hosts.update_from_pods(
        dict(enumerate(dict(pod.obj) for pod in statefulset.pods))
    )
    return list(hosts.values()) if answered else None


def size_notes(hosts: Sequence[Host] | None, spec: Json) -> Iterator[str]:
    """Yield advice on each size that the operator will lack, and on a volumeSize below the claims."""
    if hosts is None:
        return
    volume = smallest_capacity(each.volume for each in hosts)
    stated = size_or_none(spec.get("volumeSize"))
    if not (volume or stated):
        yield (
            "if status.hosts shows the volume as unknown, set spec.volumeSize. Without a size, room on the "
            "disk is not checked, and quota protection does not rescue a full etcd"
        )
    elif volume and stated and stated < volume.bytes:
        yield (
            f"warning: spec.volumeSize stays {spec['volumeSize']}, but the claims have "
            f"{format_size(volume.bytes)}. Remove the field, and the operator follows the claims"
        )
    if not (spec.get("memorySize") or any(each.memory for each in hosts)):
        yield "etcd's container has no memory limit. For quota protection, set one, or spec.memorySize"


async def other_defragmenters(api: KubeApi, statefulset: StatefulSet) -> list[str]:
    """Return a warning for each sidecar and active CronJob with "defrag" in its name, image or command."""
    pod = statefulset.pods[0].obj
    warnings = []
    # An init container with a restartPolicy keeps running, as a sidecar.
    sidecars = [
        container
        for container in pod["spec"].get("initContainers") or ()
        if container.get("restartPolicy")
    ]
    sidecars += [each for each in containers_of(pod) if each != etcd_container(pod)]
    others = {f"container {each['name']}": [each] for each in sidecars}
    try:
        with naming_missing_right("list", CRON_JOBS.plural, statefulset.namespace):
            for job in await api.list(CRON_JOBS, statefulset.namespace):
                if not job["spec"].get("suspend"):
                    template = nested_mapping(job, "spec", "jobTemplate", "spec", "template")
                    others[f"CronJob {job['metadata']['name']}"] = containers_of(template)
    except KubeError as error:
        warnings.append(f"whether a CronJob defragments too is not known: {error}")
    return warnings + [
        f"{name} seems to defragment an etcd. If it is this one, turn it off: it ignores etcdmaint's lock"
        for name, containers in others.items()
        if any(
            "defrag" in word
            for container in containers
            for word in (name, container.get("image", ""), *command_line_of(container))
        )
    ]
