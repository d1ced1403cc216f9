"""Who `diagnose` says wrote the old revisions, in workloads with a known truth. The member is a fake."""

import asyncio
from collections import Counter
from dataclasses import replace
from functools import partial
from itertools import count, cycle
from random import Random
from types import SimpleNamespace

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.diagnosis.analysis.history_tally import most_history_groups_of
from etcdmaint.diagnosis.facts import DiagnosisFacts, StepPurpose
from etcdmaint.diagnosis.measuring.contents import ContentsReader
from etcdmaint.diagnosis.measuring.inventory import Inventory
from etcdmaint.diagnosis.measuring.running.compaction_check import judge_by_old_bytes
from etcdmaint.diagnosis.old_revisions.draws import KeptHistory, WeightedRows
from etcdmaint.diagnosis.old_revisions.past_reader import PastReader
from etcdmaint.diagnosis.old_revisions.rounds import Rounds
from etcdmaint.diagnosis.remedies.stop_writer import stop_writer_step
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.checks.compaction import judge_history
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.groups import GroupBy, Grouper
from etcdmaint.storage.object_reader import ObjectReader
from tests.sampling import soak
from tests.unit.compression import objects
from tests.unit.defrag.pretended import now, timeless
from tests.unit.diagnosis import diagnosing
from tests.unit.storage.versioned_etcd import VersionedEtcd
from tests.workloads import MIB, SHAPES, Workload, Writer, drawn

