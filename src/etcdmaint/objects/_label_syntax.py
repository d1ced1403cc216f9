"""Checks label names and values by Kubernetes' syntax.

A stored label may be invalid, because any other client of etcd can write anything at an object's key.
"""

from __future__ import annotations

import re
from typing import Final

LABEL_WORD_PATTERN: Final = r"[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?"
LABEL_NAME_PATTERN: Final = rf"([a-z0-9.-]{{1,253}}/)?{LABEL_WORD_PATTERN}"
_NAME: Final = re.compile(LABEL_NAME_PATTERN)
_VALUE: Final = re.compile(f"({LABEL_WORD_PATTERN})?")


def is_label_name(name: object) -> bool:
    """Whether a selector can name this label."""
    return isinstance(name, str) and _NAME.fullmatch(name) is not None


def is_label_value(value: object) -> bool:
    """Whether a selector can name this value, which may be empty."""
    return isinstance(value, str) and _VALUE.fullmatch(value) is not None
