"""Keeps the chart's Job from applying the values of an upgrade that was withdrawn or refused.

Each revision of the release puts a hash of its values on its Job, on a ConfigMap and on the operator's
Deployment. The Job compares its own hash with the other two before it writes.
"""

from __future__ import annotations

from etcdmaint.api.names import Resource
from etcdmaint.api.objects import nested_mapping
from etcdmaint.chart.model import ChartValues, ConnectMode
from etcdmaint.chart.report import JobLog
from etcdmaint.errors import ClusterNotReady
from etcdmaint.kube.client import Forbidden, KubeApi, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS, DEPLOYMENTS, JOBS

_LABEL = "etcdmaint.io/connect-hash"
_WHO_AM_I = Resource(
    "authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", namespaced=False
)


async def is_release_at_job_revision(api: KubeApi, log: JobLog, values: ChartValues) -> bool:
    """Return whether the release is at the Job's revision. Raises ClusterNotReady if it is only in part.

    A tool that fails to update the Deployment still creates the new Job, and may keep the previous Job. That
    one does not run again after a rollback, so its settings must stay. If the previous Job is gone, the mode
    `off` does not wait for the Deployment.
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
        if nested_mapping(wanted, "data").get("hash") != revision.hash:
            log.print_note(
                f"This Job applies no values: "
                f"Job {nested_mapping(wanted, 'data').get('job')} has superseded it."
            )
            return False
        # kustomize updates a ConfigMap's name in the Job's Role, but not a Deployment's. So the Job has no
        # right to read a renamed Deployment.
        if prefix or suffix:
            return True
        deployment = await api.get(DEPLOYMENTS, revision.namespace, revision.name)
        if nested_mapping(deployment, "metadata", "labels").get(_LABEL) == revision.hash:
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
    user: str = nested_mapping(review, "status", "userInfo").get("username", "")
    prefix, found, suffix = user.rpartition(":")[2].partition(account)
    return (prefix, suffix) if found else ("", "")


async def _is_only_job(api: KubeApi, account: str) -> bool:
    """Return whether no other Job of this release exists."""
    return (await accounts_of_connect_jobs(api, "kube-system")).count(account) == 1


async def accounts_of_connect_jobs(api: KubeApi, namespace: str) -> list[str]:
    """Return the ServiceAccount of each connect Job, of any release of the chart. Raises KubeError."""
    jobs = await api.list(JOBS, namespace, labels="app.kubernetes.io/component=connect")
    pods = (nested_mapping(job, "spec", "template", "spec") for job in jobs)
    accounts = (pod.get("serviceAccountName", "") for pod in pods)
    # Other charts can have that label too.
    return [account for account in accounts if account.endswith("-connector")]
