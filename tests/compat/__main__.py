"""Records a release: `python -m tests.compat NAME [CHECKOUT]`."""

import argparse
import sys
from pathlib import Path

from tests.compat import python_names, surface


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.compat", description=__doc__)
    parser.add_argument("name", help="the folder to write in tests/compat/releases")
    parser.add_argument("checkout", nargs="?", type=Path, default=surface.ROOT)
    given = parser.parse_args()
    root = given.checkout.resolve()
    if not (root / "src/etcdmaint").is_dir():
        parser.error(f"{root} is not a checkout of etcdmaint")
    assert "etcdmaint" not in sys.modules
    sys.path.insert(0, str(root / "src"))

    folder = surface.RELEASES / given.name
    folder.mkdir(exist_ok=True)
    for name, read in {**surface.PARTS, "python": python_names.record}.items():
        surface.save(folder / f"{name}.txt", read(root))


if __name__ == "__main__":
    main()
