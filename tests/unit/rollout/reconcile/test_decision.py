"""From `kubectl apply` to a smaller etcd, as tables: what is observed, and what is decided.

The rows follow docs/concepts/storage-compression-configuration.md.
"""

from dataclasses import replace

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import (
    GatewaysStatus,
    MigrationStatus,
    StorageCompressionStatus,
)
from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.defrag.record import RunState
from etcdmaint.kube.client import Forbidden
from etcdmaint.rollout.published_policy import read_version
from etcdmaint.rollout.reconcile.actions import Actor, RolloutAction, next_actor
from etcdmaint.rollout.reconcile.decision import decide
from etcdmaint.rollout.reconcile.observation import migrate_command_receipt
from etcdmaint.rollout.servers.fleet import ApiServerSet, LoadedPolicy, ObservedApiServer
from tests.unit.api.compression_cases import entry
from tests.unit.handlers.compression.world import V1_38
from tests.unit.kube.fakes import EPOCH
from tests.unit.rollout.policies import V1_37
from tests.unit.rollout.states import (
    APPLIED,
    AWAY,
    CLEARED,
    CONFIG_MAP,
    CONFIRMED,
    COUNTED,
    DEFRAGMENTED,
    ETCD_AWAY,
    FILE,
    FITTING,
    FOREIGN,
    GATEWAYS,
    HARMLESS,
    NEW,
    PLANNED,
    READ,
    REWRITTEN,
    RIVAL,
    ROOM,
    SCANNED,
    STUCK,
    TOO_LARGE,
    an_object,
    api_servers,
    at,
    done,
    pods,
    running,
    silent_for,
    then,
    with_spec,
)

INVALID = with_spec(**entry(minSize=63))


def outcome(facts, kind):
    """The action, or else status and reason of a condition."""
    decision = decide(replace(APPLIED, **facts))
    if decision.action:
        return decision.action
    condition = decision.report.conditions.get(kind)
    return condition and (condition.status, condition.reason)


PUBLISHED = StorageCompressionStatus(hash=FILE.hash)
# fmt: off
FILE_ROWS = {
    "a new object": ({}, RolloutAction.PUBLISH_FILE),
    "the file is there": ({"config_map": CONFIG_MAP}, (True, "Published")),
    "another client has changed it": ({"config_map": CONFIG_MAP | {"data": {}}}, RolloutAction.PUBLISH_FILE),
    "the policy has errors": (INVALID, (False, "InvalidSpec")),
    "the API server is too old": ({"api_server_release": read_version(V1_37)}, (False,
    "MinCompatibilityTooLow")),
    "one of two is too old": ({"api_servers": api_servers(V1_38, V1_37), "migration_error": AWAY},
                              (False, "MinCompatibilityTooLow")),
    "no release has the field": (with_spec(stage="beta", **entry(rewrite="OnWrite")), (False, "FieldTooNew")),
    "another object takes precedence": (RIVAL, (False, "Conflict")),
    "the ConfigMap is another's": ({"config_map": {"metadata": {}}}, (False, "NameTaken")),
    "it may not be written": ({"config_map_error": Forbidden("no")}, (False, "Forbidden")),
    "the etcd is not proven to be ours": (FOREIGN, (None, "NotThisCluster")),
    "etcd is away, and the file is new": (ETCD_AWAY, (None, "MemberUnreachable")),
    "etcd is away, and the file was published": (ETCD_AWAY | {"status_at_start": PUBLISHED},
    RolloutAction.PUBLISH_FILE),
    "refused, with a file from before": (RIVAL | {"config_map": CONFIG_MAP}, RolloutAction.CORRECT_FILE),
}
GATEWAY_ROWS = {
    "asked for": (GATEWAYS, RolloutAction.WRITE_GATEWAY_POLICY),
    "written": (
        GATEWAYS | done(RolloutAction.WRITE_GATEWAY_POLICY, gateways_converged=Condition(False, "NoGateway",
        "")),
                (False, "NoGateway")),
    "another cluster's etcd": (GATEWAYS | FOREIGN, (None, "NotThisCluster")),
    "another object takes precedence": (GATEWAYS | RIVAL, (None, "NotThisCluster")),
    "the spec has become invalid": (INVALID | {"gateways": GatewaysStatus()}, (None, "InvalidSpec")),
    "spec.gateway is gone": (
        {"config_map": CONFIG_MAP, "gateways": GatewaysStatus()}, RolloutAction.WRITE_GATEWAY_POLICY),
    "and the status was never written": ({"config_map": CONFIG_MAP, "wrote_gateway_policy": True},
                                         RolloutAction.WRITE_GATEWAY_POLICY),
    "never asked for": ({"config_map": CONFIG_MAP}, None),
}
# fmt: on


