"""`etcdmaint storage decode` and `encode`: layers on and off, exit codes, and what is never shown."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from etcdmaint.compression import frame
from etcdmaint.files import MAX_VALUE_BYTES
from tests.fuzz.mutation import sealed
from tests.unit.cli.decoding import CONFIG, KEY, Storage
from tests.unit.cli.decoding import config as config
from tests.unit.cli.decoding import storage as storage
from tests.unit.compression.vectors import cases, octets

PROTOBUF = {
    case["object_kind"]: octets(case["value"])
    for case in cases("storage_values")
    if case["form"] == "protobuf"
}
POD, SECRET = PROTOBUF["Pod"], PROTOBUF["Secret"]
POD_KEY = ("--etcd-key", "/registry/pods/a/b")


def test_a_value_is_told_layer_by_layer(storage: Storage) -> None:
    """Frame and content, each with what its bytes tell, and the object."""
    said = storage("decode", "-o", "json", stdin=frame.encode(POD))
    outer, inner = said.document()["layers"]
    assert said.code == 0
    assert (outer["content"], outer["algorithm"], outer["intact"]) == ("frame", "deflate", True)
    assert outer["declaredLength"] == len(POD) == inner["size"]
    assert (inner["content"], inner["kind"]) == ("protobuf", "Pod")
    assert said.document()["object"]["kind"] == "Pod"
    told = storage("decode", stdin=frame.encode(POD)).out.decode()
    assert told.startswith("LAYER")
    assert yaml.safe_load(told.partition("\n\n")[2]) == said.document()["object"]


def test_a_zeroed_checksum_is_shown_as_eight_digits(storage: Storage) -> None:
    value = frame.encode(POD)
    said = storage("decode", "-o", "json", stdin=value[:5] + bytes(4) + value[9:])
    assert said.document()["layers"][0]["checksum"] == "00000000"


@pytest.mark.parametrize("style", ["table", "json", "raw"])
@pytest.mark.parametrize(
    ("value", "code"),
    [
        (frame.encode(b"k" * 500)[:-1], 10),
        (b"\0", 10),
        (sealed(b"", b"\0k8s\7"), 11),
        (sealed(b"\5\xff"), 12),
        (b"k8s:enc:aescbc:v1:other:" + b"\x01" * 32, 13),
    ],
    ids=["cut", "one byte", "newer", "malformed", "encrypted"],
)
def test_each_class_of_error_has_its_exit_code(
    storage: Storage, value: bytes, code: int, style: str
) -> None:
    """An unknown algorithm is reported, never guessed at."""
    said = storage("decode", "-o", style, stdin=value)
    assert said.code == code
    assert len(said.err.strip().splitlines()) == 1
    if style == "raw":
        assert said.out == b""
    if style == "json":
        assert said.document()["exitCode"] == code
        assert said.document()["fault"] in said.err


@pytest.mark.parametrize("tail", [b"", b"\n", b"\r\n", b"\0"])
def test_no_byte_of_the_input_is_eaten(storage: Storage, tail: bytes, tmp_path: Path) -> None:
    """A frame may end with a line feed."""
    plaintext = b"apiVersion: v1\n" * 100 + tail
    framed = storage("encode", "--frame", stdin=plaintext).out
    assert frame.decode(framed) == plaintext
    file = tmp_path / "value"
    file.write_bytes(framed)
    for said in (
        storage("decode", "-o", "raw", stdin=framed),
        storage("decode", "-o", "raw", str(file)),
        storage("decode", "-o", "raw", "--hex", stdin=framed.hex().encode()),
        storage("decode", "-o", "raw", stdin=plaintext),
    ):
        assert said.out == plaintext
    hexed = storage("encode", "--frame", "-o", "hex", stdin=plaintext).out
    assert bytes.fromhex(hexed.decode()) == framed
    assert storage("decode", "--exact", stdin=framed + b"\n").code == 10
    assert storage("decode", "-o", "raw", stdin=framed + b"\n").out == plaintext


def test_an_object_is_shown_whatever_its_form(storage: Storage) -> None:
    for case in cases("storage_values"):
        if case["object_kind"] == "Secret":
            continue
        for value in (octets(case["value"]), frame.encode(octets(case["value"]))):
            said = storage("decode", "-o", "json", stdin=value)
            assert said.code == 0
            document = said.document()["object"]
            if "object" in case:
                assert document == case["object"]
            elif case["form"] == "protobuf":
                assert document["kind"] == case["object_kind"]
                assert document["metadata"]["name"] == case["object_name"]
                assert said.err == ""
            assert case["object_name"] in said.out.decode()


@pytest.mark.parametrize(
    "rest", [b"", *(b"[" * depth + b"]" * depth + b"}" for depth in (300, 900))]
)
@pytest.mark.parametrize("style", ["table", "json", "yaml"])
def test_an_object_that_breaks_off_or_is_nested_without_end_is_damage(
    storage: Storage, style: str, rest: bytes
) -> None:
    value = b'{"apiVersion":"v1","kind":"Pod","metadata":{},"spec":' + rest
    assert storage("decode", "-o", style, *POD_KEY, stdin=value).code == 10
    said = storage("decode", "-o", style, stdin=value)
    assert said.code == 0, said.err
    assert storage("decode", "-o", "raw", stdin=value).out == value


@pytest.mark.parametrize(
    ("key", "value", "code"),
    [
        ("/registry/pods/a/b", b"\x40" + frame.encode(POD)[1:], 10),
        ("/registry/pods/a/b", b"", 10),
        ("/registry/pods/a/b", POD, 0),
        ("/registry/unheardof/a/b", b"\x40", 0),
        ("compact_rev_key", b"\x40", 0),
        ("", b"\x40", 0),
    ],
)
def test_what_is_no_object_is_damage_where_one_must_be(
    storage: Storage, key: str, value: bytes, code: int
) -> None:
    """A hit in the first byte of a frame passes the format, and not the key."""
    said = storage("decode", "--etcd-key", key, stdin=value)
    assert said.code == code
    assert ("damaged" in said.err) is (code == 10)


def pieces(value: bytes) -> list[str]:
    """Of a Secret's data what must not turn up, in the ways that it could be written."""
    middle = value[len(value) // 2 : len(value) // 2 + 12]
    return [middle.hex(), middle.decode("latin-1")]


@pytest.mark.parametrize("style", ["table", "json", "yaml", "raw", "hex"])
def test_the_data_of_a_secret_is_never_shown_unless_asked_for(storage: Storage, style: str) -> None:
    """By its kind, through a frame, and where it is too damaged to say what it is."""
    text = b'{"apiVersion":"v1","kind":"Secret","data":{"password":"' + b"c2VjcmV0" * 20
    framed = frame.encode(SECRET)
    for value in (SECRET, framed, frame.encode(framed), SECRET[:-5], text, framed[:-5]):
        said = storage("decode", "-o", style, stdin=value)
        for piece in pieces(SECRET) + pieces(text):
            assert piece not in said.everything
    for value in (SECRET, framed):
        shown = storage("decode", "-o", style, "--show-secrets", stdin=value)
        assert shown.code == 0
        refused = storage("decode", "-o", style, stdin=value)
        assert "--show-secrets" in refused.everything
        assert refused.code == (2 if style in ("raw", "hex") else 0)


def test_a_secret_is_known_by_its_key_too(storage: Storage) -> None:
    """What lies under /registry/secrets is one, whatever the bytes say; other prefixes count."""
    value = b"not even an object"
    for key, prefix in (("/registry/secrets/a/b", "/registry"), ("/k.io/secrets/a/b", "/k.io")):
        flags = ("--etcd-key", key, "--storage-prefix", prefix)
        assert storage("decode", "-o", "hex", *flags, stdin=value).code == 2
        assert value.hex() not in storage("decode", *flags, stdin=value).everything
    assert storage("decode", "-o", "raw", *POD_KEY, stdin=value).out == value


def test_encryption_goes_on_and_off_with_the_key_as_authenticated_data(
    storage: Storage, config: str
) -> None:
    """Frame inside, encryption outside; another etcd key does not open it."""
    flags = (config, "--etcd-key", "/registry/secrets/default/s1")
    framed = frame.encode(SECRET)
    stored = storage("encode", "--frame", *flags, stdin=SECRET).out
    assert stored.startswith(b"k8s:enc:aesgcm:v1:key1:")
    raw = ("decode", "-o", "raw", "--show-secrets")
    assert storage(*raw, "--keep-frame", *flags, stdin=stored).out == framed
    assert storage(*raw, *flags, stdin=stored).out == SECRET
    assert storage(*raw, *flags, stdin=storage("encode", *flags, stdin=SECRET).out).out == SECRET

    told = storage("decode", "-o", "json", *flags, stdin=stored).document()["layers"]
    assert [layer["content"] for layer in told] == ["encrypted", "frame", "protobuf"]
    assert (told[0]["provider"], told[0]["keyName"]) == ("aesgcm", "key1")
    refused = storage(*raw, config, "--etcd-key=/registry/secrets/default/s2", stdin=stored)
    assert (refused.code, refused.out) == (10, b"")


def test_no_byte_of_an_encryption_key_is_in_any_answer(storage: Storage, tmp_path: Path) -> None:
    path = tmp_path / "broken.yaml"
    path.write_text(CONFIG.replace("secret:", "secrets:"))
    said = storage("decode", f"--encryption-config={path}", *POD_KEY, stdin=b"k8s:enc:")
    assert said.code == 2
    assert KEY not in said.err


def test_raw_bytes_never_reach_a_terminal(storage: Storage) -> None:
    refused = storage("encode", "--frame", stdin=b"k" * 50, terminal=True)
    assert (refused.code, refused.out) == (2, b"")
    assert "terminal" in refused.err
    assert storage("encode", "--frame", "-o", "hex", stdin=b"k" * 50, terminal=True).code == 0


@pytest.mark.parametrize("style", ["table", "wide", "json", "yaml"])
def test_escapes_of_a_terminal_are_shown_not_obeyed(storage: Storage, style: str) -> None:
    """Control characters, line ends, bidirectional overrides and markup in a name."""
    name = "a\x1b[31m\r\nb\x9b1m\u202e[bold]x[/]"
    written = name.encode()
    meta = bytes([10, len(written) + 2, 10, len(written)]) + written
    for value in (
        json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}}).encode(),
        b"k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12" + bytes([len(meta)]) + meta,
    ):
        said = storage("decode", "-o", style, stdin=value)
        assert said.code == 0
        text = said.out.decode()
        assert not {"\x1b", "\r", "\x9b", "\u202e"} & set(text)
        assert "u202e" in text.lower(), "what it is can be seen"
        assert "[bold]x[/]" in text


