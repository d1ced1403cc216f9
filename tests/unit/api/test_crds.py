"""The CRDs as files: what they must have, and that the models know the same fields."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, get_args

import pytest
import yaml
from pydantic import BaseModel

from etcdmaint.api.custom_resources.compression import (
    COMPRESSIONS,
    StorageCompressionSpec,
    StorageCompressionStatus,
)
from etcdmaint.api.custom_resources.connection import (
    ETCD_CONNECTIONS,
    ConnectionState,
    EtcdConnectionSpec,
    EtcdConnectionStatus,
)
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS, EtcdDefragSpec, EtcdDefragStatus
from etcdmaint.api.custom_resources.defrag_policy import (
    DEFRAG_POLICIES,
    EtcdDefragPolicySpec,
    EtcdDefragPolicyStatus,
)
from etcdmaint.api.names import Resource
from etcdmaint.api.schema import wire_name
from etcdmaint.api.vocabulary import (
    ClusterKind,
    LeaderTransfer,
    MemberOutcome,
    MemberRole,
    RunPhase,
)
from etcdmaint.defrag.rule import DefragRule
from tests.unit.api.cases import REF
from tests.unit.api.documents import spec_of

ROOT = Path(__file__).parents[3]
DEFRAG = "etcddefrags.etcd-operator.cozystack.io"
POLICY = "etcddefragpolicies.etcd-operator.cozystack.io"
CONNECTION = "etcdconnections.etcdmaint.io"
COMPRESSION = "storagecompressionconfigurations.etcdmaint.io"
CRDS = {
    path.stem: yaml.load(path.read_text(), getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    for path in sorted((ROOT / "crds").glob("*.yaml"))
}


def schema(crd: str) -> dict[str, Any]:
    """The one schema of a CRD."""
    (version,) = CRDS[crd]["spec"]["versions"]
    found: dict[str, Any] = version["schema"]["openAPIV3Schema"]
    return found


def fields(node: dict[str, Any], path: str = "") -> Iterator[tuple[str, dict[str, Any]]]:
    """Every field below a schema, with its path."""
    for name, child in node.get("properties", {}).items():
        yield f"{path}{name}", child
        yield from fields(child, f"{path}{name}.")
    if "items" in node:
        yield from fields(node["items"], f"{path[:-1]}[].")


def model_fields(model: type[BaseModel], path: str = "") -> Iterator[str]:
    """The same of a model."""
    for name, field in model.model_fields.items():
        here = f"{path}{wire_name(name)}"
        yield here
        inner, many = _model_in(field.annotation)
        if inner is not None:
            yield from model_fields(inner, f"{here}[]." if many else f"{here}.")


def _model_in(annotation: Any) -> tuple[type[BaseModel] | None, bool]:
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        return annotation, False
    for argument in get_args(annotation):
        found, many = _model_in(argument)
        if found is not None:
            return found, many or getattr(annotation, "__origin__", None) is tuple
    return None, False


@pytest.mark.parametrize("crd", CRDS)
def test_every_field_is_explained(crd: str) -> None:
    missing = [
        path
        for path, node in fields(schema(crd))
        if path != "metadata" and not node.get("description", "").endswith(".")
    ]
    assert missing == []


@pytest.mark.parametrize("crd", CRDS)
def test_what_a_person_writes_is_bounded_so_that_the_rules_cost_little(crd: str) -> None:
    spec = schema(crd)["properties"]["spec"]
    unbounded = [
        path
        for path, node in fields(spec, "spec.")
        if (node.get("type") == "string" and "maxLength" not in node and "enum" not in node)
        or (node.get("x-kubernetes-int-or-string") and "maxLength" not in node)
        or (node.get("type") == "array" and "maxItems" not in node)
        or (node.get("type") == "integer" and not {"minimum", "maximum"} <= node.keys())
    ]
    assert unbounded == []


@pytest.mark.parametrize("crd", CRDS)
def test_no_rule_is_on_what_may_be_a_number_or_text_in_a_list(crd: str) -> None:
    """API servers before 1.34 take such text for megabytes: times the items it is beyond every limit."""
    costly = [
        path
        for path, node in fields(schema(crd)["properties"]["spec"], "spec.")
        if "[]" in path
        and node.get("x-kubernetes-int-or-string")
        and "x-kubernetes-validations" in node
    ]
    assert costly == []


@pytest.mark.parametrize("crd", [DEFRAG, POLICY, CONNECTION])
def test_a_stored_size_such_as_200m_does_not_block_the_status(crd: str) -> None:
    """Before 1.33, a write of the status must pass the rules of the spec (kubernetes/kubernetes#129503)."""
    rules = [
        rule
        for _, node in fields(schema(crd)["properties"]["spec"])
        for rule in node.get("x-kubernetes-validations", ())
        if "thousandths" in rule["message"]
    ]
    assert len(rules) == (3 if crd == CONNECTION else 2)
    for rule in rules:
        assert rule["rule"].startswith("oldSelf.hasValue() && oldSelf.value() == self || ")
        # Otherwise the rule is skipped when an object is created.
        assert rule["optionalOldSelf"] is True


@pytest.mark.parametrize("crd", [crd for crd in CRDS if "status" in schema(crd)["properties"]])
def test_lists_in_a_status_are_keyed(crd: str) -> None:
    lists = {
        path: node.get("x-kubernetes-list-map-keys")
        for path, node in fields(schema(crd)["properties"]["status"])
        if node.get("type") == "array"
    }
    of_kind: dict[str, dict[str, list[str] | None]] = {
        DEFRAG: {"members": ["name"]},
        POLICY: {"active": None, "members": ["memberID"]},
        CONNECTION: {
            "members": ["memberID"],
            "hosts": ["memberID"],
            "observedEndpoints": None,
            "fingerprint.endpoints": None,
            "fingerprint.peers": None,
            "sizes": None,
            "absences": None,
            "incidents": None,
            "brakes": None,
        },
        # Written whole: keys in managedFields would take more room than the rows themselves.
        COMPRESSION: {
            "apiServers": None,
            "migration.compressed": None,
            "migration.deferred": None,
            "migration.incomplete": None,
            "migration.migrated": None,
            "migration.pending": None,
            "migration.unverified": None,
            "lastAudit.forms": None,
            "lastAudit.encryption": None,
            "lastAudit.resources": None,
            "lastAudit.uncompressed": None,
            "gateways.verified": None,
            "gateways.compressed": None,
            "gateways.proven": None,
            "gateways.gateways": None,
        },
    }
    assert lists == {**of_kind[crd], "conditions": ["type"]}


@pytest.mark.parametrize(
    ("crd", "part", "model"),
    [
        (DEFRAG, "spec", EtcdDefragSpec),
        (DEFRAG, "status", EtcdDefragStatus),
        (POLICY, "spec", EtcdDefragPolicySpec),
        (POLICY, "status", EtcdDefragPolicyStatus),
        (CONNECTION, "spec", EtcdConnectionSpec),
        (CONNECTION, "status", EtcdConnectionStatus),
        (COMPRESSION, "spec", StorageCompressionSpec),
        (COMPRESSION, "status", StorageCompressionStatus),
    ],
)
def test_the_crd_and_the_model_have_the_same_fields(
    crd: str, part: str, model: type[BaseModel]
) -> None:
    declared = {
        path
        for path, _ in fields(schema(crd)["properties"][part])
        if not path.startswith("conditions[]")
    }
    assert declared == set(model_fields(model))


def enum(crd: str, *path: str) -> list[str]:
    node = schema(crd)
    for name in path:
        node = node.get("items", node)["properties"][name]
    found: list[str] = node["enum"]
    return found


def test_the_closed_sets_are_one_set_each() -> None:
    crd = DEFRAG
    assert enum(crd, "status", "phase") == [phase for phase in RunPhase if phase]
    assert enum(crd, "status", "members", "outcome") == list(MemberOutcome)
    assert sorted(enum(crd, "status", "members", "role")) == sorted(MemberRole)
    assert enum(crd, "spec", "leaderTransfer") == list(LeaderTransfer)
    assert enum(crd, "spec", "clusterRef", "kind") == list(ClusterKind)
    assert sorted(enum(CONNECTION, "status", "members", "role")) == sorted(MemberRole)


def test_the_domain_has_the_same_defaults() -> None:
    given = spec_of({"clusterRef": REF}).rule
    wanted = DefragRule()
    assert given.all == wanted.all
    assert given.free_space_above == wanted.free_space_above
    assert given.quota_usage_above == wanted.quota_usage_above
    assert given.min_reclaim == wanted.min_reclaim


@pytest.mark.parametrize(
    ("resource", "short"),
    [
        (ETCD_DEFRAGS, "edf"),
        (DEFRAG_POLICIES, "edfp"),
        (ETCD_CONNECTIONS, "ec"),
        (COMPRESSIONS, "scconf"),
    ],
)
def test_the_names_are_those_of_the_crds(resource: Resource, short: str) -> None:
    crd = CRDS[f"{resource.plural}.{resource.group}"]
    spec = crd["spec"]
    assert crd["metadata"]["name"] == f"{resource.plural}.{resource.group}"
    assert spec["group"] == resource.group
    assert spec["versions"][0]["name"] == resource.version
    assert spec["names"]["kind"] == resource.kind
    assert spec["names"]["plural"] == resource.plural
    assert spec["names"]["shortNames"] == [short]
    assert spec["scope"] == "Namespaced"
    assert spec["versions"][0]["subresources"] == {"status": {}}


@pytest.mark.parametrize("name", CRDS)
def test_each_kind_is_in_the_category_and_its_default_columns_end_with_the_age(name: str) -> None:
    spec = CRDS[name]["spec"]
    assert spec["names"]["categories"] == ["etcdmaint"]
    columns = spec["versions"][0]["additionalPrinterColumns"]
    assert [column["name"] for column in columns if not column.get("priority")][-1] == "Age"


def test_the_connections_of_all_namespaces_fit_100_columns() -> None:
    """kubectl puts three spaces between two columns."""
    widest = {
        "Namespace": "kube-system",
        "Name": "kube-etcd-events",
        "Status": max(ConnectionState, key=len),
        "Size": "1023.9Mi",
        "Age": "2y364d",
    }
    (version,) = CRDS[CONNECTION]["spec"]["versions"]
    shown = [each["name"] for each in version["additionalPrinterColumns"] if "priority" not in each]
    assert {"Status", "Measured"} <= set(shown)
    assert len("   ".join(widest.get(each, each) for each in ("Namespace", "Name", *shown))) <= 100


def test_the_rule_of_a_policy_is_that_of_a_run() -> None:
    """Word for word, so that whatever a policy may say its runs may."""
    run, policy = (schema(crd)["properties"]["spec"] for crd in (DEFRAG, POLICY))
    for field in ("rule", "leaderTransfer", "clusterRef"):
        assert policy["properties"][field] == run["properties"][field]


def test_no_column_of_a_policy_is_a_date_in_the_future() -> None:
    """kubectl prints such a one as <invalid>."""
    (version,) = CRDS[POLICY]["spec"]["versions"]
    columns = {column["name"]: column["type"] for column in version["additionalPrinterColumns"]}
    assert columns["Next"] == "string"
