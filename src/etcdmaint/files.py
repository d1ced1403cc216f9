"""Reads a file that the user names into memory, up to a size limit.

A device or a pipe that was named by mistake may never end, and would use up the machine's memory. This module
must not know what a file means.
"""

from __future__ import annotations

import codecs
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from etcdmaint.errors import InvalidInput

MOST_OF_A_FILE = 4 << 20
"""The size limit of a configuration, certificates or an address map. A Kubernetes object's is 1.5 MiB."""
MOST_UNPACKED = 16 << 30
"""The size limit of an unpacked database: twice the largest quota that etcd recommends."""
MOST_OF_A_VALUE = 16 << 20
"""The size limit of one value. etcd accepts 1.5 MiB by default, and advises against more than 10 MiB."""


def as_utf8(text: bytes) -> bytes:
    """Return a text file without its byte order mark, and as UTF-8 if it is UTF-16, as PowerShell saves it."""
    if text.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return text.decode("utf-16", "replace").encode()
    return text.removeprefix(codecs.BOM_UTF8)


@contextmanager
def naming(path: Path) -> Iterator[None]:
    """Begin the message of an InvalidInput with the file's name. Its `field` and `fault` do not change."""
    try:
        yield
    except InvalidInput as error:
        error.args = (f"{path}: {error}",)
        raise


def read_whole(
    source: Path | BinaryIO, *, field: str, most: int = MOST_OF_A_FILE, name: str = ""
) -> bytes:
    """Read all of a file, or of a stream such as standard input, if it has at most `most` bytes.

    Raises InvalidInput if it is larger or cannot be read. `field` or `name` identifies the file in that error.
    """
    subject = f"{name} " if name else ""
    try:
        if isinstance(source, Path):
            with source.open("rb") as file:
                data = file.read(most + 1)
        else:
            data = source.read(most + 1)
    except OSError as error:
        raise InvalidInput(field, f"{subject}cannot be read: {error.strerror}") from error
    except ValueError:
        # No path holds a NUL.
        raise InvalidInput(field, f"{subject}cannot be read: it is no name of a file") from None
    if len(data) > most:
        raise InvalidInput(
            field, f"{subject}is larger than {most >> 20} MiB, and not read any further"
        )
    return data
