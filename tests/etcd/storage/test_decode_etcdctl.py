"""`etcdctl get KEY | etcdmaint storage decode`, with the real etcdctl in each of its output forms."""

import json
import subprocess

import pytest

from etcdmaint.compression import frame
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from tests.controlplane.etcd import EtcdCluster
from tests.unit.cli.decoding import CONFIG
from tests.unit.cli.decoding import config as config
from tests.unit.cli.decoding import storage as storage
from tests.unit.compression import objects
from tests.unit.compression.objects import field
from tests.unit.objects.envelopes import stored

pytestmark = pytest.mark.etcd

FOLDER = "/registry/configmaps/shop/"
# Every escape of Go's %q, text that looks like a second key, and a newline as the last byte.
DATA = (
    bytes(range(256)) + '\u00e9\u0085\u202e\U000e0001\\x41\n/registry/pods/a/b\n{"a":1}\n'.encode()
)
PLAIN = stored("ConfigMap", field(3, field(1, b"a") + field(2, DATA * 3)))
WITH_KEY = ["", "--hex", "-w json", "-w fields", "-w fields --hex", "-w protobuf"]
FORMS = [*WITH_KEY, "--print-value-only", "--print-value-only --hex"]


@pytest.fixture(scope="module")
def etcdctl(tmp_path_factory):
    with EncryptionChain(EncryptionConfiguration.load(CONFIG.encode())) as chain:
        encrypt = chain.for_resource("", "configmaps").to_storage
        values = {
            "plain": PLAIN,
            "framed": frame.encode(PLAIN),
            "encrypted": encrypt(frame.encode(PLAIN), f"{FOLDER}encrypted".encode()),
            "json": objects.JSON,
            "cbor": objects.CBOR,
            "damaged": objects.DAMAGED_CHECKSUM,
            "secret": objects.protobuf(size=50, kind="Secret"),
        }
    with EtcdCluster(tmp_path_factory.mktemp("decode"), size=1) as cluster:
        for name, value in values.items():
            cluster.members[0].gateway.put(f"{FOLDER}{name}".encode(), value)
        yield lambda name, form: subprocess.check_output(
            cluster.etcdctl_command("get", FOLDER + name, *form.split())
        )


@pytest.mark.parametrize("form", FORMS)
def test_a_value_comes_through_unchanged(etcdctl, storage, config, form):
    for name in ("plain", "framed", "encrypted"):
        key = () if form in WITH_KEY else (f"--etcd-key={FOLDER}{name}",)
        said = storage("decode", "-o", "raw", config, *key, stdin=etcdctl(name, form))
        assert (said.code, said.out) == (0, PLAIN), name
    for name in ("json", "cbor"):
        said = storage("decode", "-o", "json", stdin=etcdctl(name, form))
        assert (said.code, said.document()["object"]["kind"]) == (0, "Widget"), name
    assert storage("decode", stdin=etcdctl("damaged", form)).code == 10
    assert (
        "hidden"
        in storage("decode", "-o", "json", stdin=etcdctl("secret", form)).document()["object"]
    )


@pytest.mark.parametrize("form", WITH_KEY)
def test_no_key_no_value_and_several_keys_are_not_called_damage(etcdctl, storage, form):
    said = storage("decode", stdin=etcdctl("absent", form))
    assert (said.code, "etcdctl" in said.err) == (14 if "-w" in form else 0, True)
    said = storage("decode", stdin=etcdctl("plain", f"{form} --keys-only"))
    assert (said.code, "--keys-only" in said.err) == (2, True)
    several = etcdctl("", f"{form} --prefix")
    said = storage("decode", stdin=several)
    assert (said.code, " keys: " in said.err) == (2, True)
    if form:
        assert (
            storage("decode", "-o", "raw", f"--etcd-key={FOLDER}framed", stdin=several).out == PLAIN
        )


@pytest.mark.parametrize("form", ["--hex", "-w json", "-w fields"])
def test_text_forms_survive_windows_but_not_a_cut(etcdctl, storage, form):
    text = etcdctl("framed", form).decode().replace("\n", "\r\n")
    assert storage("decode", "-o", "raw", stdin=text.encode("utf-8-sig")).out == PLAIN
    said = storage("decode", "-o", "raw", stdin=text.encode("utf-16"))
    assert (said.code, said.out, "is not UTF-8 text" in said.err) == (2, b"", True)
    said = storage("decode", stdin=text[:-103].encode())
    assert (said.code, "incomplete" in said.err) == (2, True)


def test_json_may_be_sorted_and_indented(etcdctl, storage):
    text = json.dumps(json.loads(etcdctl("framed", "-w json")), sort_keys=True, indent=2)
    assert storage("decode", "-o", "raw", stdin=text.encode()).out == PLAIN


def test_output_that_passed_through_a_terminal_is_recognized(etcdctl, storage):
    said = storage("decode", stdin=etcdctl("plain", "").replace(b"\n", b"\r\n"))
    assert (said.code, "without -t" in said.err) == (2, True)
