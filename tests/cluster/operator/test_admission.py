"""What the API server lets through to us: every field of both kinds, valid and not.

The table is the one that the models are held against, so admission and parsing cannot drift apart.
"""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from etcdmaint.api import names
from etcdmaint.api.custom_resources.connection import EtcdConnection
from etcdmaint.api.custom_resources.defrag import EtcdDefrag, EtcdDefragStatus
from etcdmaint.api.metadata import is_paused
from tests.cluster.admitting import (
    CONDITION,
    check,
    path,
    refusal,
    send,
    write_status,
)
from tests.cluster.tables import only_row
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until
from tests.unit.api.cases import (
    CONNECTION_CASES,
    DEFRAG_CASES,
    REF,
    TLS,
    connection,
    manifest,
)
from tests.unit.api.documents import FULL, FULL_CONNECTION
from tests.unit.api.policy_cases import POLICY_CASES

pytestmark = pytest.mark.cluster

EXAMPLES = Path(__file__).parents[3] / "examples"
DEFRAG = (
    f"{names.COZYSTACK_GROUP}/{names.COZYSTACK_VERSION}",
    "EtcdDefrag",
    "etcddefrags",
)
POLICY = (DEFRAG[0], "EtcdDefragPolicy", "etcddefragpolicies")
CONNECTION = (
    f"{names.ETCDMAINT_GROUP}/{names.ETCDMAINT_VERSION}",
    "EtcdConnection",
    "etcdconnections",
)


def test_every_etcddefrag_of_the_table_is_judged_as_it_says(
    plane: ControlPlane, namespace: str
) -> None:
    """Each refusal names the field."""
    check(plane, DEFRAG, namespace, DEFRAG_CASES)


def test_every_etcddefragpolicy_of_the_table_is_judged_as_it_says(
    plane: ControlPlane, namespace: str
) -> None:
    """Each refusal names the field."""
    check(plane, POLICY, namespace, POLICY_CASES)


def test_every_etcdconnection_of_the_table_is_judged_as_it_says(
    plane: ControlPlane, namespace: str
) -> None:
    """Each refusal names the field."""
    check(plane, CONNECTION, namespace, CONNECTION_CASES)


@pytest.mark.parametrize(
    ("patch", "field"),
    [
        ({"clusterRef": {"name": "other"}}, "spec"),
        ({"rule": {"all": True}}, "spec"),
        ({"ttlSecondsAfterFinished": 5}, "spec"),
        ({"dryRun": True}, "spec"),
        ({"leaderTransfer": "Never"}, "spec"),
        (None, "spec"),
    ],
)
def test_the_spec_of_an_etcddefrag_cannot_be_changed(
    plane: ControlPlane, namespace: str, patch: Any, field: str
) -> None:
    """Row 21 of the admission table."""
    send(plane, DEFRAG, namespace, {"clusterRef": REF})
    with pytest.raises(ApiError) as caught:
        plane.api.request("PATCH", path(DEFRAG, namespace, "case"), {"spec": patch})
    fields, text = refusal(caught.value)
    assert field in fields
    assert patch is None or "immutable" in text


def test_the_labels_of_an_etcddefrag_and_the_same_spec_again_are_accepted(
    plane: ControlPlane, namespace: str
) -> None:
    manifest_text = json.dumps(manifest(DEFRAG[0], DEFRAG[1], namespace, {"clusterRef": REF}))
    plane.apply(manifest_text)
    plane.apply(manifest_text)
    labels = {"metadata": {"labels": {"a": "b"}, "annotations": {names.PAUSED_ANNOTATION: "true"}}}
    patched = plane.api.request("PATCH", path(DEFRAG, namespace, "case"), labels)
    assert is_paused(patched["metadata"]["annotations"])


def test_an_etcdconnection_can_be_changed(plane: ControlPlane, namespace: str) -> None:
    send(plane, CONNECTION, namespace, connection())
    patched = plane.api.request(
        "PATCH",
        path(CONNECTION, namespace, "case"),
        {"spec": {"endpoints": ["https://etcd"], "tls": TLS, "metricsPort": 2381}},
    )
    assert EtcdConnection.parse(patched).spec.metrics_port == 2381


def test_every_field_that_a_run_records_is_kept(plane: ControlPlane, namespace: str) -> None:
    """Nothing of the record is pruned."""
    created = send(plane, DEFRAG, namespace, {"clusterRef": REF})
    assert isinstance(EtcdDefrag.parse(created), EtcdDefrag)
    status = {**FULL.to_wire(), "conditions": [CONDITION]}
    written = write_status(plane, DEFRAG, namespace, status)
    assert written["status"] == {**status, "observedGeneration": 0}
    assert EtcdDefragStatus.from_object(written).members == FULL.members


def test_every_field_that_is_measured_is_kept(plane: ControlPlane, namespace: str) -> None:
    created = send(plane, CONNECTION, namespace, connection())
    assert isinstance(EtcdConnection.parse(created), EtcdConnection)
    status = {**FULL_CONNECTION.to_wire(), "conditions": [CONDITION]}
    written = write_status(plane, CONNECTION, namespace, status)
    assert written["status"] == {**status, "observedGeneration": 0}