@pytest.mark.parametrize(
    ("arguments", "told"),
    [
        (("decode", "--hex"), "standard input: must consist of pairs of hex digits"),
        (("decode", "/nowhere/at/all"), "cannot be read"),
        (("decode", "/dev/zero"), "/dev/zero: is larger than 16 MiB"),
        (("decode", "-o", "xml"), "xml"),
        (("decode", "--encryption-config=/nowhere", *POD_KEY), "/nowhere"),
        (("encode", "/dev/zero"), "/dev/zero: is larger than 16 MiB"),
        (("encode", "--frame", "-o", "json"), "json"),
        (("encode", "--frame", "--encryption-config=/nowhere"), "/nowhere"),
        (("encode",), "--frame"),
    ],
)
def test_wrong_usage_is_one_sentence_and_exit_code_2(
    storage: Storage, arguments: tuple[str, ...], told: str
) -> None:
    said = storage(*arguments, stdin=b"x")
    assert said.code == 2
    assert told in said.err
    assert len(said.err.strip().splitlines()) == 1


def test_a_key_is_needed_where_it_chooses_the_encryption(storage: Storage, config: str) -> None:
    encrypted = b"k8s:enc:aesgcm:v1:key1:x"
    for key in ((), ("--etcd-key=/registry/unheardof/x",)):
        assert storage("encode", config, *key, stdin=b"x").code == 2
        said = storage("decode", config, *key, stdin=encrypted)
        assert said.code == 13
        assert "etcd key" in said.err


