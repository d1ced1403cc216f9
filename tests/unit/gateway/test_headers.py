"""Header blocks are read and written as the library hpack does it."""

import random

import hpack
import pytest

from etcdmaint.gateway.headers import MAX_HEADER_BYTES, BlockDecoder, encode_header


def blocks(choose, count):
    encoder, known = hpack.Encoder(), [(b":method", b"POST")]
    for _ in range(count):
        if choose.random() < 0.01:
            encoder.header_table_size = choose.choice((0, 100, 4096, 4096))
        (size,) = choose.choices((0, 7, 127, 300, 5000), (50, 900, 10, 10, 1))
        known.append((choose.choice((b"grpc-timeout", b":path", b"x")), choose.randbytes(size)))
        headers = (*choose.choices(known[-90:], k=4), known[-1])
        marked = [(*each, choose.random() < 0.1) for each in headers]
        yield headers, encoder.encode(marked, huffman=choose.random() < 0.5)


def outcome(decode, *arguments):
    try:
        return tuple(decode(*arguments))
    except hpack.HPACKError:
        return None


def test_a_long_conversation_passes_in_both_directions():
    ours, theirs = BlockDecoder(), hpack.Decoder()
    for headers, block in blocks(random.Random(1), 1500):
        assert ours.decode(block) == headers
        assert tuple(theirs.decode(b"".join(map(encode_header, headers)), raw=True)) == headers


def test_a_damaged_block_is_judged_as_hpack_judges_it():
    choose, refused = random.Random(2), 0
    for _ in range(2000):
        ((_, block),) = blocks(choose, 1)
        at = choose.randrange(len(block))
        block = block[:at] + choose.randbytes(1) + choose.choice((block[at + 1 :], b""))
        expected = outcome(hpack.Decoder(MAX_HEADER_BYTES).decode, block, True)
        assert outcome(BlockDecoder().decode, block) == expected, block
        refused += expected is None
    assert 200 < refused < 1800


def test_a_small_block_cannot_stand_for_endless_headers():
    with pytest.raises(hpack.HPACKError, match="too long"):
        BlockDecoder().decode(hpack.Encoder().encode([(b"a", b"b" * 3000)] * 30))


def test_the_same_index_means_another_header_after_the_table_has_changed():
    ours, encoder = BlockDecoder(), hpack.Encoder()
    for code in (b"0", b"0", b"0", b"14", b"14"):
        assert ours.decode(encoder.encode([(b"grpc-status", code)])) == ((b"grpc-status", code),)
