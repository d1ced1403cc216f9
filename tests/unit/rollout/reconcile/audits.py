"""The audits of a rollout."""

from etcdmaint.api.custom_resources.compression import AuditStatus, ResourceCount
from etcdmaint.rollout.published_policy import read_version
from etcdmaint.rollout.reconcile.actions import RolloutAction
from etcdmaint.rollout.servers.fleet import converged_condition
from etcdmaint.storage.frames.gateway_keys import GatewayKeys
from tests.unit.kube.fakes import EPOCH
from tests.unit.rollout.policies import V1_37
from tests.unit.rollout.states import FILE, NEW, api_servers, then, with_spec


def servers(*versions):
    facts = {
        "api_servers": api_servers(*versions),
        "converged": converged_condition(api_servers(*versions), FILE.policy),
    }
    return SETTLED | facts | {"api_server_release": read_version(versions[0])}


def audit(revision=9, **fields):
    return {
        "audit": AuditStatus(cluster_id=7, completed_at=EPOCH, first_revision=revision, **fields)
    }


def keys(*marked, rewritten=0):
    return {
        "gateway_keys": GatewayKeys(
            "/registry", marked_resources=frozenset(marked), last_rewrite_revision=rewritten
        )
    }


def encrypted(*names):
    return audit(resources=tuple(ResourceCount(resource=n, forms={"encrypted": 1}) for n in names))


SETTLED = (
    then(
        NEW,
        RolloutAction.PUBLISH_FILE,
        RolloutAction.CORRECT_FILE,
        RolloutAction.WRITE_GATEWAY_POLICY,
    )
    | keys()
)
OLD = servers(V1_37)
EMPTIED = OLD | with_spec(resources=[]) | {"converged": NEW["converged"]}
