"""What each release stored is read whole: values, our keys in etcd, and objects with their status."""

import json

import pytest

from etcdmaint.api.compression import StorageCompressionConfiguration, StorageCompressionStatus
from etcdmaint.api.connection import EtcdConnection, EtcdConnectionStatus
from etcdmaint.api.defrag import EtcdDefrag, EtcdDefragStatus
from etcdmaint.api.policy import EtcdDefragPolicy, EtcdDefragPolicyStatus
from etcdmaint.compression.gateway_policy import GatewayPolicy, policy_key
from etcdmaint.defrag import lock, turns
from tests.compat import outputs, surface

MODELS = {
    "EtcdConnection": (EtcdConnection, EtcdConnectionStatus),
    "EtcdDefrag": (EtcdDefrag, EtcdDefragStatus),
    "EtcdDefragPolicy": (EtcdDefragPolicy, EtcdDefragPolicyStatus),
    "StorageCompressionConfiguration": (StorageCompressionConfiguration, StorageCompressionStatus),
}
READ_AND_WRITE = {
    lock.LOCK_KEY: lambda data: lock.LockValue.decode(data).encode(),
    turns.TURNS_KEY: lambda data: turns.encode(turns.decode(data)),
    policy_key("/registry"): lambda data: GatewayPolicy.parse(data).render(),
}

pytestmark = pytest.mark.parametrize("release", surface.releases())


def test_frames_open_bare_and_encrypted(release, etcdmaint, tmp_path):
    places = outputs.files(tmp_path)
    for name, digits in surface.stored(release)["values"].items():
        places["value"].write_text(digits)
        keys = "" if name == "frame" else f"--encryption-config={{{name}}}"
        command = f"storage decode --hex {{value}} -o hex --etcd-key={{key}} {keys}"
        assert etcdmaint(*outputs.words(command, places)).out.strip() == outputs.VALUE.hex(), name


def test_our_keys_in_etcd_lose_nothing(release):
    for key, value in surface.stored(release)["keys"].items():
        again = READ_AND_WRITE[key.encode()](value.encode())
        assert surface.leaves(json.loads(value)) <= surface.leaves(json.loads(again)), key


def test_specs_are_valid_and_statuses_lose_nothing(release):
    for each in surface.stored(release)["objects"]:
        kind, status = MODELS[each["kind"]]
        kind.parse(each)
        assert surface.leaves(each["status"]) <= surface.leaves(status.of(each).to_wire())
