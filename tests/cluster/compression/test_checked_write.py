"""What a rewrite does to an object on a real API server, and what the operator predicts of it."""

import base64
import json
from contextlib import contextmanager

import pytest

from etcdmaint.keyspace import Location
from etcdmaint.kube.api_servers.gateway_routes import served_resource
from etcdmaint.kube.auth.access import load_access
from etcdmaint.kube.client import KubeApi, Unavailable
from etcdmaint.objects.comparison import lost_fields
from etcdmaint.rollout.migration.by_api import read_crd, retry_while_unavailable
from etcdmaint.rollout.migration.checked_write import ChangedByWrite, CheckedWrite, WouldChange
from etcdmaint.rollout.migration.migrator_risks import (
    StoredFieldCheck,
    admission_risk,
    version_risk,
)
from etcdmaint.rollout.servers.api_server import ApiServerClient
from tests.cluster.databases import TEXT, Databases, version, webhook_server
from tests.controlplane.processes import wait_until
from tests.unit.compression.objects import entry

pytestmark = pytest.mark.cluster

ENCRYPTED = b"k8s:enc:aesgcm:v1:k:xxxx"
READABLE = {"plain": True, "encrypted": False}
ADMISSION = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"


@pytest.fixture
def databases(control_plane, namespace):
    resource = Databases(control_plane, f"{namespace}.example.com", namespace)
    yield resource
    resource.delete()


@pytest.fixture
async def api(control_plane):
    client = KubeApi(await load_access(str(control_plane.kubeconfig())), timeout=60.0)
    yield client
    await client.close()


async def rewrite(api, databases, name="a", *, readable=True, accept_changes=False):
    """Write an object as the command line does; without keys unless `readable`."""
    resource = await served_resource(api, databases.group, "databases")
    revision = int(databases.read(name, resource.version)["metadata"]["resourceVersion"])
    at = Location(databases.group, "databases", databases.namespace, name)
    stored = databases.stored(name) if readable else None
    write = CheckedWrite(api, resource, await read_crd(api, resource), at, revision, stored)
    await write.run(accept_changes=accept_changes)


async def assert_left_alone(api, databases, reason, name="a", *, readable=True):
    before = databases.stored(name)
    with pytest.raises(WouldChange, match=reason):
        await rewrite(api, databases, name, readable=readable)
    assert databases.stored(name) == before


async def risk(api, databases, *, readable=True):
    """Why the operator creates no StorageVersionMigration; None if it does."""
    resource = await served_resource(api, databases.group, "databases")
    definition = await read_crd(api, resource)
    check = StoredFieldCheck(databases.name, definition)
    value = json.dumps(databases.stored("a")).encode() if readable else ENCRYPTED
    check.add([entry(databases.key("a"), value)])
    found = (
        version_risk(databases.name, resource.version, definition)
        or await admission_risk(api, databases.name, resource)
        or check.risk
    )
    return found and found.reason


async def test_a_field_that_the_preferred_version_lacks_is_kept(api, databases):
    databases.define(version("v1beta1", storage=True, bucket=TEXT), version("v1"))
    databases.create("a", "v1beta1", bucket="b")
    for readable in (True, False):
        await rewrite(api, databases, readable=readable)
        assert databases.stored("a")["spec"] == {"bucket": "b"}
        assert await risk(api, databases, readable=readable) == "PreferredVersionNotStored"


async def test_a_field_that_the_schema_has_lost_is_removed_only_on_request(api, databases):
    databases.define(version("v1", storage=True, bucket=TEXT))
    databases.create("a", "v1", bucket="b")
    assert await risk(api, databases) is None
    assert await risk(api, databases, readable=False) is None
    databases.define(version("v1", storage=True))
    await assert_left_alone(api, databases, "lose spec.bucket$")
    assert await risk(api, databases) == "MayLoseFields"
    assert await risk(api, databases, readable=False) == "MayLoseFields"
    await rewrite(api, databases, accept_changes=True)
    assert databases.stored("a")["spec"] == {}


async def test_an_object_in_an_older_version_is_converted_if_it_loses_nothing(api, databases):
    databases.define(version("v1beta1", storage=True, text=TEXT, bucket=TEXT))
    databases.create("a", "v1beta1", bucket="b")
    for name in READABLE:
        databases.create(name, "v1beta1", text="t")
    new = version("v1", storage=True, text=TEXT, mode=TEXT | {"default": "fast"})
    databases.define(version("v1beta1", text=TEXT, bucket=TEXT), new)
    for name, readable in READABLE.items():
        await assert_left_alone(api, databases, "lose spec.bucket$", readable=readable)
        assert await risk(api, databases, readable=readable) == "MayLoseFields"
        await rewrite(api, databases, name, readable=readable)
        stored = databases.stored(name)
        assert stored["apiVersion"].endswith("/v1")
        assert stored["spec"] == {"text": "t", "mode": "fast"}


async def test_a_storage_version_that_is_not_served_needs_a_version_with_all_fields(api, databases):
    fields = {"text": TEXT, "bucket": TEXT}
    databases.define(version("v1alpha1", storage=True, **fields))
    databases.create("a", "v1alpha1", bucket="b")
    databases.create("b", "v1alpha1", text="t")
    hidden = version("v1alpha1", storage=True, served=False, **fields)
    databases.define(hidden, version("v1", text=TEXT))
    await assert_left_alone(api, databases, "lose spec.bucket$")
    await assert_left_alone(api, databases, "does not serve v1alpha1", readable=False)
    await rewrite(api, databases, "b")
    databases.define(hidden, version("v1beta1", more=TEXT, **fields), version("v1", text=TEXT))
    await rewrite(api, databases, readable=False)
    assert databases.stored("a")["spec"] == {"bucket": "b"}


