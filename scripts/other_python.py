"""Install the Python that the image ships, the newest or the oldest one into the cache, and print its path.

All come from conda-forge, pinned by hashes. `pin` writes the pins of the newest and the oldest anew.
`others` prints the names of those that behave otherwise than the Python which runs this.
Standard library only.
"""

from __future__ import annotations

import argparse
import hashlib
import shutil
import sys
from pathlib import Path

from scripts import bundle_packages
from scripts.bundle_packages import CannotBundle
from tests.controlplane import cache

NEWEST = bundle_packages.PINS.with_name("newest-python.txt")
OLDEST = bundle_packages.PINS.with_name("oldest-python.txt")
_PINS = {"shipped": bundle_packages.PINS, "newest": NEWEST, "oldest": OLDEST}


def installed(name: str) -> Path:
    """Return the interpreter, which is installed first unless it is in the cache. Raises CannotBundle."""
    architecture = bundle_packages.architecture()
    # The packages of the compiler have the platform in their names.
    wanted = [p for p in bundle_packages.pins(architecture, _PINS[name]) if "_linux-" not in p.name]
    if not wanted:
        raise CannotBundle(f"{_PINS[name].name} pins none for {architecture}")
    folder = cache.cache_dir() / "pythons"
    prefix = folder / f"{name}-{hashlib.sha256(repr(wanted).encode()).hexdigest()[:16]}"
    with cache.exclusive(folder, lambda text: print(text, file=sys.stderr)):
        if not (prefix / ".installed").exists():
            shutil.rmtree(prefix, ignore_errors=True)
            bundle_packages.install(architecture, wanted, prefix, folder / "downloads")
            (prefix / ".installed").touch()
    return prefix / "bin/python3"


def others(tested: str) -> list[str]:
    """Name one pinned Python for each minor version but `tested`, such as 3.11, and then the oldest.

    The oldest is always named, because its asyncio differs from that of later releases of 3.11.
    """
    names: dict[str, str] = {}
    for name in ("shipped", "newest"):
        pins = bundle_packages.pins(bundle_packages.architecture(), _PINS[name])
        (version,) = (each.version for each in pins if each.name == "python")
        names.setdefault(version.rpartition(".")[0], name)
    return [name for minor, name in names.items() if minor != tested] + ["oldest"]


def pin() -> None:
    """Pin the newest Python of each architecture, and Debian 12's release for amd64."""
    _pin("newest", "python", *bundle_packages.MACHINES)
    _pin("oldest", "python=3.11.2", "amd64")


def _pin(name: str, spec: str, *architectures: str) -> None:
    lines = [
        f"# The {name} Python, from conda-forge, for `make unit-{name}`. To pin it anew:",
        "#    python3 -m scripts.other_python pin",
    ]
    for architecture in architectures:
        lines += bundle_packages.solve(architecture, spec, "libstdcxx")
    _PINS[name].write_text("\n".join(lines) + "\n")


def main() -> None:
    """Print the interpreter's path."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("name", choices=[*_PINS, "pin", "others"])
    name = parser.parse_args().name
    try:
        if name == "pin":
            pin()
        elif name == "others":
            print(*others(f"{sys.version_info.major}.{sys.version_info.minor}"))
        else:
            print(installed(name))
    except CannotBundle as error:
        sys.exit(f"cannot get another Python: {error}")


if __name__ == "__main__":
    main()
