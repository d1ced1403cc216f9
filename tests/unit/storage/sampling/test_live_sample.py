"""The range of a sample, against all values packed in their order. test_footprint.py has real files."""

import random
from collections import Counter

import pytest

from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.footprint import ByteRange
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.sampling.live_sample import sample_live
from tests.resource_samples import sample
from tests.sampling import soak
from tests.unit.storage.stores import (
    Ranges,
    cluster_store,
    drawn_store,
    ordinary_store,
    packed,
    platform_store,
)

REPORTS = b"/registry/example.com/reports/"


@pytest.mark.parametrize(
    ("draw", "seeds"),
    [
        (drawn_store, 30),
        (cluster_store, 2),
        pytest.param(drawn_store, 1000, marks=pytest.mark.soak),
        pytest.param(cluster_store, 100, marks=pytest.mark.soak),
    ],
)
async def test_the_range_holds_the_size_of_ninety_nine_in_a_hundred_uneven_stores(draw, seeds):
    """A sample can miss a size altogether, where the names hide it behind every place that is read."""
    missed = []
    for seed in range(seeds):
        store = Ranges(draw(seed))
        least, _, most = (await sample_live(store, Keyspace())).size
        if not least <= packed(store) <= most:
            missed.append(seed)
    assert len(missed) <= seeds // 100, missed


@pytest.mark.parametrize("seed", [*range(4), *soak(*range(4, 30))])
async def test_the_range_of_an_ordinary_store_at_85_percent_is_15_percent_of_the_quota(seed):
    store = Ranges(ordinary_store(seed))
    least, _, most = (await sample_live(store, Keyspace())).size
    real = packed(store)
    assert least <= real <= most
    assert most - least <= 0.15 * real / 0.85


