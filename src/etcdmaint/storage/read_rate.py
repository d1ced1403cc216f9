"""The rate at which a command reads etcd unless --limit-rate gives another."""

from typing import Final

DEFAULT_BYTES_PER_SECOND: Final = 20 << 20
