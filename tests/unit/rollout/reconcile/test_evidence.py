"""No condition of compression is good news without evidence, on the way in or back."""

from dataclasses import replace
from datetime import timedelta

import pytest

from etcdmaint.api.conditions import Condition, set_conditions
from etcdmaint.api.custom_resources.compression import (
    CompressionCondition,
    MigrationStatus,
    StorageCompressionStatus,
)
from etcdmaint.keyspace import Keyspace
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
from etcdmaint.rollout.migration.room import FITS
from etcdmaint.rollout.plan import MigrationPlan
from etcdmaint.rollout.reconcile.actions import RolloutAction
from etcdmaint.rollout.reconcile.frames_left import maybe_compressed_resources
from etcdmaint.rollout.reconcile.observation import NOT_READ
from etcdmaint.rollout.selected import selects_less
from etcdmaint.rollout.servers.fleet import (
    ApiServerSet,
    LoadedPolicy,
    ObservedApiServer,
    converged_condition,
)
from etcdmaint.rollout.servers.readers import readable_condition
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.compression import objects
from tests.unit.handlers.compression.world import V1_38
from tests.unit.kube.fakes import EPOCH
from tests.unit.rollout.kubeadm import condition as kubeadm_condition
from tests.unit.rollout.reconcile.audits import EMPTIED, SETTLED, audit, encrypted, keys
from tests.unit.rollout.reconcile.decisions import (
    BACK,
    COMPLETE,
    back_at,
    decided,
    stored,
    with_frame,
)
from tests.unit.rollout.states import (
    APPLIED,
    CONFIRMED,
    DEFRAGMENTED,
    ETCD_AWAY,
    FILE,
    FOREIGN,
    READ,
    pods,
    running,
    then,
    with_spec,
)


def loaded(file_hash, missing="", framed=()):
    return {
        "api_servers": ApiServerSet(
            (
                ObservedApiServer(
                    "a", V1_38, LoadedPolicy(file_hash, resources_seen_compressed=frozenset(framed))
                ),
            ),
            missing,
        )
    }


GOOD = SETTLED | with_spec(migration={}) | audit(reversible=True) | {"fits": FITS}
ONE_DOWN = loaded(FILE.hash, "one is down")
ONE_DOWN["converged"] = converged_condition(ONE_DOWN["api_servers"], FILE.policy)
LATER, UNAUDITED = {"now": EPOCH + timedelta(days=3)}, {"audit": None}
# A scene with good news, and what takes away its evidence or makes it old.
EVIDENCE = {
    "Ready": (GOOD, ONE_DOWN, ETCD_AWAY),
    "Valid": (GOOD, {"policy_file": NOT_READ}),
    "Published": (GOOD, FOREIGN, ETCD_AWAY),
    "Converged": (GOOD, ONE_DOWN, ETCD_AWAY),
    "Fits": (GOOD, {"fits": None}, ONE_DOWN | {"fits_expired": True}),
    "Audited": (GOOD, UNAUDITED, LATER, ETCD_AWAY),
    "Damaged": (GOOD, UNAUDITED, LATER),
    "Reversible": (GOOD, UNAUDITED, LATER, audit()),
    "Migrated": (EMPTIED | audit(), UNAUDITED, {"gateway_keys": None}, with_frame("pods")),
}


@pytest.mark.parametrize(
    "kind", [each for each in CompressionCondition if each not in ("Readable", "SurvivesUpgrade")]
)
def test_good_news_ends_when_its_evidence_is_missing_or_old(kind):
    def is_good(facts):
        condition = decided(facts).report.conditions.get(kind)
        return bool(condition) and condition.status is (kind != "Damaged")

    scene, *losses = EVIDENCE[kind]
    assert is_good(scene)
    assert [is_good(scene | loss) for loss in losses] == [False] * len(losses)


async def test_survives_upgrade_is_unknown_without_the_settings_of_kubeadm():
    facts = GOOD | {"survives_upgrade": await kubeadm_condition("apiServer: [")}
    conditions = decided(facts).report.conditions
    assert conditions["SurvivesUpgrade"].status is None
    assert "kubeadm-config cannot be read" in conditions["Ready"].message


@pytest.mark.parametrize(
    ("routes", "ready"),
    [
        (GatewayRoutes(2, 2), True),
        (GatewayRoutes(2, 2, "the next upgrade removes the flags"), True),
        (GatewayRoutes(2, 1, "past", bypassing_addresses=("new",)), True),
        (GatewayRoutes(2, 0, "the CRD is gone", is_resource_served=False), True),
        (GatewayRoutes(2, 1, "past", bypassing_addresses=("old",)), False),
        (GatewayRoutes(2, 1, "one is down"), None),
        (GatewayRoutes(fault="they may not be listed"), None),
    ],
)
def test_frames_are_readable_only_if_every_api_server_is_new_or_behind_a_gateway(routes, ready):
    facts = GOOD | {"readable": readable_condition({"pods": routes}, ["old"])}
    assert decided(facts).report.conditions["Ready"].status is ready


def test_unreadable_frames_are_not_forgotten_while_etcd_is_away():
    found = {"Readable": Condition(False, "FramesUnreadable", "a cannot read pods")}
    last = {
        "status_at_start": StorageCompressionStatus(
            conditions=tuple(set_conditions((), found, 1, EPOCH))
        )
    }
    assert decided(GOOD | last | ETCD_AWAY).report.conditions["Readable"] == found["Readable"]
    assert "Readable" not in decided(GOOD | last).report.conditions


