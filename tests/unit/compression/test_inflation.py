"""The cap on concurrent inflations."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from etcdmaint.compression.inflation import (
    LIMITER,
    InflationLimiter,
    available_cpus,
    inflation_cap,
)


@pytest.mark.parametrize(
    ("cpus", "cap"), [(1, 4), (2, 4), (3, 6), (8, 16), (191, 382), (192, 384), (400, 384)]
)
def test_the_cap_is_twice_the_cpus_within_bounds(cpus: int, cap: int) -> None:
    assert inflation_cap(cpus) == cap


def test_the_process_has_one_limiter_by_its_own_cpus() -> None:
    assert inflation_cap(available_cpus()) == LIMITER.cap


@pytest.mark.parametrize(
    ("files", "cpus"),
    [
        ({"cpu.max": "max 100000\n"}, None),
        ({"cpu.max": "100000 100000\n"}, 1),
        ({"cpu.max": "50000 100000\n"}, 1),
        ({"cpu.max": "100001 100000\n"}, 2),
        ({"cpu.max": "garbage"}, None),
        ({"cpu.max": "100000 0\n"}, None),
        ({"cpu/cpu.cfs_quota_us": "100000\n", "cpu/cpu.cfs_period_us": "100000\n"}, 1),
        ({"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, None),
        ({}, None),
    ],
)
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has cgroups")
def test_a_cgroups_quota_counts_where_it_is_smaller(
    tmp_path: Path, files: dict[str, str], cpus: int | None
) -> None:
    """Both versions of cgroups; rounded up; no quota is no limit."""
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(content)
    own = len(os.sched_getaffinity(0))
    assert available_cpus(tmp_path) == min(own, cpus or own)


def test_a_turn_comes_back_whatever_happens_inside() -> None:
    limiter = InflationLimiter(1)
    for _ in range(100):
        with pytest.raises(ZeroDivisionError), limiter.within(0):
            raise ZeroDivisionError
    with limiter.within(0), pytest.raises(TimeoutError), limiter.within(0):
        pass


def test_a_deadline_that_has_passed_is_no_time_at_all() -> None:
    """A free turn is still taken, and none is waited for."""
    limiter = InflationLimiter(1)
    with limiter.within(-1.5), pytest.raises(TimeoutError), limiter.within(-1.5):
        pass


FORK = """
import contextlib, os
from etcdmaint.compression.inflation import LIMITER, InflationLimiter

def take_all(limiter):
    taken = 0
    with contextlib.suppress(TimeoutError):
        while True:
            held.enter_context(limiter.within(0))
            taken += 1
    return taken

held = contextlib.ExitStack()
limiters = LIMITER, InflationLimiter(3)
print("before", *map(take_all, limiters), flush=True)
if os.fork() == 0:
    print("child", *map(take_all, limiters), flush=True)
    os._exit(0)
os.wait()
print("parent", *map(take_all, limiters))
"""


@pytest.mark.slow
def test_a_forked_child_has_the_turns_that_are_taken_in_its_parent() -> None:
    said = subprocess.check_output([sys.executable, "-c", FORK], text=True)
    assert said.splitlines() == [f"before {LIMITER.cap} 3", f"child {LIMITER.cap} 3", "parent 0 0"]