@pytest.mark.soak
@pytest.mark.parametrize(("scale", "seeds", "widest"), [(8, 20, 0.16), (70, 4, 0.19)])
async def test_a_large_ordinary_store_has_such_a_range_with_90_percent_in_use(scale, seeds, widest):
    """The width varies with the values that are drawn: up to 15.2 % in 60 stores, and 18.6 % in 14."""
    for seed in range(seeds):
        store = Ranges(ordinary_store(seed, scale))
        real = packed(store)
        least, _, most = (await sample_live(store, Keyspace())).size.capped_at(real * 90 // 85)
        assert least <= real <= most
        assert most - least <= widest * real / 0.85


@pytest.mark.parametrize(
    ("draw", "seeds", "released"),
    [
        (ordinary_store, 4, {"requests": 1641, "counted": 265945, "bytes": 18651694}),
        pytest.param(
            cluster_store,
            40,
            {"requests": 18176, "counted": 9481040, "bytes": 238912095},
            marks=pytest.mark.soak,
        ),
    ],
)
async def test_a_sample_loads_etcd_no_more_than_that_of_772e5193(draw, seeds, released):
    """`released` is the sum for that release's `sample_sizes`. For one store, either can be the higher."""
    load, secrets = Counter(), 0
    for seed in range(seeds):
        store = Ranges(draw(seed))
        await sample_live(store, Keyspace())
        load += store.load
        if any(b"sh.helm" in key for key in store.keys):
            secrets += sum(size for key, (size, _) in store.written.items() if b"/secrets/" in key)
    assert load["requests"] <= released["requests"]
    assert load["counted"] <= released["counted"]
    assert load["bytes"] <= 1.05 * released["bytes"]
    assert load["listed"] <= secrets


@pytest.mark.parametrize(("helm", "history"), [(1, 0), (0.3, 0.3), (0, 0.3)])
@pytest.mark.parametrize(
    ("workloads", "seeds"), [(600, 1), pytest.param(2000, 10, marks=pytest.mark.soak)]
)
async def test_the_releases_of_helm_are_seen_behind_the_other_secrets(
    workloads, seeds, helm, history
):
    for seed in range(seeds):
        store = Ranges(platform_store(seed, workloads, helm, round(history * workloads)))
        live, real = await sample_live(store, Keyspace()), packed(store)
        assert live.count == len(store.keys)
        assert live.size.least <= real <= live.size.most
        assert live.size.likely == pytest.approx(real, rel=0.2)


async def test_a_long_helm_history_is_counted_and_not_listed():
    others = [(b"/registry/secrets/team-%d/app-%d" % divmod(n, 40), 3000) for n in range(12_000)]
    history = [
        (b"/registry/secrets/team-17/sh.helm.release.v1.a.v%d" % n, 250_000) for n in range(600)
    ]
    store = Ranges(others + history)
    assert (await sample_live(store, Keyspace())).size.likely == pytest.approx(
        packed(store), rel=0.05
    )
    assert store.load["listed"] < packed(store) / 2


async def test_a_guess_that_cuts_off_one_key_does_not_end_the_division_of_many(monkeypatch):
    monkeypatch.setattr("etcdmaint.storage.sampling.dividing.MAX_COUNTED_KEYS", 3000)
    heartbeats = [(b"/app/leases/%d" % n, 400) for n in range(20)]
    objects = [(b"/app/objects/%d" % n, 1200) for n in range(5000)]
    store = Ranges([*heartbeats, *objects, (b"/app/state", 250_000)])
    _, likely, most = (await sample_live(store, Keyspace())).size
    assert likely == pytest.approx(packed(store), rel=0.05)
    assert most < 4 * likely


async def test_a_resource_between_two_built_in_ones_is_not_taken_for_either():
    folders = b"/registry/pods/", b"/registry/podsecurity.io/rules/", b"/registry/podtemplates/"
    live = await sample_live(Ranges((each + b"a/b", 100) for each in folders), Keyspace())
    assert (tuple(start for start, _ in live.resources), live.count) == (folders, 3)


async def test_diagnose_and_the_operator_read_the_same_values_and_only_diagnose_keeps_them():
    store = Ranges(ordinary_store(0))
    live = await sample_live(store, Keyspace())
    for each in await sample(store, ObjectReader(Keyspace())):
        parts = live.resources[each.span]
        assert [part.sizes for part in each.parts] == [part.sizes for part in parts]
        assert all(entry.value for entry in each.entries)
        assert not any(entry.value for part in parts for entry in part.read)


@pytest.mark.parametrize(
    "name", [b"%d", b"item-%06d", b"%020d", b"run-2026-%x", b"01J%X", b"\xff%d"]
)
async def test_large_values_are_found_behind_small_ones_however_they_are_named(name):
    keys = sorted(REPORTS + b"scanner/" + name % n for n in range(1000))
    store = Ranges([(key, 100 if n < 300 else 16_000) for n, key in enumerate(keys)])
    assert (await sample_live(store, Keyspace())).size.likely == pytest.approx(
        packed(store), rel=0.2
    )


NAMES = {
    "binary counters": lambda n: n.to_bytes(8),
    "nanoseconds": lambda n: b"%d" % (1766779331 * 10**9 + n * 10**7),
    "Cyrillic": lambda n: "".join(chr(0x430 + int(digit)) for digit in f"{n * 7919:08d}").encode(),
    "a long stem": lambda n: b"nightlyintegrationtestresultsforpaymentservice%x" % (n * 7919),
}


@pytest.mark.parametrize("kind", NAMES)
async def test_the_range_holds_where_names_are_not_spelt_as_expected(kind):
    keys = sorted(b"/log/" + NAMES[kind](n) for n in range(3000))
    store = Ranges([(key, 100 if n < 900 else 16_000) for n, key in enumerate(keys)])
    least, _, most = (await sample_live(store, Keyspace())).size
    assert least <= packed(store) <= most < 2 * packed(store)


async def test_a_key_that_names_the_root_makes_no_resource_count_twice():
    store = Ranges([(b"/registry/", 100), (b"/registry/pods/a/b", 100)])
    assert (await sample_live(store, Keyspace())).count == 2


async def test_the_namespace_and_the_writer_are_those_of_most_bytes_and_not_of_most_objects():
    many = [(REPORTS + b"certs/key-%04d" % n, 500) for n in range(3000)]
    large = [(REPORTS + b"releases/v%04d" % n, 100_000) for n in range(800)]
    store, entry = Ranges([*many, *large]), Ranges.entry

    def written(key):
        size, manager = len(entry(store, key).value), key.split(b"/")[4]
        head = (
            b'{"apiVersion":"v1","kind":"R","metadata":{"managedFields":[{"manager":"%s"}]},"a":"'
            % manager
        )
        return entry(store, key)._replace(value=head + b"x" * size + b'"}')

    store.entry = written
    (found,) = await sample(store, ObjectReader(Keyspace()))
    assert (found.group.namespace, found.group.by, found.values_in_namespace) == (
        "releases",
        "releases",
        800,
    )
    assert found.namespace_bytes == pytest.approx(800 * 100_000, rel=0.05)


async def test_a_prefix_is_not_judged_by_the_small_objects_that_sort_first():
    small = [(REPORTS + b"scanner/app-%d" % n, 100) for n in range(40)]
    large = [(REPORTS + b"scanner/scan-%04d" % n, 16_000) for n in range(400)]
    store = Ranges([*small, *large, (REPORTS + b"shop/a", 10**6), (b"/registry/pods/a/b", 10**6)])
    part = await sample_live(store, Keyspace(), REPORTS + b"scanner/")
    assert part.count == 440
    assert part.size.likely == pytest.approx(packed(store, REPORTS + b"scanner/"), rel=0.1)
    whole = await sample_live(store, Keyspace())
    assert whole.below(b"/registry/pods/").likely == pytest.approx(10**6, rel=0.03)


def test_the_bytes_in_use_only_bound_a_range_from_above():
    assert ByteRange(50, 70, 90).capped_at(80) == (50, 70, 80)
    assert ByteRange(50, 70, 90).capped_at(1000) == (50, 70, 90)


async def test_a_flood_of_secrets_is_not_counted_again_for_each_page_of_a_list():
    chance = random.Random(1)
    names = [bytes(chance.choices(b"abcdefghijklmnopqrstuvwxyz", k=6)) for _ in range(90_000)]
    others = [(b"/registry/secrets/%s/%s" % (a, b), 2000) for a in names[:60] for b in names[:40]]
    store = Ranges(others + [(b"/registry/secrets/web/tls-" + name, 2500) for name in names])
    await sample_live(store, Keyspace())
    assert store.load["counted"] < 15 * len(store.keys)
