"""When API servers count as converged, and what a migration does when they no longer are."""

from __future__ import annotations

import pytest

from etcdmaint.api.compression import MigrationPhase, MigrationStatus
from etcdmaint.api.conditions import Condition
from etcdmaint.handlers.compression_fleet import converged
from etcdmaint.handlers.compression_migration import resumed
from etcdmaint.kube.fleet import Fleet, FleetServer, LoadedPolicy
from tests.unit.storage.test_migration import policy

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
    down = FleetServer("b", fault="is not ready")
    servers = [
        down if each is None else FleetServer("a", {}, LoadedPolicy(each)) for each in hashes
    ]
    found = converged(Fleet(tuple(servers)), wanted)
    assert (found.status, found.reason) == said


@pytest.mark.parametrize(
    ("digest", "loaded", "phase", "revision"),
    [
        ("a", True, "Migrating", 7),
        ("a", None, "Waiting", 7),
        ("a", False, "Waiting", None),
        ("b", True, "Waiting", None),
    ],
)
def test_a_migration_starts_over_after_another_policy_and_remembers_the_frames(
    digest, loaded, phase, revision
):
    before = MigrationStatus(
        hash="a", phase=MigrationPhase.MIGRATING, revision=7, compressed=("pods",)
    )
    after = resumed(before, digest, Condition(loaded, "Why", ""))
    assert (after.phase, after.revision, after.compressed) == (phase, revision, ("pods",))
