"""The step that the condition Ready names in each state, and when the result is audited."""

from dataclasses import replace

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import GatewaysStatus
from etcdmaint.errors import ClusterNotFound
from etcdmaint.kube.api_servers.refused_probe import refused_probe_message
from etcdmaint.kube.client import Forbidden
from etcdmaint.rollout.published_policy import read_version
from etcdmaint.rollout.reconcile.actions import RolloutAction
from etcdmaint.rollout.reconcile.decision import decide
from etcdmaint.rollout.reconcile.observation import EtcdIdentity
from etcdmaint.rollout.servers.fleet import (
    ApiServerSet,
    LoadedPolicy,
    ObservedApiServer,
    converged_condition,
)
from tests.unit.api.compression_cases import entry
from tests.unit.handlers.compression.world import V1_38
from tests.unit.rollout.policies import V1_37
from tests.unit.rollout.reconcile.audits import (
    EMPTIED,
    OLD,
    SETTLED,
    audit,
    encrypted,
    keys,
    servers,
)
from tests.unit.rollout.states import (
    APPLIED,
    COUNTED,
    FILE,
    NEW,
    READ,
    REF,
    REWRITTEN,
    TOO_LARGE,
    at,
    then,
    with_spec,
)


def gateways(reason="Converged", compressed=("pods",), verified=("pods",), through=1, **spec):
    status = GatewaysStatus(
        policy_revision=5,
        verified=verified,
        compressed=compressed,
        api_servers=1,
        through_gateways=through,
    )
    facts = {"gateways": status, "gateways_converged": Condition(reason == "Converged", reason, "")}
    return (
        OLD | facts | keys(*compressed) | with_spec(gateway={"compress": list(compressed)}, **spec)
    )


DENIED = {"config_map_error": Forbidden("exceeded quota")}
NO_RIGHTS = DENIED | {"lacks_rights": True}
UNLISTED = {
    "api_servers": ApiServerSet(incomplete_reason="no"),
    "converged": Condition(None, "ApiServerUnknown", "no"),
}
PLAIN = OLD | with_spec(migration={}) | {"api_servers": None}
LEFT, NONE_LEFT = audit(uncompressed=("pods",)), audit(uncompressed=())
NOT_FOUND = {
    "etcd": EtcdIdentity(fault=ClusterNotFound("no")),
    "api_server_release": Condition(None, "ClusterNotFound", ""),
}
FEATURE = "features.storageCompression=true"

# fmt: off
ROWS = {
    "the chart's defaults": (PLAIN | NO_RIGHTS, "Forbidden", FEATURE),
    "those on 1.38": (SETTLED | UNLISTED | NO_RIGHTS, "Forbidden", FEATURE),
    "those with gateways": (gateways("NoGateway") | NO_RIGHTS, "Forbidden", FEATURE),
    "a quota denies the ConfigMap": (PLAIN | DENIED, "Forbidden", "exceeded quota"),
    "single namespaces": (SETTLED | UNLISTED | {"watches_single_namespaces": True}, "ApiServerUnknown",
    "watchNamespaces"),
    "no such connection": (PLAIN | NOT_FOUND, "ClusterNotFound", "in kube-system"),
    "before 1.38": (PLAIN, "MinCompatibilityTooLow", "gateway enable configmaps`"),
    "with a migration": (OLD, "NotLoaded", "gateway enable configmaps`"),
    "elsewhere": (OLD | {"ref": replace(REF, namespace="a")}, "NotLoaded", "--connection a/kube-etcd`"),
    "a wildcard": (OLD | with_spec(**entry(resources=["*.*"])), "NotLoaded", "enable configmaps`"),
    "one of a group": (OLD | with_spec(**entry(resources=["*.apps"])), "NotLoaded", "storage estimate"),
    "one is encrypted": (OLD | encrypted("configmaps"), "NotLoaded", "enable pods`"),
    "all are": (OLD | encrypted("configmaps", "pods"), "NotLoaded", "upgrade Kubernetes"),
    "an upgrade is under way": (servers(V1_37, V1_38), "NotLoaded", "upgrade it"),
    "no flags": (gateways("NotThroughGateways", through=0), "NotThroughGateways", "gateway status`"),
    "gateways and a wildcard": (
        gateways("NoGateway", verified=(), **entry(resources=["*.*"])), "NoGateway", "enable pods`"),
    "encryption has begun": (gateways("Encrypted"), "Encrypted", "fit uncompressed"),
    "gateways only verify": (gateways(compressed=()), "Ready", "enable pods`"),
    "stored values are left": (gateways() | LEFT, "RewriteNeeded", "enable pods`"),
    "without a migration": (gateways(migration={}) | LEFT, "Ready", "enable pods`"),
    "the audit is older than the policy": (gateways() | audit(4, uncompressed=()), "AuditPending", ""),
    "or than a rewrite": (gateways() | LEFT | keys("pods", rewritten=10), "AuditPending", ""),
    "there are no audits": (gateways(audit={"interval": "0s"}), "AuditOff", "spec.audit.interval"),
    "none is left": (gateways() | NONE_LEFT, "Ready", ""),
    "the way back": (EMPTIED | keys("pods"), "RewriteNeeded", "disable pods`"),
    "its end": (EMPTIED | audit(), "Ready", ""),
    "which the markers alone do not show": (EMPTIED, "AuditPending", ""),
    "which is not guessed": (EMPTIED | {"gateway_keys": None}, "GatewaysUnknown", ""),
    "1.38": (servers(V1_38), "NotLoaded", "compression install"),
    "1.38 elsewhere": (servers(V1_38) | {"ref": replace(REF, namespace="a")}, "NotLoaded", "--connection a/"),
    "without room": (servers(V1_38) | {"fits": Condition(False, "NoRoom", "raise")}, "NotLoaded", "raise"),
    "the file is loaded": (SETTLED | with_spec(migration={}), "Ready", "spec.migration.enabled"),
}
# fmt: on