@pytest.mark.parametrize(("facts", "expected"), FILE_ROWS.values(), ids=FILE_ROWS)
def test_the_file_is_published_only_where_every_api_server_would_start_with_it(facts, expected):
    assert outcome(facts, "Published") == expected


@pytest.mark.parametrize(("facts", "expected"), GATEWAY_ROWS.values(), ids=GATEWAY_ROWS)
def test_gateways_get_a_policy_only_from_the_object_of_their_own_cluster(facts, expected):
    assert outcome(facts, "Converged") == expected


RISK = Condition(False, "MayLoseFields", "a field would be lost")
AT_WEBHOOK = STUCK | silent_for(2) | running(message='failed calling webhook "a"')
LEFT = NEW | at("Failed", "ObjectsLeft", pending=(), incomplete=("pods",))
NOT_LOADED = {"converged": Condition(False, "NotLoaded", "")}

# Each row ends in an action, or in a phase with its reason.
# fmt: off
MIGRATION_ROWS = {
    "the API servers are checked first": (NEW | {"converged": None}, RolloutAction.CHECK_CONVERGED),
    "they have not loaded the file": (NEW | NOT_LOADED, "Waiting NotLoaded"),
    "one has gone back to another file": (CLEARED | NOT_LOADED, "Waiting NotLoaded"),
    "a gateway in the way cannot be ruled out": (
        PLANNED | {"converged": None, "migration_error": AWAY,
                   "api_servers": ApiServerSet((ObservedApiServer("a", V1_38, LoadedPolicy(FILE.hash)),))},
        "Waiting MemberUnreachable"),
    "etcd does not answer": (CLEARED | {"migration_error": AWAY}, "Waiting MemberUnreachable"),
    "another object takes precedence": (then(CLEARED | RIVAL, RolloutAction.CORRECT_FILE), "Waiting Conflict"),
    "the etcd is another cluster's": (then(CLEARED | FOREIGN, RolloutAction.CORRECT_FILE),
    "Waiting NotThisCluster"),
    "it is paused": (CLEARED | {"obj": an_object(paused="true")}, "Waiting Paused"),
    "another migration runs": (READ | {"migrations": {"other": {}}}, "Waiting OtherMigration"),
    "stale ones go even while it waits": (NEW | NOT_LOADED | done(), RolloutAction.DELETE_STALE_MIGRATIONS),
    "the room is told before the file is loaded": (
        NEW | NOT_LOADED | {"fits_expired": True}, RolloutAction.CHECK_FITS),

    "all have loaded it": (NEW, RolloutAction.CONFIRM),
    "that no longer holds": (then(NEW, RolloutAction.CONFIRM), "Waiting Converged"),
    "it still holds": (CONFIRMED, RolloutAction.PLAN),
    "pods disagree": (then(CONFIRMED, RolloutAction.PLAN, plan=(pods(1),), served_resources={"pods"}),
    "Migrating Planned"),
    "frames that are not served": (
        then(CONFIRMED, RolloutAction.PLAN, plan=(pods(1, may_grow=True),)), "Migrating Planned"),
    "pods are next": (PLANNED, RolloutAction.READ_PROGRESS),
    "their size is not known": (READ, RolloutAction.SCAN_RESOURCE),
    "an earlier size is not trusted": (READ | {"next_resource_plan": pods(1), "usage": ROOM},
    RolloutAction.SCAN_RESOURCE),
    "none is left to write": (SCANNED | {"next_resource_plan": None}, "Migrating ResourceMigrated"),
    "some are": (SCANNED, RolloutAction.MEASURE_ROOM),
    "they fit": (FITTING, RolloutAction.FIND_RISK),
    "no object would change": (HARMLESS, RolloutAction.CONFIRM),
    "the policy has changed meanwhile": (then(HARMLESS, RolloutAction.CONFIRM), "Migrating "),
    "it has not": (CLEARED, RolloutAction.START_MIGRATION),
    "the migration is created": (then(CLEARED, RolloutAction.START_MIGRATION), "Migrating Running"),
    "it runs": (READ | running(), RolloutAction.COUNT_WRITTEN),
    "it has written nothing for 14 minutes": (COUNTED | silent_for(14), "Migrating Running"),
    "for 16 minutes": (STUCK, "Migrating MigrationStuck"),
    "and its room is gone": (STUCK | {"next_resource_plan": pods(95)}, RolloutAction.STOP_MIGRATION),
    "it goes on": (STUCK | {"written": (4, 9)}, "Migrating Running"),
    "it has succeeded": (READ | running("Succeeded"), "Migrating ResourceMigrated"),

    "the chart names another object": (CLEARED | {"may_create_migrations": False}, "Blocked NotAllowed"),
    "the kind is not served": (READ | {"migrations": None}, "Blocked NotServed"),
    "all pods at once do not fit": (TOO_LARGE, "Blocked NoRoom"),
    "encrypted ones may not": (TOO_LARGE | {"next_resource_plan": pods(95, unread_encrypted=1)},
    "Blocked SizeUnknown"),
    "an object would change": (CLEARED | {"migration_risk": RISK}, "Blocked MayLoseFields"),
    "other resources go first": (READ | {"migration_risk": RISK} | at("Migrating", pending=("pods",
    "configmaps")),
                                 "Migrating Deferred"),
    "the command has migrated them": (TOO_LARGE | {"obj": an_object(migrated="10/pods")},
                                      "Migrating ResourceMigrated"),
    "it has left some": (TOO_LARGE | {"obj": an_object(migrated="10/pods/incomplete")},
                         "Migrating ResourceIncomplete"),
    "its receipt is of an earlier plan": (TOO_LARGE | {"obj": an_object(migrated="9/pods")}, "Blocked NoRoom"),

    "all resources are written": (REWRITTEN, RolloutAction.CHECK_COMPACTED),
    "the old revisions are still there": (
        then(REWRITTEN, RolloutAction.CHECK_COMPACTED), "Compacting WaitingForCompaction"),
    "they are gone": (then(REWRITTEN, RolloutAction.CHECK_COMPACTED, is_compacted=True),
    RolloutAction.START_DEFRAG),
    "the EtcdDefrag runs": (REWRITTEN | {"defrag": RunState(phase=RunPhase.RUNNING)},
                            "Defragmenting Defragmenting"),

    "etcd is smaller": (DEFRAGMENTED, "Complete Complete"),
    "nothing disagreed": (then(CONFIRMED, RolloutAction.PLAN), "Complete Complete"),
    "it stays complete while etcd is away": (
        NEW | ETCD_AWAY | at("Complete", "Complete", pending=()) | done(RolloutAction.CORRECT_FILE),
        "Complete Complete"),

    "the migration has failed": (READ | running("Failed"), "Failed MigrationFailed"),
    "a webhook has failed for a minute": (AT_WEBHOOK, "Failed WebhookFailed"),
    "pods are no longer served": (SCANNED | {"served_resources": set()}, "Failed ResourceNotServed"),
    "the EtcdDefrag has failed": (REWRITTEN | {"defrag": RunState(phase=RunPhase.FAILED)},
    "Failed DefragFailed"),
    "objects were left": (DEFRAGMENTED | at("Defragmenting", pending=(), incomplete=("pods",)),
                          "Failed ObjectsLeft"),
    "it stays so": (LEFT, "Failed ObjectsLeft"),
    "until the command asks again": (LEFT | {"obj": an_object(migrated="10//retry")}, "Migrating Restarted"),
}
# fmt: on
TURNS = {
    "Waiting": Actor.WAIT,
    "Migrating": Actor.OPERATOR,
    "Blocked": Actor.COMMAND,
    "Compacting": Actor.COMPACTOR,
    "Defragmenting": Actor.OPERATOR,
    "Complete": Actor.ENDED,
    "Failed": Actor.COMMAND,
    "DefragFailed": Actor.ADMINISTRATOR,
    "ObjectsLeft": Actor.ENDED,
}


