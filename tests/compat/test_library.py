"""Programs written for the library of 08d08ca get what they got from it."""

from unittest.mock import ANY, Mock, call

import pytest

from etcdmaint.compression import frame
from etcdmaint.compression.metrics import Direction, Operation, Outcome
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.stored_value import Form, identify
from etcdmaint.compression.transformer import Identity, Transformers

KEY = b"/registry/configmaps/default/a"
FRAMED = frame.encode(b"x" * 4000)


def test_a_value_tells_its_form():
    assert identify(FRAMED).form is Form.FRAME
    assert identify(b"{}").form == "json"


def test_metrics_with_a_method_for_each_family_are_called_and_keys_are_redacted():
    metrics = Mock(["operation", "duration", "rewrite_needed", "inflation_wait", "format_error"])
    one = Transformers(
        Policy.absent(), lambda *_: Identity(), metrics=metrics, redact=lambda _: "hidden"
    ).for_key(KEY)
    one.from_storage(FRAMED, KEY)
    with pytest.raises(frame.ChecksumMismatch, match=r"^hidden: "):
        one.from_storage(FRAMED[:-1], KEY)
    assert metrics.mock_calls == [
        call.inflation_wait(ANY),
        call.duration(Operation.DECOMPRESS, ANY),
        call.operation("configmaps", Operation.DECOMPRESS, Outcome.DECOMPRESSED),
        call.rewrite_needed("configmaps", Direction.TO_BARE),
        call.format_error("configmaps"),
    ]
