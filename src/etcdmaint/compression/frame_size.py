"""Predicts the size of the frame that kube-apiserver 1.38 writes for a value.

kube-apiserver uses level 1 of Go 1.27's compress/flate, which saves less than our writer in two ways. It finds
fewer short matches, which matters for small objects. And it does not compress a block at all if it finds no
match in it, which matters for large base64 content such as Helm releases.
tests/released/test_frame_size.py compares the prediction with the Go library.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.compression.frame import encode

# Go's block size, window, and the number of bytes that its hash table matches on.
_BLOCK: Final = 65535
_WINDOW: Final = 32768
_MATCH: Final = 5
# Probing is slow, and a smaller object that shrinks by a third nearly always gives Go a match.
_PROBED_FROM: Final = 4096
# Fitted to objects of 0.4 to 6 KB: Go loses a sixth of our saving, up to about 40 bytes.
_LOST_PART: Final = 6
_MOST_LOST: Final = 40


def gateway_frame_size(plaintext: bytes) -> int:
    """The size of the frame that a gateway writes."""
    return len(encode(plaintext))


def api_server_frame_size(plaintext: bytes) -> int:
    """The approximate size of the frame that an API server writes."""
    size = len(plaintext)
    saved = size - len(encode(plaintext))
    if size >= _PROBED_FROM or saved < size // 3:
        blocks = (plaintext[at : at + _BLOCK] for at in range(0, size, _BLOCK))
        compressible = b"".join(block for block in blocks if _has_match(block))
        if len(compressible) < size:
            saved = len(compressible) - len(encode(compressible))
    return size - saved + min(max(saved, 0) // _LOST_PART, _MOST_LOST)


def _has_match(block: bytes) -> bool:
    """Whether Go finds a repetition. It looks at pairs of positions, in steps that grow until it finds one."""
    seen: dict[bytes, int] = {}
    first = 0
    while (second := first + 2 + first // 32) <= len(block) - _MATCH:
        for at in (first, second):
            word = block[at : at + _MATCH]
            if at - seen.get(word, -_WINDOW) < _WINDOW:
                return True
            seen[word] = at
        first = second + 1
    return False
