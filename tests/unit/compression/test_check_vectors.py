"""The published vectors, and the script that runs another implementation's reader over them."""

import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest

from vectors import check

from .vectors import CHECKOUT, cases

pytestmark = pytest.mark.slow

CHECKSUM = next(case for case in cases("frames_rejected") if case["class"] == "checksum")
GOOD = next(case for case in cases("frames") if case["framed"])
READER = """
import sys
from etcdmaint.compression import frame
codes = {frame.ChecksumMismatch: 10, frame.UnsupportedAlgorithm: 11, frame.MalformedFrame: 12}
try:
    sys.stdout.buffer.write(frame.decode(sys.stdin.buffer.read()))
except frame.FrameError as error:
    sys.exit(codes[type(error)])
"""


@pytest.fixture(scope="module")
def difference():
    """`check.difference` in a process of its own, as the script runs it: it forks, which gRPC can abort."""
    with ProcessPoolExecutor(1, get_context("spawn")) as child:
        yield lambda *arguments: child.submit(check.difference, *arguments).result()


@pytest.mark.parametrize("name", ["frames", "frames_rejected"])
def test_a_right_reader_agrees_with_a_vector_of_every_kind(difference, name: str) -> None:
    for case in {case["kind"]: case for case in cases(name)}.values():
        assert difference(case, [sys.executable, "-c", READER], 60.0) == ""


@pytest.mark.parametrize(
    ("case", "reader", "told"),
    [
        (CHECKSUM, "cat", "accepted, and is checksum"),
        (CHECKSUM, "exit 12", "malformed, and is checksum"),
        (CHECKSUM, "exit 3", "exit code 3, and is checksum"),
        (CHECKSUM, "cat /dev/zero", "4194304 bytes or more"),
        (CHECKSUM, "sleep 9", "no answer within 0.5 s"),
        (GOOD, "exit 10", "refused (checksum), and is good"),
        (GOOD, "echo 1", "another plaintext (2 bytes)"),
    ],
)
def test_a_wrong_reader_is_told_what_differs(
    difference, case: dict, reader: str, told: str
) -> None:
    seconds = 0.5 if "sleep" in reader else 60.0
    assert told in difference(case, ["sh", "-c", reader], seconds)


def test_the_script_needs_nothing_but_python_and_runs_every_vector() -> None:
    said = subprocess.run(
        [sys.executable, "-IS", CHECKOUT / "vectors/check.py", "true"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert said.returncode == 1, said.stderr
    assert said.stdout.splitlines()[-1].startswith("312 vectors, ")
