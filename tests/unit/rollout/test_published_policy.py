"""From an object to the bytes of the file: stable, nothing added, and judged by the file's own reader."""

import copy
import hashlib
import logging
from typing import Any

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import COMPRESSIONS, ApiServerStatus
from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression.policy import Policy, parse_with_problems
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.rollout.published_policy import (
    PolicyFile,
    config_map_manifest,
    is_owned,
    published_condition,
    read_policy,
    read_version,
    why_server_cannot_load,
)
from tests.unit.api.cases import Case
from tests.unit.api.compression_cases import ADMITTED, KEP_SAMPLE, entry, policy
from tests.unit.api.documents import stored
from tests.unit.rollout.policies import V1_37


def file_of(spec: Any) -> PolicyFile:
    file = read_policy(stored(spec))
    assert file.valid.status, file.valid
    return file


GOLDEN = b"""\
apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
compressionResources:
- resources:
  - "events"
  algorithm: "None"
- resources:
  - "customwidgets.example.com"
  algorithm: "Deflate"
  minSize: 512
- resources:
  - "*.*"
  algorithm: "Deflate"
"""


def test_the_keps_sample_is_these_bytes_for_ever() -> None:
    """Whoever changes them makes every API server load another file."""
    file = file_of(KEP_SAMPLE)
    assert file.data == GOLDEN
    assert file.hash == f"sha256:{hashlib.sha256(GOLDEN).hexdigest()}"
    assert file_of({}).data.endswith(b"\ncompressionResources: []\n")


@pytest.mark.parametrize(
    ("written", "size"), [("1Ki", 1024), ("1.5Ki", 1536), ("1e3", 1000), (64, 64)]
)
def test_a_size_is_a_whole_number_in_the_file(written: Any, size: int) -> None:
    """Which the field takes, whether it is a quantity there or an integer."""
    (only,) = yaml.safe_load(file_of(entry(minSize=written)).data)["compressionResources"]
    assert only["minSize"] == size


def test_only_what_was_written_is_in_the_file() -> None:
    """A strict loader refuses what its release does not know."""
    (only,) = yaml.safe_load(file_of(entry()).data)["compressionResources"]
    assert set(only) == {"resources", "algorithm"}
    spec = entry(rewrite="Eager") | {"stage": "beta", "clusterRef": {"name": "etcd"}}
    assert file_of(spec).data == file_of(entry()).data


@pytest.mark.parametrize(
    "case", [case for case in ADMITTED if case.models_field is None], ids=lambda case: case.name
)
def test_what_is_valid_loads_and_means_what_was_written(case: Case) -> None:
    spec = case.spec
    stage = Stage(spec.get("stage") or "alpha")
    file = file_of(spec)
    loaded = Policy.load(file.data, stage=stage, min_compatibility_version="1.38")
    assert loaded.hash == file.hash
    entries = spec.get("resources") or []
    assert [rule.algorithm for rule in loaded.rules] == [each["algorithm"] for each in entries]
    assert [rule.min_size != 1024 for rule in loaded.rules] == [
        str(each.get("minSize") or 1024) not in ("1024", "1Ki") for each in entries
    ]


@settings(max_examples=50)
@given(st.lists(st.text(max_size=12), max_size=4), st.text(max_size=8), st.text(max_size=8))
def test_no_text_gets_out_of_its_quotes(names: list[str], algorithm: str, size: str) -> None:
    """Whatever stands in a field, the file has that one entry or is refused."""
    spec = policy({"resources": names, "algorithm": algorithm, "minSize": size})
    reading = read_policy(stored(spec))
    if reading.data:
        assert [list(each) for each in yaml.safe_load(reading.data)["compressionResources"]] == [
            ["resources", "algorithm", "minSize"]
        ]
    else:
        assert "spec.resources" in reading.valid.message


