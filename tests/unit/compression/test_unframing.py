"""Removing the frame from values that Kubernetes encrypted."""

import pytest

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.frame import encode
from etcdmaint.compression.unframing import unframe, unframe_encrypted
from etcdmaint.errors import EncryptionUnsupported, MalformedFrame
from tests.unit.compression.encryption.chains import open_chain
from tests.unit.compression.encryption.chains import plugins as plugins

from .encryption import files
from .vectors import octets, parameters

PODS = [
    case
    for case in parameters("encryption", frame="ok")
    if "compressed Pod" in case.id and octets(case.values[0]["stored"]).startswith(b"k8s:enc:")
]


@pytest.mark.parametrize("case", PODS)
def test_a_value_loses_its_frame_and_keeps_its_key_unless_it_is_kms_v1(plugins, case):
    stored, key = octets(case["stored"]), case["etcd_key"].encode()
    with open_chain(plugins, case["config"], case.get("kms", [])) as chains:
        chain = chains.for_resource(case["group"], case["resource"])
        if stored.startswith(b"k8s:enc:kms:v1:"):
            with pytest.raises(EncryptionUnsupported, match="it is compressed"):
                unframe_encrypted(stored, key, chain)
            return
        bare = unframe_encrypted(stored, key, chain)
        assert bare.split(b":")[:5] == stored.split(b":")[:5]
        assert chain.decrypt(bare, key).plaintext == octets(case["object"])
        assert unframe_encrypted(bare, key, chain) is None


def test_a_value_stays_encrypted_where_identity_is_the_first_provider():
    keyed = files.keyed("aesgcm", "a")
    writer = EncryptionChain(files.configured(keyed)).for_resource("", "secrets")
    chain = EncryptionChain(files.configured(files.IDENTITY, keyed)).for_resource("", "secrets")
    bare = unframe_encrypted(writer.to_storage(encode(b"{}"), b"key"), b"key", chain)
    assert writer.from_storage(bare, b"key") == (b"{}", False)


def test_content_that_would_be_taken_for_a_frame_keeps_its_frame():
    with pytest.raises(MalformedFrame, match="zero byte"):
        unframe(encode(b"\0abc"))
