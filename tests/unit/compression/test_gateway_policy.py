"""What lies in etcd beside the objects: anyone who may write there may have written it."""

from unittest.mock import Mock

import pytest

from etcdmaint.compression.gateway_policy import (
    GatewayPolicy,
    GatewayRecord,
    gateway_transformers,
    owner_of,
    verified_frame,
)
from etcdmaint.errors import InvalidInput, MalformedFrame
from tests.unit.compression.objects import DEFLATED
from tests.unit.compression.policies import gateway_policy

KEY = b"/registry/configmaps/shop/a"
POLICY = GatewayPolicy(b"", owner="a").render()
RECORD = GatewayRecord("a", "1", 7).render()


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"\xff",
        b"[]",
        b"[" * 100_000,
        POLICY.replace(b"1507328", b"Infinity"),
        RECORD.replace(b"7", b"Infinity"),
        RECORD.replace(b'"a"', b'""'),
    ],
    ids=[
        "empty",
        "no text",
        "no object",
        "deep",
        "infinite policy",
        "infinite record",
        "nameless record",
    ],
)
def test_what_cannot_be_read_ends_no_process(data: bytes) -> None:
    """An API server depends on each gateway, and all gateways read the same policy."""
    with pytest.raises(InvalidInput):
        GatewayPolicy.parse(data)
    assert GatewayRecord.parse(data) is None
    assert owner_of(data) == ("a" if data.startswith(POLICY[:20]) else None)


@pytest.mark.parametrize(
    ("start", "size", "is_compressed"),
    [
        (b"k8s\0", 9000, True),
        (b"k8s\0", 9001, False),
        (b"\0", 5000, False),
        (b"k8s:enc:", 5000, False),
    ],
)
def test_only_a_bare_value_that_can_be_written_back_is_compressed(start, size, is_compressed):
    """etcd's --max-request-bytes also limits the way back."""
    policy = gateway_policy("configmaps", max_value_bytes=9000).policy
    frame = verified_frame(
        gateway_transformers(policy, b"/registry").for_key(KEY), start.ljust(size), KEY
    )
    assert (frame is not None) is is_compressed


def test_a_frame_that_holds_another_value_is_not_stored():
    with pytest.raises(MalformedFrame):
        verified_frame(Mock(to_storage=lambda *_: DEFLATED), b"value", KEY)


def test_a_policy_for_another_frame_format_is_not_applied():
    with pytest.raises(InvalidInput, match="frameFormat"):
        GatewayPolicy.parse(gateway_policy().render().replace(b'Format": 1', b'Format": 2'))
