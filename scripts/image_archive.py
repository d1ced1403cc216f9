"""Rewrites a saved image as one archive that Docker, containerd and skopeo all read.

Docker before 25 saves no OCI index; with the containerd store (the default from 29) it saves an index
of indexes. Every Docker writes manifest.json, so that is read first. Podman and Buildah write only the index.
"""

from __future__ import annotations

import hashlib
import io
import json
import tarfile
from pathlib import Path
from typing import Any

_OCI = "application/vnd.oci.image."


def rewrite(saved: Path, fresh: Path, name: str) -> None:
    """Write the image under `name`, without any time. Raises ValueError if `saved` holds none."""
    try:
        with tarfile.open(saved) as source:
            config, *layers = (_read(source, path) for path in _parts(source))
    except (tarfile.TarError, LookupError, TypeError) as error:
        raise ValueError(str(error)) from None
    manifest = _encode(
        {
            "schemaVersion": 2,
            "mediaType": f"{_OCI}manifest.v1+json",
            "config": _describe(config, "config.v1+json"),
            "layers": [_describe(layer, _layer_kind(layer)) for layer in layers],
        }
    )
    # Without these, containerd 1.6 imports it under a name with the day's date.
    names = {
        "io.containerd.image.name": name,
        "org.opencontainers.image.ref.name": name.rpartition(":")[2],
    }
    described = _describe(manifest, "manifest.v1+json") | {"annotations": names}
    docker = {"Config": _path(config), "RepoTags": [name], "Layers": [*map(_path, layers)]}
    files = {
        "oci-layout": _encode({"imageLayoutVersion": "1.0.0"}),
        "index.json": _encode({"schemaVersion": 2, "manifests": [described]}),
        "manifest.json": _encode([docker]),
        **{_path(blob): blob for blob in (manifest, config, *layers)},
    }
    with tarfile.open(fresh, "w") as target:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            target.addfile(entry, io.BytesIO(content))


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
    digest = f"sha256:{hashlib.sha256(blob).hexdigest()}"
    return {"mediaType": _OCI + kind, "digest": digest, "size": len(blob)}


def _layer_kind(layer: bytes) -> str:
    if layer.startswith(b"\x1f\x8b"):
        return "layer.v1.tar+gzip"
    return "layer.v1.tar+zstd" if layer.startswith(b"\x28\xb5\x2f\xfd") else "layer.v1.tar"
