"""The lock's value, and who is dead."""

import os
import re
import subprocess
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.defrag.locking import lock
from etcdmaint.defrag.locking.lock import LockValue, format_holder, is_dead, process_holder


def test_the_value_survives_a_round_trip() -> None:
    value = LockValue(
        holder="etcdmaint-system/etcdmaint 1f",
        epoch="3-ab",
        run="team-a/etcd-now",
        uid="u-1",
        member=0xFEDCBA9876543210,
        since="2026-01-01T00:00:00+00:00",
        defrag_count=4,
        process_start=1700000000.25,
    )
    assert LockValue.decode(value.encode()) == value
    assert b'"member":"fedcba9876543210"' in value.encode()


@given(data=st.binary(max_size=200))
def test_rubbish_in_the_lock_is_held_by_an_unknown_client(data: bytes) -> None:
    """It is respected, and never taken for ours."""
    value = LockValue.decode(data)
    assert value.holder
    assert not is_dead(value.holder)


@pytest.mark.parametrize(
    "data",
    [
        b"[]",
        b"{}",
        b"1",
        b'{"holder":1}',
        b"[" * 5000,
        b'{"holder":"a","epoch":"b","member":"zz"}',
        b'{"holder":"a","epoch":"b","processStart":1' + b"0" * 400 + b"}",
    ],
)
def test_json_that_is_no_lock_is_held_by_an_unknown_client(data: bytes) -> None:
    assert LockValue.decode(data).holder == "an unknown client"


def test_this_process_is_not_dead() -> None:
    holder = process_holder()
    assert not is_dead(holder)
    assert f"process {os.getpid()}" in format_holder(holder)
    assert "boot=" not in format_holder(holder)


def test_a_process_of_this_machine_that_is_gone_is_dead() -> None:
    """Same boot, same PID namespace, no such process."""
    code = "from etcdmaint.defrag.locking.lock import process_holder; print(process_holder())"
    holder = subprocess.run(
        [sys.executable, "-c", code], check=True, capture_output=True, text=True
    ).stdout.strip()
    assert is_dead(holder)


def test_a_reused_process_number_is_told_by_its_start() -> None:
    holder = re.sub(r"start=\d+", "start=1", process_holder())
    assert is_dead(holder)


def test_a_lock_blocks_others_only_while_its_holder_lives() -> None:
    alive = LockValue(holder=process_holder(), epoch="1")
    dead = LockValue(holder=re.sub(r"start=\d+", "start=1", alive.holder), epoch="1")
    assert lock.blocking_lock_value(lock.HeldLock(alive, 1, 1), "ann@far", "uid") == alive
    assert lock.blocking_lock_value(lock.HeldLock(dead, 1, 1), "ann@far", "uid") is None


@pytest.mark.parametrize(("field", "other"), [("boot", "00000000"), ("pidns", "1")])
def test_of_another_boot_or_namespace_nothing_is_known(field: str, other: str) -> None:
    """Not known is not dead."""
    holder = re.sub(rf"{field}=\S+", f"{field}={other}", process_holder())
    holder = re.sub(r"pid=\d+", "pid=999999999", holder)
    assert not is_dead(holder)


def test_a_process_that_proc_hides_is_not_dead(monkeypatch: pytest.MonkeyPatch) -> None:
    """With hidepid, /proc lacks what belongs to other users."""
    monkeypatch.setattr(lock, "_start_time", lambda pid: None)
    assert not is_dead(re.sub(r"start=\d+", "start=7", process_holder()))
    gone = re.sub(r"pid=\d+ start=\d+", "pid=999999999 start=7", process_holder())
    assert is_dead(gone)


def test_a_process_that_did_not_know_its_own_start_is_not_dead() -> None:
    """Not known is not dead."""
    assert not is_dead(re.sub(r"start=\d+", "start=0", process_holder()))
