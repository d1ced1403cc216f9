"""The operator tells of a flood in its own cluster's etcd, and brakes it where the chart allows that."""

import base64
import random

import pytest

from tests.cluster.flooding import BRAKES, REPORTS, Scene, repeating
from tests.cluster.operators import until

pytestmark = pytest.mark.cluster

QUOTA = 32 << 20


def scope_of(brake):
    return {name: value for name, value in brake["spec"].items() if name not in ("until", "reason")}


def test_a_listed_resource_is_braked_by_its_live_bytes_renewed_and_left_alone_once_lifted(tmp_path):
    values = f"--set=brake.resources={{{REPORTS}}}", "--set=brake.duration=1m"
    with Scene(tmp_path, QUOTA, *values) as scene:
        scene.protect(early=False)
        scanner, shop = scene.scanner, scene.shop
        # The fills come before each start of the operator: it would rightly take them for floods.
        # A rollout to three fifths of the quota, beside history that takes it above the threshold.
        scene.fill_quickly(0.48)
        scene.fill_with_history(0.73)
        with scene.operator() as operator:
            scene.wait_protected()
            # As slow as below: a faster flood is braked earlier, and its rate is remembered for a while.
            with repeating(lambda: scanner.create(REPORTS, size=16_000), 6):
                told = scene.wait_protected("LiveDataGrows")
                until(lambda: scene.in_use() > 0.79, "history counts")
                source = scene.connection()["status"]["flood"]
            assert source == {"resource": REPORTS, "namespace": "scanner", "writer": "scanner"}
            assert scene.brakes() == []
            assert f"`etcdmaint brake {REPORTS} --namespace=scanner --manager=scanner`" in told
            events = until(lambda: scene.events("LiveDataGrows"), "the Event is posted")
            assert "Compaction does not help" in events[0]
            operator.wait_metric(
                f'object_namespace="scanner",resource="{REPORTS}",writer="scanner"'
            )
            assert operator.complaints() == []

        scene.etcd.etcdctl("compact", "--physical", str(scene.etcd.members[0].status().revision))
        scene.etcd.etcdctl("defrag")
        scene.fill_quickly(0.8)
        with scene.operator() as operator:
            scene.wait_protected()
            with (
                repeating(lambda: scanner.create(REPORTS, size=16_000), 6),
                repeating(lambda: shop.create(REPORTS, "shop"), 2),
            ):
                until(lambda: scanner.answers[403], "the flood is denied")
                named = f"An EtcdBrake denies new {REPORTS} in namespace scanner with field manager"
                until(
                    lambda: scene.protected().get("message", "").startswith(f"{named} scanner."),
                    "the condition names the brake",
                )
            assert "flood" not in scene.connection()["status"]
            (first,) = scene.brakes()
            assert scope_of(first) == {
                "resource": REPORTS,
                "namespace": "scanner",
                "manager": "scanner",
            }
            assert 0.83 < scene.in_use() < 0.94
            assert set(shop.answers) == {200, 201}
            operator.wait_metric('etcdmaint_brake_end_timestamp_seconds{automatic="true"')

            def renewed():
                return [
                    each["spec"]["until"] > first["spec"]["until"] for each in scene.brakes()
                ] == [True]

            until(renewed, "the brake is renewed")
            assert operator.complaints() == []
        scene.plane.api.request("DELETE", BRAKES)
        scene.etcd.etcdctl("defrag")
        with scene.operator(), repeating(lambda: scanner.create(REPORTS, size=16_000), 4):
            until(
                lambda: "A person has lifted" in scene.protected().get("message", ""),
                "the flood is told of",
            )
            assert scene.brakes() == []
            assert [each["state"] for each in scene.connection()["status"]["brakes"]] == ["Lifted"]


def test_a_full_etcd_is_rescued_with_a_brake_on_the_one_user_who_floods_encrypted_secrets(
    tmp_path,
):
    key = {"name": "a", "secret": base64.b64encode(random.randbytes(32)).decode()}
    keys = tmp_path / "keys.yaml"
    keys.write_text(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n"
        f"resources: [{{resources: [secrets], providers: [{{aescbc: {{keys: [{key}]}}}}]}}]\n"
    )
    with Scene(tmp_path, QUOTA, "--set=brake.resources={secrets}", encryption_config=keys) as scene:
        scene.protect()
        with scene.operator():
            scene.wait_protected()
        scene.fill_quickly(0.7)
        for _ in range(240):
            assert scene.scanner.create("secrets", size=16_000) == 201
        # Without this history, 92 % of the quota is left: a rescue needs a brake, and can end with one.
        for _ in range(22):
            assert scene.churn() in (200, 201)
        # After its restart, the member does not take that burst of history for its usual writes.
        scene.fill(1.0, "secrets")

        with scene.operator(), repeating(lambda: scene.scanner.create("secrets", size=16_000), 40):
            until(lambda: scene.scanner.answers[403], "the flood is denied")
            assert scene.shop.create("secrets") == 201
            (incident,) = until(
                lambda: [each for each in scene.events("NoSpace") if "Rescued" in each], "told"
            )
        assert [scope_of(each) for each in scene.brakes()] == [
            {"resource": "secrets", "namespace": "scanner", "user": "scanner"}
        ]
        assert "denies new secrets in namespace scanner by user scanner" in incident
        assert scene.etcd.members[0].status().db_size > 0.9 * QUOTA
