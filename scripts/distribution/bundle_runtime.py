"""Build the part of the bundle that depends only on the pins: Python, the libraries and the launcher.

bin/etcdmaint, bin/kubectl-etcdmaint    the launcher
libexec/                                glibc's loader, Python and main.py
lib/                                    glibc and the other shared libraries
lib/python3.15/                         the standard library, and site-packages
licenses/

It has no links, which krew does not unpack. Standard library only.
"""

import json
import re
import shutil
from collections.abc import Mapping
from pathlib import Path

from scripts.bundle_packages import GLIBC, MACHINES, PYTHON, CannotBundle, Pin, fetch, run
from scripts.distribution import bundle_licences

SCRIPTS = Path(__file__).resolve().parent
WHEELS = SCRIPTS.parents[1] / "requirements/run.txt"
STANDARD_LIBRARY = f"lib/python{PYTHON}"
SITE = f"{STANDARD_LIBRARY}/site-packages"
_LOADERS = {"amd64": "ld-linux-x86-64.so.2", "arm64": "ld-linux-aarch64.so.1"}
# glibc opens these by name while it runs.
_OPENED_LATER = ("libnss_files.so.2", "libnss_dns.so.2", "libgcc_s.so.1")
_UNUSED_MODULES = shutil.ignore_patterns(
    *("__pycache__", "site-packages", "config-3*", "*.orig", "ensurepip", "venv", "pydoc_data"),
    *("test", "tests", "_test*", "_ctypes_test.*", "xx*", "_xxtestfuzz.*"),
    *("idlelib", "tkinter", "_tkinter.*", "turtle*", "sqlite3", "_sqlite3.*"),
    *("curses", "_curses*", "readline.*", "_pyrepl"),
    *("profiling", "cProfile.py", "_lsprof.*", "_remote_debugging.*"),
)
# It replaces the folder that a package was built in. OpenSSL would read its configuration from there.
_NO_PREFIX = b"/nonexistent"


def build(bundle: Path, architecture: str, scratch: Path) -> None:
    """Write the runtime into a new folder."""
    packages = fetch(architecture, scratch / "downloads")
    prefix = scratch / "prefix"
    owners = _merge(packages, prefix)
    triplet = f"{MACHINES[architecture]}-conda-linux-gnu"
    tools, sysroot = prefix / "bin" / triplet, prefix / triplet / "sysroot"

    shutil.copytree(prefix / STANDARD_LIBRARY, bundle / STANDARD_LIBRARY, ignore=_UNUSED_MODULES)
    (bundle / "libexec").mkdir()
    shutil.copy(prefix / f"bin/python{PYTHON}", bundle / "libexec/python")
    shutil.copy(sysroot / "lib64" / _LOADERS[architecture], bundle / "libexec/etcdmaint")
    _install_wheels(prefix, bundle / SITE, architecture)
    libraries = _copy_libraries(bundle, [prefix / "lib", sysroot / "lib64"], f"{tools}-readelf")
    modules = (bundle / STANDARD_LIBRARY / "lib-dynload").iterdir()
    copies = [bundle / "lib" / library.name for library in libraries]
    run(f"{tools}-strip", "--strip-debug", bundle / "libexec/python", *modules, *copies)
    # It runs only through the loader.
    (bundle / "libexec/python").chmod(0o644)

    (bundle / "bin").mkdir()
    flags = ("-std=c23", "-Os", "-Wall", "-Werror", "-static", "-s", f"--sysroot={sysroot}")
    run(f"{tools}-gcc", *flags, "-o", bundle / "bin/etcdmaint", SCRIPTS / "bundle_launcher.c")
    shutil.copy(bundle / "bin/etcdmaint", bundle / "bin/kubectl-etcdmaint")

    shipped = {owners[file.resolve()] for file in (*libraries, prefix / f"bin/python{PYTHON}")}
    bundle_licences.collect(bundle, bundle / SITE, packages, shipped)
    run_step("slim", bundle)
    run_step("compile-runtime", bundle)


def build_python(target: Path, architecture: str, scratch: Path) -> None:
    """Write only Python and its venv module into a new folder, for a system with its own shared libraries."""
    prefix = scratch / "prefix"
    _merge(fetch(architecture, scratch / "downloads"), prefix)
    source, library = prefix / STANDARD_LIBRARY, target / STANDARD_LIBRARY
    shutil.copytree(source, library, ignore=_UNUSED_MODULES)
    for module in ("ensurepip", "venv"):
        shutil.copytree(source / module, library / module, ignore=_UNUSED_MODULES)
    (target / "bin").mkdir()
    python = shutil.copy(prefix / f"bin/python{PYTHON}", target / "bin/python3")
    strip = prefix / f"bin/{MACHINES[architecture]}-conda-linux-gnu-strip"
    run(strip, "--strip-debug", python, *(library / "lib-dynload").iterdir())