@pytest.mark.parametrize(("facts", "reason", "step"), ROWS.values(), ids=ROWS)
def test_ready_names_a_step_that_works_on_this_cluster(facts, reason, step):
    decision = decide(replace(APPLIED, **facts))
    ready = decision.report.conditions["Ready"]
    assert (decision.action, ready.reason) == (None, reason)
    assert step in ready.message if step else "`" not in ready.message
    if facts.get("api_server_release") == OLD["api_server_release"]:
        assert "etcdmaint compression" not in repr(decision.report)


@pytest.mark.parametrize("result", ["", "; gateways go on compressing pods"])
def test_a_refused_probe_sends_nobody_to_the_flags_of_api_servers(result):
    fault = refused_probe_message("pods") + result
    refused = {"gateways_converged": Condition(False, "NotThroughGateways", fault)}
    seen = replace(APPLIED, **gateways(through=0) | refused)
    ready = decide(seen).report.conditions["Ready"]
    assert ready.message.startswith(fault)
    assert ready.message.endswith(
        "If you have set the chart's compression.probedResources, add the refused resource"
    )
    assert "flags" not in ready.message


def test_a_probe_that_finds_a_host_down_is_not_taken_for_a_missing_right():
    fault = "API server a does not answer: GET /api/v1/namespaces/b/pods/etcdmaint-probe: timed out"
    down = {"gateways_converged": Condition(False, "NotThroughGateways", fault)}
    seen = replace(APPLIED, **gateways(through=0) | down)
    assert "probedResources" not in decide(seen).report.conditions["Ready"].message


def test_what_was_complete_for_gateways_is_planned_when_api_servers_take_over():
    stored = decide(replace(APPLIED, **gateways() | NONE_LEFT)).report.status
    assert stored.migration.phase == "Complete"
    assert decide(replace(APPLIED, **NEW, status_at_start=stored)).action is RolloutAction.CONFIRM


def test_the_way_back_leads_through_api_servers_that_have_taken_over_from_gateways():
    """A manifest may keep spec.gateway, which only `compression enable` removes."""
    facts = gateways(compressed=(), verified=(), resources=[]) | {
        "api_server_release": read_version(V1_38)
    }
    policy = facts["policy_file"].policy

    def with_file(file_hash, **more):
        loaded = ApiServerSet((ObservedApiServer("a:6443", V1_38, LoadedPolicy(file_hash)),))
        seen = facts | {"api_servers": loaded, "converged": converged_condition(loaded, policy)}
        return decide(replace(APPLIED, **seen | more))

    ready = with_file(FILE.hash).report.conditions["Ready"]
    assert (ready.status, "compression install" in ready.message) == (False, True)
    # `install` has removed the file, and the frames are still there.
    assert with_file("", **at("Waiting", compressed=("pods",))).action is RolloutAction.CONFIRM
    assert with_file("", **audit()).report.conditions["Migrated"].status


HALFWAY = at("Migrating", migrated_revision=20)
COMPACTING = then(REWRITTEN, RolloutAction.CHECK_COMPACTED)
AUDITS = {
    "all is migrated": (COMPACTING | audit(19), True),
    "and counted": (COMPACTING | audit(20), False),
    "audits are off": (COMPACTING | audit(19) | with_spec(audit={"interval": "0s"}), False),
    "the next resource is under way": (COUNTED | HALFWAY | audit(), False),
    "it needs a person": (TOO_LARGE | HALFWAY | audit(), True),
    "a command takes each": (READ | HALFWAY | audit() | {"may_create_migrations": False}, False),
    "a command has ended": (gateways() | LEFT | keys("pods", rewritten=10), True),
    "gateways have a new policy": (gateways() | audit(4, uncompressed=()), True),
    "an earlier release has counted": (gateways() | audit(), True),
    "nothing is new": (gateways() | LEFT, False),
}


@pytest.mark.parametrize(("facts", "is_due"), AUDITS.values(), ids=AUDITS)
def test_an_audit_follows_each_rewrite(facts, is_due):
    action = decide(replace(APPLIED, **facts, may_audit=True)).action
    assert action is (RolloutAction.START_AUDIT if is_due else None)
