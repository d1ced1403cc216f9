"""An image of one static binary and this machine's loader, made without any container tool.

Every Pod of the node's control plane runs from it: the programs themselves come from the host by a
hostPath volume, so that nothing large has to be packed and unpacked.
"""

import hashlib
import io
import json
import re
import subprocess
import tarfile
from functools import partial
from pathlib import Path
from typing import Any

_TYPE = "application/vnd.oci.image"


def write_image(archive: Path, name: str, program: Path) -> None:
    """Write an OCI archive with the program as /pause and as the image's entry point."""
    # conda-forge's programs need no library, but a loader to relocate them.
    libraries = subprocess.check_output(["ldd", "/bin/sh"], text=True)
    (loader,) = re.findall(r"(?m)^\s*/(\S+) \(0x", libraries)
    files = {"pause": program, loader: Path("/", loader)}
    write_archive(archive, name, files, {"Entrypoint": ["/pause"], "Env": ["PATH=/usr/local/bin"]})


def write_archive(
    archive: Path, name: str, files: dict[str, Path], settings: dict[str, Any]
) -> None:
    """Write an OCI archive with these files, by their paths in the image."""
    layer = _tar({path: file.read_bytes() for path, file in files.items()}, mode=0o755)
    blobs: dict[str, bytes] = {}
    blob = partial(_blob, blobs)
    packed = blob(layer, ".layer.v1.tar")
    config = {
        "architecture": "amd64",
        "os": "linux",
        "config": settings,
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
