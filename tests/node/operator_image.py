"""The operator's image for the node: the one that is released, or that one with newer source on top."""

from __future__ import annotations

import hashlib
import os
import re
from pathlib import Path

from scripts import image
from tests.controlplane import cache
from tests.node.image import add_layer

_SOURCE = "src/etcdmaint"
_INSTALLED = "opt/etcdmaint/lib/python3.11/site-packages"
# scripts/slim_image.py keeps of these packages only what the source names.
_KEPT = re.compile(rb"\bclient\.[A-Z]\w+|(?:from|import) (?:kubernetes|pygments).*")


def operator_image() -> Path:
    """The archive of the operator's image, built if need be."""
    archive, base = image.archive(), _base()
    fresh = base.with_suffix(f".{os.getpid()}")
    fresh.symlink_to(archive.name)
    fresh.rename(base)
    return archive


def current_image(folder: Path) -> Path:
    """An image of this source, without a build where nothing else has changed since the last one.

    `make test` builds first, and so always tests the image as it is released.
    """
    built = _base().with_name(f"etcdmaint-{image.version()}-{image._key()}.tar")
    if built.exists() or not _base().exists():
        return operator_image()
    # Whiteouts: the old source goes, and its byte code, which Python does not compare with it.
    files = {
        f"{_INSTALLED}/etcdmaint/.wh..wh..opq": b"",
        f"opt/etcdmaint/pycache/{_INSTALLED}/.wh.etcdmaint": b"",
    }
    for path in image._files():
        if path.is_relative_to(image.ROOT / _SOURCE):
            files[f"{_INSTALLED}/{path.relative_to(image.ROOT / 'src')}"] = path.read_bytes()
    add_layer(_base(), files, folder / "operator.tar")
    return folder / "operator.tar"


def _base() -> Path:
    """A link to the last image that was built with these dependencies and this recipe."""
    parts = {image.name().encode()}
    for path in image._files():
        content = path.read_bytes()
        own = path.is_relative_to(image.ROOT / _SOURCE)
        parts.update(_KEPT.findall(content) if own else [content])
    key = hashlib.sha256(b"\0".join(sorted(parts))).hexdigest()[:16]
    return cache.cache_dir() / "image" / f"{key}.base"
