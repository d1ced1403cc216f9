"""Reads a saved image, and writes one as an archive that Docker, containerd and skopeo all read.

Docker before 25 saves no OCI index; with the containerd store (the default from 29) it saves an index
of indexes. Every Docker writes manifest.json, so that is read first. Podman and Buildah write only the index.
"""

import hashlib
import io
import json
import tarfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

_OCI = "application/vnd.oci.image."
# By this label, ghcr.io connects a new package to a repository, whose workflows may then write to it.
SOURCE = "org.opencontainers.image.source"


class CannotBuild(Exception):
    """There is no image; the text says why and what would help."""


@dataclass(frozen=True, slots=True, repr=False)
class Image:
    """An image for one processor architecture."""

    config: bytes
    layers: tuple[bytes, ...]

    @property
    def architecture(self) -> str:
        """As in the label kubernetes.io/arch."""
        return str(json.loads(self.config)["architecture"])

    def labelled(self, label: str, text: str) -> Image:
        """The same layers with this label, and so under another ID."""
        config = json.loads(self.config)
        config["config"]["Labels"] = (config["config"].get("Labels") or {}) | {label: text}
        return Image(_encode(config), self.layers)

    @property
    def manifest(self) -> bytes:
        """The OCI manifest, whose digest names the image."""
        return _encode(
            {
                "schemaVersion": 2,
                "mediaType": f"{_OCI}manifest.v1+json",
                "config": _describe(self.config, "config.v1+json"),
                "layers": [_describe(layer, _layer_kind(layer)) for layer in self.layers],
            }
        )


def read(archive: Path) -> Image:
    """The image in an archive. Raises CannotBuild."""
    try:
        with tarfile.open(archive) as source:
            config, *layers = (_read(source, path) for path in _parts(source))
    except OSError as error:
        raise CannotBuild(f"{archive} cannot be read: {error.strerror or error}") from None
    except tarfile.TarError, EOFError, LookupError, TypeError, ValueError:
        raise CannotBuild(f"{archive} holds no image in a known format") from None
    return Image(config, tuple(layers))


def write(image: Image, archive: Path, name: str) -> None:
    """Write the image under `name`, without any time."""
    # Without these, containerd 1.6 imports it under a name with the day's date.
    names = {
        "io.containerd.image.name": name,
        "org.opencontainers.image.ref.name": name.rpartition(":")[2],
    }
    described = _describe(image.manifest, "manifest.v1+json") | {"annotations": names}
    layers = [*map(_path, image.layers)]
    docker = {"Config": _path(image.config), "RepoTags": [name], "Layers": layers}
    files = _layout(described, [image]) | {"manifest.json": _encode([docker])}
    with tarfile.open(archive, "w") as target:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            target.addfile(entry, io.BytesIO(content))


def write_layout(images: Sequence[Image], folder: Path) -> str:
    """Write an OCI layout with one index of the images, by architecture. Returns the index's digest."""
    manifests = [
        _describe(image.manifest, "manifest.v1+json")
        | {"platform": {"architecture": image.architecture, "os": "linux"}}
        for image in sorted(images, key=lambda image: image.architecture)
    ]
    index = _encode(
        {"schemaVersion": 2, "mediaType": f"{_OCI}index.v1+json", "manifests": manifests}
    )
    files = _layout(_describe(index, "index.v1+json"), images) | {_path(index): index}
    (folder / "blobs/sha256").mkdir(parents=True)
    for path, content in files.items():
        (folder / path).write_bytes(content)
    return digest(index)


def digest(blob: bytes) -> str:
    """The name of these bytes in a registry."""
    return f"sha256:{hashlib.sha256(blob).hexdigest()}"


def _layout(top: dict[str, Any], images: Sequence[Image]) -> dict[str, bytes]:
    blobs = [blob for image in images for blob in (image.manifest, image.config, *image.layers)]
    return {
        "oci-layout": _encode({"imageLayoutVersion": "1.0.0"}),
        "index.json": _encode({"schemaVersion": 2, "manifests": [top]}),
        **{_path(blob): blob for blob in blobs},
    }


def _parts(source: tarfile.TarFile) -> list[str]:
    """The paths of the configuration and of the layers."""
    if "manifest.json" in source.getnames():
        docker = json.loads(_read(source, "manifest.json"))[0]
        return [docker["Config"], *docker["Layers"]]

    def path(descriptor: dict[str, str]) -> str:
        return "blobs/" + descriptor["digest"].replace(":", "/")

    found = json.loads(_read(source, "index.json"))
    while "manifests" in found:
        found = json.loads(_read(source, path(found["manifests"][0])))
    return [path(each) for each in (found["config"], *found["layers"])]


def _read(source: tarfile.TarFile, path: str) -> bytes:
    if (file := source.extractfile(path)) is None:
        raise ValueError(f"{path} is not a file")
    return file.read()


def _encode(value: object) -> bytes:
    return json.dumps(value).encode()


def _path(blob: bytes) -> str:
    return f"blobs/sha256/{hashlib.sha256(blob).hexdigest()}"


def _describe(blob: bytes, kind: str) -> dict[str, Any]:
    return {"mediaType": _OCI + kind, "digest": digest(blob), "size": len(blob)}


def _layer_kind(layer: bytes) -> str:
    if layer.startswith(b"\x1f\x8b"):
        return "layer.v1.tar+gzip"
    return "layer.v1.tar+zstd" if layer.startswith(b"\x28\xb5\x2f\xfd") else "layer.v1.tar"
