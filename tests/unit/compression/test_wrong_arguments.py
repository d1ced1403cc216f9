"""A slip in a call of the library has the result that was meant, or raises at once."""

import json
from pathlib import Path

import pytest

from etcdmaint.compression import (
    CompressionRule,
    EncryptionChain,
    EncryptionConfiguration,
    Identity,
    InvalidInput,
    Policy,
    Transformer,
    Transformers,
    frame,
)
from etcdmaint.keyspace import Keyspace

KEY = b"/registry/secrets/default/web"
SECRET = b"k8s\0" + b"a password " * 500
DEFLATE = CompressionRule(algorithm="Deflate")


def chain_of(*names):
    file = f"""
        apiVersion: apiserver.config.k8s.io/v1
        kind: EncryptionConfiguration
        resources:
        - resources: {list(names)}
          providers: [{{aesgcm: {{keys: [{{name: one, secret: MTIzNDU2Nzg5MDEyMzQ1Ng==}}]}}}}]
    """
    return EncryptionChain(EncryptionConfiguration.load(file.rstrip().encode()))


def policy_of(*names):
    file = f"""
        apiVersion: apiserver.config.k8s.io/v1alpha1
        kind: StorageCompressionConfiguration
        compressionResources: [{{resources: {list(names)}, algorithm: Deflate}}]
    """
    return Policy.load(file.rstrip().encode(), min_compatibility_version="1.38")


@pytest.mark.parametrize("group", ["", "core", "Core", "v1", "/v1", "core/v1"])
@pytest.mark.parametrize("resource", ["secrets", "secret", "Secret", "Secrets"])
def test_a_secret_is_encrypted_and_not_compressed_under_each_of_its_names(group, resource):
    chain = chain_of("secrets")
    wildcard = policy_of("*.*")
    assert not wildcard.rule_for(group, resource).compresses
    assert b"password" not in chain.for_resource(group, resource).to_storage(SECRET, KEY)
    stored = (
        Transformers(wildcard, chain.for_resource)
        .for_resource(group, resource)
        .to_storage(SECRET, KEY)
    )
    assert chain.for_resource("", "secrets").decrypt(stored, KEY)[:3] == (SECRET, False, "aesgcm")


@pytest.mark.parametrize(
    ("group", "resource", "name"),
    [
        ("apps/v1", "Deployment", "deployments.apps"),
        ("networking.k8s.io", "Ingress", "ingresses.networking.k8s.io"),
        ("example.com/v1beta1", "widgets", "widgets.example.com"),
    ],
)
def test_an_api_version_means_its_group(group, resource, name):
    assert policy_of(name).rule_for(group, resource).compresses
    assert chain_of(name).for_resource(group, resource).writes == ("aesgcm", "one")


def test_the_callers_own_delegate_is_asked_for_the_resource_that_was_meant():
    asked = []
    transformers = Transformers(Policy(), lambda *names: asked.append(names) or Identity())
    assert transformers.for_resource("v1", "Secret").resource == "secrets"
    assert asked == [("", "secrets")]


@pytest.mark.parametrize(
    "names",
    [
        ("apps", "secrets"),
        ("apps/v1", "Secret"),
        ("*", "secrets"),
        ("secrets", ""),
        ("secrets", "v1"),
        ("", "secrets.v1"),
        ("", "v1/secrets"),
        ("", "secrets "),
        ("", ""),
        ("example.com/v1", "Widget"),
        ("example.com", "Widget"),
        ("Example.com", "widgets"),
        ("example.com", "widgets.example.com"),
        ("events.k8s.io/v1", "Event"),
    ],
)
def test_names_that_no_resource_can_have_are_refused(names):
    with pytest.raises(InvalidInput, match="has no resource"):
        chain_of("secrets").for_resource(*names)
    with pytest.raises(InvalidInput, match="has no resource"):
        Transformers(Policy(), lambda *_: Identity()).for_resource(*names)


def chain_with(**key_names):
    """Each key encrypts the resources that are listed for it, in this order. `identity` is no key."""

    def provider(name):
        keys = [{"name": name, "secret": "MTIzNDU2Nzg5MDEyMzQ1Ng=="}]
        return {"identity": {}} if name == "identity" else {"aesgcm": {"keys": keys}}

    file = {
        "apiVersion": "apiserver.config.k8s.io/v1",
        "kind": "EncryptionConfiguration",
        "resources": [
            {"resources": resources, "providers": [provider(name), provider("old")]}
            for name, resources in key_names.items()
        ],
    }
    return EncryptionChain(EncryptionConfiguration.load(json.dumps(file).encode()))


PREFIXES = ["/registry", "/kubernetes.io", "/tenants/a.example.com/registry", "/secrets/a"]


