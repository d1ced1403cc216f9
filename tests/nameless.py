"""Runs a module as a container does: `python -m tests.nameless MODULE ARGUMENTS…`.

The image's user is a number that /etc/passwd does not have, and its home is / because the runtime says so.
On a developer's machine every user has a name: whatever asks for it would fail in the cluster alone.
"""

import gc
import os
import pwd
import runpy
import sys
from typing import NoReturn

NAMELESS = (sys.executable, "-m", "tests.nameless")
"""The start of a command whose next word is the module."""


def unknown(uid: int) -> NoReturn:
    """What pwd says of such a user."""
    raise KeyError(f"getpwuid(): uid not found: {uid}")


def main() -> None:
    """Forget who the user is, and become the module."""
    pwd.getpwuid = unknown
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        os.environ.pop(name, None)
    os.environ["HOME"] = "/"
    del sys.argv[0]
    if any("operator" in word for word in sys.argv[:2]):
        # Looking for garbage takes a quarter of its start. Once it is loaded, it sets its own threshold.
        gc.set_threshold(1_000_000)
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
