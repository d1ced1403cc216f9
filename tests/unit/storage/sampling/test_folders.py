"""A sample of an application's keys, against all of them. The member is a fake, to try many trees."""

import random

import pytest

from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.measuring import inventory
from etcdmaint.diagnosis.measuring.contents import ContentsReader
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.sampling.live_sample import sample_live
from tests.unit.defrag.pretended import timeless
from tests.unit.protection.full_member import FullMember
from tests.unit.storage.stores import Ranges, drawn_tree, packed


async def diagnosed(store, in_use):
    reader = ContentsReader(store, in_use, ObjectReader(Keyspace()), 60, [])
    return await reader.add_to(DiagnosisFacts(members=()), None, None), reader.unknown


@pytest.fixture(autouse=True)
def _only_a_sample(monkeypatch):
    monkeypatch.setattr(inventory, "READ_WHOLE_BYTES", 0)


@pytest.mark.parametrize("seeds", [12, pytest.param(500, marks=pytest.mark.soak)])
async def test_the_range_holds_or_says_that_it_does_not_know_and_each_number_of_keys_is_right(
    seeds,
):
    missed, unexplored = [], 0
    for seed in range(seeds):
        store = Ranges(drawn_tree(seed))
        real = packed(store)
        facts, unknown = await diagnosed(store, 2 * real)
        assert store.load["bytes"] < 20 << 20
        least, _, most = facts.live_bytes_range
        missed += [] if least <= real <= most else [seed]
        assert 0.98 * least <= real <= 1.02 * most
        unexplored += bool(unknown)
        assert most >= 2 * real or not unknown
        for each in facts.largest_groups:
            assert each.objects == sum(key.startswith(each.resource.encode()) for key in store.keys)
    assert len(missed) <= max(seeds // 50, 1), missed
    assert 0 < unexplored <= seeds / 3


@pytest.mark.parametrize("name", [b"chutes", b"d", b"watch"])
async def test_a_few_large_values_stand_only_for_their_own_folder_wherever_it_sorts(name):
    kinds = b"basket", b"depot", b"stickers"
    calm = [(b"app/meta/%b/451/%d" % (kinds[n % 3], n), 1800) for n in range(3000)]
    store = Ranges(calm + [(b"app/meta/%b/7/line_%d" % (name, n), 100_000) for n in range(5)])
    live = await sample_live(store, Keyspace())
    assert sum(number for size, number in live if size > 50_000) == 5
    assert live.count == 3005


@pytest.mark.parametrize(("folders", "keys", "most"), [(45, 180, 1600), (8, 500, 250)])
async def test_the_folders_of_an_application_share_the_values_that_are_read(folders, keys, most):
    names = [b"%c%c" % (97 + n // 9, 97 + n % 9) for n in range(folders)]
    store = Ranges((b"/app/%b/%d" % (name, n), 100) for name in names for n in range(keys))
    assert (await sample_live(store, Keyspace())).count == folders * keys
    assert store.load["bytes"] <= 100 * most
    assert store.load["requests"] <= 30 + 4 * folders


@pytest.mark.parametrize(
    ("folder", "others"),
    [
        ("/app/zjobs/", [b"/app/%c" % (97 + n) for n in range(13)]),
        ("/app/v10/jobs/", [b"/app/v10/config/c%d" % n for n in range(30)] + [b"/app/zz"]),
        ("/app/v2.1/jobs/", [b"/app/v1.0/config/c%d" % n for n in range(30)]),
    ],
)
async def test_the_folder_with_most_bytes_is_named_whatever_sorts_before_it(folder, others):
    jobs = [(b"%b%d" % (folder.encode(), n), 4000) for n in range(2000)]
    store = Ranges(jobs + [(key, 300) for key in others])
    facts, unknown = await diagnosed(store, 2 * packed(store))
    assert (facts.largest_groups[0].resource, facts.largest_groups[0].objects, unknown) == (
        folder,
        2000,
        [],
    )
    assert facts.live_bytes_range.least > 0.8 * packed(store)


async def test_folders_that_are_not_told_apart_are_not_named():
    names = [bytes(97 + n // each % 26 for each in (1, 26)) for n in range(600)]
    store = Ranges((b"app/users/%b/%d" % (name, n), 900) for name in names for n in range(10))
    facts, unknown = await diagnosed(store, 10**8)
    assert [(each.resource, each.objects) for each in facts.largest_groups] == [
        ("app/users/", 6000)
    ]
    assert (facts.live_bytes_range.most, "could not tell" in unknown[0]) == (10**8, True)
    assert facts.live_bytes_range.least > 6000 * 900
    live = await sample_live(store, Keyspace(), keep_values=True)
    rows = [(row.name, row.total.values) for row in live.statistics(Keyspace())]
    assert all(values == 10 for name, values in rows if name.count("/") > 2), rows
    assert sum(values for _, values in rows) == 6000


def test_a_recount_that_is_cut_short_gives_a_folder_at_least_the_keys_that_it_has_read(monkeypatch):
    monkeypatch.setattr(inventory, "_READ_SECONDS", 0.0025)
    store = FullMember((b"app/items/45%d/%d" % (n % 2, n), 900) for n in range(2000))
    facts, _ = timeless(diagnosed(store, packed(store) // 2))
    assert str(facts.largest_groups[0]).endswith("at least 2000 objects")


async def test_the_folders_of_very_many_keys_are_not_counted_one_after_the_other(monkeypatch):
    monkeypatch.setattr("etcdmaint.storage.sampling.dividing.MAX_COUNTED_KEYS", 300)
    monkeypatch.setattr("etcdmaint.storage.sampling.folders._MAX_FOLDER_KEYS", 900)
    store = Ranges((b"app/%c/%d" % (97 + n % 20, n), 900) for n in range(4000))
    await sample_live(store, Keyspace())
    # To find the folder, to count it, and to divide it once.
    assert store.load["counted"] <= 3 * len(store.keys)


def test_keys_without_a_folder_are_not_named_after_a_boundary_of_the_sample():
    names = (bytes(random.choices(b"abcdefghijklmnopqrstuvwxyz", k=8)) for _ in range(3000))
    store = Ranges([(b"user:" + name, 900) for name in names])
    live = timeless(sample_live(store, Keyspace(), keep_values=True))
    assert next(iter(live.statistics(Keyspace()))).name == "(others)"
