"""A registry, and a user who has the tools but no login, no kubeconfig and no settings of their own."""

import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.controlplane import build, cache
from tests.controlplane.debian import NoPackage
from tests.node import machine
from tests.release import registry


@pytest.fixture(scope="session")
def host(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """A registry that gives out tokens."""
    build.check_allowed("docker-registry")
    try:
        registry.program()
    except NoPackage as error:
        if machine.required():
            raise
        pytest.skip(f"docker-registry is neither on the PATH nor to be had with apt-get: {error}")
    with registry.with_tokens(tmp_path_factory.mktemp("registry")) as running:
        yield running


@pytest.fixture
def tools(tmp_path: Path) -> Path:
    """The first folder on the user's PATH."""
    folder = tmp_path / "bin"
    folder.mkdir()
    for name in ("crane", "helm", "kubectl"):
        (folder / name).symlink_to(build.program(name))
    return folder


@pytest.fixture
def user(tmp_path: Path, tools: Path) -> dict[str, str]:
    """The user's whole environment."""
    (tmp_path / "home").mkdir()
    kept = {name: os.environ[name] for name in ("ETCDMAINT_TEST_ASSETS",) if name in os.environ}
    return kept | {
        "HOME": str(tmp_path / "home"),
        "PATH": f"{tools}:{os.environ['PATH']}",
        "ETCDMAINT_CACHE": str(cache.cache_dir()),
        "PYTHON": os.path.realpath(sys.executable),
    }


@pytest.fixture
def logged_in(user: dict[str, str], host: str) -> dict[str, str]:
    """The user after `docker login`."""
    folder = Path(user["HOME"], ".docker")
    folder.mkdir()
    (folder / "config.json").write_text(json.dumps({"auths": {host: {"auth": registry.LOGIN}}}))
    return user
