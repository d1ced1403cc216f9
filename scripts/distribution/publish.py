"""Publish what `make release` has built, on one machine for each architecture, under one account.

`push` sends the images and the chart to a registry, and collects the files of the release in dist/published.
`attach` gives those files to the tag's release on GitHub. Both can be repeated, and neither changes what is
published. Standard library only.
"""

import argparse
import base64
import contextlib
import gzip
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from scripts.distribution import github_release, image, image_archive, release
from scripts.distribution.github_release import GitHubError
from scripts.distribution.image_archive import CannotBuild, Image
from scripts.distribution.registry import Registry, RegistryError
from tests.controlplane.build import ProgramUnavailable, program

_LICENCES = """
### Source code of the GNU libraries

The bundles and the images contain glibc, under the LGPL 2.1.
They contain libgcc and libstdc++, under the GPL 3 with the GCC Runtime Library Exception.
Their folder `licenses` has the licences, the build scripts, the patches and the launcher's source.

"""


class CannotPublish(Exception):
    """Nothing more is published; the text says why and what would help."""


@dataclass(frozen=True, slots=True)
class Build:
    """The dist/ of one machine."""

    folder: Path
    image: Image

    @classmethod
    def read(cls, folder: Path) -> Build:
        """Raises CannotPublish unless every file has its checksum."""
        if not (folder / "SHA256SUMS").is_file():
            raise CannotPublish(f"{folder} has no SHA256SUMS: run `make release` first")
        for line in (folder / "SHA256SUMS").read_text().splitlines():
            checksum, _, name = line.partition("  ")
            if not (folder / name).is_file() or release.checksum(folder / name) != checksum:
                raise CannotPublish(f"{folder / name} is missing, or does not have its checksum")
        return cls(folder, image_archive.read(folder / f"etcdmaint-{image.version()}-image.tar"))

    def file(self, ending: str) -> Path:
        """The one file of this version whose name ends so."""
        files = list(self.folder.glob(f"etcdmaint-{image.version()}*{ending}"))
        if len(files) != 1:
            raise CannotPublish(f"{self.folder} has {len(files)} files *{ending} of this version")
        return files[0]

    @property
    def commit(self) -> str:
        """The commit that was built. The image names only the last one that changed it."""
        properties = json.loads(self.file(".cdx.json").read_text())["metadata"]["properties"]
        return str({each["name"]: each["value"] for each in properties}[release.COMMIT])


def read_builds(folders: Sequence[Path]) -> list[Build]:
    """The builds, if they are of one commit and of different architectures."""
    builds = sorted(map(Build.read, folders), key=lambda build: build.image.architecture)
    if len(commits := {build.commit for build in builds}) > 1:
        raise CannotPublish(f"the builds are of different commits: {', '.join(sorted(commits))}")
    if len({build.image.architecture for build in builds}) < len(builds):
        raise CannotPublish("two builds are for the same architecture")
    return builds


def write_chart(built: Path, target: Path, registry: Registry, project: str) -> None:
    """Write the packed chart with the registry's image as its default."""
    name = f"{registry.host}/{registry.repository}"
    runbooks = f"{project}/blob/v{image.version()}/docs/runbooks"
    changes = {
        "etcdmaint/values.yaml": {
            r"  registry: ghcr\.io": f"  registry: {json.dumps(registry.host)}",
            r"  repository: etcdmaint/etcdmaint": f"  repository: {registry.repository}",
            r"  # -- Applies to your own registry\..*\n(  pullPolicy: .*)": r"\1",
            r'  runbooks: ""': f"  runbooks: {json.dumps(runbooks)}",
        },
        # With the annotation, the chart pulls this name even if it is the checkout's default.
        "etcdmaint/Chart.yaml": {
            r"(apiVersion: v2)": f"annotations:\n  etcdmaint.io/published-image: {json.dumps(name)}"
            f"\n\\1\nhome: {json.dumps(project)}\nsources: [{json.dumps(project)}]"
        },
    }
    plain = io.BytesIO()
    with tarfile.open(built) as old, tarfile.open(fileobj=plain, mode="w") as new:
        for member in old:
            file = old.extractfile(member)
            content = file.read() if file else b""
            for line, replacement in changes.get(member.name, {}).items():
                content, count = re.subn(f"(?m)^{line}$".encode(), replacement.encode(), content)
                if count != 1:
                    raise CannotPublish(f"{member.name} has {count} lines like {line!r}, not one")
            member.size = len(content)
            new.addfile(member, io.BytesIO(content))
    target.write_bytes(gzip.compress(plain.getvalue(), mtime=0))


