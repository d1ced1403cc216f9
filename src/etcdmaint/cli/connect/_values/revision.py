"""Keeps the Job of a withdrawn or refused upgrade from applying its values."""

from __future__ import annotations

from etcdmaint.api.objects import part_of
from etcdmaint.cli import console
from etcdmaint.cli.connect._values.model import ChartRevision
from etcdmaint.errors import ClusterNotReady
from etcdmaint.kube.client import Forbidden, KubeApi, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS, DEPLOYMENTS

_LABEL = "etcdmaint.io/connect-hash"


async def is_present(api: KubeApi, revision: ChartRevision | None) -> bool:
    """Whether the release is at the Job's revision. Raises ClusterNotReady while it is there only in part.

    A tool that fails to update the Deployment creates the new Job all the same, and may not prune the
    last one. That one does not run again after a rollback, so its settings must stay.
    """
    if revision is None:
        return True
    try:
        wanted = await api.get(CONFIG_MAPS, revision.namespace, f"{revision.name}-connect")
        if part_of(wanted, "data").get("hash") != revision.hash:
            console.print_note(
                f"This Job applies no values: Job {part_of(wanted, 'data').get('job')} has superseded it."
            )
            return False
        deployment = await api.get(DEPLOYMENTS, revision.namespace, revision.name)
        if part_of(deployment, "metadata", "labels").get(_LABEL) == revision.hash:
            return True
        cause = f"Deployment {revision.namespace}/{revision.name} is of another revision"
    except NotFound as error:
        cause = str(error)
    except Forbidden as error:
        # A rollback to an older chart takes this right away, so only the user's own roles may lack it.
        if not revision.custom_roles:
            raise
        console.print_note(f"warning: whether this Job is superseded is not checked: {error}")
        return True
    raise ClusterNotReady(
        "UpgradeIncomplete",
        f"the values are not applied, because the upgrade is incomplete: {cause}. "
        "Correct what has failed and upgrade again, or roll back",
    )
