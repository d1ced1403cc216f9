"""An image of one static binary, made without any container tool.

Every Pod of the node's control plane runs from it: the programs themselves come from the host by a
hostPath volume, so that nothing large has to be packed and unpacked.
"""

from __future__ import annotations

import hashlib
import io
import json
import tarfile
from functools import partial
from pathlib import Path
from typing import Any

_TYPE = "application/vnd.oci.image"


def write_image(archive: Path, name: str, program: Path) -> None:
    """Write an OCI archive with the program as /pause and as the image's entry point."""
    layer = _tar({"pause": program.read_bytes()}, mode=0o755)
    blobs: dict[str, bytes] = {}
    blob = partial(_blob, blobs)
    packed = blob(layer, ".layer.v1.tar")
    config = {
        "architecture": "amd64",
        "os": "linux",
        "config": {"Entrypoint": ["/pause"], "Env": ["PATH=/usr/local/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [packed["digest"]]},
    }
    manifest = blob(
        json.dumps(
            {
                "schemaVersion": 2,
                "mediaType": f"{_TYPE}.manifest.v1+json",
                "config": blob(json.dumps(config).encode(), ".config.v1+json"),
                "layers": [packed],
            }
        ).encode(),
        ".manifest.v1+json",
    )
    manifest["annotations"] = {"io.containerd.image.name": name}
    index = {"schemaVersion": 2, "manifests": [manifest]}
    layout = {
        "oci-layout": b'{"imageLayoutVersion":"1.0.0"}',
        "index.json": json.dumps(index).encode(),
    }
    archive.write_bytes(_tar({**layout, **blobs}))


def add_layer(base: Path, files: dict[str, bytes], archive: Path) -> None:
    """Write the image of the OCI archive `base`, with these files on top, under the same name."""
    with tarfile.open(base) as source:
        blobs = {each.name: source.extractfile(each).read() for each in source if each.isfile()}

    def read(descriptor: dict[str, Any]) -> Any:
        return json.loads(blobs["blobs/" + descriptor["digest"].replace(":", "/")])

    index = json.loads(blobs["index.json"])
    manifest = read(index["manifests"][0])
    config = read(manifest["config"])
    layer = _blob(blobs, _tar(files), ".layer.v1.tar")
    config["rootfs"]["diff_ids"].append(layer["digest"])
    manifest["layers"].append(layer)
    manifest["config"] = _blob(blobs, json.dumps(config).encode(), ".config.v1+json")
    index["manifests"][0] |= _blob(blobs, json.dumps(manifest).encode(), ".manifest.v1+json")
    del blobs["manifest.json"]  # docker's list of the layers
    archive.write_bytes(_tar(blobs | {"index.json": json.dumps(index).encode()}))


def _blob(blobs: dict[str, bytes], content: bytes, kind: str) -> dict[str, Any]:
    digest = hashlib.sha256(content).hexdigest()
    blobs[f"blobs/sha256/{digest}"] = content
    return {"mediaType": _TYPE + kind, "digest": f"sha256:{digest}", "size": len(content)}


def _tar(files: dict[str, bytes], mode: int = 0o644) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), mode
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()
