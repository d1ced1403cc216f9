"""Which calls reach a KMS plugin. The vectors cover what values of KMS v1 decrypt to."""

import asyncio

import grpc
import pytest

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.rate_limit import RateLimiter
from etcdmaint.errors import EncryptionUnsupported, KmsUnavailable
from tests.controlplane.processes import wait_until
from tests.unit.compression.encryption.chains import KEY, v1_value
from tests.unit.compression.encryption.files import configured, kms


@pytest.mark.parametrize(("cachesize", "calls", "waits"), [(5, 1, []), (-1, 3, [0.25, 0.5])])
def test_data_keys_of_v1_are_cached_and_each_decrypt_is_paced(serve, cachesize, calls, waits):
    plugin, slept = serve("k"), []
    configuration = configured(kms(plugin.endpoint, version="v1", cachesize=cachesize))
    pace = RateLimiter(4, monotonic=lambda: 0.0, sleep=slept.append)
    with EncryptionChain(configuration, pace=pace) as chain:
        secrets = chain.for_resource("", "secrets")
        for _ in range(3):
            assert secrets.from_storage(v1_value(plugin, b"value"), KEY) == (b"value", False)
        assert secrets.writes == ("kms:v1", "vault")
        with pytest.raises(EncryptionUnsupported):
            secrets.to_storage(b"value", KEY)
    assert chain.kms_calls == plugin.calls == {"Version": 1, "Decrypt": calls}
    assert slept == waits


def test_a_plugin_of_another_version_is_not_sent_a_data_key(serve):
    plugin = serve("k")
    plugin.version = "v1alpha1"
    chain = EncryptionChain(configured(kms(plugin.endpoint, version="v1")))
    with chain, pytest.raises(KmsUnavailable, match="v1beta1"):
        chain.for_resource("", "secrets").from_storage(v1_value(plugin, b"value"), KEY)
    assert plugin.calls == {"Version": 1}


async def test_polling_continues_while_the_plugin_fails(serve, clock):
    plugin = serve("k")
    plugin.fail["Status"] = grpc.StatusCode.UNAVAILABLE
    with EncryptionChain(configured(kms(plugin.endpoint)), clock=clock) as chain:
        async with asyncio.TaskGroup() as group:
            polling = group.create_task(chain.poll())
            await asyncio.to_thread(wait_until, lambda: plugin.calls["Status"] > 2, "polls", 30)
            polling.cancel()
    assert set(clock.slept) == {45}
