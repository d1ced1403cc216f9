"""How the Job finds its release after kustomize has renamed it. The API server is a fake."""

from unittest.mock import AsyncMock

import pytest

from etcdmaint.errors import ClusterNotReady
from etcdmaint.kube.client import Forbidden, NotFound
from etcdmaint.kube.resources import CONFIG_MAPS
from tests.unit.chart.fake_cluster import REVISION, Cluster


def review(account):
    return {"status": {"userInfo": {"username": f"system:serviceaccount:ns:{account}"}}}


@pytest.mark.parametrize("renamed", ["prod-{}", "{}-eu", "prod-{}-eu"])
@pytest.mark.parametrize(("present", "writes"), [("new", True), ("newer", False)])
async def test_a_renamed_job_goes_by_the_renamed_config_map_alone(renamed, present, writes):
    """Its Role does not name the renamed Deployment."""
    cluster = Cluster()
    cluster.create = AsyncMock(return_value=review(renamed.format("x-connector")))
    cluster.forbidden = {"Deployment"}
    metadata = {"name": renamed.format("x-connect")}
    cluster.put(CONFIG_MAPS, {"metadata": metadata, "data": {"hash": present}})
    await cluster.run(revision=REVISION)
    assert bool(cluster.writes) is writes


@pytest.mark.parametrize("answer", [review("another"), Forbidden("no"), NotFound("no")])
async def test_a_job_with_another_or_an_unknown_account_checks_the_deployment_too(answer):
    cluster = Cluster()
    cluster.create = AsyncMock(side_effect=[answer])
    cluster.release("new", "old", jobs=1)
    with pytest.raises(ClusterNotReady, match="Deployment ns/x is of another revision"):
        await cluster.run(revision=REVISION)
    assert cluster.writes == []
