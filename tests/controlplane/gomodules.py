"""Finds the source of a pinned Go module, which Go downloads and verifies if it is not cached."""

import functools
import json
import subprocess
from pathlib import Path

from . import build, cache, golang
from .programs import named


@functools.cache
def module_folder(module: str, program: str = "kube-apiserver-1.38") -> Path:
    """The folder of a module, at the version that a program is built from. Its name ends with @VERSION."""
    build.check_allowed(program)
    pins = named(program).module_dir
    go = golang.toolchain(pins, cache.cache_dir()).ensure(print)
    answer = subprocess.check_output(
        [go, "mod", "download", "-json", module], cwd=pins, env=golang.environment()
    )
    return Path(json.loads(answer)["Dir"])
