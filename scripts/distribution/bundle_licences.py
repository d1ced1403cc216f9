"""Collect the licences of what the bundle contains, and list its components. Standard library only."""

import email
import json
import re
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path

from scripts.bundle_packages import CannotBundle, Pin

_LICENCE_FILE = re.compile("licen[cs]e|copying|notice|authors", re.IGNORECASE)
# Their packages have the exception to the GPL, but not the GPL itself.
_GCC_LIBRARIES = ("libgcc", "libstdcxx")
_NOTICE = """\
etcdmaint is under the Apache License 2.0: see ../LICENSE. This folder has the licences of the other
software in the bundle, and components.json lists it with versions.

Packages named pkg:conda are builds of conda-forge. Their recipe/ folder names the source code and has the
patches. Debugging symbols and the path of the build are removed from their files.

The GNU C Library (glibc, from the package sysroot) is under the GNU LGPL 2.1. Its shared libraries in ../lib
and its loader, ../libexec/etcdmaint, can be replaced. The launchers in ../bin are linked with it statically;
their source is launcher.c in this folder. libgcc and libstdcxx are under the GNU GPL 3 with the GCC Runtime
Library Exception.

The source code of these libraries:

"""


def collect(bundle: Path, site: Path, packages: Mapping[Pin, Path], shipped: set[Pin]) -> None:
    """Write the folder `licenses`. Raises CannotBundle if a component brings no licence."""
    (binutils,) = (folder for pin, folder in packages.items() if pin.name.startswith("binutils"))
    contained = {pin: folder for pin, folder in packages.items() if pin in shipped}
    gpl = binutils / "info/licenses/COPYING3"
    target = bundle / "licenses"
    components = [*_conda_packages(contained, gpl, target), *_wheels(site, target)]
    (target / "components.json").write_text(json.dumps(components, indent=1) + "\n")
    sources = [f"{each['name']}: {each['source']}\n" for each in components if "source" in each]
    (target / "README").write_text(_NOTICE + "".join(sources))
    shutil.copyfile(Path(__file__).with_name("bundle_launcher.c"), target / "launcher.c")


def _conda_packages(
    packages: Mapping[Pin, Path], gpl: Path, target: Path
) -> Iterator[dict[str, str]]:
    for pin, folder in packages.items():
        # Those of GCC and glibc are among the files that the packages install.
        sources = [folder / "info/licenses", folder / "share/licenses"]
        sources += folder.glob("*/sysroot/usr/share/licenses")
        files = [(source, file) for source in sources for file in source.rglob("*")]
        if pin.name in _GCC_LIBRARIES:
            files.append((gpl.parent, gpl))
        _copy(pin.name, files, target)
        shutil.copytree(folder / "info/recipe", target / pin.name / "recipe")
        component = {
            "name": pin.name,
            "version": pin.version,
            "license": json.loads((folder / "info/index.json").read_text())["license"],
            "purl": f"pkg:conda/{pin.name}@{pin.version}?build={pin.build}&channel=conda-forge",
        }
        if pin.name in _GCC_LIBRARIES:
            component["source"] = _in_recipe(folder, rf"https://\S+/gcc-{pin.version}\.tar\.\w+")[0]
        yield component
        if pin.name.startswith("sysroot"):
            yield _glibc(folder, target)


def _glibc(sysroot: Path, target: Path) -> dict[str, str]:
    """The package repacks AlmaLinux's binary RPMs. Their release tells which fixes this glibc has."""
    rpm = r"(https://\S+/BaseOS)/\w+/os/Packages/glibc-(\d\S+)\.(\w+)\.rpm"
    repository, version, machine = _in_recipe(sysroot, rpm).groups()
    licences = sysroot.glob("*/sysroot/usr/share/licenses/glibc/*")
    _copy("glibc", [(file.parent, file) for file in licences], target)
    return {
        "name": "glibc",
        "version": version,
        "license": "LGPL-2.1-or-later",
        "purl": f"pkg:rpm/almalinux/glibc@{version}?arch={machine}",
        "source": f"{repository}/Source/Packages/glibc-{version}.src.rpm",
    }


def _in_recipe(package: Path, pattern: str) -> re.Match[str]:
    found = re.search(pattern, (package / "info/recipe/meta.yaml").read_text())
    if found is None:
        raise CannotBundle(f"the recipe of {package.name} does not say where its source code is")
    return found


def _wheels(site: Path, target: Path) -> Iterator[dict[str, str]]:
    for folder in sorted(site.glob("*.dist-info")):
        metadata = email.message_from_string((folder / "METADATA").read_text("utf-8"))
        name = re.sub(r"[-_.]+", "-", metadata["Name"]).lower()
        source = folder / "licenses"
        files = [(source, file) for file in source.rglob("*")]
        files += [(folder, file) for file in folder.iterdir() if _LICENCE_FILE.match(file.name)]
        _copy(name, files, target)
        declared = metadata["License-Expression"] or metadata["License"] or ""
        yield {
            "name": name,
            "version": metadata["Version"],
            # Some have the whole text there.
            "license": "" if "\n" in declared else declared,
            "purl": f"pkg:pypi/{name}@{metadata['Version']}",
        }


def _copy(component: str, files: list[tuple[Path, Path]], target: Path) -> None:
    names = {file: file.relative_to(source) for source, file in files if file.is_file()}
    if not names:
        raise CannotBundle(f"the package {component} has no licence file")
    for file, name in names.items():
        (target / component / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, target / component / name)
