"""`etcdmaint storage validate`, and what it renders."""

import json
from pathlib import Path

import pytest

from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression.policy import Policy
from tests.unit.cli.commandline import CommandLine, one_sentence

POLICY = """\
apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
compressionResources:
  - resources: [events]
    algorithm: None
  - resources: ["*.*"]
    algorithm: Deflate
    minSize: 2Ki
"""
DRAFT = POLICY.replace("compressionResources", "resources")
ENCRYPTION = """\
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - aescbc: {keys: [{name: one, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
      - identity: {}
"""
OBJECT = """\
apiVersion: etcdmaint.io/v1alpha1
kind: StorageCompressionConfiguration
metadata: {name: all}
spec:
  resources:
    - resources: [events]
      algorithm: None
    - resources: ["*.*"]
      algorithm: Deflate
      minSize: 2Ki
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "file.yaml"


def test_good_files_of_each_kind_are_told_with_their_hash(
    etcdmaint: CommandLine, file: Path
) -> None:
    """The hash that every process in front of one etcd must have."""
    for text, kind in (
        (POLICY, "StorageCompressionConfiguration"),
        (ENCRYPTION, "EncryptionConfiguration"),
        (OBJECT, "StorageCompressionConfiguration"),
    ):
        file.write_text(text)
        said = etcdmaint("storage", "validate", str(file))
        assert said.code == 0, said.everything
        assert f"a valid {kind}, sha256:" in said.out
    file.write_text(ENCRYPTION)
    assert "warning" in etcdmaint("storage", "validate", str(file)).out, "aescbc writes"
    file.write_text(POLICY)
    told = json.loads(etcdmaint("storage", "validate", str(file), "-o", "json").out)
    loaded = Policy.load(POLICY.encode(), stage=Stage.ALPHA, min_compatibility_version="1.38")
    assert told["hash"] == loaded.hash


def test_every_fault_of_a_policy_is_told_with_its_line(etcdmaint: CommandLine, file: Path) -> None:
    file.write_text(
        POLICY.replace("2Ki", "63").replace("algorithm: None", "algorithm: Gzip")
        + "  - resources: [pods]\n    algorithm: Deflate\n    level: 9\n"
    )
    said = etcdmaint("storage", "validate", str(file))
    assert said.code == 1
    assert [
        line.removeprefix(f"{file}: ").partition(": ")[0] for line in said.out.splitlines()
    ] == [
        "line 5",
        "line 8",
        "line 9",
        "line 11",
    ]
    told = json.loads(etcdmaint("storage", "validate", str(file), "-o", "json").out)
    assert not told["valid"]
    assert [(each["line"], each["field"]) for each in told["problems"]] == [
        (5, "compressionResources[0].algorithm"),
        (8, "compressionResources[1].minSize"),
        (9, "compressionResources[2].resources[0]"),
        (11, "compressionResources[2].level"),
    ]


def test_every_fault_of_an_encryption_configuration_is_told_without_its_keys(
    etcdmaint: CommandLine, file: Path
) -> None:
    file.write_text(
        ENCRYPTION.replace("resources: [secrets]", "resources: [Secrets]")
        .replace("MDEy", "hunter2!")
        .replace("identity: {}", "kms: {apiVersion: v9}")
    )
    said = etcdmaint("storage", "validate", str(file))
    assert said.code == 1
    assert {"line 4", "line 6", "line 7"} <= {
        line.removeprefix(f"{file}: ").partition(": ")[0] for line in said.out.splitlines()
    }
    assert "hunter2" not in said.everything


def test_the_stage_and_the_oldest_reader_decide(etcdmaint: CommandLine, file: Path) -> None:
    file.write_text(POLICY + "    rewrite: OnWrite\n")
    assert etcdmaint("storage", "validate", str(file)).code == 1
    assert etcdmaint("storage", "validate", str(file), "--stage=beta").code == 1
    file.write_text(OBJECT + "      rewrite: OnWrite\n")
    assert etcdmaint("storage", "validate", str(file)).code == 1
    for flags, code in (([], 0), (["--render"], 1)):
        said = etcdmaint("storage", "validate", str(file), "--stage=beta", *flags)
        assert said.code == code
        assert "line 11: spec.resources[1].rewrite: Kubernetes 1.38 has no such" in said.out
    file.write_text(POLICY)
    said = etcdmaint("storage", "validate", str(file), "--min-compatibility-version=1.37")
    assert said.code == 1
    assert "line 7: compressionResources[1].algorithm" in said.out
    assert etcdmaint("storage", "validate", str(file), "--min-compatibility-version=x").code == 2


@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("kind: Pod\napiVersion: v1\n", "kind"),
        ("[1, 2]", "kind"),
        ("a: [", "not readable as YAML"),
        ("", "is empty"),
        ("!!python/object:os.system {}", "kind"),
        ("{a: &a [*a]}", "aliases"),
    ],
)
def test_what_is_neither_is_told(etcdmaint: CommandLine, file: Path, text: str, fault: str) -> None:
    file.write_text(text)
    said = etcdmaint("storage", "validate", str(file))
    assert said.code == 1, said.everything
    assert fault in said.out


def test_a_file_that_is_not_there_is_wrong_usage(etcdmaint: CommandLine) -> None:
    said = etcdmaint("storage", "validate", "/does/not/exist")
    assert said.code == 2
    assert "/does/not/exist" in one_sentence(said)


def test_what_is_rendered_loads_and_means_the_same(etcdmaint: CommandLine, file: Path) -> None:
    """No default is written out, and the strict loader takes it."""
    file.write_text(OBJECT)
    said = etcdmaint("storage", "validate", "--render", str(file))
    assert said.code == 0
    rendered = Policy.load(said.out.encode(), stage=Stage.ALPHA, min_compatibility_version="1.38")
    written = Policy.load(POLICY.encode(), stage=Stage.ALPHA, min_compatibility_version="1.38")
    assert rendered.rules == written.rules
    assert "rewrite" not in said.out
    assert etcdmaint("storage", "validate", "--render", str(file)).out == said.out
    assert rendered.hash in etcdmaint("storage", "validate", str(file)).out


def test_an_object_with_faults_is_not_rendered_and_they_are_told_by_its_own_lines(
    etcdmaint: CommandLine, file: Path
) -> None:
    file.write_text(
        OBJECT.replace("2Ki", "1")
        + "    - {resources: [pods], algorithm: Deflate}\n    - resources: pods\n"
    )
    for flags in (["--render"], []):
        said = etcdmaint("storage", "validate", *flags, str(file))
        assert said.code == 1
        assert "line 12: spec.resources[3]" in said.everything
    file.write_text(OBJECT.replace("2Ki", "1"))
    said = etcdmaint("storage", "validate", "--render", str(file))
    assert said.code == 1
    assert said.out.startswith(f"{file}: line 10: spec.resources[1].minSize")
    file.write_text(OBJECT + "  stage: gamma\n")
    assert "line 11: spec.stage" in etcdmaint("storage", "validate", str(file)).out
    file.write_text(OBJECT.replace("\n  resources:", "\n  compressionResources:"))
    assert "in spec.resources" in etcdmaint("storage", "validate", "--render", str(file)).out
    file.write_text(ENCRYPTION)
    assert "is not a Storage" in one_sentence(
        etcdmaint("storage", "validate", "--render", str(file))
    )


@pytest.mark.parametrize("value", ["2024-01-01", "[1]", "{a: b}", "2024-01-01T00:00:00Z"])
@pytest.mark.parametrize("name", ["minSize", "rewrite"])
def test_what_no_json_can_hold_is_a_fault_of_the_file(
    etcdmaint: CommandLine, file: Path, name: str, value: str
) -> None:
    """YAML has dates, and more; nothing of that is a fault of ours."""
    file.write_text(OBJECT.replace("minSize: 2Ki", f"{name}: {value}"))
    said = etcdmaint("storage", "validate", "--render", "--stage=beta", str(file))
    assert said.code == 1
    assert f".{name}: must be " in said.out, said.everything


def test_the_drafts_file_is_refused_and_converted(etcdmaint, file):
    file.write_text(DRAFT.replace("[events]", "[events.events.k8s.io]"))
    said = etcdmaint("storage", "validate", str(file))
    assert said.code == 1
    assert "line 3: resources: an API server will not start" in said.out
    converted = etcdmaint("storage", "validate", "--render", str(file)).out
    file.write_text(OBJECT)
    assert converted == etcdmaint("storage", "validate", "--render", str(file)).out
    file.write_text(POLICY)
    assert etcdmaint("storage", "validate", "--render", str(file)).out == POLICY


def test_a_name_that_api_servers_accept_and_no_resource_has_gets_a_warning(etcdmaint, file):
    file.write_text(POLICY.replace("[events]", "[pods/status]"))
    said = etcdmaint("storage", "validate", str(file))
    assert said.code == 0
    assert "warning: 'pods/status' matches no resource" in said.out


def test_the_objects_of_a_manifest_are_found_among_its_documents(etcdmaint, file):
    file.write_text(OBJECT)
    alone = etcdmaint("storage", "validate", "--render", str(file)).out
    file.write_text(f"kind: Other\n---\n{OBJECT}---\n", encoding="utf-8-sig", newline="\r\n")
    assert etcdmaint("storage", "validate", "--render", str(file)).out == alone
    file.write_text(f"{OBJECT}---\n{OBJECT}")
    assert etcdmaint("storage", "validate", str(file)).code == 0
    assert "takes one" in one_sentence(etcdmaint("storage", "validate", "--render", str(file)))
    file.write_text(f"{OBJECT}---\n{OBJECT.replace('2Ki', '1')}")
    assert "line 21: spec.resources[1].minSize" in etcdmaint("storage", "validate", str(file)).out


def test_a_file_for_an_api_server_has_one_document(etcdmaint, file):
    file.write_text(f"kind: Other\n---\n{POLICY}")
    said = etcdmaint("storage", "validate", "--render", str(file))
    assert said.code == 1
    assert "more than one YAML document" in said.out


@pytest.mark.parametrize(
    "command",
    [
        ("validate", "/dev/zero"),
        ("scan", "--policy", "/dev/zero"),
        ("scan", "--encryption-config", "/dev/zero"),
    ],
    ids=" ".join,
)
def test_a_file_without_an_end_is_too_large(etcdmaint: CommandLine, command: list[str]) -> None:
    said = etcdmaint("storage", *command)
    assert said.code in (1, 2)
    assert "/dev/zero" in said.everything
    assert "is larger than" in said.everything


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("deployments", "'deployments.apps'"),
        ("deployment.apps", "'deployments.apps'"),
        ("deployments.v1.apps", "'deployments.apps'"),
        ("deployments.batch", "'deployments.apps'"),
        ("configmap", "'configmaps'"),
        ("cm", "'configmaps'"),
        ("pods.core", "'pods'"),
        ("networkpolicy.networking.k8s.io", "'networkpolicies.networking.k8s.io'"),
        ("crds", "'customresourcedefinitions.apiextensions.k8s.io'"),
        ("widgets", "a custom resource as PLURAL.GROUP"),
        ("*.core", "the group's full name"),
    ],
)
def test_a_name_that_selects_nothing_is_valid_and_gets_the_right_one(etcdmaint, file, name, advice):
    file.write_text(POLICY.replace("[events]", f"['{name}']"))
    said = etcdmaint("storage", "validate", str(file))
    assert said.code == 0
    assert f"warning: '{name}' matches no " in said.out
    assert f"resource: write {advice}" in said.out


@pytest.mark.parametrize(
    "name",
    ["endpoints", "jobs.batch", "services.example.com", "*.batch", "*.example.com"],
)
def test_a_name_that_can_select_something_gets_no_warning(etcdmaint, file, name):
    file.write_text(POLICY.replace("[events]", f"['{name}']"))
    said = etcdmaint("storage", "validate", str(file))
    assert (said.code, "matches no" in said.everything) == (0, False)
