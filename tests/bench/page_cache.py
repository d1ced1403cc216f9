"""Takes the file of a running member out of memory. It needs root, and Linux 5.10."""

import contextlib
import ctypes
import os
import random
import re
import subprocess
from pathlib import Path

from tests.controlplane.memory import memory_cgroup

# By its number, because some builds of Python lack os.pidfd_open.
_PIDFD_OPEN = 434
_PROCESS_MADVISE, _MADV_PAGEOUT = 440, 21
_PIECE = 2 << 20


def evict(member, share):
    """The kernel drops no page that is mapped, so the member's mapping is paged out first."""
    maps = Path(f"/proc/{member.pid}/maps").read_text()
    address = int(re.search(rf"(?m)^(\w+)-.* {re.escape(str(member.db_file))}$", maps)[1], 16)
    pieces = range(0, member.db_file.stat().st_size, _PIECE)
    syscall = ctypes.CDLL(None, use_errno=True).syscall
    if (descriptor := syscall(_PIDFD_OPEN, member.pid, 0)) < 0:
        raise OSError(ctypes.get_errno(), "cannot open the member's process")
    with open(descriptor) as process, member.db_file.open("rb") as file:
        for at in random.Random(0).sample(pieces, round(share * len(pieces))):
            vector = (ctypes.c_size_t * 2)(address + at, _PIECE)
            if syscall(_PROCESS_MADVISE, process.fileno(), vector, 1, _MADV_PAGEOUT, 0) < 0:
                raise OSError(ctypes.get_errno(), "cannot page out the member's file")
            os.posix_fadvise(file.fileno(), at, _PIECE, os.POSIX_FADV_DONTNEED)


def cached(member):
    """The share of its file that is in memory."""
    command = ["fincore", "--bytes", "--noheadings", "--output=RES", member.db_file]
    return int(subprocess.check_output(command)) / member.db_file.stat().st_size


@contextlib.contextmanager
def limited(member, size):
    """Limit what the member takes from now on, page cache included. It is killed at the end."""
    with memory_cgroup(size) as group:
        try:
            (group / "cgroup.procs").write_text(str(member.pid))
            yield
        finally:
            member.kill()