def krew_manifest(builds: Sequence[Build], project: str) -> str:
    """The manifest with which krew installs a bundle as `kubectl etcdmaint`."""
    tag = f"v{image.version()}"
    text = f"""\
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: etcdmaint
spec:
  version: {tag}
  homepage: {project}
  shortDescription: Diagnose, defragment and rescue etcd
  description: |
    Shows what fills etcd and who writes it, defragments one member at a time, and
    recovers a cluster from NOSPACE. It needs access to etcd's client port.
  platforms:
"""
    for build in builds:
        bundle = build.file(".tar.gz")
        with tarfile.open(bundle) as files:
            top = next(iter(files)).name.partition("/")[0]
        text += f"""\
  - selector:
      matchLabels: {{os: linux, arch: {build.image.architecture}}}
    uri: {project}/releases/download/{tag}/{bundle.name}
    sha256: "{release.checksum(bundle)}"
    files:
    - {{from: {top}/*, to: .}}
    bin: bin/etcdmaint
"""
    return text


def collect(builds: Sequence[Build], registry: Registry, project: str, target: Path) -> Path:
    """Make the folder with the release's files anew, but for their checksums. Returns the chart's path."""
    target.mkdir(parents=True, exist_ok=True)
    earlier = list(target.iterdir())
    ours = re.compile(r"etcdmaint-\d.*|etcdmaint\.yaml|SHA256SUMS")
    foreign = any(path.is_dir() or not ours.fullmatch(path.name) for path in earlier)
    if foreign or any(target.samefile(build.folder) for build in builds):
        raise CannotPublish(f"{target} has other files: set FILES to a new folder")
    for path in earlier:
        path.unlink()
    for build in builds:
        prefix = f"etcdmaint-{image.version()}-image-{build.image.architecture}"
        shutil.copy(build.file(".tar.gz"), target)
        # Under the published name, so that a node that imports it needs no registry.
        name = registry.image(image.version())
        image_archive.write(build.image, target / f"{prefix}.tar", name)
        bill = json.loads(build.file(".cdx.json").read_text())
        bill["metadata"]["component"] |= {"bom-ref": name, "name": name.rpartition(":")[0]}
        (target / f"{prefix}.cdx.json").write_text(json.dumps(bill, indent=1) + "\n")
    shutil.copy(builds[0].file(".whl"), target)
    chart = target / builds[0].file(".tgz").name
    write_chart(builds[0].file(".tgz"), chart, registry, project)
    (target / "etcdmaint.yaml").write_text(krew_manifest(builds, project))
    return chart


def push(options: argparse.Namespace) -> None:
    """Everything is checked and written before anything is pushed; the image goes before its chart."""
    registry = Registry.parse(options.registry)
    builds = [
        Build(build.folder, build.image.labelled(image_archive.SOURCE, options.project))
        for build in read_builds(options.builds or [release.DIST])
    ]
    chart = collect(builds, registry, options.project, options.files)
    with _login(registry):
        has_chart = registry.has_chart(chart, image.version())
        digest = registry.push([build.image for build in builds], image.version())
        architectures = " and ".join(build.image.architecture for build in builds)
        print(f"image: {registry.image(image.version())}@{digest}, for {architectures}", flush=True)
        # Helm writes the time into the manifest, so even the same chart would get another digest.
        if not has_chart:
            command = [str(program("helm")), "push", str(chart), f"oci://{registry}/charts"]
            command += ["--plain-http"] if registry.loopback else []
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            if done.returncode:
                raise registry.refusal(done.stderr)
        # Late: `attach` takes no files without them, so none that the registry has refused.
        release.write_checksums(options.files)
        write_subjects(registry, digest, options.files)
    print(f"chart: oci://{registry}/charts/etcdmaint, version {image.version()}")
    print(f"files: {options.files}")


def write_subjects(registry: Registry, image_digest: str, files: Path) -> None:
    """List all that is published for the attestation, beside the folder and in the form of sha256sum.

    If the registry does not tell the chart's digest, there is no list, and publishing goes on.
    """
    target = Path(f"{files.resolve()}.sha256")
    target.unlink(missing_ok=True)
    try:
        chart_digest = _chart_digest(registry)
    except RegistryError as error:
        print(f"publish: warning: nothing can be attested: {error}", file=sys.stderr)
        return
    digests = {
        f"{registry}/etcdmaint": image_digest.removeprefix("sha256:"),
        f"{registry}/charts/etcdmaint": chart_digest.removeprefix("sha256:"),
        **{path.name: release.checksum(path) for path in sorted(files.iterdir())},
    }
    target.write_text("".join(f"{digest}  {name}\n" for name, digest in digests.items()))