@pytest.mark.parametrize(("facts", "expected"), MIGRATION_ROWS.values(), ids=MIGRATION_ROWS)
def test_a_migration_goes_through_its_phases_and_a_command_knows_whose_turn_it_is(facts, expected):
    seen = replace(APPLIED, **facts)
    decision = decide(seen)
    if isinstance(expected, RolloutAction):
        assert decision.action is expected
        return
    status = decision.report.status.migration
    assert (decision.action, f"{status.phase} {status.reason}") == (None, expected)
    turn = TURNS.get(status.reason) or TURNS[status.phase]
    assert next_actor(status, migrate_command_receipt(seen.obj)) is turn
    assert bool(decision.report.conditions["Ready"].status) <= (status.phase == "Complete")


@pytest.mark.parametrize(
    ("status_at_start", "receipt", "turn"),
    [
        (at("Blocked"), "10/pods", Actor.OPERATOR),
        (at("Failed"), "10/pods/incomplete", Actor.OPERATOR),
        (at("Blocked"), "10/configmaps", Actor.COMMAND),
        (LEFT, "10//retry", Actor.OPERATOR),
        (LEFT, "9//retry", Actor.ENDED),
    ],
)
def test_a_receipt_hands_the_turn_back_before_the_status_says_so(status_at_start, receipt, turn):
    assert next_actor(status_at_start["status_at_start"].migration, receipt) is turn


