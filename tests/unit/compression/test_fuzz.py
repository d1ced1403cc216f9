"""The fuzz targets themselves: their corpus, and a short run of each."""

import random
from pathlib import Path

import pytest

from tests.fuzz import bulk
from tests.fuzz.mutation import Family, frames
from tests.fuzz.targets import TARGETS

pytestmark = pytest.mark.slow

CORPUS = Path(__file__).parents[2] / "fuzz" / "corpus"


@pytest.mark.parametrize("target", TARGETS)
def test_the_corpus_and_what_is_near_it_break_nothing(target: str) -> None:
    """The seeds replayed, and each of them damaged a few times."""
    seeds = [path.read_bytes() for path in sorted((CORPUS / target).iterdir())]
    assert len(seeds) >= 8
    rng = random.Random(target)
    outcomes = {TARGETS[target](seed) for seed in seeds}
    assert len(outcomes) > 1
    for seed in seeds:
        for _ in range(10):
            damaged = bytearray(seed)
            for _ in range(rng.randrange(1, 5)):
                at = rng.randrange(len(damaged) + 1)
                damaged[at : at + rng.randrange(3)] = rng.randbytes(rng.randrange(3))
            TARGETS[target](bytes(damaged))


def test_a_run_in_bulk_takes_every_way_there_is(capsys: pytest.CaptureFixture[str]) -> None:
    """Half of the checksums are renewed, a third have a valid length over a bad stream."""
    counts = bulk.run(12_000, seed=1)
    families = {
        family: sum(count for (of, _), count in counts.items() if of is family) for family in Family
    }
    assert families == {Family.RAW: 6_000, Family.RENEWED: 2_000, Family.STREAM: 4_000}
    assert counts[Family.STREAM, "decoded"] > 1_200
    assert counts[Family.STREAM, "malformed"] > 1_200
    assert counts[Family.STREAM, "checksum"] == 0
    for outcome in ("untouched", "checksum", "unsupported", "malformed", "decoded"):
        assert sum(count for (_, of), count in counts.items() if of == outcome) > 40, outcome
    assert "12,000 inputs" in capsys.readouterr().out


def test_the_same_seed_makes_the_same_frames() -> None:
    """A finding can be repeated."""
    first, second = frames(7), frames(7)
    assert all(next(first) == next(second) for _ in range(600))