@pytest.mark.parametrize("prefix", PREFIXES[:3])
@pytest.mark.parametrize("others", [{}, {"identity": ["*.*"]}, {"two": ["*.*"]}])
@pytest.mark.parametrize(
    ("names", "path", "meant"),
    [
        (("core.k8s.io", "secrets"), "secrets/default/web", "secrets"),
        (("", "secerts"), "secrets/default/web", "secrets"),
        (("", "configmaps"), "secrets/default/web", "secrets"),
        (("example.com", "widget"), "example.com/widgets/default/web", "widgets.example.com"),
        (("example.org", "widgets"), "example.com/widgets/web", "widgets.example.com"),
    ],
)
def test_a_wrong_name_does_not_cost_a_value_its_encryption(prefix, others, names, path, meant):
    chain = chain_with(one=["secrets", "widgets.example.com"], **others)
    for writer in chain, Transformers(Policy(), chain.for_resource):
        with pytest.raises(InvalidInput, match=f"the etcd key belongs to {meant},") as raised:
            writer.for_resource(*names).to_storage(SECRET, f"{prefix}/{path}".encode())
        assert "web" not in str(raised.value)


@pytest.mark.parametrize("prefix", [*PREFIXES, ""])
@pytest.mark.parametrize(
    ("names", "path"),
    [
        (("", "configmaps"), "configmaps/secrets/a"),
        (("", "namespaces"), "namespaces/secrets"),
        (("", "nodes"), "minions/secrets"),
        (("", "services"), "services/specs/secrets/a"),
        (("events.k8s.io", "events"), "events/secrets/a"),
        (("example.com", "secrets"), "example.com/secrets/default/a"),
        (("new.k8s.io", "novelties"), "novelties/secrets/a"),
        (("", "apiServerIPInfo"), "masterleases/10.0.0.1"),
        (("", "serviceipallocations"), "ranges/serviceips"),
        (("", "confgmaps"), "configmaps/default/a"),
        (("", "configmaps"), "keys/of/another/program"),
    ],
)
def test_what_the_api_server_stores_in_the_clear_is_not_refused(prefix, names, path):
    exempt = ["configmaps", "namespaces", "nodes", "services", "events", "confgmaps"]
    for chain in (
        chain_with(one=["secrets"]),
        chain_with(identity=[*exempt, "*.example.com", "*.new.k8s.io"], one=["*.*"]),
    ):
        assert chain.for_resource(*names).to_storage(SECRET, f"{prefix}/{path}".encode()) == SECRET


def test_a_wrong_name_passes_if_a_wildcard_gives_it_the_same_key():
    chain = chain_of("*.*")
    stored = chain.for_resource("core.k8s.io", "secrets").to_storage(SECRET, KEY)
    assert chain.for_resource("", "secrets").from_storage(stored, KEY) == (SECRET, False)


@pytest.mark.parametrize("name", ["secrets.core", "secrets.v1", "secret"])
def test_a_name_in_a_file_matches_exactly_as_in_kubernetes(name):
    assert not policy_of(name).rule_for("", "secrets").compresses
    assert chain_of(name).for_resource("", "secrets").writes == ("identity", "")


@pytest.mark.parametrize(
    "folder", [b"a.b/Odd \xff", b"NETWORKING.k8s.io/x", b"networking.k8s.io/X"]
)
def test_no_key_is_refused_for_the_name_of_its_resource(folder):
    key = b"/registry/" + folder + b"/name"
    chain = chain_of("*.*")
    assert Transformers(Policy(), chain.for_resource).for_key(key) is None
    # A gateway and a scan read whatever is stored.
    assert Transformers(Policy(), lambda *_: Identity()).for_key(key) is not None
    assert chain.for_stored_resource(*Keyspace().resource(key)).writes == ("aesgcm", "one")


@pytest.mark.parametrize("rule", [DEFLATE, CompressionRule()], ids=["Deflate", "None"])
def test_ciphertext_is_refused_as_a_plaintext(rule):
    encryption = chain_of("secrets").for_resource("", "secrets")
    still_encrypted = frame.decode(encryption.to_storage(SECRET, KEY))
    for delegate in (Identity(), encryption):
        with pytest.raises(InvalidInput, match="plaintext: is already encrypted"):
            Transformer(rule, delegate).to_storage(still_encrypted, KEY)


@pytest.mark.parametrize("field", ["min_size", "ceiling"])
@pytest.mark.parametrize("size", ["1Ki", "1024", True])
def test_a_size_that_is_no_number_is_refused(field, size):
    with pytest.raises(InvalidInput, match=f"{field}: must be a number of bytes"):
        CompressionRule(algorithm="Deflate", **{field: size})


@pytest.mark.parametrize(
    ("call", "words"),
    [
        (lambda: Policy(b"kind: StorageCompressionConfiguration"), "Policy.load"),
        (lambda: Policy(Path("policy.yaml")), "Policy.read"),
        (lambda: Policy().rule_for(None, "secrets"), "must be str"),
        (lambda: EncryptionChain(""), "EncryptionConfiguration.read"),
        (lambda: EncryptionChain().for_resource(b"", b"secrets"), "must be str"),
        (lambda: Transformer(Policy(), Identity()), "must be a CompressionRule"),
        (lambda: Transformer(DEFLATE, Identity), "delegate must be"),
        (lambda: Transformer(DEFLATE, EncryptionChain()), "delegate must be"),
        (lambda: Transformer(DEFLATE, Identity()).to_storage("text", KEY), "must be bytes"),
        (lambda: Transformers(Policy(), EncryptionChain()), "must be a function"),
    ],
)
def test_an_argument_of_the_wrong_type_raises_where_it_is_given(call, words):
    with pytest.raises(TypeError, match=words):
        call()
