"""Fits advice to --statefulset: a named command needs that flag, and other addresses do not help."""

from __future__ import annotations

import re
from contextvars import ContextVar

OF_RESTARTS = ("MemberUnreachable", "ConnectionLost", "RPCTimeout", "NoQuorum", "NoLeader")
"""The reasons of failures that Pods cause by restarting."""
_FLAGS = ContextVar("flags", default="")
_COMMAND = re.compile(
    r"`etcdmaint (?:status|diagnose|top|storage scan|compact|defrag|rescue|connect)\b"
    r"(?![^`]*--(?:statefulset|file|from-apiserver|brake|help))[^`]*(?=`)"
)
_NEXT_STEPS = {
    "MemberUnreachable": "check the member's Pod; --accept-down MEMBER goes on without a member that is down",
    "RPCTimeout": "read the Pod's log. If the member is being defragmented, wait for that. Over a slow "
    "connection, give a longer --command-timeout",
    "NoQuorum": "get a majority of the Pods to run",
    **dict.fromkeys(
        ("WrongMember", "MixedClusters"),
        "a Pod may have started with other data, or none: `etcdmaint diagnose` says what to do",
    ),
    "ConnectionLost": "ask `etcdmaint status` how the members are before anything else",
    "NotEtcd": "check that this StatefulSet runs etcd itself, and no proxy",
}


def pod_advice(reason: str) -> str:
    """Return the next step after a failure, if --statefulset changes it; else ""."""
    return _NEXT_STEPS.get(reason, "") if _FLAGS.get() else ""


def repeat_flags(flags: str) -> None:
    """Note the flags that lead the running command to its StatefulSet; "" when it has ended."""
    _FLAGS.set(flags)


def completed(sentence: str) -> str:
    """Add the flags to each quoted command that takes them."""
    if flags := _FLAGS.get():
        return _COMMAND.sub(lambda found: f"{found[0]} {flags}", sentence)
    return sentence
