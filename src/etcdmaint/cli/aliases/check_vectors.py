"""`etcdmaint storage check-vectors`: runs another implementation's reader over a file of vectors.

A *vector* is a test case: stored bytes, and the plaintext or the class of error that a reader must return for
them. The command's successor, vectors/check.py, stands alone and is not installed with the package, so they
share no code.

A *frame* is a value in its compressed form.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import signal
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import click

from etcdmaint.cli import console
from etcdmaint.cli.options import FILE
from etcdmaint.errors import InvalidInput
from etcdmaint.files import read_whole

_CLASSES = {"checksum": 10, "unsupported": 11, "malformed": 12}
_NAMES = {code: name for name, code in _CLASSES.items()}
# A few of the vectors are larger than a frame may be.
_MAX_OUTPUT_BYTES = 4 << 20
# Seconds. A timer cannot wait arbitrarily long.
_MAX_TIMEOUT = 86_400
_MALFORMED_VECTOR_ERRORS = (
    ArithmeticError,
    AttributeError,
    LookupError,
    MemoryError,
    RecursionError,
    TypeError,
    ValueError,
)
_FORMATS = ("etcdmaint/frames/1", "etcdmaint/frames_rejected/1")


@click.command("check-vectors", context_settings={"ignore_unknown_options": True})
@click.argument("file", type=FILE)
@click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED)
@click.option("--timeout", default=10.0, help="Seconds for one vector.")
def check_vectors(file: Path, command: tuple[str, ...], timeout: float) -> int:
    """Run a reader over the vectors in FILE and print what differs.

    COMMAND, behind `--`, gets the stored bytes on standard input. It writes the plaintext to
    standard output and exits with 0, or exits with 10 (checksum), 11 (unsupported algorithm) or 12
    (malformed). FILE is frames.json or frames_rejected.json.
    """
    if not 0 < timeout <= _MAX_TIMEOUT:
        raise InvalidInput("--timeout", f"must be more than 0 seconds and at most {_MAX_TIMEOUT}")
    cases = _read_cases(file)
    different = 0
    for number, case in enumerate(cases):
        try:
            vector = _Vector.read(case)
        except _MALFORMED_VECTOR_ERRORS:
            raise InvalidInput(f"{file}: cases[{number}]", "is not a vector") from None
        difference = _difference(vector, command, timeout)
        if difference:
            different += 1
            console.print_line(f"{vector.title}: {difference}")
    console.print_line(f"{len(cases)} vectors, {different} different")
    return 1 if different else 0


@dataclass(frozen=True, slots=True)
class _Vector:
    """One test case: the `value` that a reader gets, and the answers that are correct.

    For a `good` vector, `plaintext` is the SHA-256 of the expected output. For any other, `classes` has the
    accepted classes of errors, and `reason` says why the value must be rejected.
    """

    title: str
    value: bytes
    good: bool
    plaintext: str
    classes: tuple[str, ...]
    reason: str

    @classmethod
    def read(cls, case: dict[str, Any]) -> Self:
        """Parse one case of the file. A malformed one raises one of _MALFORMED_VECTOR_ERRORS."""
        accepted = case.get("accept") or [case.get("class", "plaintext")]
        good = accepted in (["plaintext"], ["passthrough"])
        return cls(
            f"{case['kind']}: {case['name']}",
            octets(case["value"]),
            good,
            _digest(case.get("plaintext", case["value"])) if good else "",
            tuple(map(str, accepted)),
            "" if good else str(case["reason"]),
        )


def _read_cases(file: Path) -> list[Any]:
    try:
        document = json.loads(read_whole(file, field=str(file)))
        if document["format"] not in _FORMATS:
            raise InvalidInput(str(file), f"must be of the format {' or '.join(_FORMATS)}")
        cases = document["cases"]
        if not isinstance(cases, list):
            raise TypeError
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        if isinstance(error, InvalidInput):
            raise
        raise InvalidInput(str(file), "is not a file of vectors") from None
    return cases


def _difference(vector: _Vector, command: tuple[str, ...], timeout: float) -> str:
    """Run the reader on a vector, and describe how its answer is wrong. Return "" if it is right."""
    try:
        code, output = _run_reader(vector.value, command, timeout)
    except TimeoutError:
        return f"no answer within {timeout:g} s"
    except OSError as error:
        raise InvalidInput("COMMAND", f"cannot be run: {error.strerror}") from None
    if len(output) > _MAX_OUTPUT_BYTES:
        return f"more than {_MAX_OUTPUT_BYTES} bytes, and no frame holds as many"
    got = _NAMES.get(code, f"exit code {code}")
    if vector.good:
        if code:
            return f"refused ({got}), and is good"
        same = hashlib.sha256(output).hexdigest() == vector.plaintext
        return "" if same else f"another plaintext ({len(output)} bytes)"
    wanted = f"{' or '.join(vector.classes)}: {vector.reason}"
    if not code:
        return f"accepted, and is {wanted}"
    return "" if got in vector.classes else f"{got}, and is {wanted}"


def _run_reader(value: bytes, command: tuple[str, ...], timeout: float) -> tuple[int, bytes]:
    """Run the reader on a value, and return its exit code and output. Raises TimeoutError.

    The reader is not trusted, so both its time and its output are limited.
    """
    timed_out = threading.Event()
    with tempfile.TemporaryFile() as input_file:
        input_file.write(value)
        input_file.seek(0)
        with subprocess.Popen(  # noqa: S603  # running it is the whole point
            command,
            stdin=input_file,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        ) as reader:

            def kill() -> None:
                # Kill the whole process group: a shell's child would keep the output open.
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(reader.pid, signal.SIGKILL)

            def time_out() -> None:
                timed_out.set()
                kill()

            timer = threading.Timer(timeout, time_out)
            timer.start()
            try:
                assert reader.stdout is not None
                output = reader.stdout.read(_MAX_OUTPUT_BYTES + 1)
                if len(output) <= _MAX_OUTPUT_BYTES:
                    # Wait without reaping, so that the PID cannot be reused before `kill` uses it.
                    os.waitid(os.P_PID, reader.pid, os.WEXITED | os.WNOWAIT)
            finally:
                timer.cancel()
                kill()
    if timed_out.is_set():
        raise TimeoutError
    return reader.returncode, output


def octets(described: str | dict[str, Any]) -> bytes:
    """Return the bytes that a vector describes (vectors/README.md)."""
    if isinstance(described, str):
        return bytes.fromhex(described)
    if "repeat" in described:
        return bytes.fromhex(described["repeat"]) * int(described["count"])
    if "xorshift64" in described:
        length = int(described["length"])
        return b"".join(_xorshift64(int(described["xorshift64"], 16), length))[:length]
    return b"".join(octets(part) for part in described["concat"])


def _digest(described: str | dict[str, Any]) -> str:
    if isinstance(described, dict) and "sha256" in described:
        return str(described["sha256"])
    return hashlib.sha256(octets(described)).hexdigest()


def _xorshift64(state: int, length: int) -> Iterator[bytes]:
    mask = (1 << 64) - 1
    for _ in range(0, length, 8):
        state ^= state << 13 & mask
        state ^= state >> 7
        state ^= state << 17 & mask
        yield state.to_bytes(8, "little")