@pytest.mark.parametrize(("name", "expected"), [("pods", ("pods",)), ("events", ())])
def test_each_sign_of_frames_is_followed_up_except_for_events(name, expected):
    statuses = MigrationStatus(compressed=(name,)), MigrationStatus(selected={name: True})
    for sign in (with_frame(name), keys(name), *map(stored, statuses)):
        assert maybe_compressed_resources(replace(APPLIED, **sign)) == expected


def test_a_downgrade_is_followed_by_one_audit():
    facts = EMPTIED | audit() | {"may_audit": True}
    first = decided(facts | {"status_at_start": decided(GOOD).report.status})
    assert first.action is RolloutAction.START_AUDIT
    assert decided(facts | {"status_at_start": first.report.status}).action is None


SUCCEEDED = READ | running("Succeeded") | back_at("Migrating")


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        (SUCCEEDED, RolloutAction.FIND_SKIPPED),
        (then(SUCCEEDED, RolloutAction.FIND_SKIPPED), "ResourceMigrated"),
        (
            then(SUCCEEDED, RolloutAction.FIND_SKIPPED, migration_skipped_objects=True),
            "ObjectsSkipped",
        ),
        (COMPLETE | with_frame("pods"), "Restarted"),
        (COMPLETE | with_frame("pods", revision=15), "Complete"),
        (COMPLETE | with_frame("events"), "Complete"),
        (EMPTIED | with_frame("pods"), "RewriteNeeded"),
        (EMPTIED | with_frame("pods") | {"resources_found_compressed": ()}, "Complete"),
        (EMPTIED | with_frame("events"), "Complete"),
        (EMPTIED | audit() | {"readable": Condition(None, "NotVerified", "")}, "NotVerified"),
    ],
)
def test_the_way_back_is_not_complete_while_a_frame_is_left(facts, expected):
    decision = decided(facts)
    assert (decision.action or decision.report.conditions["Migrated"].reason) == expected


ENCRYPTED = ("configmaps", "events", "example.com/widgets", "secrets")
WIDGETS = "widgets.example.com"


def policy(*names):
    """`-name` is excluded."""
    entries = [
        {"resources": [n.lstrip("-")], "algorithm": "None" if n[0] == "-" else "Deflate"}
        for n in names
    ]
    return with_spec(resources=entries)


def installed(*names):
    return policy(*names) | loaded(policy(*names)["policy_file"].hash)


@pytest.mark.parametrize(
    ("history", "rewritten"),
    [
        ([installed(WIDGETS), BACK], {WIDGETS}),
        ([installed("secrets"), installed("*.example.com"), BACK], {"secrets", WIDGETS}),
        ([installed("-configmaps", "*.*"), BACK], {WIDGETS}),
        ([installed("-configmaps", "*.*")], set()),
        ([installed("*.*"), installed("-configmaps", "*.*")], {"configmaps"}),
        ([policy(WIDGETS), BACK], set()),
        ([policy("pods") | loaded("sha256:unknown"), installed("pods")], {"configmaps", WIDGETS}),
        ([installed("pods"), BACK | loaded("sha256:unknown", framed=[WIDGETS]), BACK], {WIDGETS}),
        ([BACK], {"configmaps", WIDGETS}),
        ([EMPTIED, BACK], set()),
    ],
)
def test_an_encrypted_resource_is_rewritten_if_a_loaded_policy_may_have_selected_it(
    history, rewritten
):
    """No API server reports a frame at the end, as after a restart."""
    status = None
    for step in history:
        status = decided(SETTLED | step | stored(status)).report.status.migration
    last = history[-1]["policy_file"].policy
    plan = MigrationPlan(
        ObjectReader(Keyspace()),
        last,
        (),
        ever_selected=status.selected,
        settled_resources=(),
        settled_after_revision=None,
    )
    plan.add(
        objects.entry(f"/registry/{n}/a/b".encode(), b"k8s:enc:aesgcm:v1:k:x") for n in ENCRYPTED
    )
    assert {row.name for row in plan.rows} == rewritten
    assert selects_less(last, status.selected) is bool(rewritten)


def test_a_file_that_is_known_to_compress_nothing_selects_nothing_after_an_edit():
    status, idle = StorageCompressionStatus(migration=MigrationStatus(selected={})), installed()
    for step in (idle, idle | policy("pods"), installed("pods")):
        status = decided(SETTLED | step | {"status_at_start": status}).report.status
    assert status.migration.selected == {"pods": True}


@pytest.mark.parametrize(
    ("scene", "found", "step"),
    [
        (COMPLETE, encrypted("pods"), "verify-downgrade"),
        (SETTLED | with_spec(resources=[], migration={}), with_frame("pods"), "spec.migration"),
    ],
)
def test_ready_says_what_the_audit_leaves_open_on_the_way_back(scene, found, step):
    """The status need not know every earlier policy: that of 0.4.0 knows none."""
    assert step in decided(scene | found).report.conditions["Ready"].message
    assert step not in decided(scene | audit()).report.conditions["Ready"].message


def test_the_end_of_an_encrypted_way_back_says_what_can_verify_it():
    planned = then(
        CONFIRMED | BACK,
        RolloutAction.PLAN,
        plan=(pods(1, unread_encrypted=1),),
        served_resources={"pods"},
    )
    status = decided(planned).report.status.migration
    assert (status.compressed, status.selected) == (("pods",), {})
    ended = stored(status.model_copy(update={"pending": ()}))
    ready = decided(DEFRAGMENTED | BACK | ended).report.conditions["Ready"]
    assert ready.status
    assert "pods are encrypted, so only `etcdmaint storage verify-downgrade`" in ready.message
