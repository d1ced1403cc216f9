"""Each value is counted as what it is."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.compression.stored_value import (
    Decrypted,
    StorageForm,
    ValueContent,
    examine,
    identify,
)
from etcdmaint.errors import DecryptionFailed, EncryptionKeyMissing, KmsUnavailable

from . import objects
from .vectors import for_each, octets

KEY = b"/registry/configmaps/default/x"
KINDS = {
    "protobuf": (objects.protobuf(size=100), ValueContent.PROTOBUF),
    "a protobuf object with an encoding": (
        objects.protobuf()[:-4] + objects.field(3, b"gzip"),
        ValueContent.PROTOBUF,
    ),
    "json": (objects.JSON, ValueContent.JSON),
    "json, indented": (b'{\n  "apiVersion": "v1",\n  "kind": "A"\n}\n', ValueContent.JSON),
    "yaml": (objects.YAML, ValueContent.YAML),
    "cbor": (objects.CBOR, ValueContent.CBOR),
    "a deflate frame": (objects.DEFLATED, ValueContent.DEFLATE),
    "a stored frame": (objects.STORED, ValueContent.STORED),
    "nothing": (b"", ValueContent.EMPTY),
    "a number": (b"12345", ValueContent.OPAQUE),
    "json that is cut off": (objects.JSON[:-4], ValueContent.OPAQUE),
    "braces around rubbish": (b"{rubbish}", ValueContent.OPAQUE),
    "a flip in a frame's first byte": (b"\x01" + objects.DEFLATED[1:], ValueContent.OPAQUE),
    "a frame with a flipped bit": (objects.DAMAGED_CHECKSUM, ValueContent.CHECKSUM),
    "a zero byte alone": (b"\x00", ValueContent.CHECKSUM),
    "a frame of a newer release": (objects.NEWER, ValueContent.NEWER),
    "a frame that no writer made": (objects.MALFORMED, ValueContent.MALFORMED),
    "protobuf that is cut off": (objects.BROKEN_ENVELOPE, ValueContent.ENVELOPE),
    "an envelope without an object": (b"k8s\x00\x0a\x04\x0a\x02v1\x1a\x00\x22\x00", ValueContent.ENVELOPE),
    "the magic alone": (b"k8s\x00", ValueContent.ENVELOPE),
    "protobuf that is cut off, in a frame": (objects.FRAMED_BROKEN_ENVELOPE, ValueContent.ENVELOPE),
}  # fmt: skip


@pytest.mark.parametrize(("value", "content"), KINDS.values(), ids=KINDS)
def test_a_value_is_what_it_is(value: bytes, content: ValueContent) -> None:
    """Frames by being read whole, damage by its class."""
    form, plaintext, stale = examine(value, KEY)
    assert form == StorageForm(content)
    assert not stale
    assert (plaintext is None) is (content in _UNREADABLE)


_UNREADABLE = {
    ValueContent.CHECKSUM,
    ValueContent.NEWER,
    ValueContent.MALFORMED,
    ValueContent.ENVELOPE,
}


@for_each("storage_values")
def test_what_kubernetes_itself_stored_is_whole(case: dict[str, Any]) -> None:
    """The quick look agrees with the thorough one on every object of the vectors."""
    value = octets(case["value"])
    found, _, _ = examine(value, KEY)
    told = identify(value)
    if told.content in ("frame", "encrypted"):
        return
    assert str(found.content) == str(told.content)


@for_each("frames_rejected")
def test_every_rejected_frame_has_its_class(case: dict[str, Any]) -> None:
    """The classes of the vectors are the columns of a scan."""
    classes = {
        "checksum": {ValueContent.CHECKSUM},
        "unsupported": {ValueContent.NEWER},
        "malformed": {ValueContent.MALFORMED},
        "passthrough": set(ValueContent)
        - {ValueContent.CHECKSUM, ValueContent.NEWER, ValueContent.MALFORMED},
    }
    wanted = (
        {each for name in case["accept"] for each in classes[name]}
        if case["class"] == "either"
        else classes[case["class"]]
    )
    assert examine(octets(case["value"]), KEY)[0].content in wanted


def test_without_keys_an_encrypted_value_is_told_by_provider_and_key() -> None:
    told = examine(b"k8s:enc:kms:v2:vault:whatever", KEY)
    assert told == (StorageForm(ValueContent.ENCRYPTED, "kms:v2", "vault"), None, False)
    assert str(told[0]) == "encrypted by kms:v2 vault"
    told = examine(b"k8s:enc:aescbc:v1:key:1", KEY)
    assert told[0] == StorageForm(ValueContent.ENCRYPTED, "aescbc", "key")
    assert examine(b"k8s:enc:", KEY)[0] == StorageForm(ValueContent.ENCRYPTED)
    assert str(StorageForm(ValueContent.ENCRYPTED)) == "encrypted by something unknown"


def opened(value: bytes, stale: bool = False) -> Any:
    return lambda _stored, _key: Decrypted(value, stale, "aesgcm", "key-1", "")


def test_a_decrypted_value_is_told_by_both() -> None:
    """The frame is inside of the encryption."""
    form, plaintext, stale = examine(b"k8s:enc:any", KEY, opened(objects.DEFLATED, stale=True))
    assert form == StorageForm(ValueContent.DEFLATE, "aesgcm", "key-1")
    assert str(form) == "deflate frame in aesgcm key-1"
    assert plaintext == objects.protobuf(size=4000)
    assert stale


def refusing(error: Exception) -> Any:
    def decrypt(_stored: bytes, _key: bytes) -> Decrypted:
        raise error

    return decrypt


def test_failures_to_decrypt_are_told_apart() -> None:
    """Damage under a key that we hold is damage, a key that we lack is not."""
    value = b"k8s:enc:aesgcm:v1:key-1:xyz"
    damaged, _, _ = examine(value, KEY, refusing(DecryptionFailed("no")))
    missing, _, _ = examine(value, KEY, refusing(EncryptionKeyMissing("no")))
    assert damaged == StorageForm(ValueContent.UNDECRYPTABLE, "aesgcm", "key-1")
    assert missing == StorageForm(ValueContent.ENCRYPTED, "aesgcm", "key-1")
    with pytest.raises(KmsUnavailable):
        examine(value, KEY, refusing(KmsUnavailable("away")))


def test_a_plain_value_that_the_configuration_cannot_read_is_stale() -> None:
    """kube-apiserver would encrypt it."""
    value = objects.protobuf()
    told = examine(value, KEY, refusing(EncryptionKeyMissing("not encrypted")))
    assert told == (StorageForm(ValueContent.PROTOBUF), value, True)


@given(st.binary(max_size=400))
def test_no_bytes_make_it_raise(value: bytes) -> None:
    examine(value, KEY)
    examine(b"\x00k8s\x01" + value, KEY)
    examine(b"k8s\x00" + value, KEY)
    examine(b"k8s:enc:" + value, KEY)