@pytest.mark.parametrize(
    ("status", "field"),
    [
        ({"members": [{"name": "a"}, {"name": "a"}]}, "status.members[1]"),
        ({"members": [{"outcome": "Failed"}]}, "status.members[0].name"),
        ({"members": [{"name": "a", "outcome": "Done"}]}, "status.members[0].outcome"),
        ({"members": [{"name": "a", "role": "king"}]}, "status.members[0].role"),
        ({"members": [{"name": "a", "memberID": "1"}]}, "status.members[0].memberID"),
        ({"phase": "Started"}, "status.phase"),
        ({"conditions": [CONDITION, CONDITION]}, "status.conditions[1]"),
        ({"conditions": [{**CONDITION, "reason": ""}]}, "status.conditions[0].reason"),
    ],
)
def test_a_status_that_cannot_be_is_refused(
    plane: ControlPlane, namespace: str, status: dict[str, Any], field: str
) -> None:
    """Row 22 of the admission table."""
    send(plane, DEFRAG, namespace, {"clusterRef": REF})
    with pytest.raises(ApiError) as caught:
        write_status(plane, DEFRAG, namespace, status)
    assert field in refusal(caught.value)[0]


def test_a_run_is_listed_as_promised(plane: ControlPlane, namespace: str) -> None:
    send(plane, DEFRAG, namespace, {"clusterRef": REF})
    write_status(plane, DEFRAG, namespace, {**FULL.to_wire(), "conditions": [CONDITION]})
    row = only_row(plane.kubectl("get", "edf", "--namespace", namespace).stdout)
    assert list(row.items())[:-1] == [
        *(("NAME", "case"), ("CLUSTER", "etcd"), ("PHASE", "Running"), ("DEFRAGMENTED", "2")),
        *(("RECLAIMED", "5Mi"), ("BLOCKED", "250ms"), ("SUMMARY", "Queued")),
    ]
    wide = only_row(plane.kubectl("get", "edf", "--namespace", namespace, "-owide").stdout)
    assert list(wide)[-4:] == ["AGE", "DRY-RUN", "PLAN", "REASON"]
    assert wide["REASON"] == "Queued"


def test_a_dry_run_without_a_summary_is_listed_with_its_plan(
    plane: ControlPlane, namespace: str
) -> None:
    """0.12.0 writes no summary."""
    send(plane, DEFRAG, namespace, {"clusterRef": REF})
    write_status(plane, DEFRAG, namespace, {"phase": "Complete", "plan": "would defragment"})
    row = only_row(plane.kubectl("get", "edf", "--namespace", namespace).stdout)
    assert row["SUMMARY"] == "would defragment"


def test_a_connection_is_listed_with_its_state(plane: ControlPlane, namespace: str) -> None:
    send(plane, CONNECTION, namespace, connection())
    conditions = [
        {**CONDITION, "type": "Reachable"},
        {**CONDITION, "type": "Healthy", "status": "False"},
        {**CONDITION, "type": "Compacting", "status": "Unknown"},
    ]
    incidents = [
        {"type": kind, "firstSeenAt": at, "lastSeenAt": at}
        for kind, days in (("EarlyCompaction", 20), ("NoSpace", 10))
        for at in [f"{datetime.now(UTC) - timedelta(days=days):%Y-%m-%dT%H:%M:%SZ}"]
    ]
    status = {"conditions": conditions, "size": "1Gi", "quotaUsed": "50%", "incidents": incidents}
    write_status(plane, CONNECTION, namespace, status | {"state": "NoSpace"})
    titles, row = plane.kubectl("get", "ec", "--namespace", namespace).stdout.splitlines()
    assert titles.split() == ["NAME", "STATUS", "SIZE", "QUOTA-USED", "MEASURED", "AGE"]
    assert row.split()[:4] == ["case", "NoSpace", "1Gi", "50%"]
    wide = only_row(plane.kubectl("get", "ec", "--namespace", namespace, "-owide").stdout)
    shown = [wide[each] for each in ("REACHABLE", "HEALTHY", "LAST-INCIDENT", "INCIDENT-AGE")]
    assert (shown, wide["COMPACTING"]) == (["True", "False", "NoSpace", "10d"], "Unknown")


@pytest.mark.parametrize(
    ("field", "says"),
    [
        ("edf.spec.rule.minReclaim", "32Mi or freeSpaceAbove"),
        ("edf.spec.leaderTransfer", "keep their leases"),
        ("edf.status.members.reason", "in CamelCase"),
        ("ec.spec.tls.caSecretRef.key", "PEM"),
        ("ec.spec.metricsPort", "2381"),
    ],
)
def test_kubectl_explains_every_field(plane: ControlPlane, field: str, says: str) -> None:
    def explained() -> bool:
        return says in plane.kubectl("explain", field, check=False).stdout

    # What explains a kind is published some time after the kind is served.
    wait_until(explained, f"{field} is explained", 120)


@pytest.mark.parametrize(
    ("spec", "says"),
    [
        ({"clusterRef": REF, "dryrun": True}, 'unknown field "spec.dryrun"'),
        ({"clusterRef": REF, "rule": {"freeSpaceAbove": "0"}}, "spec.rule.freeSpaceAbove"),
    ],
)
def test_kubectl_apply_says_which_field_is_at_fault(
    plane: ControlPlane, namespace: str, spec: Any, says: str
) -> None:
    body = json.dumps(manifest(DEFRAG[0], DEFRAG[1], namespace, spec))
    answer = plane.kubectl("apply", "--filename", "-", stdin=body, check=False)
    assert answer.returncode != 0
    assert says in answer.stderr


def test_the_examples_are_admitted(plane: ControlPlane) -> None:
    examples = sorted(EXAMPLES.glob("*.yaml"))
    assert examples
    for example in examples:
        answer = plane.kubectl("apply", "--dry-run=server", "-f", str(example), check=False)
        assert answer.returncode == 0, answer.stderr
        assert "Warning" not in answer.stderr
