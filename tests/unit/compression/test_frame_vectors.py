"""Every vector of the frame: the results are those of Kubernetes 1.38."""

from typing import Any

import pytest

from etcdmaint.compression import frame

from .vectors import for_each, octets, same

CLASSES = {
    "checksum": frame.ChecksumMismatch,
    "unsupported": frame.UnsupportedAlgorithm,
    "malformed": frame.MalformedFrame,
}


@for_each("frames")
def test_a_good_value_decodes_to_its_plaintext(case: dict[str, Any]) -> None:
    """What others wrote reads back."""
    value = octets(case["value"])

    assert frame.is_framed(value) is case["framed"]
    assert same(frame.decode(value), case["plaintext"])
    description = frame.describe(value)
    assert description.framed is case["framed"]
    if case["framed"]:
        assert frame.Algorithm[case["algorithm"].upper()] == description.algorithm
        assert description.intact
    if case.get("algorithm") == "deflate":
        assert description.declared_length == case["declared_length"]
        assert description.body_length == len(value) - 9 - case["length_bytes"]


@for_each("frames_rejected")
def test_a_bad_value_is_refused_with_its_class(case: dict[str, Any]) -> None:
    """The class, and nothing else."""
    value = octets(case["value"])

    if case["class"] == "passthrough":
        assert frame.decode(value) is value
        assert not frame.describe(value).framed
        return
    with pytest.raises(frame.FrameError) as refusal:
        frame.decode(value)
    assert type(refusal.value) is CLASSES[case["class"]]
    corrupt = case.get("corrupt", False)
    assert refusal.value.corrupt is corrupt
    assert frame.describe(value).intact is not corrupt
