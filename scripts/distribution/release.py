"""Make everything that is published, in dist/: the same bytes each time from the same commit.

The bundle and the image for this machine's architecture, the chart, the wheel, what is in the image (CycloneDX)
and the checksums of them all. publish.py pushes them. Standard library only.
"""

import email
import gzip
import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

from scripts.bundle_packages import CannotBundle
from scripts.distribution import bundle, image
from tests.controlplane.build import ProgramUnavailable, program

DIST = image.ROOT / "dist"
# In the list of packages: the property with the commit, and the kind of link to a package's source code.
COMMIT = "etcdmaint:commit"
SOURCE_CODE = "source-distribution"
# As advisories name them.
_VENDORS = {"glibc": "gnu", "openssl": "openssl"}


def _git(*arguments: str) -> str:
    command = ["git", *arguments]
    return subprocess.run(
        command, cwd=image.ROOT, capture_output=True, text=True, check=True
    ).stdout.strip()


def commit_time() -> int:
    """When the commit was made, in seconds: no published file has a later time."""
    return int(_git("log", "-1", "--format=%ct"))


def export(folder: Path) -> Path:
    """The commit's own files: no leftovers of earlier builds, and no umask, get into a package."""
    packed = folder / "source.tar"
    _git("-c", "tar.umask=0022", "archive", f"--output={packed}", "--prefix=source/", "HEAD")
    command = [
        "tar",
        "--extract",
        "--preserve-permissions",
        f"--file={packed}",
        f"--directory={folder}",
    ]
    subprocess.run(command, check=True)
    return folder / "source"


def build_wheel(source: Path, target: Path) -> None:
    """The Python package."""
    command = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation"]
    subprocess.run(
        [*command, f"--wheel-dir={target}", str(source)],
        env=os.environ | {"SOURCE_DATE_EPOCH": str(commit_time())},
        # The wheel records the modes of the files that the build writes.
        umask=0o022,
        check=True,
    )


def build_chart(source: Path, target: Path) -> None:
    """The chart as helm packs it, less the time at which it did."""
    with tempfile.TemporaryDirectory() as folder:
        command = [
            program("helm"),
            "package",
            source / "deploy/chart/etcdmaint",
            "--destination",
            folder,
        ]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        (packed,) = Path(folder).iterdir()
        plain = io.BytesIO()
        with tarfile.open(packed) as old, tarfile.open(fileobj=plain, mode="w") as new:
            for member in old:
                member.mtime = commit_time()
                new.addfile(member, old.extractfile(member))
        (target / packed.name).write_bytes(gzip.compress(plain.getvalue(), mtime=0))


