"""What is published: the same bytes from the same commit, and an image that is small and complete."""

import gzip
import hashlib
import io
import json
import os
import tarfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml
from cryptography.hazmat.backends.openssl import backend

import etcdmaint
from scripts.distribution import image, image_archive, image_builder, release
from tests.controlplane import cache
from tests.node import machine
from tests.release.builds import small_bundle
from tests.sampling import soak

LARGEST_IMAGE = 250e6
BUILDERS = [None, *soak("buildah")]


@pytest.fixture
def archive(builder: str | None) -> Path:
    if not builder and not image.can_bundle():
        pytest.skip("the image without a builder needs micromamba or conda")
    try:
        return image.archive(builder)
    except image.CannotBuild as reason:
        if machine.required():
            raise
        pytest.skip(str(reason))


def layers(archive: Path) -> Iterator[bytes]:
    with tarfile.open(archive) as whole:
        for name in described(whole, "manifest.json")[0]["Layers"]:
            yield gzip.decompress(content(whole, name))


def described(whole: tarfile.TarFile, name: str) -> Any:
    return json.loads(content(whole, name))


def content(whole: tarfile.TarFile, name: str) -> bytes:
    file = whole.extractfile(name)
    assert file is not None
    return file.read()


def checksum(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


@contextmanager
def umask(mask: int) -> Iterator[None]:
    before = os.umask(mask)
    try:
        yield
    finally:
        os.umask(before)


def test_the_chart_has_the_version_of_the_package_and_its_image() -> None:
    chart = yaml.safe_load((image.ROOT / "deploy/chart/etcdmaint/Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == image.version() == etcdmaint.__version__


@pytest.mark.parametrize("build", [release.build_wheel, release.build_chart])
def test_a_package_has_the_same_bytes_when_it_is_built_again(
    tmp_path: Path, build: Callable[[Path, Path], None]
) -> None:
    packages = []
    for name, mask in (("first", 0o022), ("second", 0o027)):
        folder = tmp_path / name
        (folder / "dist").mkdir(parents=True)
        with umask(mask):
            source = release.export(folder)
            if packages:
                # As if the second one were built on another day.
                for path in source.rglob("*"):
                    os.utime(path, (1e9, 1e9))
            build(source, folder / "dist")
        (package,) = (folder / "dist").iterdir()
        packages.append(package)
    assert checksum(packages[0]) == checksum(packages[1])


def test_the_chart_does_not_tell_when_it_was_packed(tmp_path: Path) -> None:
    (tmp_path / "dist").mkdir()
    release.build_chart(release.export(tmp_path), tmp_path / "dist")
    (package,) = (tmp_path / "dist").iterdir()
    with tarfile.open(package) as files:
        assert {member.mtime for member in files} == {release.commit_time()}


@pytest.mark.node
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("builder", BUILDERS)
def test_the_image_is_small_and_lists_what_is_in_it(archive: Path, builder: str | None) -> None:
    unpacked = list(layers(archive))
    assert sum(map(len, unpacked)) < LARGEST_IMAGE
    components = release.bill_of_materials(archive)["components"]
    names = {each["name"] for each in components}
    assert {"glibc", "grpcio", "kopf", "tzdata"} <= names
    inside = {
        place["location"].split("/site-packages/")[1].partition("/")[0]: each
        for each in components
        for place in each.get("evidence", {}).get("occurrences", ())
    }
    assert inside["grpc"]["name"] == "boringssl"
    # The tests have the same wheel.
    version = backend.openssl_version_text().split()[1]
    assert inside["cryptography"]["cpe"].startswith(f"cpe:2.3:a:openssl:openssl:{version}:")
    if builder:
        assert {"ca-certificates", "libssl3t64", "python"} <= names
        (glibc,) = (each for each in components if each["name"] == "glibc")
        assert glibc["purl"].endswith("&distro=debian-13")
    else:
        assert {"certifi", "openssl", "python"} <= names
        assert len(unpacked) == 1


@pytest.mark.node
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("builder", BUILDERS)
def test_the_image_starts_as_the_released_ones_do(archive: Path) -> None:
    config = json.loads(image_archive.read(archive).config)["config"]
    assert (config["Entrypoint"], config["Cmd"]) == (["/opt/etcdmaint/bin/etcdmaint"], ["--help"])
    assert (config["User"], config["WorkingDir"]) == ("65532:65532", "/tmp")
    variables = dict(setting.split("=", 1) for setting in config["Env"])
    assert variables["PATH"].startswith("/opt/etcdmaint/bin:")
    assert variables["ETCDMAINT_REVISION"] == config["Labels"]["org.opencontainers.image.revision"]


def test_the_layer_has_no_time_or_umask_of_the_machine(tmp_path: Path) -> None:
    first, second = small_bundle(tmp_path / "first"), small_bundle(tmp_path / "second")
    for path in second.rglob("*"):
        os.utime(path, (1e9, 1e9))
        path.chmod(path.stat().st_mode & 0o700)
    assert image.of_bundle(first, "amd64") == image.of_bundle(second, "amd64")


@pytest.mark.soak
@pytest.mark.node
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("builder", [None, "buildah"])
def test_the_image_has_the_same_bytes_when_it_is_built_again(
    archive: Path, builder: str | None, tmp_path: Path
) -> None:
    again = tmp_path / "again.tar"
    # Another build would take the image's name in between.
    with cache.exclusive(archive.parent, print):
        image.build(again, builder)
    assert checksum(again) == checksum(archive)


@pytest.mark.soak
@pytest.mark.node
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("builder", ["buildah"])
def test_the_dockerfile_gives_any_user_the_files_of_a_private_checkout(
    archive: Path, builder: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    checkout = release.export(tmp_path)
    for path in checkout.rglob("*"):
        path.chmod(path.stat().st_mode & ~0o027)
    monkeypatch.setattr(image_builder, "ROOT", checkout)
    with cache.exclusive(archive.parent, print), umask(0o027):
        image.build(tmp_path / "private.tar", builder)
    modes = {}
    for layer in image_archive.read(tmp_path / "private.tar").layers:
        with tarfile.open(fileobj=io.BytesIO(layer)) as files:
            modes |= {each.name: each.mode & 0o777 for each in files if not each.issym()}
    assert (modes["opt/etcdmaint/bin/etcdmaint"], modes["opt/etcdmaint/LICENSE"]) == (0o755, 0o644)
    assert {modes[name] for name in modes if name.startswith("opt/etcdmaint")} == {0o644, 0o755}


def test_without_any_tool_the_image_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    with pytest.raises(image.CannotBuild, match="micromamba or conda on Linux, or else Docker"):
        image.archive()
    with pytest.raises(image.CannotBuild, match="podman is not installed"):
        image_builder.build("podman", Path("unused"), image.name(), {})
