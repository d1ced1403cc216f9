"""The storage commands beside a kube-apiserver 1.38 that compresses below every provider of encryption."""

import base64
import json
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from etcdmaint.compression.stored_value import FRAMED_CONTENTS, examine
from etcdmaint.etcd.types import prefix_end
from etcdmaint.keyspace import Keyspace
from tests.bench.bench_compression_objects import Objects
from tests.cluster.draft_policy import DRAFT
from tests.cluster.encrypted import RESOURCES, Encrypted, configuration
from tests.cluster.storing import WIDGETS
from tests.controlplane import build
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.gateway import text
from tests.kms_plugin import KmsPlugin

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(900), pytest.mark.platform]


@pytest.fixture
def cluster(tmp_path):
    file = tmp_path / "encryption.json"
    with (
        tempfile.TemporaryDirectory(prefix="kms") as short,
        KmsPlugin(f"{short}/kms.sock", ["kid-1"], annotate=True) as plugin,
    ):
        file.write_bytes(configuration(plugin, [1]))
        with ControlPlane(tmp_path, encryption_config=file, program="kube-apiserver-1.38") as plane:
            plane.apply(WIDGETS)
            plane.wait_established("widgets.example.com")
            yield Encrypted(plane, plugin, file)


def contents():
    """JSON, and in half of the Secrets base64, as in certificates and Helm releases."""
    rng, objects = random.Random(138), Objects(138)
    return {
        (resource, f"o{number}"): (
            base64.b64encode(rng.randbytes(8 * size))
            if resource.plural == "secrets" and number % 2
            else objects.custom(size)
        ).decode()
        for resource in RESOURCES
        for number, size in enumerate([1100, 1100, 2000, 4000, 15_000] * 3)
    }


def stored(cluster, prefix=b"/registry/"):
    span = {"key": text(prefix), "range_end": text(prefix_end(prefix))}
    found = cluster.plane.etcd.members[0].gateway.post("/v3/kv/range", span)["kvs"]
    return {base64.b64decode(kv["key"]): base64.b64decode(kv["value"]) for kv in found}


def forms(cluster):
    with cluster.open_chain() as chain:
        return {
            key: examine(value, key, chain.for_resource(*Keyspace().resource(key)).decrypt)[0]
            for key, value in stored(cluster).items()
        }


def unframe_script(url):
    path = f"{build.program('etcdctl').parent}:{os.environ['PATH']}"
    return subprocess.run(
        [sys.executable, "-I", Path(__file__).parents[3] / "scripts" / "unframe"],
        env={"PATH": path, "ETCDCTL_ENDPOINTS": url},
        capture_output=True,
        text=True,
        timeout=120,
    )


def test_from_an_estimate_to_encrypted_frames_and_back_to_a_release_without_them(
    cluster, etcdmaint, tmp_path
):
    plane, objects, url = cluster.plane, contents(), cluster.plane.etcd.client_urls[0]
    etcd, keys = f"--endpoints={url}", f"--encryption-config={cluster.file}"
    for (resource, name), content in objects.items():
        cluster.create(resource, name, content)
    only = [f"--resource={resource.key('o').decode()}" for resource in RESOURCES]
    said = etcdmaint("storage", "estimate", etcd, keys, *only, "--include-secrets", "-o", "json")
    predicted = {row["resource"]: row["savedBytes"] for row in json.loads(said.out)["resources"]}
    before = stored(cluster)

    policy = tmp_path / "policy.yaml"
    policy.write_text(DRAFT)
    policy.write_text(etcdmaint("storage", "validate", "--render", str(policy)).out)
    plane.server.arguments += [
        "--min-compatibility-version=1.38",
        f"--storage-compression-config={policy}",
    ]
    cluster.restart()
    for resource, name in objects:
        plane.api.request("PATCH", resource.path(name), {})
    plane.server.kill()
    compressed = forms(cluster)
    assert all(
        compressed[resource.key(name)].content in FRAMED_CONTENTS for resource, name in objects
    )
    for resource in RESOURCES:
        saved = sum(
            len(before[key]) - len(value)
            for key, value in stored(cluster, resource.key("o")).items()
        )
        assert predicted[resource.selector] == pytest.approx(saved, rel=0.1), resource

    encrypted = sorted(key.decode() for key, form in compressed.items() if form.provider)
    script = unframe_script(url)
    assert script.returncode == 1
    assert f"{len(encrypted)} encrypted values were not checked" in script.stdout
    assert encrypted[0] in script.stderr
    rewrite = ("storage", "rewrite", "--to=bare", "--yes", etcd)
    said = etcdmaint(*rewrite)
    assert said.code == 1
    assert f"{len(encrypted)} encrypted values could not be checked" in said.out
    assert encrypted[0] in said.out

    # New keys come first in this file, and each value must keep its own.
    cluster.file.write_bytes(configuration(cluster.plugin, [2, 1]))
    said = etcdmaint(*rewrite, keys)
    assert said.code == 0, said.everything
    for key, form in forms(cluster).items():
        assert form.content not in FRAMED_CONTENTS
        assert form[1:] == compressed[key][1:]

    cluster.file.write_bytes(configuration(cluster.plugin, [1]))
    with ControlPlane(tmp_path / "older", etcd=plane.etcd, encryption_config=cluster.file) as older:
        older.wait_established("widgets.example.com")
        for (resource, name), content in objects.items():
            assert (
                older.api.request("GET", resource.path(name))["metadata"]["annotations"]["marker"]
                == content
            )
