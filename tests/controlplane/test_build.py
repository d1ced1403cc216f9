"""The programs under test are the pinned ones, and are built no more often than needed."""

import dataclasses
import hashlib
import re
import threading
from pathlib import Path

import pytest

from . import build, cache, conda, golang
from .programs import PROGRAMS

pytestmark = pytest.mark.platform

_PINNED = PROGRAMS["etcdctl"].version
_INSTALLS = """
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin" && echo prebuilt > "$2/bin/kube-apiserver"
"""


def test_another_version_among_the_given_assets_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _program(tmp_path / "etcdctl", says=f"etcdctl version: {_PINNED}1")
    monkeypatch.setenv("ETCDMAINT_TEST_ASSETS", str(tmp_path))

    with pytest.raises(
        build.ProgramUnavailable, match=f"is not etcdctl {_PINNED} but says.*{_PINNED}1"
    ):
        build.program("etcdctl")


def test_the_pinned_version_among_the_given_assets_is_taken(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _program(tmp_path / "etcdctl", says=f"etcdctl version: {_PINNED}\\nAPI version: 3.7")
    monkeypatch.setenv("ETCDMAINT_TEST_ASSETS", str(tmp_path))

    assert build.program("etcdctl") == tmp_path / "etcdctl"


def test_an_asset_that_cannot_be_run_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "etcd").write_bytes(b"\x7fELF of another machine")
    (tmp_path / "etcd").chmod(0o755)
    monkeypatch.setenv("ETCDMAINT_TEST_ASSETS", str(tmp_path))

    with pytest.raises(build.ProgramUnavailable, match="cannot be run"):
        build.program("etcd")


def test_an_unknown_program_is_answered_with_the_known_ones() -> None:
    with pytest.raises(build.ProgramUnavailable, match="kube-apiserver"):
        build.program("kube-dns")


# promtool's module counts in another way than promtool does, and any version of it will do.
@pytest.mark.parametrize(
    "name", [name for name, p in PROGRAMS.items() if p.module and not p.from_path]
)
def test_the_version_asked_for_is_the_version_that_the_module_pins(name: str) -> None:
    program = PROGRAMS[name]
    module = re.match(r"(?:[\w.-]+/)+v\d+|k8s\.io/kubernetes|[\w./-]+?(?=/cmd/|$)", program.package)
    assert module is not None

    go_mod = (program.module_dir / "go.mod").read_text()

    assert re.search(
        rf"^\s*(?:require )?{module.group()} v{program.pseudo_version or program.version}\b",
        go_mod,
        re.MULTILINE,
    )


def test_a_program_whose_version_does_not_matter_is_taken_from_the_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _program(tmp_path / "promtool", says="promtool, version 2.42.0")
    monkeypatch.delenv("ETCDMAINT_TEST_ASSETS", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))

    assert build.find("promtool") == tmp_path / "promtool"


@pytest.mark.parametrize(
    ("client", "script", "reason"),
    [
        ("micromamba", _INSTALLS, None),
        ("conda", _INSTALLS, None),
        ("micromamba", _INSTALLS.replace("prebuilt", "other"), "does not have the pinned hash"),
        ("micromamba", "", "has no kube-apiserver"),
        ("micromamba", "echo nothing provides it >&2; exit 1", "nothing provides it"),
        ("no-client", "", "needs micromamba or conda"),
    ],
    ids=["micromamba", "conda", "another-hash", "no-program", "no-package", "no-client"],
)
def test_a_program_with_the_pinned_hash_is_taken_from_conda_forge_and_otherwise_built(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, client: str, script: str, reason: str | None
) -> None:
    """Scripts stand in for the clients and for the compiler: the real ones cannot be made to fail."""
    wanted = PROGRAMS["kube-apiserver-1.34"]
    assert wanted.prebuilt is not None
    package = dataclasses.replace(wanted.prebuilt, sha256=hashlib.sha256(b"prebuilt\n").hexdigest())
    monkeypatch.setitem(PROGRAMS, wanted.name, dataclasses.replace(wanted, prebuilt=package))
    (tmp_path / client).write_text(f"#!/bin/sh\nPATH=/usr/bin:/bin\n{script}\n")
    (tmp_path / client).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("ETCDMAINT_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("ETCDMAINT_TEST_ASSETS", raising=False)
    monkeypatch.setattr(conda.platform, "machine", lambda: "x86_64")
    monkeypatch.setattr(golang, "_installed", lambda: ())
    monkeypatch.setattr(build, "_build", lambda *given: given[3].write_text("built\n"))
    said: list[str] = []

    path = build.program(wanted.name, said.append)

    assert path.read_text() == ("built\n" if reason else "prebuilt\n")
    assert (reason or "taking it from conda-forge") in said[-1]


def test_a_release_without_pinned_source_says_that_it_needs_conda(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("ETCDMAINT_CACHE", str(tmp_path))
    monkeypatch.delenv("ETCDMAINT_TEST_ASSETS", raising=False)

    with pytest.raises(build.ProgramUnavailable, match=r"comes only from .* micromamba or conda"):
        build.program("kube-apiserver-1.30", print)


def test_a_key_changes_with_whatever_could_change_the_program(tmp_path: Path) -> None:
    (tmp_path / "go.mod").write_text("module a")
    (tmp_path / "go.sum").write_text("b v1")
    keys = [cache.key(tmp_path, "1.26.8", "-trimpath"), cache.key(tmp_path, "1.26.9", "-trimpath")]
    keys.append(cache.key(tmp_path, "1.26.8", "-race"))
    (tmp_path / "go.sum").write_text("b v2")
    keys.append(cache.key(tmp_path, "1.26.8", "-trimpath"))

    assert len(set(keys)) == 4


def test_two_builders_take_turns(tmp_path: Path) -> None:
    said: list[str] = []
    waiting, entered = threading.Event(), threading.Event()

    def say(text: str) -> None:
        said.append(text)
        waiting.set()

    def second() -> None:
        with cache.exclusive(tmp_path / "etcd37", say):
            entered.set()

    with cache.exclusive(tmp_path / "etcd37", say):
        builder = threading.Thread(target=second)
        builder.start()
        assert waiting.wait(10)
        assert not entered.is_set()
    builder.join(10)

    assert entered.is_set()
    assert said == ["etcd37: another build is under way, waiting for it"]


def test_a_go_that_is_too_old_gives_way_to_the_pinned_wheel(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "go.mod").write_text("module a\n\ngo 1.26.0\n")
    monkeypatch.setattr(golang, "_installed", lambda: ((Path("/old/go"), "1.19.8"),))

    chosen = golang.toolchain(tmp_path, tmp_path / "cache")

    assert chosen.wheel
    assert chosen.command.is_relative_to(tmp_path / "cache")


def _program(path: Path, says: str) -> None:
    path.write_text(f"#!/bin/sh\nprintf '{says}\\n'\n")
    path.chmod(0o755)
