"""Counts how many values a rewrite in etcd has compressed or decompressed, and which it could not.

A value stays as it is if it is damaged, if it cannot be decrypted, or if only a newer release of
etcdmaint can read it.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from etcdmaint.rollout.rewrite.in_etcd import UnopenedKey


HISTORY_SECONDS = 300.0
"""The history that a compaction keeps by default: as much as API servers promise their watchers."""

BARE = "bare"
"""The form of an uncompressed value, as in the option --to."""
FRAMED = "framed"
"""The form of a compressed value, which has a small header."""


@dataclass(frozen=True)
class RewriteOutcome:
    """The outcome of a rewrite. The names of the fields are the keys of the JSON output."""

    form: str
    written: int
    damaged: int
    """How many values look compressed, but cannot be decompressed."""
    complete: bool
    """Whether the last pass found nothing to write, and no value is `unopened` or `newer`."""
    unreadable: Sequence[str] = ()
    """The first keys of the damaged values."""
    unopened: int = 0
    """How many encrypted values could not be decrypted, or not encrypted again."""
    unopened_keys: Sequence[UnopenedKey] = ()
    """The first keys of those encrypted values, each with the reason."""
    newer: int = 0
    """How many compressed values are intact, but can only be read by a newer release."""
