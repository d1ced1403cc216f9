"""States that the test control plane does not reach: bound, scheduled, finished, terminating."""

import pytest
import yaml

from etcdmaint.keyspace import BUILT_IN_RESOURCES, Location
from etcdmaint.objects.manifest import to_manifest
from etcdmaint.objects.restoring import apply_order, reasons_to_omit


@pytest.mark.parametrize(
    ("kind", "stored", "wanted"),
    [
        (
            "ConfigMap",
            (
                "metadata: {name: a, uid: u, deletionTimestamp: t, ownerReferences: [{uid: o}], "
                "finalizers: [orphan, example.com/keep]}"
            ),
            "metadata: {name: a, finalizers: [example.com/keep]}",
        ),
        (
            "Pod",
            "metadata: {managedFields: [{}]}, status: {}, spec: {nodeName: a, ephemeralContainers: [{}]}",
            "spec: {}",
        ),
        (
            "Service",
            (
                "metadata: {managedFields: [{fieldsV1: {'f:spec': {'f:clusterIP': {}}}}]}, "
                "spec: {clusterIP: 10.0.0.10, healthCheckNodePort: 31000}"
            ),
            "spec: {clusterIP: 10.0.0.10}",
        ),
        ("ConfigMap", "metadata: {generateName: a-}", "metadata: {generateName: a-}"),
        ("Service", "spec: {ports: [{nodePort: 31000}]}", "spec: {ports: [{nodePort: 31000}]}"),
        ("PersistentVolume", "spec: {claimRef: {name: a, uid: u}}", "spec: {claimRef: {name: a}}"),
        (
            "PersistentVolumeClaim",
            "metadata: {annotations: {pv.kubernetes.io/bind-completed: 'yes'}}, spec: {volumeName: v}",
            "spec: {volumeName: v}",
        ),
        (
            "Secret",
            (
                "type: kubernetes.io/service-account-token, data: {token: YQ==}, "
                "metadata: {annotations: {kubernetes.io/service-account.uid: u}}"
            ),
            "type: kubernetes.io/service-account-token, data: {}",
        ),
        ("Secret", "type: Opaque, data: {token: YQ==}", "type: Opaque, data: {token: YQ==}"),
    ],
)
def test_what_the_control_plane_set_is_removed(kind, stored, wanted):
    def parsed(text):
        return {"apiVersion": "v1", "kind": kind, "metadata": {}} | yaml.safe_load(f"{{{text}}}")

    assert to_manifest(parsed(stored), keep_status=False) == parsed(wanted)


@pytest.mark.parametrize(
    ("resource", "text", "reasons"),
    [
        ("jobs", "status: {conditions: [{type: Complete, status: 'True'}]}", ["finished"]),
        ("jobs", "status: {conditions: [{type: Suspended, status: 'True'}]}", []),
        ("pods", "status: {phase: Succeeded}", ["finished"]),
        ("pods", "metadata: {ownerReferences: [{controller: false}]}", []),
        ("configmaps", "metadata: {deletionTimestamp: t}", ["terminating"]),
        (
            "clustertrustbundles",
            "spec: {signerName: kubernetes.io/kube-apiserver-serving}",
            ["generated"],
        ),
        ("clustertrustbundles", "spec: {signerName: example.com/own}", []),
        ("serviceaccounts", "metadata: {}", ["generated"]),
        ("serviceaccounts", "automountServiceAccountToken: false", []),
        (
            "endpoints",
            "metadata: {managedFields: [{manager: kube-controller-manager}]}",
            ["generated"],
        ),
        ("endpoints", "metadata: {managedFields: [{manager: helm}]}", []),
        (
            "persistentvolumeclaims",
            "metadata: {managedFields: [{manager: kube-controller-manager}]}",
            [],
        ),
    ],
)
def test_only_what_returns_by_itself_or_has_ended_is_left_out(resource, text, reasons):
    assert (
        reasons_to_omit(
            Location(*BUILT_IN_RESOURCES[resource], "shop", "default"), yaml.safe_load(text)
        )
        == reasons
    )


@pytest.mark.parametrize(
    ("phase", "reasons"), [("Complete", ["finished"]), ("Failed", ["finished"]), ("Running", [])]
)
def test_an_etcd_defrag_that_has_ended_is_left_out(phase, reasons):
    at = Location("etcd-operator.cozystack.io", "etcddefrags", "shop", "a")
    assert reasons_to_omit(at, {"status": {"phase": phase}}) == reasons


def test_namespaces_and_crds_come_first_and_webhooks_last():
    resources = [
        BUILT_IN_RESOURCES["namespaces"],
        ("apiextensions.k8s.io", "customresourcedefinitions"),
        *(
            BUILT_IN_RESOURCES[each]
            for each in ("serviceaccounts", "secrets", "pods", "deployments")
        ),
        ("acme.example.com", "services"),
        BUILT_IN_RESOURCES["validatingwebhookconfigurations"],
    ]
    wanted = [Location(*each, "", "a") for each in resources]
    backwards = wanted[::-1]
    assert sorted(backwards, key=apply_order) == wanted