def _chart_digest(registry: Registry) -> str:
    """The digest of the chart's manifest, which Helm has made."""
    name = f"{registry}/charts/etcdmaint:{image.version()}"
    command = [str(program("crane")), "digest", name]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RegistryError(f"cannot read {name}: {done.stderr.strip().rpartition('Error: ')[2]}")
    return done.stdout.strip()


def attach(options: argparse.Namespace) -> None:
    """Make or complete the tag's release, and say which source code it still lacks."""
    registry = Registry.parse(options.registry)
    if not (options.files / "SHA256SUMS").is_file():
        raise CannotPublish(f"{options.files} has no SHA256SUMS: run `make publish` first")
    sources = source_code(options.files)
    notes = (
        f"```console\n$ helm install etcdmaint oci://{registry}/charts/etcdmaint "
        f"--version {image.version()} \\\n    --namespace etcdmaint --create-namespace "
        f"--set connect.profile=kubeadm,connect.mode=observe\n```\n\n"
        "This begins a trial, in which the operator only measures and makes dry runs. "
        f"See the [changelog]({options.project}/blob/{options.tag}/CHANGELOG.md).\n"
    )
    if sources:
        notes += _LICENCES + "".join(f"- {name}: {url}\n" for name, url in sources)
    page = github_release.Release(options.project, options.tag)
    names = page.complete(f"etcdmaint {image.version()}", notes, sorted(options.files.iterdir()))
    for name, url in sources:
        if name == "glibc" and (file := url.rpartition("/")[2]) not in names:
            print(
                f"The LGPL asks for glibc's source code in the same place as its binaries. Download {url}, "
                f"and run `gh release upload {options.tag} {file} --repo={options.project}`."
            )


def source_code(files: Path) -> list[tuple[str, str]]:
    """The libraries whose licences ask for their source code, each with its address."""
    return sorted(
        {
            (component["name"], link["url"])
            for bill in files.glob("*.cdx.json")
            for component in json.loads(bill.read_text())["components"]
            for link in component.get("externalReferences", ())
            if link["type"] == release.SOURCE_CODE
        }
    )


@contextlib.contextmanager
def _login(registry: Registry) -> Iterator[None]:
    """With REGISTRY_PASSWORD, crane and helm get a Docker configuration that has only that login."""
    password = os.environ.get("REGISTRY_PASSWORD")
    if not password:
        yield
        return
    if not (user := os.environ.get("REGISTRY_USER")):
        raise CannotPublish("REGISTRY_PASSWORD needs REGISTRY_USER")
    login = {"auth": base64.b64encode(f"{user}:{password}".encode()).decode()}
    # Docker Hub's login has an older name.
    host = "https://index.docker.io/v1/" if registry.host == "docker.io" else registry.host
    before = dict(os.environ)
    with tempfile.TemporaryDirectory(prefix="etcdmaint-login-") as folder:
        config = Path(folder, "config.json")
        config.write_text(json.dumps({"auths": {host: login}}))
        os.environ.update(DOCKER_CONFIG=folder, HELM_REGISTRY_CONFIG=str(config))
        try:
            yield
        finally:
            os.environ.clear()
            os.environ.update(before)


def main(arguments: Sequence[str] | None = None) -> int:
    """The command."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("step", choices=("push", "attach"))
    parser.add_argument("--registry", default="", help="HOST[:PORT][/ACCOUNT]")
    parser.add_argument("--project", default="", help="the repository's address, as https://…")
    parser.add_argument("--tag", default=f"v{image.version()}", help="the Git tag that is released")
    parser.add_argument("--builds", nargs="*", type=Path, help="each machine's dist/")
    parser.add_argument("--files", type=Path, default=release.DIST / "published")
    options = parser.parse_args(arguments)
    options.project = options.project.removesuffix("/").removesuffix(".git")
    try:
        if not re.fullmatch(r"https://[\w.:-]+(/[\w.-]+)+", options.project):
            raise CannotPublish("set PROJECT to the repository's address: https://HOST/OWNER/NAME")
        if options.tag != f"v{image.version()}":
            raise CannotPublish(f"the tag is {options.tag}, but the version is {image.version()}")
        {"push": push, "attach": attach}[options.step](options)
    except (CannotPublish, CannotBuild, GitHubError, RegistryError, ProgramUnavailable) as error:
        print(f"publish: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