def test_what_is_too_large_is_refused(storage: Storage) -> None:
    said = storage("encode", "--frame", stdin=b"k" * (frame.MAX_PLAINTEXT_BYTES + 1))
    assert said.code == 2
    assert str(frame.MAX_PLAINTEXT_BYTES) in said.err
    said = storage("decode", stdin=bytes(MAX_VALUE_BYTES + 1))
    assert said.code == 2
    assert "standard input: is larger than 16 MiB" in said.err


def test_a_look_into_one_value_loads_neither_a_client_of_etcd_nor_a_cipher() -> None:
    """It must answer at once."""
    code = (
        "import sys; from etcdmaint.cli.app import run; run(['storage', 'decode', '-o', 'json']);"
        "print(*({'grpc', 'google.protobuf', 'cryptography', 'nacl', 'yaml', 'etcdmaint.etcd'}"
        " & set(sys.modules)), file=sys.stderr)"
    )
    said = subprocess.run(
        [sys.executable, "-c", code], input=b"k8s", capture_output=True, check=True
    )
    assert b'"opaque"' in said.stdout
    assert said.stderr.strip() == b""


def test_an_encrypted_value_is_not_encoded_again(storage):
    refused = storage("encode", "--frame", stdin=b"k8s:enc:aesgcm:v1:one:" + bytes(40))
    assert (refused.code, refused.out) == (2, b"")
    assert "is already encrypted" in refused.err
