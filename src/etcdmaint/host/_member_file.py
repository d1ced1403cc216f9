"""Finds out what a host's configuration says of a database that was given as a file."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from etcdmaint.errors import InvalidInput
from etcdmaint.host.configuration import config_file_flags
from etcdmaint.host.known_places import KnownPlace, only_place
from etcdmaint.host.root import HostRoot
from etcdmaint.host.settings import Settings

DATABASE = Path("member/snap/db")
"""Where it is in a data directory."""


def is_own_file(place: KnownPlace, database: Path) -> bool:
    """Whether this is the file of the host's member, and no copy of it."""
    directory = place.cluster.data_dir if place.cluster else None
    with suppress(OSError):
        return directory is not None and database.samefile(directory / DATABASE)
    return False


def host_profile_of(database: Path, root: Path = Path("/")) -> KnownPlace | None:
    """Return the installer of this host if the file is that of its main member."""
    with suppress(InvalidInput):
        place = only_place(root)
        return place if place and is_own_file(place, database) else None
    return None


def quota_in_data_directory(database: Path) -> int | None:
    """Return the quota in the file `config` of its data directory, which k3s and RKE2 write; None without."""
    path = database.absolute()
    if path.parts[-len(DATABASE.parts) :] != DATABASE.parts:
        return None
    flags = config_file_flags(HostRoot(), path.parents[len(DATABASE.parts) - 1] / "config")
    return Settings(flags=flags, complete="--data-dir" in flags).quota