def bill_of_materials(archive: Path) -> dict[str, Any]:
    """What is in the image, as its package databases and its libraries say, in CycloneDX's form."""
    components: dict[str, dict[str, Any]] = {}

    def add(name: str, version: str, url: str) -> dict[str, Any]:
        component = {"type": "library", "bom-ref": url, "name": name, "purl": url}
        if version:
            component["version"] = version
        if version and name in _VENDORS:
            upstream = version.partition("-")[0]
            component["cpe"] = f"cpe:2.3:a:{_VENDORS[name]}:{name}:{upstream}:*:*:*:*:*:*:*"
        return components.setdefault(url, component)

    status = debian_release = ""
    with tarfile.open(archive) as whole:
        (manifest,) = json.load(_file(whole, "manifest.json"))
        for setting in json.load(_file(whole, manifest["Config"]))["config"]["Env"]:
            # The official Python image has a Python of its own, which no package database knows.
            if setting.startswith("PYTHON_VERSION="):
                python = setting.partition("=")[2]
                add("python", python, f"pkg:generic/python@{python}")
        for layer in manifest["Layers"]:
            with tarfile.open(fileobj=_file(whole, layer)) as files:
                for member in files:
                    if member.name.endswith("var/lib/dpkg/status"):
                        status = _file(files, member).read().decode()
                    elif member.name.endswith("etc/debian_version"):
                        debian_release = _file(files, member).read().decode().strip().split(".")[0]
                    elif member.name == "opt/etcdmaint/licenses/components.json":
                        for each in json.load(_file(files, member)):
                            added = add(each["name"], each["version"], each["purl"])
                            if "source" in each:
                                added["externalReferences"] = [
                                    {"type": SOURCE_CODE, "url": each["source"]}
                                ]
                    elif member.isfile() and re.search(
                        r"/site-packages/.*\.so[.\d]*$", member.name
                    ):
                        for name, version in _tls_libraries(_file(files, member).read()):
                            added = add(name, version, f"pkg:generic/{name}@{version}".rstrip("@"))
                            places = added.setdefault("evidence", {"occurrences": []})
                            places["occurrences"].append({"location": f"/{member.name}"})
                    elif member.name.endswith(".dist-info/METADATA"):
                        found = email.message_from_binary_file(_file(files, member))
                        name = re.sub(r"[-_.]+", "-", found["Name"]).lower()
                        add(name, found["Version"], f"pkg:pypi/{name}@{found['Version']}")
    for stanza in filter(None, status.split("\n\n")):
        found = email.message_from_string(stanza)
        name, version = found["Package"], found["Version"]
        where = f"?arch={found['Architecture']}&distro=debian-{debian_release}"
        for each in (name, "glibc") if name == "libc6" else (name,):
            add(each, version, f"pkg:deb/debian/{quote(each)}@{quote(version, safe='')}{where}")
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "timestamp": datetime.fromtimestamp(commit_time(), UTC).isoformat(),
            "properties": [{"name": COMMIT, "value": _git("rev-parse", "HEAD")}],
            "component": {
                "type": "container",
                "bom-ref": image.name(),
                "name": image.REPOSITORY,
                "version": image.version(),
                "licenses": [{"license": {"id": "Apache-2.0"}}],
            },
        },
        "components": [components[url] for url in sorted(components)],
    }


def _tls_libraries(code: bytes) -> Iterator[tuple[str, str]]:
    """The TLS libraries that are linked into a module of a wheel. BoringSSL tells no version."""
    for version in sorted(set(re.findall(rb"OpenSSL (\d+\.\d+\.\d+[a-z]?) +\d+ \w+ \d{4}", code))):
        yield "openssl", version.decode()
    if b"third_party/boringssl" in code:
        yield "boringssl", ""


def _file(archive: tarfile.TarFile, name: str | tarfile.TarInfo) -> Any:
    return archive.extractfile(name)


def checksum(path: Path) -> str:
    """A file's SHA-256."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def write_checksums(folder: Path) -> str:
    """Write SHA256SUMS for the folder's files, and return its text."""
    sums = "".join(f"{checksum(path)}  {path.name}\n" for path in sorted(folder.iterdir()))
    (folder / "SHA256SUMS").write_text(sums)
    return sums


def main() -> int:
    """Make dist/ anew."""
    if _git("status", "--porcelain"):
        print("release: commit your changes first: what is published is a commit", file=sys.stderr)
        return 1
    shutil.rmtree(DIST, ignore_errors=True)
    DIST.mkdir()
    prefix = f"etcdmaint-{image.version()}"
    try:
        with tempfile.TemporaryDirectory(prefix="etcdmaint-release-") as folder:
            source = export(Path(folder))
            build_wheel(source, DIST)
            build_chart(source, DIST)
        if image.can_bundle():
            bundle.archive(DIST)
        else:
            print("release: no bundle: it needs micromamba or conda on Linux", file=sys.stderr)
        shutil.copyfile(image.archive(), DIST / f"{prefix}-image.tar")
    except (image.CannotBuild, CannotBundle, ProgramUnavailable) as error:
        print(f"release: {error}", file=sys.stderr)
        return 1
    bill = json.dumps(bill_of_materials(DIST / f"{prefix}-image.tar"), indent=1)
    (DIST / f"{prefix}-image.cdx.json").write_text(bill + "\n")
    print(f"in {DIST}:\n{write_checksums(DIST)}", end="")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
