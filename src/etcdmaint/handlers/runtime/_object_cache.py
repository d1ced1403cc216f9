"""Lets the controllers hold one copy of an object between them, and all objects one copy of a string.

Four controllers know each EtcdConnection, and each policy leaves twenty finished runs that are much alike.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Any
from weakref import WeakValueDictionary

from etcdmaint.kube.client import Json

# Another controller's kind may nest without limit. What lies deeper is kept as it came.
_DEEPEST = 8
_LONGEST_SHARED = 256


class _Cached(dict[str, Any]):
    """An object that a weak reference can point to."""


# The latest version of each object by its UID, for as long as a controller holds it.
_LATEST = WeakValueDictionary[str, _Cached]()


def shared_copy(obj: Json) -> Json:
    """Return an equal object, which other controllers may hold too. It must not be changed."""
    uid = obj["metadata"]["uid"]
    cached = _LATEST.get(uid)
    if cached is None or cached != obj:
        cached = _Cached(_with_shared_strings(obj, _DEEPEST))
        _LATEST[uid] = cached
    return cached


def _with_shared_strings(value: Any, depth: int) -> Any:
    if isinstance(value, str) and len(value) <= _LONGEST_SHARED:
        return _shared(value)
    if depth and isinstance(value, list):
        return [_with_shared_strings(each, depth - 1) for each in value]
    if depth and isinstance(value, dict):
        return {_shared(key): _with_shared_strings(each, depth - 1) for key, each in value.items()}
    return value


@lru_cache(maxsize=2048)
def _shared(text: str) -> str:
    """Return an equal string that was seen lately. Python 3.12 never frees those of `sys.intern`."""
    return text
