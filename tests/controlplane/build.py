"""Find or build the programs of the control plane.

``python -m tests.controlplane.build etcd kube-apiserver`` prints their paths; ``program("etcd")``
gives one to a test. A program is looked for in ETCDMAINT_TEST_ASSETS, then in the cache, then in
a pinned package, and is built only if it is in none: minutes once, nothing afterwards. A version
other than the pinned one is refused, because a test that passes against something else proves
nothing. Standard library only: it runs before any dependency is installed.
"""

import argparse
import functools
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from . import cache, golang
from .debian import NoPackage
from .golang import NoGo, Say
from .programs import CORE, PROGRAMS, TIERS, Program, named

ALLOWED_VARIABLE = "ETCDMAINT_ALLOWED_PROGRAMS"
_FLAGS = ("-trimpath", "-buildvcs=false")
# How often a build that is still going says so.
_SIGN_OF_LIFE_SECONDS = 15.0


class ProgramUnavailable(Exception):
    """A program could be neither found nor built; the text says why and what would help."""


def program(name: str, say: Say | None = None) -> Path:
    """The path of a program of the pinned version, built first if need be."""
    return find(name) or _built(named(name), say or _to_stderr)


def find(name: str) -> Path | None:
    """The path of a program that need not be built; None if it must be."""
    try:
        wanted = named(name)
    except KeyError:
        raise ProgramUnavailable(f"no program {name!r}; there are {', '.join(PROGRAMS)}") from None
    check_allowed(wanted.name)
    cached = _asset(wanted) or _on_path(wanted) or _place(wanted)
    return cached if cached.exists() else None


def check_allowed(name: str) -> None:
    """Refuse a program outside the tier of the running test, even if it is in the cache."""
    allowed = os.environ.get(ALLOWED_VARIABLE)
    if allowed is not None and name not in allowed.split():
        if not allowed:
            remedy = "mark it `slow`"
        elif allowed.split() == list(CORE):
            remedy = "remove its mark `core`"
        else:
            remedy = "mark it `platform`, outside tests/unit"
        raise ProgramUnavailable(
            f"this test's tier does not provide {name}: {remedy} (see tests/README.md)"
        )


