"""What `diagnose` says of single values: those that `storage scan` lists, and what keys do not open."""

import base64
import json
import random

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.compression import frame
from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from etcdmaint.diagnosis.facts import DiagnosisFacts, FindingLevel
from etcdmaint.diagnosis.measuring.counts import with_live
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.space.by_owner import SpaceByOwner
from tests.unit.compression import objects
from tests.unit.diagnosis.diagnosing import FLAGS, MIB, member

SECRET, POD = b"/registry/secrets/shop/a", b"/registry/pods/shop/a"
WRITTEN = objects.protobuf(size=300, more=objects.managed("acme"))
WIDGET = b'{"apiVersion":"a.io/v1","kind":"W","metadata":{"managedFields":[{"manager":"m"}]},"spec":{}}\n'


def diagnosed(values, encryption=None, *, beside=WRITTEN, **facts):
    usage = SpaceByOwner(ObjectReader(Keyspace(), encryption))
    for key, value in {b"/registry/pods/shop/other": beside, **values}.items():
        usage.add(objects.entry(key, value))
    return conclude(
        with_live(DiagnosisFacts(members=(member(),), flags=FLAGS, **facts), usage, (), size=None),
        1.0,
    )


@pytest.fixture
def keys(tmp_path):
    def chains(name, secret=b"1", provider="aescbc", *more):
        key = {"name": name, "secret": base64.b64encode(secret * 32).decode()}
        resources = [{"resources": ["secrets"], "providers": [{provider: {"keys": [key]}}, *more]}]
        head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
        (tmp_path / "keys").write_text(json.dumps(head | {"resources": resources}))
        chain = EncryptionChain(EncryptionConfiguration.read(tmp_path / "keys"))
        return chain.for_resource("", "secrets"), chain

    return chains


def sized(size):
    return objects.protobuf(size=int(size * MIB), more=objects.managed("acme"))


@pytest.mark.parametrize(
    ("key", "value", "state", "words"),
    [
        (POD, objects.DAMAGED_CHECKSUM, FindingLevel.AT_RISK, "1 value is damaged"),
        (POD, WRITTEN[:-9], FindingLevel.AT_RISK, "1 value is damaged"),
        (POD, WRITTEN[:20] + WRITTEN[60:], FindingLevel.AT_RISK, "1 value is damaged"),
        (POD, b"", FindingLevel.AT_RISK, "1 value is damaged"),
        (b"/registry/a.io/ws/shop/a", WIDGET[:-6], FindingLevel.AT_RISK, "1 value is damaged"),
        (
            SECRET[:-1] + b"sh.helm.release.v1.a.v1",
            b"x" + WRITTEN,
            FindingLevel.AT_RISK,
            "is damaged",
        ),
        (POD, objects.NEWER, FindingLevel.AT_RISK, "a format that this etcdmaint does not know"),
        (POD, sized(1.6), FindingLevel.AT_RISK, "is above 1.5Mi"),
        (POD, sized(1.4), FindingLevel.AT_RISK, "is near 1.5Mi"),
        (POD, sized(1.1), FindingLevel.WORKS, "is near 1.5Mi"),
        (SECRET, sized(0.97), FindingLevel.WORKS, "is near 1Mi"),
    ],
    ids=lambda value: "" if isinstance(value, bytes) else None,
)
def test_a_value_with_a_fault_is_named(key, value, state, words):
    (finding,) = diagnosed({key: value}).findings
    assert finding.state is state
    assert words in finding.summary
    assert key.decode() in finding.cause


@pytest.mark.parametrize(("key", "size"), [(POD, 1.4), (POD, 1.1), (SECRET, 0.97)])
def test_compression_hides_no_value_that_is_near_a_limit(key, size):
    compressed = frame.encode(sized(size))
    assert len(compressed) < MIB // 2
    (bare,) = diagnosed({key: sized(size)}).findings
    (found,) = (
        each for each in diagnosed({key: compressed}).findings if key.decode() in each.cause
    )
    assert (found.state, found.summary) == (bare.state, bare.summary)
    assert found.cause == f"Compression lifts no limit. Uncompressed sizes: {bare.cause}"


@pytest.mark.parametrize(
    ("values", "beside"),
    [
        ({POD: sized(0.97), b"/registry/a.io/ws/shop/a": WIDGET}, objects.DEFLATED),
        ({b"/app/zeros": bytes(100), b"/app/empty": b"", b"/app/model": bytes(3 * MIB)}, WRITTEN),
        ({b"/registry/services/specs/web/1": b"10.0.0.1:80"}, b"a service registry's text"),
    ],
    ids=["objects", "another application", "no Kubernetes below /registry"],
)
def test_what_is_in_order_gets_no_finding(values, beside):
    assert diagnosed(values, beside=beside).findings[0].summary == diagnosed({}).findings[0].summary


@pytest.mark.parametrize("provider", ["aescbc", "aesgcm", "secretbox"])
def test_a_dropped_key_is_told_from_a_replaced_secret_and_nothing_is_to_be_deleted(
    keys, provider, monkeypatch
):
    # By chance, what a wrong secret makes of a random IV can begin like an object.
    monkeypatch.setattr("os.urandom", random.Random(1).randbytes)
    chain, same = keys("spring", b"1", provider)
    # Enough for aescbc to find a right padding with the wrong secret.
    values = {
        key: chain.to_storage(WRITTEN, key) for key in (SECRET + b"%d" % n for n in range(900))
    }
    assert diagnosed(values, same).state is FindingLevel.WORKS
    for given, words in (
        (keys("autumn", b"1", provider)[1], "lacks their key"),
        (keys("spring", b"2", provider)[1], "with the key that they name"),
    ):
        finding, *_ = diagnosed(values, given).findings
        assert finding.summary.startswith("900 values cannot be decrypted")
        assert words in finding.summary
        assert f"{provider} spring" in finding.cause
        assert finding.steps[0].text.startswith("Do not delete")
    without = diagnosed(values)
    assert without.state is FindingLevel.WORKS
    assert without.unknown == (
        f"Whether 900 values encrypted by {provider} spring can be read: give --encryption-config.",
    )


def test_a_plain_value_needs_the_identity_provider(keys):
    assert "no identity provider" in diagnosed({SECRET: WRITTEN}, keys("a")[1]).findings[0].summary
    with_identity = keys("a", b"1", "aescbc", {"identity": {}})[1]
    assert diagnosed({SECRET: WRITTEN}, with_identity).state is FindingLevel.WORKS


def test_kms_v1_values_are_not_called_lost_because_they_were_not_tried(keys):
    diagnosis = diagnosed({SECRET: b"k8s:enc:kms:v1:vault:" + bytes(50)}, keys("a")[1])
    assert diagnosis.state is FindingLevel.WORKS
    assert "--decrypt-kms" in diagnosis.unknown[0]


def test_a_sample_gives_a_lower_bound_and_says_what_it_has_not_seen():
    diagnosis = diagnosed({POD: b""}, live_bytes_are_sampled=True)
    assert diagnosis.findings[0].summary.startswith("at least 1 value is damaged")
    assert "outside the sample" in diagnosis.unknown[0]
