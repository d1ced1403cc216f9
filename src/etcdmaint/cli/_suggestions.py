"""Finds the commands that a person may have meant by a word that is no command."""

from __future__ import annotations

from collections.abc import Collection
from difflib import get_close_matches


def similar_commands(word: str, group: str, paths: Collection[str]) -> list[str]:
    """Return those of `paths`, such as `storage get`, that resemble a word typed after this group."""
    word = word.lower()
    # The right word in another group comes first: `scan` finds `storage scan`.
    if exact := [path for path in paths if path.split()[-1] == word]:
        return exact
    siblings = {path.split()[-1]: path for path in paths if path.rpartition(" ")[0] == group}
    prefix_matches = [
        name for name in siblings if word and (name.startswith(word) or word.startswith(name))
    ]
    return [siblings[name] for name in prefix_matches or get_close_matches(word, siblings, 1, 0.7)]