@pytest.mark.parametrize(
    ("phase", "reason", "is_passed_on"),
    [
        (RunPhase.PENDING, "WriteBurst", True),
        (RunPhase.RUNNING, "NoRoomForWrites", True),
        (RunPhase.RUNNING, "Running", False),
    ],
)
def test_a_migration_says_what_its_last_defragmentation_waits_for(phase, reason, is_passed_on):
    run = RunState(phase=phase, reason=reason, message="clients write much")
    report = decide(replace(APPLIED, **REWRITTEN | {"defrag": run})).report
    for message in (report.status.migration.message, report.conditions["Migrated"].message):
        assert message.startswith("waiting for EtcdDefrag compression-")
        assert message.endswith(": clients write much") is is_passed_on


def test_without_a_migration_only_the_resources_that_may_have_frames_are_remembered():
    facts = CLEARED | with_spec(migration={}) | at("Migrating", compressed=("pods",))
    decision = decide(replace(APPLIED, **facts))
    assert decision.action is None
    assert decision.report.status.migration == MigrationStatus(compressed=("pods",))
    assert "Migrated" not in decision.report.conditions


def test_progress_that_a_clock_dated_in_the_future_is_dated_anew():
    """Otherwise a migration that is stuck would not be noticed until then."""
    decision = decide(replace(APPLIED, **COUNTED | silent_for(-180)))
    assert decision.report.status.migration.written_at == EPOCH