def test_every_fault_is_told_with_its_path_at_once() -> None:
    spec = policy(
        {"resources": ["*.*"], "algorithm": "Gzip"},
        {"resources": ["pods", "Pods"], "algorithm": "Deflate", "minSize": 63},
    )
    valid = read_policy(stored(spec)).valid
    assert valid.message.startswith("4 faults: ")
    for path in (
        "spec.resources[0].algorithm: ",
        "spec.resources[1].resources[0]: never takes effect",
        "spec.resources[1].resources[1]: must not contain capital letters",
        "spec.resources[1].minSize: ",
    ):
        assert path in valid.message
    assert "line" not in valid.message


def test_secrets_by_name_are_warned_of_once_and_by_wildcard_not_at_all(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with caplog.at_level(logging.WARNING):
        warned = read_policy(stored(entry(resources=["secrets"]))).valid
    assert (warned.status, warned.reason) == (True, "SecretsSelected")
    assert "how well its content compresses" in warned.message
    # The Event about it has its line in the log.
    assert caplog.records == []
    for spec in (entry(resources=["*.*"]), entry(resources=["secrets"], algorithm="None")):
        assert read_policy(stored(spec)).valid.reason == "Valid"


UNKNOWN = Condition(None, "NotThisCluster", "it is another API server's etcd")
NOTHING = entry(algorithm="None")
REWRITES = entry(rewrite="OnWrite", algorithm="None") | {"stage": "beta"}


def server(release: int, oldest: int | None, emulation: int | None = None) -> ApiServerStatus:
    """A 1.`release`."""
    return ApiServerStatus(
        version=f"v1.{release}.0",
        emulation=f"1.{emulation or release}",
        min_compatibility=None if oldest is None else f"1.{oldest}",
    )


@pytest.mark.parametrize(
    ("answer", "found"),
    [
        (V1_37, {"version": "v1.37.2", "emulation": "1.37", "minCompatibility": "1.36"}),
        ({"gitVersion": "v1.29.1-gke.5+abc"}, {"version": "v1.29.1-gke.5+abc"}),
        ({"gitVersion": "<b>"}, None),
        ({"gitVersion": 38}, None),
        ({}, None),
    ],
)
def test_what_an_api_server_says_of_itself_is_read(answer: Any, found: Any) -> None:
    """The real answer of 1.37, whose default is the release before the emulated one."""
    told = read_version(answer)
    assert (told and told.to_wire()) == found


@pytest.mark.parametrize(
    ("spec", "version", "reason"),
    [
        (KEP_SAMPLE, server(37, 36), "MinCompatibilityTooLow"),
        (KEP_SAMPLE, server(38, 37), "MinCompatibilityTooLow"),
        (KEP_SAMPLE, server(38, 38), None),
        (KEP_SAMPLE, server(39, 38), None),
        (KEP_SAMPLE, server(39, 36, emulation=37), "MinCompatibilityTooLow"),
        (KEP_SAMPLE, server(30, None), "MinCompatibilityTooLow"),
        (KEP_SAMPLE, server(39, None), "VersionUnknown"),
        (KEP_SAMPLE, UNKNOWN, "NotThisCluster"),
        (NOTHING, server(29, 28), None),
        (NOTHING, server(39, None), None),
        (NOTHING, UNKNOWN, None),
        (REWRITES, server(38, 38), "FieldTooNew"),
        (REWRITES, server(39, 37, emulation=38), "FieldTooNew"),
        (REWRITES, server(39, 38), "FieldTooNew"),
        (entry(rewrite="Eager") | {"stage": "beta"}, server(38, 38), None),
        (REWRITES, UNKNOWN, "FieldTooNew"),
    ],
)
def test_a_file_waits_for_a_release_that_starts_with_it(
    spec: Any, version: ApiServerStatus | Condition, reason: str | None
) -> None:
    """One that compresses nothing starts at any; what is not known is no yes."""
    parsed = file_of(spec).spec
    assert parsed is not None
    refusal = why_server_cannot_load(parsed, version)
    assert (refusal and refusal.reason) == reason
    if refusal is not None:
        known = reason in ("MinCompatibilityTooLow", "FieldTooNew")
        assert refusal.status is (False if known else None)


@pytest.mark.parametrize("oldest", range(34, 42))
def test_the_gate_agrees_with_the_reader_of_the_file(oldest: int) -> None:
    """What is let through is what a process of that minimum compatibility version loads."""
    file = file_of(KEP_SAMPLE)
    assert file.spec is not None
    faults = parse_with_problems(
        file.data, stage=Stage.ALPHA, min_compatibility_version=f"1.{oldest}"
    )[1]
    assert (why_server_cannot_load(file.spec, server(oldest + 1, oldest)) is None) == (not faults)


def test_the_refusal_says_what_is_there_what_is_needed_and_where() -> None:
    """And that behind a load balancer it is one replica's answer."""
    spec, version = file_of(KEP_SAMPLE).spec, read_version(V1_37)
    assert spec is not None
    assert version is not None
    refusal = why_server_cannot_load(spec, version)
    assert refusal is not None
    for words in (
        "this policy needs Kubernetes 1.38, but",
        "v1.37.2, minimum compatibility version 1.36",
        "spec.resources[1].algorithm compresses",
        "--min-compatibility-version=1.38",
        "Behind a load balancer other replicas may differ",
    ):
        assert words in refusal.message


@pytest.mark.parametrize(
    ("version", "words"),
    [
        (server(37, 36), "v1.37.0, minimum compatibility version 1.36, and cannot load it"),
        (server(38, 38), "behind a load balancer other replicas may differ"),
        (UNKNOWN, "ConfigMap x has the file"),
    ],
)
def test_a_published_file_is_told_with_who_can_load_it(version: Any, words: str) -> None:
    """A release without the proposal does not start with the flag."""
    found = published_condition("x", version)
    assert found.status is True
    assert words in found.message


REF = ObjectRef(COMPRESSIONS, "ns", "policy", "uid-1")


def _another_file(obj: dict[str, Any]) -> None:
    obj["data"]["storage-compression.yaml"] = "resources: []"


def _another_hash(obj: dict[str, Any]) -> None:
    obj["metadata"]["annotations"] = {"etcdmaint.io/storage-compression-hash": "sha256:00"}


def _no_annotations(obj: dict[str, Any]) -> None:
    del obj["metadata"]["annotations"]


def _more_data(obj: dict[str, Any]) -> None:
    obj["data"]["more"] = "x"


def _no_data(obj: dict[str, Any]) -> None:
    del obj["data"]


def _binary_data(obj: dict[str, Any]) -> None:
    obj["binaryData"] = {"x": "eA=="}


@pytest.mark.parametrize(
    "change",
    [_another_file, _another_hash, _no_annotations, _more_data, _no_data, _binary_data],
)
def test_whatever_another_client_changed_in_a_config_map_is_put_right(change: Any) -> None:
    """Byte-stable otherwise, and what people note in its metadata stays."""
    file = file_of(KEP_SAMPLE)
    made = config_map_manifest("x", REF, file, None)
    assert config_map_manifest("x", REF, file, made) == made
    assert is_owned(made, REF)
    changed = copy.deepcopy(made)
    change(changed)
    assert config_map_manifest("x", REF, file, changed) == made
    noted = copy.deepcopy(made)
    noted["metadata"]["annotations"]["team"] = noted["metadata"]["labels"]["team"] = "storage"
    noted["metadata"]["resourceVersion"] = "7"
    assert config_map_manifest("x", REF, file, noted) == noted


@pytest.mark.parametrize("owners", [None, [], [{"uid": "uid-2"}]])
def test_a_config_map_of_another_owner_is_not_ours(owners: Any) -> None:
    foreign = config_map_manifest("x", REF, file_of(KEP_SAMPLE), None)
    foreign["metadata"]["ownerReferences"] = owners
    assert not is_owned(foreign, REF)


def test_a_name_that_selects_nothing_does_not_hide_that_secrets_are_selected() -> None:
    valid = read_policy(stored(entry(resources=["deployments", "secrets"]))).valid
    assert (valid.status, valid.reason) == (True, "SecretsSelected")
    assert valid.message.endswith("'deployments' matches no resource: write 'deployments.apps'")
