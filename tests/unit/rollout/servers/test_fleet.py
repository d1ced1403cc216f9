"""When API servers count as converged, and what a migration does when they no longer are."""

from dataclasses import replace

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import MigrationPhase, MigrationStatus
from etcdmaint.kube.api_servers.known_servers import api_server_addresses
from etcdmaint.rollout.reconcile.migration import status_to_resume_from
from etcdmaint.rollout.servers.fleet import (
    ApiServerSet,
    LoadedPolicy,
    ObservedApiServer,
    converged_condition,
)
from tests.unit.kube.fakes import FakeApi
from tests.unit.rollout.policies import policy

SOME, NOTHING = policy(1024), policy(None)


@pytest.mark.parametrize(
    ("wanted", "hashes", "said"),
    [
        (SOME, [SOME.hash, SOME.hash], (True, "Converged")),
        (SOME, [SOME.hash, ""], (False, "FilesDiffer")),
        (SOME, ["sha256:1", "sha256:1"], (False, "NotLoaded")),
        (SOME, [SOME.hash, None], (None, "ApiServerUnknown")),
        (NOTHING, [NOTHING.hash, ""], (True, "Converged")),
        (NOTHING, [SOME.hash, ""], (False, "FilesDiffer")),
    ],
)
def test_converged_means_that_every_api_server_follows_this_policy(wanted, hashes, said):
    down = ObservedApiServer("b", fault="is not ready")
    servers = [
        down if each is None else ObservedApiServer("a", {}, LoadedPolicy(each)) for each in hashes
    ]
    found = converged_condition(ApiServerSet(tuple(servers)), wanted)
    assert (found.status, found.reason) == said


@pytest.mark.parametrize(
    ("wanted", "loaded", "phase", "revision", "settled"),
    [
        (SOME, True, "Migrating", 7, True),
        (SOME, None, "Waiting", 7, True),
        (SOME, False, "Waiting", None, False),
        (replace(SOME, hash="one more resource"), False, "Waiting", None, True),
        (policy(2048), True, "Waiting", None, False),
        (NOTHING, False, "Waiting", None, False),
    ],
)
def test_a_migration_starts_over_after_another_policy_and_remembers_the_frames(
    wanted, loaded, phase, revision, settled
):
    status = MigrationStatus(
        hash=SOME.hash,
        phase=MigrationPhase.MIGRATING,
        revision=7,
        compressed=("secrets",),
        min_sizes={"secrets": 1024},
    )
    for _ in range(2):
        status = status_to_resume_from(status, wanted, Condition(loaded, "Why", ""))
        assert (status.phase, status.revision, bool(status.min_sizes)) == (phase, revision, settled)
        assert status.compressed == ("secrets",)


async def test_the_slice_that_the_last_api_server_leaves_has_no_address():
    api = FakeApi()
    api.objects["endpointslices", "default", "kubernetes"] = {"endpoints": None, "ports": None}
    assert await api_server_addresses(api) == []
