"""Gives servers a host of limited memory, and reads what they use."""

import contextlib
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .processes import Server, wait_until

_CGROUPS = Path("/sys/fs/cgroup")


@contextlib.contextmanager
def memory_cgroup(size: int) -> Iterator[Path]:
    """Make a cgroup in which the kernel kills a process at `size` bytes. It needs root.

    End its processes within the block.
    """
    if (_CGROUPS / "cgroup.controllers").exists():
        parent, limit, swap = _CGROUPS, "memory.max", "memory.swap.max"
    else:
        own = re.findall(r":memory:/(.*)", Path("/proc/self/cgroup").read_text())[0]
        parent, limit, swap = (
            _CGROUPS / "memory" / own,
            "memory.limit_in_bytes",
            "memory.swappiness",
        )
    group = Path(tempfile.mkdtemp(prefix="etcdmaint-host-", dir=parent))
    try:
        (group / limit).write_text(str(size))
        if (group / swap).exists():
            (group / swap).write_text("0")
        yield group
    finally:
        wait_until(lambda: not (group / "cgroup.procs").read_text(), "the cgroup is empty")
        group.rmdir()


def start_in(server: Server, cgroup: Path) -> None:
    """Have the server start in the cgroup from now on."""
    enter = 'echo $$ > "$0" && exec "$@"'
    server.arguments[:0] = ["/bin/sh", "-c", enter, str(cgroup / "cgroup.procs")]


def limit_heap(server: Server, size: int) -> None:
    """Have the server start with an RLIMIT_DATA, at which a Go program exits. It needs no root."""
    server.arguments[:0] = ["prlimit", f"--data={size}"]


def anonymous_memory(server: Server) -> int:
    """Return the resident bytes that the kernel cannot reclaim; 0 if the server has ended."""
    found = re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{server.pid}/status").read_text())
    return int(found[1]) * 1024 if found else 0
