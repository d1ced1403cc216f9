"""Fits advice to --statefulset: a named command needs that flag."""

from __future__ import annotations

import re
from contextvars import ContextVar

RESTART_REASONS = ("MemberUnreachable", "ConnectionLost", "RPCTimeout", "NoQuorum", "NoLeader")
"""The reasons of failures that Pods cause by restarting."""
_FLAGS = ContextVar("flags", default="")
_COMMAND = re.compile(
    r"`etcdmaint (?:status|diagnose|top|storage scan|compact|defrag|rescue|connect)\b"
    r"(?![^`]*--(?:statefulset|file|from-apiserver|brake|help))[^`]*(?=`)"
)


def remember_statefulset_flags(flags: str) -> None:
    """Note the flags that lead the running command to its StatefulSet; "" when it has ended."""
    _FLAGS.set(flags)


def with_statefulset_flags(sentence: str) -> str:
    """Add the flags to each quoted command that takes them."""
    if flags := _FLAGS.get():
        return _COMMAND.sub(lambda found: f"{found[0]} {flags}", sentence)
    return sentence
