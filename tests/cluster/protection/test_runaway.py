"""The operator brakes the updates of a client that would fill its own cluster's etcd."""

import random

import pytest

from tests.cluster.flooding import BRAKES, PATHS, Scene, body_of, repeating
from tests.cluster.objects import connect
from tests.cluster.operators import until

pytestmark = pytest.mark.cluster

MAPS = PATHS["configmaps"].format("shop")
SCOPE = {
    "resource": "configmaps",
    "namespace": "shop",
    "manager": "price-sync",
    "operation": "Update",
}


def rewrite(client, name, manager, size):
    body = body_of("configmaps", "shop", size, name=name, labels={"n": str(random.random())})
    return client.send("PUT", f"{MAPS}/{name}?fieldManager={manager}", body)


def test_a_runaway_is_refused_alone_until_a_person_lifts_its_brake(tmp_path):
    with Scene(tmp_path, 32 << 20, "--set=brake.runawayWriters=true") as scene:
        protection = {"earlyCompaction": True, "rescue": True}
        connect(
            scene.plane,
            "kube-system",
            scene.etcd,
            kubernetesStorage={},
            quotaProtection=protection,
            volumeSize=None,
            memorySize=None,
        )
        runaway, shop = scene.scanner, scene.shop
        assert runaway.create("configmaps", "shop", name="prices") == 201
        assert shop.create("configmaps", "shop", name="settings") == 201
        scene.fill_quickly(0.65)
        with scene.operator() as operator:
            scene.wait_protected("SizeUnknown")
            with (
                repeating(lambda: rewrite(runaway, "prices", "price-sync", 200_000), 3),
                repeating(lambda: rewrite(shop, "settings", "shop", 100), 2),
            ):
                until(lambda: runaway.answers[403], "the runaway is denied")
                (event,) = until(lambda: scene.events("Braked"), "the Event is posted")
            assert set(shop.answers) == {200, 201}
            assert "denies updates of configmaps in namespace shop with field manager" in event
            assert "is renewed until a person lifts it" in event
            operator.wait_metric('object_namespace="shop",operation="Update"')
            record = {**SCOPE, "state": "InForce", "renewed": True}
            assert scene.connection()["status"]["brakes"] == [record]

            scene.plane.api.request("DELETE", BRAKES)
            until(lambda: scene.events("BrakeLifted"), "the lift is noticed")
            assert "liftedAt" in scene.connection()["status"]["brakes"][0]