def run_step(step: str, bundle: Path) -> None:
    """Run a step of bundle_compile.py with the bundle's Python, loader and libraries."""
    loader = (bundle / "libexec/etcdmaint", "--inhibit-cache", "--library-path", bundle / "lib")
    # Not -I, which would ignore the seed. The seed decides the order of sets in byte code.
    unset = ("PYTHONHOME", "PYTHONPATH", "PYTHONPYCACHEPREFIX", "PYTHONOPTIMIZE", "LD_PRELOAD")
    variables = dict.fromkeys(unset, "") | {"PYTHONHASHSEED": "0"}
    script = SCRIPTS / "bundle_compile.py"
    run(*loader, bundle / "libexec/python", "-BPS", script, step, bundle, env=variables)


def _merge(packages: Mapping[Pin, Path], prefix: Path) -> dict[Path, Pin]:
    """Copy the packages into one folder, and return which package each file is from."""
    owners = {}
    for pin, folder in packages.items():
        for entry in json.loads((folder / "info/paths.json").read_text())["paths"]:
            source, target = folder / entry["_path"], prefix / entry["_path"]
            target.parent.mkdir(parents=True, exist_ok=True)
            if source.is_dir() and not source.is_symlink():
                continue
            shutil.copy(source, target, follow_symlinks=False)
            if placeholder := entry.get("prefix_placeholder"):
                binary = entry["file_mode"] == "binary"
                target.write_bytes(
                    without_prefix(source.read_bytes(), placeholder.encode(), binary)
                )
            owners[target.parent.resolve() / target.name] = pin
    return owners


def without_prefix(content: bytes, placeholder: bytes, binary: bool) -> bytes:
    """Replace the folder of a package's build. In a binary, each C string keeps its length."""
    if not binary:
        return content.replace(placeholder, _NO_PREFIX)
    return re.sub(
        re.escape(placeholder) + rb"[^\0]*",
        lambda match: match[0].replace(placeholder, _NO_PREFIX).ljust(len(match[0]), b"\0"),
        content,
    )


def _install_wheels(prefix: Path, site: Path, architecture: str) -> None:
    """Install requirements/run.txt for the bundle's glibc, with the pip that its Python brings."""
    (pip,) = (prefix / STANDARD_LIBRARY).glob("ensurepip/_bundled/pip-*.whl")
    tags = [f"manylinux_2_{minor}" for minor in range(int(GLIBC.split(".")[1]), 4, -1)]
    run(
        *(prefix / f"bin/python{PYTHON}", "-IB", pip / "pip", "install", f"--target={site}"),
        *(f"--platform={tag}_{MACHINES[architecture]}" for tag in (*tags, "manylinux2014")),
        *("--only-binary=:all:", "--no-deps", "--no-compile", "--disable-pip-version-check"),
        *("--require-hashes", f"--requirement={WHEELS}"),
    )
    # The scripts name the Python of the build, and the records have their hashes.
    shutil.rmtree(site / "bin")
    for record in site.glob("*.dist-info/RECORD"):
        record.unlink()


def _copy_libraries(bundle: Path, folders: list[Path], readelf: str) -> list[Path]:
    """Copy every shared library that the bundle's files need into lib/, and return the originals."""

    def needed_by(*files: Path) -> list[str]:
        output = run(readelf, "--dynamic", *files, env={"LC_ALL": "C"})
        return re.findall(r"\(NEEDED\).*\[(.+)\]", output)

    modules = [path for path in bundle.rglob("*.so*") if re.search(r"\.so[.\d]*$", path.name)]
    # Wheels bring some libraries of their own.
    present = {*(module.name for module in modules), *_LOADERS.values()}
    missing = [*_OPENED_LATER, *needed_by(bundle / "libexec/python", *modules)]
    originals = []
    while missing:
        if (name := missing.pop()) in present:
            continue
        original = next((folder / name for folder in folders if (folder / name).exists()), None)
        if original is None:
            raise CannotBundle(f"no package in requirements/bundle.txt has the library {name}")
        shutil.copy(original, bundle / "lib" / name)
        present.add(name)
        originals.append(original)
        missing += needed_by(original)
    return originals
