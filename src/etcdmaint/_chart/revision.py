"""Keeps the Job of a withdrawn or refused upgrade from applying its values."""

from __future__ import annotations

from etcdmaint._chart.model import ChartValues, ConnectMode
from etcdmaint._chart.report import JobLog
from etcdmaint.api.names import Resource
from etcdmaint.api.objects import part_of
from etcdmaint.errors import ClusterNotReady
from etcdmaint.kube.client import Forbidden, KubeApi, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS, DEPLOYMENTS, JOBS

_LABEL = "etcdmaint.io/connect-hash"
_WHO_AM_I = Resource(
    "authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", namespaced=False
)


async def is_release_at_job_revision(api: KubeApi, log: JobLog, values: ChartValues) -> bool:
    """Whether the release is at the Job's revision. Raises ClusterNotReady while it is there only in part.

    A tool that fails to update the Deployment creates the new Job all the same, and may not prune the
    last one. That one does not run again after a rollback, so its settings must stay. Where it is
    pruned, `off` does not wait for the Deployment.
    """
    revision = values.revision
    if revision is None:
        return True
    account = f"{revision.name}-connector"
    prefix, suffix = await _affixes(api, account)
    try:
        wanted = await api.get(
            CONFIG_MAPS, revision.namespace, f"{prefix}{revision.name}-connect{suffix}"
        )
        if part_of(wanted, "data").get("hash") != revision.hash:
            log.print_note(
                f"This Job applies no values: Job {part_of(wanted, 'data').get('job')} has superseded it."
            )
            return False
        # In a Role, kustomize renames a ConfigMap, but no Deployment.
        if prefix or suffix:
            return True
        deployment = await api.get(DEPLOYMENTS, revision.namespace, revision.name)
        if part_of(deployment, "metadata", "labels").get(_LABEL) == revision.hash:
            return True
        if values.mode is ConnectMode.OFF and await _is_only_job(api, account):
            return True
        cause = f"Deployment {revision.namespace}/{revision.name} is of another revision"
    except NotFound as error:
        cause = str(error)
    except Forbidden as error:
        # A rollback to an older chart takes this right away, so only the user's own roles may lack it.
        if not revision.custom_roles:
            raise
        log.print_note(f"warning: whether this Job is superseded is not checked: {error}")
        return True
    raise ClusterNotReady(
        "UpgradeIncomplete",
        f"the values are not applied, because the upgrade is incomplete: {cause}. "
        "Correct what has failed and upgrade again, or roll back. "
        "With kubectl or a Flux Kustomization, delete this Job first",
    )


async def _affixes(api: KubeApi, account: str) -> tuple[str, str]:
    """Read kustomize's `namePrefix` and `nameSuffix` from the name of the Job's ServiceAccount."""
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": _WHO_AM_I.kind}
    try:
        review = await api.create(_WHO_AM_I, "", body)
    except (Forbidden, NotFound):
        return "", ""
    user: str = part_of(review, "status", "userInfo").get("username", "")
    prefix, found, suffix = user.rpartition(":")[2].partition(account)
    return (prefix, suffix) if found else ("", "")


async def _is_only_job(api: KubeApi, account: str) -> bool:
    jobs = await api.list(JOBS, "kube-system", labels="app.kubernetes.io/component=connect")
    pods = (part_of(job, "spec", "template", "spec") for job in jobs)
    return [pod.get("serviceAccountName") for pod in pods].count(account) == 1