def rename(request):
    """Convert `bucket` of v1beta1 to `target` of v1 and back. Every other field is dropped."""
    wanted = request["desiredAPIVersion"]
    old, new = ("bucket", "target") if wanted.endswith("/v1") else ("target", "bucket")
    converted = [
        obj | {"apiVersion": wanted, "spec": {new: obj["spec"].get(old)}}
        for obj in request["objects"]
    ]
    return {"result": {"status": "Success"}, "convertedObjects": converted}


async def test_a_conversion_webhook_may_rename_a_field_and_may_not_drop_one(
    api, databases, tmp_path
):
    fields = {"text": TEXT, "bucket": TEXT}
    databases.define(version("v1beta1", storage=True, **fields))
    databases.create("a", "v1beta1", bucket="b", text="t")
    for name in READABLE:
        databases.create(name, "v1beta1", bucket="b")
    new = version("v1", storage=True, target=TEXT)
    with webhook_server(tmp_path, rename) as webhook:
        databases.define(version("v1beta1", **fields), new, webhook=webhook)
        for name, readable in READABLE.items():
            await assert_left_alone(api, databases, "lose spec.text$", readable=readable)
            assert await risk(api, databases, readable=readable) == "MayLoseFields"
            await rewrite(api, databases, name, readable=readable)
            assert databases.stored(name)["spec"] == {"target": "b"}
        databases.define(version("v1beta1", served=False, **fields), new, webhook=webhook)
        await assert_left_alone(api, databases, "does not serve v1beta1")
        databases.delete()


async def test_objects_in_the_storage_version_are_counted_while_their_conversion_fails(
    databases, tmp_path
):
    stored = version("v1beta1", storage=True, bucket=TEXT)
    server = ApiServerClient(await load_access(str(databases.plane.kubeconfig())), url="")
    with webhook_server(tmp_path, lambda _: {"result": {"status": "Failure"}}) as webhook:
        databases.define(stored, version("v1", target=TEXT), webhook=webhook)
        revision = int(databases.create("a", "v1beta1", bucket="b")["metadata"]["resourceVersion"])
        try:
            assert await server.count(databases.group, "databases", revision) == 1
        finally:
            await server.close()


@contextmanager
def mutating(databases, client_config):
    rule = {
        "apiGroups": [databases.group],
        "apiVersions": ["*"],
        "operations": ["UPDATE"],
        "resources": ["*/*"],
    }
    webhook = {
        "name": databases.group,
        "clientConfig": client_config,
        "rules": [rule],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    request = databases.plane.api.request
    request("POST", ADMISSION, {"metadata": {"name": databases.group}, "webhooks": [webhook]})
    try:
        yield
    finally:
        request("DELETE", f"{ADMISSION}/{databases.group}")


async def test_what_admission_changes_is_seen_in_the_dry_run_or_else_after_the_write(
    api, databases, tmp_path
):
    databases.define(version("v1", storage=True, text=TEXT))
    for name in ("a", "sly"):
        databases.create(name, "v1")

    def add_text(request):
        if request["name"] == "sly" and request["dryRun"]:
            return {"allowed": True}
        patch = json.dumps([{"op": "add", "path": "/spec/text", "value": "added"}]).encode()
        return {
            "allowed": True,
            "patchType": "JSONPatch",
            "patch": base64.b64encode(patch).decode(),
        }

    with webhook_server(tmp_path, add_text) as webhook, mutating(databases, webhook):
        wait_until(lambda: databases.dry_run("a", "v1")["spec"], "the webhook applies", 60.0)
        await assert_left_alone(api, databases, "change spec.text$")
        assert await risk(api, databases) == "MutatingAdmission"
        with pytest.raises(ChangedByWrite, match=r"spec\.text"):
            await rewrite(api, databases, "sly")

    with mutating(databases, webhook):
        wait_until(lambda: not databases.dry_run("a", "v1"), "the webhook is down", 60.0)
        with pytest.raises(Unavailable, match="failed calling webhook"):
            await retry_while_unavailable(lambda: rewrite(api, databases), pytest.fail)


async def test_the_predicted_pruning_is_that_of_the_api_server(api, databases):
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    known = {"type": "object", "properties": {"known": TEXT}}
    fields = {
        "plain": known,
        "list": {"type": "array", "items": known},
        "map": {"type": "object", "additionalProperties": known},
        "open": anything | {"properties": {"closed": known}},
        "embedded": known | {"x-kubernetes-embedded-resource": True},
    }
    both = {"known": "k", "unknown": "u"}
    spec = {
        "plain": both,
        "list": [both],
        "map": {"key": both},
        "open": {"closed": both, "free": both},
        "embedded": both | {"apiVersion": "v1", "kind": "A", "metadata": {"name": "n"}},
        "gone": both,
    }
    loose = dict.fromkeys(spec, anything) | {"list": {"type": "array", "items": anything}}
    databases.define(version("v1beta1", storage=True, **loose), version("v1", **fields))
    databases.create("a", "v1beta1", **spec)
    definition = await read_crd(api, await served_resource(api, databases.group, "databases"))
    pruned = lost_fields(databases.stored("a"), databases.read("a", "v1"))
    assert len(pruned) == len(spec)
    assert definition.pruned_fields(databases.stored("a"), "v1") == pruned
    assert definition.pruned_fields(databases.stored("a"), "v1beta1") == []
    assert not definition.has_all_fields("v1", "v1beta1")
