"""The shell commands that messages advise for a stopped member's data directory, DIR. Root runs them.

etcd and etcdutl create files that only their creator can open. If root runs them, a member with an account of
its own no longer starts (etcd-io/etcd#12522). So each command keeps the owner of `DIR/member`, a folder that
etcd itself has created. DIR may be a mount point that belongs to root. `stat` gives numbers, because a
container's account has no name on the host.
"""

from typing import Final

_OWNER: Final = "$(stat -c %u:%g DIR/member)"

DEFRAGMENT: Final = f"etcdutl defrag --data-dir DIR && chown -R {_OWNER} DIR/member"
# It writes a new log into NEW_DIR. A member that keeps its --wal-dir replays the old log over the snapshot.
RESTORE: Final = (
    "etcdutl snapshot restore FILE --data-dir=NEW_DIR --name=NAME --initial-cluster=NAME=PEER_URL "
    "--initial-advertise-peer-urls=PEER_URL --bump-revision=1000000000 --mark-compacted "
    f"&& chown -R {_OWNER} NEW_DIR"
)
# With `/.`, the result is the same whether or not the target exists.
COPY: Final = "cp -a DIR/. COPY_DIR"


def start_command(flags: str, *, has_wal_dir: bool = False) -> str:
    """Return the command that runs etcd on DIR, and gives the files back when etcd has ended.

    etcd runs as root, because a container's account often cannot enter the host's folders above its volume.
    Without the trap, Ctrl-C or a closed terminal would skip the `chown`. It is one command that ends with
    etcd's flags, so a person can put `sudo` before it, and more flags after it.
    """
    folders = "DIR/member"
    if has_wal_dir:
        flags = f"--wal-dir=WAL_DIR {flags}"
        folders += " WAL_DIR"
    script = f'trap : INT HUP TERM; "$@"; chown -R {_OWNER} {folders}'
    return f"sh -c '{script}' sh etcd --data-dir=DIR {flags}"
