"""The library as its page offers it: its names, and its classes with their defaults."""

import ast
import base64
import pickle
import re
import subprocess
import sys
from collections import Counter
from dataclasses import replace
from importlib import import_module
from pathlib import Path

import pytest

import etcdmaint.compression as library
from etcdmaint.compression import frame
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.inflation import LIMITER, InflationLimiter
from etcdmaint.compression.metrics import MetricFamily
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.rule import CompressionAlgorithm, CompressionRule, Rewrite
from etcdmaint.compression.transformer import Identity, Transformer
from etcdmaint.errors import EncryptionKeyMissing, InvalidInput

OUTSIDE_ALL = {"EncryptionChain", "EncryptionConfiguration"}
PAGE = Path(__file__).parents[3] / "docs/reference/compression-api.md"
KEY = b"/registry/configmaps/default/web"
TEXT = b"a" * 4000
DEFLATE = CompressionRule(algorithm=CompressionAlgorithm.DEFLATE)
HEAD = b"apiVersion: apiserver.config.k8s.io/v1alpha1\nkind: StorageCompressionConfiguration\n"


def test_each_class_and_module_of_the_page_is_in_the_package():
    text = PAGE.read_text()
    classes = set(re.findall(r"`([A-Z]\w+)[`.(]", text)) - {"None", "TimeoutError", "TypeError"}
    modules = set(re.findall(r"^(?:## |- )`(\w+)(?:`:|\.[a-zK]\w+` [ct])", text, re.MULTILINE))
    assert {"Transformer", "FrameError", "EncryptionChain"} < classes
    assert {"frame", "stored_value"} < modules
    assert {*classes, *modules} - {*library.__all__} == OUTSIDE_ALL


def test_the_package_gives_what_a_type_checker_sees():
    tree = ast.parse(Path(library.__file__).read_text())
    (checked,) = (node for node in tree.body if isinstance(node, ast.If))
    names = [(node.module, each.name) for node in checked.body for each in node.names]
    assert {name for _, name in names} == {*library.__all__, *OUTSIDE_ALL}
    for module, name in names:
        assert library.__getattr__(name) is getattr(import_module(module), name)
    assert {*library.__all__} < {*dir(library)}
    assert not hasattr(library, "Transformr")


def test_each_class_of_the_page_on_encryption_is_in_the_package():
    text = (PAGE.parents[1] / "concepts/encryption-at-rest.md").read_text()
    section = text.partition("## In Python")[2].partition("\n## ")[0]
    classes = set(re.findall(r"`([A-Z]\w+)[`.]", section))
    assert {"EncryptionConfiguration", "EncryptionError"} < classes
    assert [name for name in classes if not hasattr(library, name)] == []


def loaded_by(code):
    script = f"{code}\nimport sys; print(*sys.modules)"
    return set(subprocess.check_output([sys.executable, "-c", script], text=True).split())


@pytest.mark.slow
def test_the_package_loads_only_what_is_used():
    loaded = loaded_by("from etcdmaint.compression import frame")
    ours = {name.removeprefix("etcdmaint.") for name in loaded if name.startswith("etcdmaint.")}
    assert ours == {"compression", "compression.frame", "errors"}
    assert "yaml" not in loaded
    everything = loaded_by("from etcdmaint.compression import *")
    assert not everything & {"cryptography", "nacl", "grpc", "pydantic", "kopf"}


@pytest.mark.parametrize("algorithm", [CompressionAlgorithm.DEFLATE, "Deflate"], ids=repr)
@pytest.mark.parametrize(("size", "framed"), [(1023, False), (1024, True)])
def test_a_rule_without_a_floor_compresses_from_one_kibibyte(algorithm, size, framed):
    transformer = Transformer(CompressionRule(algorithm=algorithm), Identity())
    plaintext = TEXT[:size]
    assert frame.is_framed(transformer.to_storage(plaintext, KEY)) is framed
    assert transformer.from_storage(frame.encode(plaintext), KEY) == (plaintext, not framed)


def test_a_rule_takes_the_words_of_a_policy_file():
    assert not CompressionRule(algorithm="None").compresses
    assert CompressionRule(algorithm="Deflate", rewrite="Eager").stale(False, TEXT)
    assert CompressionRule(rewrite="OnWrite").rewrite is Rewrite.ON_WRITE


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        ({"algorithm": "deflate"}, "algorithm: must be Deflate or None, not 'deflate'"),
        ({"algorithm": frame.Algorithm.DEFLATE}, "algorithm: must be Deflate or None"),
        ({"algorithm": None}, "algorithm: must be Deflate or None"),
        ({"rewrite": "Never"}, "rewrite: must be Eager or OnWrite"),
    ],
)
def test_a_rule_refuses_other_words(fields, said):
    with pytest.raises(InvalidInput, match=said):
        CompressionRule(**fields)


def test_an_algorithm_in_the_place_of_the_entry_is_refused():
    with pytest.raises(InvalidInput, match="algorithm="):
        CompressionRule(CompressionAlgorithm.DEFLATE)


def test_a_name_as_the_entry_of_a_rule_that_compresses_is_accepted():
    assert CompressionRule("configmaps", CompressionAlgorithm.DEFLATE, 1024).frames(TEXT)


def test_no_ceiling_asks_for_a_frame_that_cannot_be_written():
    transformer = Transformer(replace(DEFLATE, min_size=64, ceiling=8 << 20), Identity())
    large = b"a" * (frame.MAX_PLAINTEXT_BYTES + 1)
    assert transformer.to_storage(large, KEY) is large
    assert not transformer.from_storage(large, KEY)[1]


