"""Encryption chains with fake KMS plugins, and values for them."""

import os
from collections.abc import Iterator
from typing import Any

import pytest

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.encryption.ciphers import Gcm
from etcdmaint.compression.encryption.configuration import EncryptionConfiguration
from tests.kms_plugin import KmsPlugin


class Plugins:
    """The plugins that the cases want, kept from one case to the next."""

    def __init__(self) -> None:
        self._running: dict[str, KmsPlugin] = {}

    def serve(self, wanted: list[dict[str, Any]]) -> None:
        for one in wanted:
            socket = f"@vectors-kms-{one['name']}-{os.getpid()}"
            if socket not in self._running:
                self._running[socket] = KmsPlugin(socket, one["keys"]).start()
            self._running[socket].keys = one["keys"]
            self._running[socket].annotate = one.get("annotate", False)

    def stop(self) -> None:
        for plugin in self._running.values():
            plugin.stop()

    def rewrite(self, config: str) -> str:
        """Other workers of the same test run have plugins of the same name."""
        lines = config.splitlines(keepends=True)
        return "".join(
            f"{line.rstrip()}-{os.getpid()}\n"
            if "endpoint: unix:///@vectors-kms-" in line
            else line
            for line in lines
        )


@pytest.fixture(scope="module")
def plugins() -> Iterator[Plugins]:
    serving = Plugins()
    yield serving
    serving.stop()


def open_chain(
    plugins: Plugins, config: str | None, wanted: list[dict[str, Any]]
) -> EncryptionChain:
    plugins.serve(wanted)
    if config is None:
        return EncryptionChain()
    return EncryptionChain(EncryptionConfiguration.load(plugins.rewrite(config).encode()))


KEY = b"/registry/secrets/default/a"


def v1_value(plugin, plaintext, key=KEY):
    wrapped = plugin.wrap(bytes(32), plugin.keys[0])
    body = Gcm(bytes(32)).encrypt(plaintext, key)
    return b"k8s:enc:kms:v1:vault:" + len(wrapped).to_bytes(2, "big") + wrapped + body
