"""How the tests' client takes a 429. The answers are made up, since a real one cannot be had at will."""

import ssl
from types import SimpleNamespace

import pytest

from . import kubeapi
from .connections import KeptConnections

pytestmark = pytest.mark.platform

READY = (200, b'{"items": []}', {})


def refusal(seconds, status=429):
    return status, b"storage is (re)initializing", {"Retry-After": seconds}


@pytest.fixture
def ask(monkeypatch):
    """Return the last status and the pauses."""

    def ask(answers, **options):
        pauses, answers = [], iter(answers)
        clock = SimpleNamespace(sleep=pauses.append, monotonic=lambda: sum(pauses))
        monkeypatch.setattr(kubeapi, "time", clock)
        monkeypatch.setattr(KeptConnections, "exchange", lambda *_: next(answers))
        api = kubeapi.KubeApi("https://127.0.0.1:1", "", ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
        try:
            api.request("GET", "/api/v1/pods", **options)
        except kubeapi.ApiError as error:
            return error.status, pauses
        return 200, pauses

    return ask


def test_a_429_is_followed_ten_times_at_most_and_within_the_timeout(ask):
    assert ask([refusal("1"), refusal("2"), READY]) == (200, [1, 2])
    assert ask([refusal("1")] * 11) == (429, [1] * 10)
    assert ask([refusal("2")] * 11, timeout=5) == (429, [2, 2])


def test_other_refusals_are_raised_at_once(ask):
    assert ask([refusal("1"), READY], patient=False) == (429, [])
    assert ask([(429, b"", {}), READY]) == (429, [])
    assert ask([refusal("1", 503), READY]) == (503, [])
