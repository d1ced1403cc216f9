"""Recognizes the answers of an API server that cannot decode a stored value, such as a frame."""

from __future__ import annotations

from http import HTTPStatus

from etcdmaint.kube.client import KubeError

# An election or a slow etcd gives the same status. The words for a frame differ by encoding and release.
_OF_ETCD = ("etcdserver:", "rpc error", "context deadline", "context canceled")


def may_be_unreadable(error: KubeError) -> bool:
    """Whether it is what a get of such a value gives, or a list whose watch cache cannot start."""
    text = str(error)
    # A cache that is only starting names no cause.
    failed = error.status == HTTPStatus.INTERNAL_SERVER_ERROR or "(re)initializing: " in text
    return failed and not any(each in text for each in _OF_ETCD)
