"""Every reader of YAML has the same limits."""

import gc
import re
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

import etcdmaint
from etcdmaint import yaml_reader
from etcdmaint.compression import document
from etcdmaint.errors import InvalidInput
from etcdmaint.host.api_server_manifest import ApiServerManifest
from etcdmaint.host.root import HostRoot
from etcdmaint.kube.auth import kubeconfig

ALIASES = "has too many values behind its aliases"
NESTED = "a0: &a0 [x,x,x,x,x,x,x,x,x]\n" + "".join(
    f"a{n}: &a{n} [{','.join([f'*a{n - 1}'] * 9)}]\n" for n in range(1, 11)
)
FAULTS = {
    "aliases of aliases": (NESTED, ALIASES),
    "a long text many times": (f"a: &a {'x' * 10_000}\nb: [{'*a,' * 500}]", ALIASES),
    "an alias inside its node": ("a: &a [*a]", ALIASES),
    "deep": ("[" * 300, "is nested too deeply"),
    "deep by aliases": (
        f"a: &a {'[' * 200}{']' * 200}\nb: {'[' * 200}*a{']' * 200}",
        "is nested too deeply",
    ),
    "large": ("#" * (4 << 20) + "\na: b", "is larger than 4 MiB"),
}


def _of_host(path: Path) -> str:
    root = HostRoot()
    assert root.mapping(path) == {}
    return root.problems[0]


def _raised_by(read: Callable[[Path], object]) -> Callable[[Path], str]:
    def fault(path: Path) -> str:
        with pytest.raises(InvalidInput) as raised:
            read(path)
        return str(raised.value)

    return fault


READERS = {
    "installer": _of_host,
    "manifest": _raised_by(ApiServerManifest.read),
    "kubeconfig": _raised_by(kubeconfig._read),
    "policy": lambda path: str(document.parse(path.read_bytes())),
}


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("case", FAULTS)
def test_each_reader_names_the_limit(tmp_path: Path, reader: str, case: str) -> None:
    text, fault = FAULTS[case]
    (path := tmp_path / "config.yaml").write_text(text)
    assert fault in READERS[reader](path)


@pytest.mark.parametrize(
    ("reader", "fault"),
    [
        ("installer", "is not a valid YAML mapping"),
        ("manifest", "is not the manifest of one Pod"),
        ("kubeconfig", "it is no YAML"),
    ],
)
@pytest.mark.parametrize(
    "value", ["!!bool perhaps", "!!int ''", "!!float ''", "!!float " + "1:" * 200 + "1", "9" * 5000]
)
def test_a_value_that_does_not_fit_its_type_is_refused(tmp_path, reader, fault, value):
    (path := tmp_path / "config.yaml").write_text(f"a: {value}")
    assert fault in READERS[reader](path)


def test_the_garbage_collector_runs_again_after_an_error():
    with pytest.raises(yaml.YAMLError):
        yaml_reader.load("a: !!timestamp soon")
    assert gc.isenabled()


def test_ordinary_aliases_are_followed() -> None:
    assert yaml_reader.load("a: &a {x: 1}\nb: {<<: *a, y: 2}")["b"] == {"x": 1, "y": 2}


def test_a_later_document_is_read_only_when_it_is_asked_for() -> None:
    assert next(yaml_reader.load_all(f"a: b\n---\n{NESTED}")) == {"a": "b"}


def test_a_stored_value_opens_whole_but_its_aliases_are_limited() -> None:
    many = f"[{'x,' * 100_001}]"
    with pytest.raises(yaml_reader.UnreadableYaml, match=r"has too many values$"):
        yaml_reader.load(many)
    assert len(yaml_reader.load(many, stored=True)) == 100_001
    with pytest.raises(yaml_reader.UnreadableYaml, match=ALIASES):
        yaml_reader.load(NESTED, stored=True)


def test_a_large_kubeconfig_may_have_more_values() -> None:
    """`oc project` adds a context for each namespace."""
    context = "- {context: {cluster: api-prod, namespace: shop, user: admin}, name: shop/api-prod/admin}\n"
    assert len(yaml_reader.load(f"contexts:\n{context * 9200}")["contexts"]) == 9200


def test_no_other_module_parses_yaml() -> None:
    call = re.compile(r"\byaml\.(\w*load\w*|compose\w*|parse)\(|get_single_data")
    sources = Path(etcdmaint.__file__).parent.rglob("*.py")
    assert [path.name for path in sources if call.search(path.read_text())] == ["yaml_reader.py"]