def test_a_policy_needs_no_stage_and_takes_one_as_text(tmp_path):
    file = tmp_path / "policy.yaml"
    file.write_bytes(HEAD + b"compressionResources: [{resources: [pods], algorithm: Deflate}]")
    assert Policy.read(file, min_compatibility_version="1.38").compresses
    draft = HEAD + b"resources: [{resources: [pods], algorithm: Deflate, rewrite: OnWrite}]"
    assert Policy.load(draft, stage="beta", min_compatibility_version="1.38").compresses
    with pytest.raises(InvalidInput, match="rewrite"):
        Policy.load(draft, min_compatibility_version="1.38")


@pytest.mark.parametrize("rule", [DEFLATE, CompressionRule()], ids=["Deflate", "None"])
def test_identity_refuses_an_encrypted_value_as_a_chain_without_keys_does(rule):
    refusals = []
    for delegate in Identity(), EncryptionChain().for_resource("", "configmaps"):
        with pytest.raises(EncryptionKeyMissing) as refusal:
            Transformer(rule, delegate).from_storage(b"k8s:enc:aesgcm:v1:key1:" + TEXT, KEY)
        refusals.append((str(refusal.value), refusal.value.provider, refusal.value.key_name))
    assert refusals[0] == refusals[1]
    assert refusals[0][1:] == ("aesgcm", "key1")
    assert "aaa" not in refusals[0][0]


@pytest.mark.parametrize("value", [b"", b"k8s:enc", b"k8s\0k8s:enc:"])
def test_identity_reads_what_only_resembles_encryption(value):
    assert Identity().from_storage(value, KEY) == (value, False)


def test_a_transformer_without_a_resource_hides_the_name_of_a_secret(caplog):
    transformer = Transformer(DEFLATE, Identity())
    with pytest.raises(frame.ChecksumMismatch, match=r"^/registry/secrets/team-a/…: "):
        transformer.from_storage(b"\0", b"/registry/secrets/team-a/bank")
    assert "team-a/…" in caplog.text
    with pytest.raises(frame.ChecksumMismatch, match=r"^/registry/configmaps/default/web: "):
        transformer.from_storage(b"\0", KEY)


def test_metrics_that_are_an_empty_collection_get_their_first_sample():
    class Counts(Counter):
        def count(self, family, *labels):
            self[family] += 1

        def observe(self, family, seconds, *labels):
            self[family] += 1

    metrics = Counts()
    transformer = Transformer(DEFLATE, Identity(), metrics=metrics)
    for call, value in (
        (transformer.to_storage, b"short"),
        (transformer.to_storage, TEXT),
        (transformer.from_storage, b"short"),
        (transformer.from_storage, frame.encode(TEXT)),
    ):
        metrics.clear()
        call(value, KEY)
        assert metrics[MetricFamily.OPERATIONS] == 1


def test_a_pickled_transformer_works_and_shares_the_limit_of_its_process():
    transformer = pickle.loads(pickle.dumps(Transformer(DEFLATE, Identity())))
    assert transformer.from_storage(frame.encode(TEXT), KEY) == (TEXT, False)
    assert transformer._limiter is LIMITER
    assert pickle.loads(pickle.dumps(InflationLimiter(3))).cap == 3


def test_a_limit_that_lets_no_reader_through_is_refused():
    with pytest.raises(InvalidInput, match="at least 1"):
        InflationLimiter(0)


@pytest.mark.parametrize(
    "text",
    [frame.encode(TEXT).decode("latin1"), base64.b64encode(frame.encode(TEXT)).decode()],
    ids=["latin1", "base64"],
)
@pytest.mark.parametrize(
    "read",
    [
        frame.decode,
        frame.is_framed,
        frame.describe,
        lambda value: Transformer(DEFLATE, Identity()).from_storage(value, KEY),
    ],
    ids=["decode", "is_framed", "describe", "from_storage"],
)
def test_a_value_as_text_is_refused(read, text):
    with pytest.raises(TypeError, match="must be bytes, not str"):
        read(text)


def test_a_delegate_may_store_text():
    class Base64:
        def to_storage(self, plaintext, _key):
            return base64.b64encode(plaintext).decode()

        def from_storage(self, stored, _key):
            return base64.b64decode(stored), False

    transformer = Transformer(DEFLATE, Base64())
    assert transformer.from_storage(transformer.to_storage(TEXT, KEY), KEY) == (TEXT, False)


@pytest.mark.parametrize("text", [HEAD.decode(), "file.yaml"], ids=["content", "path"])
def test_a_file_as_text_is_refused(text):
    with pytest.raises(TypeError, match=r"takes bytes, not str.*Policy\.read"):
        Policy.load(text, min_compatibility_version="1.38")
    with pytest.raises(TypeError, match=r"takes bytes, not str.*EncryptionConfiguration\.read"):
        library.EncryptionConfiguration.load(text)


@pytest.mark.parametrize("view", [memoryview, bytearray])
@pytest.mark.parametrize(
    "value",
    [b"", b"\0k8s", b"k8s:enc:aesgcm:v1:key1:x", b"k8s\0\n\x04\n\x02v1", b'{"kind":"Pod"}', HEAD],
)
def test_a_view_is_identified_as_its_bytes_are(view, value):
    assert library.identify(view(value)) == library.identify(value)