LARGE = bytes(3 * MIB // 2 - 1000)
NOTHING = DiagnosisFacts(members=())


def member_with(workload):
    member = VersionedEtcd()
    for transaction in workload.before:
        member.apply(transaction)
    if workload.before:
        member.compact()
    for transaction in workload.after:
        member.apply(transaction)
    return member


def examine(member, *, seconds=0.004, round_trip=0.001, hidden_bytes=0, known=NOTHING):
    """Return the rows, what is not known, and the time. Each request takes so many `seconds`."""
    member.seconds = seconds
    history = SimpleNamespace(compacted_revision=member.compacted, revision=member.revision)
    in_use = member.in_use + hidden_bytes

    async def read():
        link = RequestPipeline(round_trip)
        began = now()
        reader = ContentsReader(
            member, in_use, ObjectReader(Keyspace()), link.time_limit_for(10), [], link
        )
        facts = await reader.add_to(known, history, None)
        return SimpleNamespace(
            facts=facts,
            rows=facts.most_history_groups,
            largest=facts.largest_groups,
            unknown=" ".join(reader.unknown),
            seconds=now() - began,
        )

    result = timeless(read())
    assert max(member.loads) <= 48 * MIB
    return result


def verdict(workload, **how):
    return workload.verdict(examine(member_with(workload), **how).rows)


def two_writers():
    jobs = Writer("amber", "/app/amber", "jobs", 40_000, 20, 1000, [(0, 0.6)])
    return Workload([jobs, Writer("birch", "/app/birch", "updates", 10_000, 200, 1500)], Random(1))


def write_and_delete(member, folder, values, value=LARGE, beats=0):
    for number in range(values):
        member.write(b"%b/%d" % (folder, number), value)
        member.write(b"%b/%d" % (folder, number), None)
        beat(member, beats)


def beat(member, times):
    for _ in range(times):
        member.write(b"/shop/heartbeat", b"x")


def test_drawn_rows_stand_for_all_even_if_their_weights_are_poor_guesses():
    random = Random(1)
    rows = WeightedRows(range(100), [random.choice([1, 5, 300]) for _ in range(99)] + [9000])
    totals = [sum(row * number for row, number in rows.draw(20, random)) for _ in range(5000)]
    assert sum(totals) / len(totals) == pytest.approx(sum(range(100)), rel=0.05)


def test_revisions_are_drawn_with_the_stated_chances():
    kept = KeptHistory(100, 110)
    drawn_revisions = Counter(kept.draw(5000, Random(1)))
    chances = {revision: 5000 * kept.chance(revision, revision + 1) for revision in range(100, 110)}
    assert drawn_revisions == pytest.approx(chances, abs=3)


@pytest.mark.parametrize("one_resource", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_the_largest_of_drawn_writers_is_named(seed, one_resource):
    assert verdict(drawn(seed, one_resource=one_resource)) == "right"


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("one_resource", "most_silent"), [(False, 10), (True, 20)])
def test_no_wrong_writer_is_named_in_a_hundred_drawn_workloads(one_resource, most_silent):
    """Writers that share a resource are harder to tell apart: no count of keys separates them."""
    verdicts = Counter(verdict(drawn(seed, one_resource=one_resource)) for seed in range(100, 200))
    assert verdicts["wrong"] == 0
    assert verdicts["off"] <= 5
    assert verdicts["silent"] <= most_silent


QUICK_SHAPES = ["a busy key among too many to list", "a key that was busy among many"]
QUICK_SHAPES += ["a few large keys beside more bytes in small ones", "jobs with values of 1 MB"]
QUICK_SHAPES += ["many serial keys are replaced", "short lives among too many to list"]


@pytest.mark.parametrize("shape", [*QUICK_SHAPES, *soak(*sorted(SHAPES.keys() - QUICK_SHAPES))])
def test_the_largest_writer_is_named_where_a_sample_is_hard_to_draw(shape):
    assert verdict(Workload(SHAPES[shape], Random(1))) == "right"


def test_a_member_that_answers_slowly_is_still_sampled():
    assert verdict(two_writers(), seconds=0.04) == "right"


def uneven(member, *seconds):
    """Let the member's answers take these times in turn."""
    times = cycle(seconds)
    member.before_request = lambda: setattr(member, "seconds", next(times))
    return member


def test_a_forwarded_port_gets_several_requests_at_once():
    workload = two_writers()
    assert verdict(workload, seconds=0.1, round_trip=None) == "right"


def test_a_starved_machine_gets_more_time():
    result = examine(uneven(member_with(two_writers()), 0.002, 0.05), round_trip=None)
    assert result.rows[0].resource == "/app/amber/"
    assert 10 < result.seconds < 30


def test_a_distant_member_is_sampled_within_a_hundred_round_trips():
    workload = two_writers()
    result = examine(member_with(workload), seconds=0.1, round_trip=0.1)
    assert workload.verdict(result.rows) == "right"
    assert result.seconds < 10


def test_a_struggling_member_needs_few_requests_to_show_one_busy_key():
    member = VersionedEtcd()
    for _ in range(100):
        member.write(b"/shop/state/cart", bytes(100_000))
    (row,) = examine(uneven(member, 0.2, 0.4), round_trip=None).rows
    assert (row.name, row.sampled) == ("/shop/state/cart", False)


def shares_of_turns(*turns, keys=1):
    """A turn is a writer, its number of writes to each key, and the other revisions after each write."""
    member = VersionedEtcd()
    for writer, writes, beats in turns:
        value = objects.protobuf(size=62_000, more=objects.managed(writer))
        for number in range(writes * keys):
            member.write(b"/registry/configmaps/default/state-%d" % (number % keys), value)
            beat(member, beats)
    return {each.writer: each.percent for each in examine(member).rows if each.writer}


@pytest.mark.parametrize("more", range(0, 60, 5))
def test_writers_that_took_long_turns_on_one_key_get_their_shares(more):
    shares = shares_of_turns(("red", 60, 0), ("blue", 60, 0), ("red", more, 0))
    blue = 100 * 60 / (120 + more)
    assert shares == pytest.approx({"red": 100 - blue, "blue": blue}, abs=5)


@pytest.mark.parametrize("beats", [4, 30])
def test_a_slow_writer_is_not_blamed_for_the_burst_of_another_on_the_same_key(beats):
    shares = shares_of_turns(("blue", 30, beats), ("red", 70, 0))
    assert shares == pytest.approx({"red": 70, "blue": 30}, abs=10)


def test_few_points_of_each_key_do_not_favor_the_middle_of_its_life():
    shares = shares_of_turns(("red", 30, 0), ("blue", 40, 0), ("red", 30, 0), keys=9)
    assert shares == pytest.approx({"red": 60, "blue": 40}, abs=8)


@pytest.mark.parametrize("turns", ["bbbbrrrrrr", "rrrbbbbrrr"])
def test_slow_answers_do_not_put_the_smaller_of_a_keys_two_writers_first(turns):
    member = VersionedEtcd()
    for turn in turns:
        value = objects.protobuf(size=20_000, more=objects.managed({"r": "red", "b": "blue"}[turn]))
        for _ in range(10):
            member.write(b"/registry/configmaps/default/state", value)
    for _ in range(3):
        beat(member, 1)  # Another revision gets other draws.
        found = examine(member, seconds=0.05)
        names_both = "by blue" in found.unknown and "by red" in found.unknown
        assert [each.writer for each in found.rows] == ([] if names_both else ["red", "blue"])


def test_the_first_of_a_few_writes_in_a_row_has_no_more_weight_than_the_others():
    shares = shares_of_turns(("red", 1, 0), ("blue", 4, 0))
    assert shares == pytest.approx({"red": 25, "blue": 75}, abs=3)


def test_a_member_that_becomes_slow_after_the_trial_is_read_at_few_points():
    member = VersionedEtcd()
    for _ in range(100):
        member.write(b"/shop/state/cart", bytes(30_000))
    result = examine(uneven(member, *[0.002] * 30, *[0.5] * 200), round_trip=None)
    assert [each.name for each in result.rows] == ["/shop/state/cart"]


def test_one_quick_answer_does_not_make_a_struggling_member_read_a_busy_key_for_long():
    member = VersionedEtcd()
    for _ in range(100):
        member.write(b"/shop/state/cart", bytes(100_000))
    result = examine(uneven(member, 0.02, 0.2, 0.4, 0.6), round_trip=None)
    assert [each.name for each in result.rows] == ["/shop/state/cart"]
    assert result.seconds < 7


def test_a_busy_key_whose_earlier_values_were_large_is_read_at_few_points():
    member = VersionedEtcd()
    for value in [LARGE] * 100 + [b"small"]:
        member.write(b"/shop/state/cart", value)
    assert [each.name for each in examine(member).rows] == ["/shop/state/cart"]
    assert sum(member.loads) < 32 * MIB


@pytest.mark.parametrize("earlier", range(5))
def test_a_key_that_has_grown_is_not_blamed_before_a_larger_writer(earlier):
    member = VersionedEtcd()
    beat(member, earlier)
    for value in [bytes(2000)] * 80 + [bytes(1_100_000)] * 20:
        member.write(b"/shop/state/cart", value)
    for _ in range(280):
        member.write(b"/mill/state/stock", bytes(100_000))
    assert [each.name for each in examine(member).rows[:1]] in ([], ["/mill/state/stock"])


def test_nobody_is_named_if_the_time_ends_before_the_error_is_known():
    result = examine(uneven(member_with(two_writers()), 0.2, 0.4), round_trip=None)
    assert result.seconds < 15
    assert result.rows == ()
    assert "Who wrote the old revisions" in result.unknown


def test_what_is_written_during_the_diagnosis_does_not_count():
    workload = two_writers()
    member = member_with(workload)
    key = next(each.key for each in member.changes if b"birch" in each.key)
    value = bytes(10_000)
    member.before_request = lambda: [member.write(key, value) for _ in range(40)]
    assert workload.verdict(examine(member).rows) == "right"


def test_a_busy_key_that_is_deleted_during_the_diagnosis_still_counts():
    member = VersionedEtcd()
    for _ in range(100):
        member.write(b"/shop/state/cart", bytes(100_000))
        beat(member, 3)
    requests = count()
    member.before_request = lambda: next(requests) or member.write(b"/shop/state/cart", None)
    assert [each.name for each in examine(member).rows] == ["/shop/state/cart"]


@pytest.mark.parametrize("requests", [0, 30, 200])
def test_a_compaction_during_the_diagnosis_is_reported_and_nobody_is_named(requests):
    member = member_with(two_writers())
    answered = count()
    member.before_request = lambda: next(answered) == requests and member.compact()
    result = examine(member)
    assert result.rows == ()
    assert "etcd was compacted meanwhile" in result.unknown


@pytest.mark.parametrize(("beats", "later"), [(0, 0), (0, 300), (0, 900), (29, 0), (31, 0)])
def test_a_burst_of_short_lives_is_found_behind_many_small_writes(beats, later):
    member = VersionedEtcd()
    beat(member, 15_000)
    write_and_delete(member, b"/shop/results", 80, beats=beats)
    beat(member, later)
    result = examine(member)
    assert ([each.name for each in result.rows], result.unknown) == (["/shop/results/*"], "")


def test_a_few_large_last_writes_are_not_blamed_for_the_history_of_a_queue():
    member = VersionedEtcd()
    write_and_delete(member, b"/mill/queue", 2000, bytes(30_000))
    write_and_delete(member, b"/mill/models", 8)
    first = examine(member).rows[0]
    assert (first.name, first.bytes) == ("/mill/queue/*", pytest.approx(2000 * 30_000, rel=0.2))


def test_nobody_is_named_if_a_larger_writer_may_have_been_missed():
    result = examine(member_with(two_writers()), hidden_bytes=50 * MIB)
    assert result.rows == ()
    assert "a sample explains too little" in result.unknown


def test_a_writer_that_is_easy_to_count_is_not_named_before_a_larger_one_that_is_rarely_met():
    doubts = []
    for beats in (200, 300, 400):
        member = VersionedEtcd()
        for number in range(30):
            member.write(b"/shop/state/cart", bytes(1_200_000))
            member.write(b"/shop/results/%d" % number, LARGE)
            member.write(b"/shop/results/%d" % number, None)
            beat(member, beats)
        result = examine(member)
        assert [each.name for each in result.rows[:1]] in ([], ["/shop/results/*"])
        doubts.append(result.unknown)
    doubt = next(each for each in doubts if "a sample cannot tell who wrote most" in each)
    assert "/shop/results/*" in doubt
    assert "/shop/state/cart" in doubt


def test_a_share_that_comes_from_a_sample_says_so():
    member = VersionedEtcd()
    write_and_delete(member, b"/shop/results", 400, bytes(30_000))
    assert str(examine(member).rows[0]).startswith("/shop/results/*: 100% of a sample, about")


def test_a_key_that_stands_for_others_is_not_given_their_bytes():
    member = VersionedEtcd()
    for number in range(8):
        for _ in range(4):
            member.write(b"/shop/state/cart", bytes(1_400_000))
        member.write(b"/shop/results/%d" % number, LARGE)
        member.write(b"/shop/results/%d" % number, None)
        beat(member, 2000)
    first, second = examine(member).rows
    assert first.name == "/shop/state/cart"
    assert second.name.endswith("/*")


def test_no_drawn_key_is_blamed_for_thousands_that_have_no_folder():
    member = VersionedEtcd()
    keys = [Random(number).randbytes(8).replace(b"/", b"-") for number in range(2000)]
    for value in (bytes(3000), None):
        for key in keys:
            member.write(key, value)
    assert examine(member).rows == ()


def test_a_key_that_is_created_again_and_again_is_named():
    member = VersionedEtcd()
    for _ in range(400):
        member.write(b"/shop/locks/stock", bytes(30_000))
        member.write(b"/shop/locks/stock", None)
    assert [each.name for each in examine(member).rows] == ["/shop/locks/stock"]


def test_large_deleted_values_behind_a_small_one_are_listed_in_small_pages():
    member = VersionedEtcd()
    keys = [b"/shop/results/%d" % number for number in range(150)]
    member.write(b"/shop/results/-index", b"x")
    for value in (LARGE, None):
        for key in keys:
            member.write(key, value)
    member.write(b"/shop/results/-index", None)
    assert examine(member).rows[0].name == "/shop/results/*"
    assert max(member.loads) < 25 * MIB


@pytest.mark.parametrize(("count_seconds", "most_at_once"), [(0.002, 6), (0.05, 1)])
def test_counts_that_hold_up_writes_do_not_overlap(count_seconds, most_at_once):
    open_counts = [0]

    async def answer(*_, count_only=False, **__):
        open_counts.append(open_counts[-1] + count_only)
        await asyncio.sleep(count_seconds if count_only else 0.001)
        open_counts.append(open_counts[-1] - count_only)
        return SimpleNamespace(count=0, kvs=())

    async def count_often():
        reader = PastReader(SimpleNamespace(range=answer), RequestPipeline(0.001), 6)
        await reader.link.map_concurrently(partial(reader.count, (b"a", b"b")), range(1, 20))

    timeless(count_often())
    assert max(open_counts) == most_at_once


def test_a_large_resource_without_changes_is_not_searched():
    workload = two_writers()
    still = Writer("cedar", "/registry/pods/web", "updates", 3000, 45_000, 0, batch=100)
    member = member_with(Workload([*workload.writers, still], Random(1)))
    read = member.range
    past_reads = []

    def record(key, *span, revision=0, **options):
        if revision and key.startswith(b"/registry/pods/"):
            past_reads.append(key)
        return read(key, *span, revision=revision, **options)

    member.range = record
    assert examine(member).rows[0].resource == "/app/amber/"
    assert len(past_reads) == 1


def test_many_small_writers_of_a_resource_are_added_up_and_no_smaller_client_is_stopped():
    folder = "/registry/leases/kube-node-lease"
    nodes = [Writer(f"node{number}", folder, "updates", 5000, 1, 60) for number in range(20)]
    client = Writer("amber", "/registry/configmaps/web", "updates", 5000, 2, 800)
    rows = examine(member_with(Workload([*nodes, client], Random(1)))).rows
    assert [(each.namespace, each.writer) for each in rows] == [
        ("kube-node-lease", ""),
        ("web", "amber"),
    ]
    assert rows[0].percent == pytest.approx(60, abs=3)
    assert str(rows[0]).endswith("20 objects, by many writers")
    step = stop_writer_step(DiagnosisFacts(members=()), rows, StepPurpose.CURE)
    assert step.text.startswith("Reduce the writes to leases.coordination.k8s.io/kube-node-lease")


def past_counts(member, delays=()):
    """Return the list of the spans that will be counted at past revisions. The counts take these `delays`."""
    read = member.range
    counts = []
    delays = iter(delays)

    async def count_slowly(*span, **options):
        if options.get("count_only") and options.get("revision"):
            counts.append(span)
            await asyncio.sleep(next(delays, 0))
        return await read(*span, **options)

    member.range = count_slowly
    return counts


@pytest.mark.parametrize(
    ("alarms", "seconds", "counted"),
    [(frozenset(), 1, 1), (frozenset(), 0.06, 5), (diagnosing.FULL, 1.1, 6)],
    ids=["one long count", "short counts", "nobody can write"],
)
def test_the_sample_ends_if_its_counts_hold_up_writes(alarms, seconds, counted):
    member = member_with(two_writers())
    counts = past_counts(member, cycle([seconds]))
    assert examine(member, known=DiagnosisFacts(members=(), alarms=alarms)).rows == ()
    assert len(counts) == counted


def test_delays_that_are_not_due_to_the_keys_do_not_end_the_sample():
    workload = two_writers()
    member = member_with(workload)
    past_counts(member, [0.2, 0.01, *[0.2] * 10])
    assert workload.verdict(examine(member).rows) == "right"


@pytest.mark.parametrize(
    ("quota", "known", "is_searched"),
    [
        (64, {}, False),
        (30, {}, True),
        (64, {"revisions_if_never_compacted": 400}, True),
        (0, {}, True),
    ],
    ids=["half full", "nearly full", "never compacted", "no quota"],
)
def test_deleted_keys_are_searched_for_only_if_a_finding_may_depend_on_them(
    quota, known, is_searched
):
    member = VersionedEtcd()
    for number in range(200):
        member.write(b"/shop/stock/%d" % number, bytes(110_000))
    write_and_delete(member, b"/shop/results", 50, bytes(100_000))
    counts = past_counts(member)
    report = diagnosing.member(size=27, in_use=27, quota=quota)
    result = examine(member, known=DiagnosisFacts(members=(report,), **known))
    assert (bool(counts), bool(result.rows), result.unknown) == (is_searched, is_searched, "")


@pytest.fixture
def at_a_tenth(monkeypatch):
    """The limits for a store with a tenth of the keys of a real case."""
    monkeypatch.setattr("etcdmaint.diagnosis.measuring.inventory.READ_WHOLE_BYTES", 0)
    monkeypatch.setattr("etcdmaint.diagnosis.old_revisions.live_keys._LISTED_KEYS", 4000)
    for module in ("storage.sampling.estimate", "diagnosis.old_revisions.partition"):
        monkeypatch.setattr(f"etcdmaint.{module}.CROWDED_KEYS", 10_000)
    for module in ("storage.sampling.estimate", "storage.sampling.dividing"):
        monkeypatch.setattr(f"etcdmaint.{module}.MAX_COUNTED_KEYS", 30_000)


def replaced(live, replacements, namespaces=40):
    """Return a member with so many `live` keys, of which the oldest gives way to a new one again and again."""
    keys = [
        b"/registry/configmaps/team-%d/run-%08x" % (n % namespaces, n * 2654435761 % 2**32)
        for n in range(live + replacements)
    ]
    value = objects.protobuf(size=300, more=objects.managed("runner"))
    member = VersionedEtcd()
    member.apply((key, value) for key in keys[:live])
    member.compact()
    for old, new in zip(keys, keys[live:], strict=False):
        member.apply([(new, value), (old, None)])
    return member


def filled_to(share, member, **known):
    size = member.in_use
    report = replace(
        diagnosing.member(),
        db_size=size,
        db_size_in_use=size,
        reclaimable=0,
        quota=int(size / share),
    )
    return DiagnosisFacts(members=(report,), quorum_read_succeeded=True, **known)


@pytest.mark.usefixtures("at_a_tenth")
@pytest.mark.parametrize("namespaces", [1, 40])
def test_a_resource_of_very_many_replaced_keys_is_passed_only_for_its_live_data(namespaces):
    member = replaced(35_000, 35_000, namespaces)
    result = examine(member, known=filled_to(0.95, member))
    assert "a sample explains too little" in result.unknown
    (largest,) = result.largest
    assert (largest.namespace, largest.objects) == ("team-0" * (namespaces == 1), 35_000)
    assert sum(member.passed_keys) < 2.1 * 70_000
    assert len(member.passed_keys) < 700


@pytest.mark.usefixtures("at_a_tenth")
def test_a_full_etcd_of_very_many_replaced_keys_has_its_writer_named():
    member = replaced(12_000, 30_000)
    result = examine(member, known=filled_to(1, member, alarms=diagnosing.FULL))
    assert "old revisions of configmaps" in conclude(result.facts, 1).findings[0].cause
    assert result.rows[0].writer == "runner"


@pytest.mark.usefixtures("at_a_tenth")
@pytest.mark.parametrize("keys", ["very many", "slow to count"])
def test_history_that_was_not_searched_does_not_pass_for_none(keys):
    member = replaced(3000 if keys == "slow to count" else 22_000, 3000)
    if keys == "slow to count":
        past_counts(member, cycle([1]))
    failed = judge_history(300_000, 86_400, never_compacted=False)
    facts = examine(member, known=filled_to(0.6, member, checks=(failed,))).facts
    assert judge_by_old_bytes(failed, facts).has_failed


@pytest.mark.usefixtures("at_a_tenth")
def test_a_small_writer_is_not_named_for_a_burst_among_very_many_keys():
    member = replaced(25_000, 0)
    write_and_delete(member, b"/registry/configmaps/ci", 300, bytes(10_000))
    for _ in range(1000):
        member.write(b"/registry/secrets/web/small", bytes(1000))
    beat(member, 1000)
    assert examine(member, known=filled_to(0.95, member)).rows == ()


@pytest.mark.usefixtures("at_a_tenth")
def test_an_etcd_of_very_many_replaced_keys_that_was_never_compacted_is_at_risk():
    member = replaced(12_000, 10_000)
    member.compacted = 0
    facts = examine(member, known=filled_to(0.7, member, revisions_if_never_compacted=10_000)).facts
    assert "its history probably fills it" in conclude(facts, 1).findings[0].summary


@pytest.mark.usefixtures("at_a_tenth")
def test_live_data_is_not_read_whole_among_keys_that_are_slow_to_pass():
    member = replaced(3000, 10_000)
    past_counts(member, cycle([1]))
    facts = examine(member, known=filled_to(0.85, member)).facts
    assert facts.live_bytes_are_sampled
    assert "may be old revisions of deleted keys" in conclude(facts, 1).findings[0].cause


@pytest.mark.usefixtures("at_a_tenth")
@pytest.mark.parametrize("namespaces", [1, 40])
@pytest.mark.parametrize("seconds", [0, 0.03])
def test_a_recount_that_is_cut_short_gives_no_namespace_the_keys_of_others(
    seconds, namespaces, monkeypatch
):
    monkeypatch.setattr("etcdmaint.diagnosis.measuring.inventory._READ_SECONDS", seconds)
    monkeypatch.setattr("etcdmaint.storage.sampling.dividing.MAX_COUNTED_KEYS", 5000)
    member = replaced(9000, 0, namespaces)
    (largest,) = examine(member, hidden_bytes=member.in_use).largest
    assert (largest.namespace, largest.objects) == ("team-0" * (namespaces == 1), 9000)


@pytest.mark.usefixtures("at_a_tenth")
def test_a_second_recount_keeps_what_the_first_has_read():
    member = replaced(12_000, 0)
    member.apply((b"/registry/secrets/web/%d" % n, bytes(100_000)) for n in range(50))
    inventory = Inventory(
        member, member.in_use, ObjectReader(Keyspace()), link=RequestPipeline(), compacted=0
    )

    async def count_often():
        await inventory.count_live()
        await inventory.recount_live()
        await inventory.recount_live()

    timeless(count_often())
    assert inventory.live.bytes == pytest.approx(member.in_use, rel=0.05)


def test_a_deletion_counts_for_the_writer_of_the_deleted_value():
    key = b"/registry/configmaps/web/flag"
    value = KeyValue(key, objects.protobuf(size=20, more=objects.managed("amber")), 1, 2, 2)
    deletion = KeyValue(key, b"", 0, 0, 3)
    object_reader = ObjectReader(Keyspace())
    rounds = Rounds(Grouper(object_reader, GroupBy.WRITER))
    rounds.add([(value, 10), (deletion, 10)])
    rows = most_history_groups_of(
        rounds.sample, rounds.bytes, object_reader, is_of_deletion=lambda _: False
    )
    assert [(each.writer, each.percent) for each in rows] == [("amber", 100)]
    assert rounds._bytes_by_writer[0].keys() == {"amber"}


def test_a_burst_among_many_live_keys_is_not_blamed_on_a_smaller_writer():
    still = Writer("cedar", "/registry/pods/web", "updates", 3000, 45_000, 0, batch=100)
    member = member_with(Workload([still], Random(1)))
    member.compact()
    for number in range(1000):
        key = b"/registry/pods/ci/job-%d" % number
        member.write(key, bytes(100_000))
        member.write(key, None)
    for _ in range(2000):
        member.write(b"/registry/configmaps/web/small", bytes(10_000))
    result = examine(member)
    assert "configmaps" not in str(result.rows[:1])
    assert result.rows or "old revisions" in result.unknown
