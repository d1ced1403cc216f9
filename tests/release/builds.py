"""Stand-ins for what `make release` builds: small, and also for an architecture that cannot be built here."""

import json
import subprocess
from collections.abc import Mapping
from pathlib import Path

from scripts.distribution import bundle, image, image_archive, release
from tests.controlplane import build


def small_bundle(folder: Path) -> Path:
    """A folder with a bundle's launcher, which does nothing."""
    (folder / "bin").mkdir(parents=True)
    (folder / "bin/etcdmaint").write_text("#!/bin/sh\n")
    (folder / "bin/etcdmaint").chmod(0o755)
    return folder


def small_image(folder: Path, architecture: str, revision: str = "") -> Path:
    """An image's archive; its configuration and layer are made as the real one's are."""
    made = image.of_bundle(small_bundle(folder / "tree"), architecture)
    if revision:
        made = made.labelled("org.opencontainers.image.revision", revision)
    path = folder / f"etcdmaint-{image.version()}-image.tar"
    image_archive.write(made, path, image.name())
    return path


def small_build(folder: Path, architecture: str, revision: str = "") -> Path:
    """A dist/ with the real chart."""
    prefix = f"etcdmaint-{image.version()}"
    archive = small_image(folder, architecture, revision)
    tree = (folder / "tree").rename(folder.with_name(f"tree-of-{folder.name}"))
    bundle.pack(tree, folder / f"{prefix}-linux-{architecture}.tar.gz")
    bill = release.bill_of_materials(archive)
    if revision:
        bill["metadata"]["properties"] = [{"name": release.COMMIT, "value": revision}]
    (folder / f"{prefix}-image.cdx.json").write_text(json.dumps(bill))
    (folder / f"{prefix}-py3-none-any.whl").touch()
    release.build_chart(image.ROOT, folder)
    release.write_checksums(folder)
    return folder


def make(
    user: Mapping[str, str], *arguments: str, answer: str = "", cwd: Path = image.ROOT
) -> subprocess.CompletedProcess[str]:
    """Run make as the user."""
    command = ["make", *arguments]
    return subprocess.run(
        command, cwd=cwd, env=user, input=answer, capture_output=True, text=True, check=False
    )


def output(user: Mapping[str, str], tool: str, *arguments: str | Path) -> str:
    """What a tool prints for the user."""
    command = [build.program(tool), *arguments]
    done = subprocess.run(command, env=user, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout
