#!/usr/bin/env python3
"""Runs a reader of KEP-6264's frames over the vectors in this folder and prints what differs.

    python vectors/check.py ./my-reader --some-flag

The reader gets a stored value on standard input. It writes the plaintext to standard output and exits
with 0, or exits with the code of an error. This script needs nothing but Python.
"""

from __future__ import annotations

import hashlib
import json
import resource
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

ERRORS = {10: "checksum", 11: "unsupported", 12: "malformed"}
SECONDS = 10.0
# No frame holds as much. Some vectors are bombs: a reader without a bound would fill the disk.
MOST_BYTES = 4 << 20


def octets(described: str | dict[str, Any]) -> bytes:
    """The bytes that a vector describes (README.md)."""
    if isinstance(described, str):
        return bytes.fromhex(described)
    if "repeat" in described:
        return bytes.fromhex(described["repeat"]) * described["count"]
    if "xorshift64" in described:
        return _xorshift64(int(described["xorshift64"], 16), described["length"])
    return b"".join(octets(part) for part in described["concat"])


def _xorshift64(state: int, length: int) -> bytes:
    mask = (1 << 64) - 1
    made = bytearray()
    while len(made) < length:
        state ^= state << 13 & mask
        state ^= state >> 7
        state ^= state << 17 & mask
        made += state.to_bytes(8, "little")
    return bytes(made[:length])


def difference(case: dict[str, Any], command: Sequence[str], seconds: float = SECONDS) -> str:
    """How the reader's answer to one vector differs from the right one; "" where it does not."""
    with tempfile.TemporaryFile() as output:
        try:
            code = subprocess.run(
                command,
                input=octets(case["value"]),
                stdout=output,
                stderr=subprocess.DEVNULL,
                timeout=seconds,
                preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (MOST_BYTES,) * 2),
            ).returncode
        except subprocess.TimeoutExpired:
            return f"no answer within {seconds:g} s"
        output.seek(0)
        plaintext = output.read()
    if len(plaintext) == MOST_BYTES:
        return f"{MOST_BYTES} bytes or more, and no frame holds as many"
    wanted = case.get("class", "passthrough")
    got = ERRORS.get(code, f"exit code {code}")
    if wanted != "passthrough":
        reason = f"{wanted}: {case['reason']}"
        if code == 0:
            return f"accepted, and is {reason}"
        return "" if got == wanted else f"{got}, and is {reason}"
    if code != 0:
        return f"refused ({got}), and is good"
    # A value that is no frame is its own plaintext.
    good = case.get("plaintext", case["value"])
    described = isinstance(good, dict) and good.get("sha256")
    if hashlib.sha256(plaintext).hexdigest() != (
        described or hashlib.sha256(octets(good)).hexdigest()
    ):
        return f"another plaintext ({len(plaintext)} bytes)"
    return ""


def main(command: Sequence[str]) -> int:
    """Run all vectors; 1 where any differs."""
    if not command or command[0] in ("-h", "--help"):
        print(__doc__)
        return 2
    different = number = 0
    for name in ("frames", "frames_rejected"):
        file = Path(__file__).with_name(f"{name}.json")
        for case in json.loads(file.read_text())["cases"]:
            number += 1
            if told := difference(case, command):
                different += 1
                print(f"{case['kind']}: {case['name']}: {told}", flush=True)
    print(f"{number} vectors, {different} different")
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
