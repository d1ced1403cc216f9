"""Which statuses are final. They are shaped as each project's API types have them."""

import json

import pytest

from etcdmaint.keyspace import Keyspace
from etcdmaint.purge.outline import deletion_metadata_of

AT = "2027-01-01T00:00:00Z"


def conditions(**statuses):
    return {"conditions": [{"type": name, "status": str(is_)} for name, is_ in statuses.items()]}


def ready(status, reason):
    return {"conditions": [{"type": "Ready", "status": status, "reason": reason}]}


FINISHED = [
    ("pods", {"phase": "Failed"}),
    ("pods", {"phase": "Succeeded"}),
    ("jobs", conditions(SuccessCriteriaMet=True, Complete=True)),
    ("jobs", conditions(FailureTarget=True, Failed=True)),
    ("certificatesigningrequests", conditions(Approved=True) | {"certificate": "LS0t"}),
    ("certificatesigningrequests", conditions(Denied=True)),
    ("argoproj.io/workflows", {"phase": "Error"}),
    ("velero.io/backups", {"phase": "PartiallyFailed"}),
    ("tekton.dev/taskruns", conditions(Succeeded=False)),
    ("sparkoperator.k8s.io/sparkapplications", {"applicationState": {"state": "COMPLETED"}}),
    ("kueue.x-k8s.io/workloads", conditions(Admitted=True, Finished=True)),
    ("acme.cert-manager.io/orders", {"state": "invalid"}),
    ("cert-manager.io/certificaterequests", ready("True", "Issued") | {"certificate": "LS0t"}),
    ("cert-manager.io/certificaterequests", ready("False", "Failed")),
    ("example.com/runs", {"state": "completed", "completionTime": AT}),
    ("example.com/runs", {"phase": "Failed", "finishedAt": AT}),
    ("example.com/runs", conditions(Running=False, Succeeded=True) | {"completionTime": AT}),
]
NOT_FINISHED = [
    ("pods", {"phase": "Running"}),
    ("pods", {"phase": "Unknown"}),
    ("pods", {}),
    ("jobs", conditions(SuccessCriteriaMet=True)),
    ("jobs", conditions(FailureTarget=True, Complete=False) | {"completionTime": AT}),
    ("certificatesigningrequests", conditions(Approved=True)),
    ("argoproj.io/workflows", {}),
    ("argoproj.io/workflows", {"phase": "Running", "finishedAt": AT}),
    ("argoproj.io/applications", {"operationState": {"phase": "Succeeded", "finishedAt": AT}}),
    ("velero.io/backups", {"phase": "FinalizingPartiallyFailed", "completionTimestamp": AT}),
    ("tekton.dev/taskruns", conditions(Succeeded="Unknown")),
    ("sparkoperator.k8s.io/sparkapplications", {"applicationState": {"state": "FAILING"}}),
    ("sparkoperator.k8s.io/sparkapplications", {"applicationState": "COMPLETED"}),
    ("kueue.x-k8s.io/workloads", conditions(Admitted=True)),
    ("acme.cert-manager.io/orders", {"state": "ready"}),
    ("cert-manager.io/certificaterequests", ready("False", "Pending")),
    ("operators.coreos.com/clusterserviceversions", {"phase": "Succeeded"}),
    ("operators.coreos.com/installplans", {"phase": "Complete"}),
    ("olm.operatorframework.io/clusterextensionrevisions", conditions(Succeeded=True)),
    ("example.com/runs", {"completionTime": AT}),
    ("example.com/runs", conditions(Succeeded=False) | {"completionTime": AT}),
    ("example.com/runs", conditions(Running=True, Succeeded=True) | {"completionTime": AT}),
    ("example.com/runs", {"phase": "Completed", "state": "Retrying", "completionTime": AT}),
    ("example.com/runs", {"phase": "Completed", "finishedAt": AT, "r": [{"state": "RUNNING"}]}),
    ("example.com/runs", {"conditions": "none", "completionTime": AT}),
    ("example.com/runs", "Completed"),
    *(
        ("example.com/runs", {"phase": "Completed", "finishedAt": AT} | more)
        for more in (
            conditions(Retrying=True),
            {"upload": {"state": "IN_PROGRESS"}},
            {"steps": [{"state": {"running": {"startedAt": AT}}}]},
            {"active": 2},
        )
    ),
]


@pytest.mark.parametrize(
    ("resource", "status", "is_final"),
    [(*each, True) for each in FINISHED] + [(*each, False) for each in NOT_FINISHED],
)
def test_an_object_has_finished_only_by_a_final_sign_and_may_run_otherwise(
    resource, status, is_final
):
    at = Keyspace().locate(f"/registry/{resource}/ci/a".encode())
    outline = deletion_metadata_of(at, json.dumps({"metadata": {}, "status": status}).encode())
    assert (bool(outline.final_state), outline.may_be_running) == (is_final, not is_final)
