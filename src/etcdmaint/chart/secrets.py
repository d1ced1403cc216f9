"""Marks the Secrets that the chart's Job has made, and deletes them when its release is uninstalled.

They are copies of the host's certificates for etcd, so the Job of the next install makes them again. The
connections of the main etcd and of one for Events share them. Gateways read their certificates from the host.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.objects import nested_mapping
from etcdmaint.chart.fields import field_managers, flatten
from etcdmaint.chart.model import CHART_MANAGER, ChartRevision
from etcdmaint.chart.report import JobLog, kind_and_name
from etcdmaint.chart.revision import accounts_of_connect_jobs
from etcdmaint.kube.client import Forbidden, Json, KubeApi, NotFound, Rejected
from etcdmaint.kube.resources import CONFIG_MAPS, FIELD_MANAGER, SECRETS, ObjectRef

MADE_BY = "etcdmaint.io/made-by"
"""The annotation that has CHART_MANAGER on a Secret that the chart's Job has made."""
_SECRET_NAMES = ("kube-etcd-client", "kube-etcd-ca")
_CONNECTION_NAMES = ("kube-etcd", "kube-etcd-events")


async def mark_secret(api: KubeApi, secret: Json, revision: ChartRevision, *, new: bool) -> None:
    """Annotate a Secret that the Job has just written, if a Job has also created it."""
    if _is_marked(secret) or _other_writers(secret):
        return
    if new or await _is_younger_than_the_first_job(api, secret, revision):
        version = secret["metadata"]["resourceVersion"]
        metadata = {"annotations": {MADE_BY: CHART_MANAGER}, "resourceVersion": version}
        await api.merge(_ref(secret), {"metadata": metadata})


async def _is_younger_than_the_first_job(
    api: KubeApi, secret: Json, revision: ChartRevision
) -> bool:
    """Return whether the Secret was created while the release had its Job.

    The CronJob and the Jobs up to 0.12.0 mark nothing, and have the same field manager as a person's
    `etcdmaint connect`. Only the age tells them apart: the release's ConfigMap comes with its first Job.
    """
    try:
        config_map = await api.get(CONFIG_MAPS, revision.namespace, f"{revision.name}-connect")
    except (NotFound, Forbidden):
        return False
    # Both are in UTC, to the second.
    first_job: str = config_map["metadata"]["creationTimestamp"]
    created: str = secret["metadata"]["creationTimestamp"]
    return created >= first_job


async def delete_secrets(api: KubeApi, log: JobLog, namespace: str, release: str) -> None:
    """Delete the Job's Secrets, unless something else needs them. Raises KubeError.

    `release` is the name of the operator's Deployment, after which its Job's ServiceAccount is named.
    """
    if accounts := set(await accounts_of_connect_jobs(api, namespace)) - {f"{release}-connector"}:
        log.print_note(f"The Secrets stay for the Job of another release, run by {min(accounts)}.")
        return
    connections = await _connections(api, namespace)
    for name in _SECRET_NAMES:
        with suppress(NotFound):
            secret = await api.get(SECRETS, namespace, name)
            if reason := _reason_to_keep(secret, connections):
                log.print_note(f"Secret {namespace}/{name} stays: {reason}")
                continue
            try:
                await api.delete(
                    _ref(secret), resource_version=secret["metadata"]["resourceVersion"]
                )
            except (Forbidden, Rejected) as error:
                # An admission policy refuses each attempt, and a failed hook blocks the uninstall.
                log.print_note(f"warning: Secret {namespace}/{name} stays: {error}")
            else:
                log.print_line(f"Secret {namespace}/{name} deleted")


async def _connections(api: KubeApi, namespace: str) -> list[Json]:
    """Read the connections that could name a Secret of this namespace, which are those in it."""
    try:
        listed = await api.list(ETCD_CONNECTIONS, namespace)
    except NotFound:  # the kind itself is not installed
        return []
    # A list has no managedFields.
    return [await api.get(ETCD_CONNECTIONS, namespace, each["metadata"]["name"]) for each in listed]


def _is_marked(secret: Json) -> bool:
    return bool(nested_mapping(secret, "metadata", "annotations").get(MADE_BY) == CHART_MANAGER)


def _reason_to_keep(secret: Json, connections: Sequence[Json]) -> str | None:
    if not _is_marked(secret):
        return "the chart's Job has not made it"
    if writers := _other_writers(secret):
        return f"{' and '.join(sorted(writers))} has written its data"
    for connection in connections:
        for path, value in flatten(connection["spec"]).items():
            names_it = path.endswith("SecretRef.name") and value == secret["metadata"]["name"]
            if names_it and not _is_set_by_the_job(connection, path):
                return f"{kind_and_name(connection)} names it"
    return None


def _is_set_by_the_job(connection: Json, path: str) -> bool:
    """Return whether only the Job has set this field. `etcdmaint connect` may have repeated it."""
    managers = field_managers(connection, path) - {FIELD_MANAGER}
    # A copy of the connection can have the same managedFields.
    return managers == {CHART_MANAGER} and connection["metadata"]["name"] in _CONNECTION_NAMES


def _other_writers(secret: Json) -> set[str]:
    """Return the field managers of the Secret's data, other than etcdmaint."""
    entries = secret["metadata"].get("managedFields") or ()
    writers = {each["manager"] for each in entries if "f:data" in nested_mapping(each, "fieldsV1")}
    return writers - {FIELD_MANAGER}


def _ref(secret: Json) -> ObjectRef:
    metadata = secret["metadata"]
    return ObjectRef(SECRETS, metadata["namespace"], metadata["name"], metadata["uid"])
