"""Recognizes the answers of an API server that cannot decode a stored value, such as a frame."""

from __future__ import annotations

from http import HTTPStatus

from etcdmaint.kube.client import KubeError


def may_be_unreadable(error: KubeError) -> bool:
    """Whether it is what a get of such a value gives, or a list whose watch cache cannot start."""
    no_cache = "storage is (re)initializing" in str(error)
    return error.status == HTTPStatus.INTERNAL_SERVER_ERROR or no_cache
