"""What a sample costs in round trips. The member is a fake, on a virtual clock."""

import asyncio

import pytest

from etcdmaint.diagnosis.measuring.running.member_choice import pipeline_to
from etcdmaint.errors import ConnectionLost, RPCTimeout
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.sampling.live_sample import sample_live
from tests.unit.defrag.pretended import now, timeless
from tests.unit.storage.stores import Ranges, platform_store


class Distant(Ranges):
    """An answer takes the `round_trip`, and a range takes `work` seconds more."""

    endpoint = Endpoint("etcd-0", 2379, False)

    def __init__(self, values, round_trip, work=0.0):
        super().__init__(values)
        self.round_trip, self.work = round_trip, work
        self.open = self.most_open = 0

    async def member_list(self, *, timeout, **_):
        await asyncio.sleep(min(self.round_trip, timeout))
        if self.round_trip > timeout:
            raise RPCTimeout("no answer")

    async def range(self, *arguments, **options):
        self.open += 1
        self.most_open = max(self.most_open, self.open)
        await asyncio.sleep(self.round_trip + self.work)
        self.open -= 1
        return await super().range(*arguments, **options)

    def sampled(self):
        """Return the sample, its seconds, and what is allowed for ten seconds."""

        async def sample():
            link, began = await RequestPipeline.for_member(self), now()
            return (
                await sample_live(self, Keyspace(), link=link),
                now() - began,
                link.time_limit_for(10),
            )

        return timeless(sample())


def test_a_cluster_is_sampled_in_time_at_200_ms_with_the_same_load_as_near_by():
    values = platform_store(0, 300)
    near, far = Distant(values, 0.001), Distant(values, 0.2)
    expected, (live, seconds, allowed) = near.sampled()[0], far.sampled()
    assert seconds < min(allowed, 0.2 * far.load["requests"] / 4)
    assert (live.count, far.load) == (expected.count, pytest.approx(near.load, rel=0.05))
    assert (near.most_open, far.most_open) == (1, 16)


@pytest.mark.parametrize(("round_trip", "work"), [(0.001, 0.5), (5, 0)], ids=["reads", "all"])
def test_a_struggling_member_gets_one_request_at_a_time_and_no_more_seconds(round_trip, work):
    member = Distant([(b"/registry/pods/a/b", 100)], round_trip, work)
    assert (member.sampled()[2], member.most_open) == (10, 1)


@pytest.mark.parametrize("host", ["etcd-0", "127.0.0.1"], ids=["by a name", "a forwarded port"])
@pytest.mark.parametrize(
    ("round_trip", "work", "expected"),
    [(0.3, 0.6, 0), (0.001, 0.001, 0.001), (0.3, 0, 0.3)],
    ids=["slow reads", "near by", "distant"],
)
def test_late_answers_of_a_starved_member_are_not_taken_for_the_way(
    host, round_trip, work, expected
):
    member = Distant([], round_trip, work)
    member.endpoint = Endpoint(host, 2379, False)
    assert timeless(pipeline_to(member)).round_trip_seconds == pytest.approx(expected)


def test_helm_releases_are_not_listed_more_from_afar():
    names = [(b"app-%d" % n, 200) for n in range(30)]
    names += [(b"sh.helm.release.v1.a%d.v%d" % (n // 9, n % 9), 300_000) for n in range(18)]
    values = [
        (b"/registry/secrets/team-%d/%b" % (t, name), n) for t in range(300) for name, n in names
    ]
    near, far = Distant(values, 0.001), Distant(values, 0.2)
    near.sampled(), far.sampled()
    assert far.load["listed"] <= 1.25 * near.load["listed"]


@pytest.mark.parametrize("objects", [0, 1])
def test_the_folders_of_kubernetes_are_asked_for_only_if_it_has_a_key(objects):
    values = [(b"app/items/%d" % n, 100) for n in range(300)]
    member = Distant(values + objects * [(b"/registry/pods/a/b", 100)], 0.001)
    assert member.sampled()[0].count == 300 + objects
    assert (member.load["requests"] > 50) == bool(objects)


def test_an_error_ends_the_other_requests_and_is_raised_as_itself():
    async def work(seconds):
        await asyncio.sleep(seconds)
        raise ConnectionLost("gone")

    async def main():
        began = now()
        with pytest.raises(ConnectionLost):
            await RequestPipeline(0.2).map_concurrently(work, [60, 1, 60])
        assert (now() - began, len(asyncio.all_tasks())) == (pytest.approx(1), 1)

    timeless(main())