def _to_stderr(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def _asset(wanted: Program) -> Path | None:
    folder = os.environ.get("ETCDMAINT_TEST_ASSETS")
    if not folder:
        return None
    path = Path(folder).expanduser() / wanted.name
    if not path.exists():
        return None
    said = version_of(path, wanted.version_arguments)
    if wanted.version not in _versions(said) and not wanted.from_path:
        raise ProgramUnavailable(
            f"ETCDMAINT_TEST_ASSETS: {path} is not {wanted.name} {wanted.version} but says "
            f"{said.strip()[:120]!r}; put version {wanted.version} there, or take the file away "
            f"and it is built"
        )
    return path


def _on_path(wanted: Program) -> Path | None:
    found = shutil.which(wanted.name) if wanted.from_path else None
    return Path(found) if found else None


@functools.cache
def version_of(path: Path, arguments: tuple[str, ...]) -> str:
    """What a program says when asked for its version; empty if it cannot be run."""
    try:
        answer = subprocess.run(
            [str(path), *arguments],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            stdin=subprocess.DEVNULL,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return f"cannot be run: {error}"
    return answer.stdout + answer.stderr


def _versions(said: str) -> set[str]:
    # Whole versions: 3.5.2 must not be found in 3.5.21, nor 1.37.2 in 1.37.2-rc.0.
    return set(re.findall(r"(?<![\w.])v?(\d+\.\d+\.\d+(?:-[\w.]+)?)", said))


def _place(wanted: Program) -> Path:
    """Where in the cache a program is or will be."""
    if wanted.module:
        go, flags = _recipe(wanted)
        folder = cache.key(wanted.module_dir, go.version, *flags)
    else:
        assert wanted.prebuilt is not None
        folder = f"prebuilt-{wanted.prebuilt.sha256[:16]}"
    return cache.cache_dir() / "bin" / folder / (wanted.executable or wanted.name)


def _recipe(wanted: Program) -> tuple[golang.Toolchain, tuple[str, ...]]:
    """What a program is built with."""
    try:
        go = golang.toolchain(wanted.module_dir, cache.cache_dir())
    except NoGo as error:
        raise ProgramUnavailable(f"{wanted.name}: {error}") from error
    flags = (*_FLAGS, "-ldflags", wanted.ldflags)
    return go, (*flags, "-tags", wanted.tags) if wanted.tags else flags


def _built(wanted: Program, say: Say) -> Path:
    path = _place(wanted)
    with cache.exclusive(path.parent, say):
        # The one who held the lock before may have built just this.
        if wanted.prebuilt and not path.exists():
            say(f"{wanted.name}: taking it from {wanted.prebuilt}")
            try:
                wanted.prebuilt.extract(path)
            except NoPackage as error:
                if not wanted.module:
                    raise ProgramUnavailable(
                        f"{wanted.name} comes only from {wanted.prebuilt}: {error}"
                    ) from None
                say(f"{wanted.name}: {error}")
        if not path.exists():
            _build(wanted, *_recipe(wanted), path, say)
    return path


def _build(
    wanted: Program, go: golang.Toolchain, flags: tuple[str, ...], path: Path, say: Say
) -> None:
    fresh = path.with_name(f".{path.name}.{os.getpid()}")
    log = path.with_name(f"{path.name}.log")
    started = time.monotonic()
    say(
        f"{wanted.name}: building {wanted.version} with Go {go.version}; about "
        f"{_duration(wanted.cold_seconds)} on two cores, less if its modules are cached"
    )
    try:
        # -ldflags replaces that of GOFLAGS. -w changes no code, so it is not part of the cache's key.
        link = f"-ldflags=-w {wanted.ldflags}"
        command = [str(go.ensure(say)), "build", *flags, link, "-o", str(fresh), wanted.package]
        code = _run(command, wanted, log, say)
        if code != 0:
            tail = "\n".join(log.read_text(errors="replace").splitlines()[-20:])
            raise ProgramUnavailable(f"{wanted.name}: go build failed ({code}), see {log}:\n{tail}")
        said = version_of(fresh, wanted.version_arguments)
        if wanted.version not in _versions(said):
            raise ProgramUnavailable(
                f"{wanted.name}: what was built says {said.strip()[:120]!r}, "
                f"not {wanted.version}; the pin in programs.py and {wanted.module}/go.mod differ"
            )
        fresh.rename(path)
    except NoGo as error:
        raise ProgramUnavailable(f"{wanted.name}: {error}") from error
    finally:
        fresh.unlink(missing_ok=True)
    took = time.monotonic() - started
    say(f"{wanted.name}: built in {_duration(took)}, {path.stat().st_size / 1e6:.0f} MB, {path}")


def _run(command: list[str], wanted: Program, log: Path, say: Say) -> int:
    """Run a build, say now and then that it lives, and end it whole if we are interrupted."""
    started = time.monotonic()
    with log.open("wb") as output:
        build = subprocess.Popen(
            command,
            cwd=wanted.module_dir,
            env=golang.environment(),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            # go starts a compiler for each package: all of them go together.
            start_new_session=True,
        )
    try:
        while True:
            try:
                return build.wait(_SIGN_OF_LIFE_SECONDS)
            except subprocess.TimeoutExpired:
                say(f"{wanted.name}: {time.monotonic() - started:.0f} s, {_last_line(log)}")
    finally:
        if build.poll() is None:
            os.killpg(build.pid, signal.SIGKILL)
            build.wait()


def _last_line(log: Path) -> str:
    lines = log.read_text(errors="replace").splitlines()
    # go build is silent while it compiles; only downloads are worth repeating.
    downloading = lines and time.time() - log.stat().st_mtime < _SIGN_OF_LIFE_SECONDS / 3
    return lines[-1] if downloading else "compiling"


def _duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes} min {rest} s" if minutes else f"{rest} s"


def main(arguments: list[str] | None = None) -> int:
    """The command: make the named programs available and print where they are."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.controlplane.build", description=__doc__.split("\n")[0]
    )
    parser.add_argument("names", nargs="*", metavar="PROGRAM", help=", ".join(PROGRAMS))
    parser.add_argument("--all", action="store_true", help="everything the tests need")
    for tier in TIERS:
        parser.add_argument(f"--{tier}", action="store_true", help="what this tier needs")
    options = parser.parse_args(arguments)
    of_tiers = (name for tier, names in TIERS.items() if getattr(options, tier) for name in names)
    names = [*options.names, *of_tiers]
    if options.all:
        names += [p.name for p in PROGRAMS.values() if not p.on_demand and p.name not in names]
    if not names:
        parser.error("name a program, or say --all")
    # A terminated build must not leave its compilers behind; an exception runs the clean-up.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        for name in names:
            print(f"{name}\t{program(name)}", flush=True)
    except ProgramUnavailable as error:
        _to_stderr(str(error))
        return 1
    except KeyboardInterrupt:
        _to_stderr("interrupted; what is built already is kept")
        return 130
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
