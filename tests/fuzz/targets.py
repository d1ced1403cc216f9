"""What must hold for any bytes: one function a target, which raises AssertionError if it does not.

Each gives a word for what became of the input, so that a run can tell how many took which way.
"""

import asyncio
import contextlib
from collections.abc import Callable

from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression import frame, protobuf
from etcdmaint.compression.policy import Policy, parse_with_problems
from etcdmaint.compression.stored_value import PROTOBUF_MAGIC, identify
from etcdmaint.errors import InvalidInput
from etcdmaint.gateway.answers import VALUE_FIELDS_BY_METHOD, decompressed_pieces
from etcdmaint.gateway.compressor import ValueTransformer
from etcdmaint.gateway.messages import CallFailed
from etcdmaint.gateway.relay import Relay
from etcdmaint.keyspace import Keyspace
from etcdmaint.objects import decoding, json_form
from tests.unit.compression.encryption.fuzzing import fuzz_one
from tests.unit.gateway.fakes import Recorder, Transport

OUTCOMES = ("untouched", "decoded", "checksum", "unsupported", "malformed")


def decode(value: bytes) -> str:
    """One of three classes or a plaintext within the ceiling; nothing changed."""
    before = bytes(bytearray(value))
    try:
        plaintext = frame.decode(value)
    except frame.ChecksumMismatch:
        outcome = "checksum"
    except frame.UnsupportedAlgorithm:
        outcome = "unsupported"
    except frame.MalformedFrame:
        outcome = "malformed"
    else:
        outcome = "decoded" if frame.is_framed(value) else "untouched"
        assert len(plaintext) <= max(frame.MAX_PLAINTEXT_BYTES, len(value))
        assert outcome == "decoded" or plaintext is value
    assert value == before
    description = frame.describe(value)
    assert description.framed is (outcome != "untouched")
    # What carries its own checksum is never told to be damaged, and the other way round.
    assert not description.framed or description.intact is (outcome != "checksum")
    return outcome


def policy(value: bytes) -> str:
    """A policy, or a refusal that tells every problem."""
    found = parse_with_problems(value, stage=Stage.BETA, min_compatibility_version="1.38")[1]
    told = ""
    try:
        loaded = Policy.load(value, stage=Stage.BETA, min_compatibility_version="1.38")
    except InvalidInput as refusal:
        told = str(refusal)
    assert bool(told) is bool(found)
    if told:
        assert all(problem.fault in told for problem in found)
        return "refused"
    assert loaded.rule_for("", "pods").frames(b"\0")
    return "loaded"


def identification(value: bytes) -> str:
    """A form, whatever the bytes; as a key they are a place or none."""
    found = identify(value)
    assert found.size == len(value)
    with contextlib.suppress(ValueError):
        protobuf.dump(value)
    with contextlib.suppress(ValueError):
        json_form.metadata_from_protobuf(value.removeprefix(PROTOBUF_MAGIC))
    decoding.decode(value)
    location = Keyspace().locate(value)
    assert location is None or Keyspace().key(location) == value
    return str(found.content)


def answer(value: bytes) -> str:
    """An answer of etcd's, whatever it holds: whole messages come out, or a refusal."""
    message, outcome = b"\0" + len(value).to_bytes(4, "big") + value, "refused"
    for places in VALUE_FIELDS_BY_METHOD.values():
        try:
            out = b"".join(
                decompressed_pieces(message, places, lambda stored, _: frame.decode(stored))
            )
        except CallFailed:
            continue
        outcome = "untouched" if out == message else "changed"
        assert outcome == "untouched" or b"\0k8s" in value
        while out:
            size = 5 + int.from_bytes(out[1:5], "big")
            assert out[0] == 0
            assert len(out) >= size
            out = out[size:]
    return outcome


def relay(value: bytes) -> str:
    """What two peers send, in turns of up to 255 bytes: nothing is raised, and nothing stays held."""
    return _LOOP.run_until_complete(_relay(value))


async def _relay(value: bytes) -> str:
    seen = Recorder()
    joined = Relay(ValueTransformer("/registry", seen), seen, b"http")
    sides = joined.client, joined.member
    for side in sides:
        side.connection_made(Transport())
    joined.client.data_received(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
    joined.client.send_settings(None)
    for turn in range(len(value)):
        if not value or joined.closed.is_set():
            break
        size = value[0]
        sides[turn % 2].data_received(value[1 : 1 + size])
        value = value[1 + size :]
        await asyncio.sleep(0)
    outcome = "closed" if joined.closed.is_set() else "open"
    for stream in list(joined.client.streams.values()):
        joined.client.reset(stream, 8)
    assert joined.buffered_bytes == 0
    joined.close("the end")
    await asyncio.sleep(0)
    return outcome


_LOOP = asyncio.new_event_loop()
TARGETS: dict[str, Callable[[bytes], str]] = {
    "decode": decode,
    "policy": policy,
    "identify": identification,
    "encryption": fuzz_one,
    "answer": answer,
    "relay": relay,
}
