"""The queue inside one process."""

import pytest

from etcdmaint.defrag.run_queue import RunQueue
from etcdmaint.errors import LockHeld

CLUSTER = 0xC1


def test_one_run_a_cluster_whatever_name_it_is_reached_by() -> None:
    """In one namespace, by etcd cluster ID."""
    queue = RunQueue()
    first = queue.arrive("a/one", "2026-01-01T00:00:00Z", "EtcdConnection a/x")
    second = queue.arrive("a/two", "2026-01-01T00:00:01Z", "EtcdCluster a/y")
    queue.start(first, CLUSTER)
    with pytest.raises(LockHeld, match="waiting for a/one"):
        queue.start(second, CLUSTER)
    queue.leave(first)
    queue.start(second, CLUSTER)


def test_the_oldest_goes_first_even_if_a_younger_one_asks_first() -> None:
    queue = RunQueue()
    older = queue.arrive("a/the-older", "2026-01-01T00:00:00Z", "ref")
    younger = queue.arrive("a/younger", "2026-01-01T00:00:01Z", "ref")
    tie = queue.arrive("a/a-tie", "2026-01-01T00:00:00Z", "ref")
    with pytest.raises(LockHeld, match=r"a/the-older|a/a-tie"):
        queue.start(younger, CLUSTER)
    with pytest.raises(LockHeld, match="a/a-tie"):
        queue.start(older, CLUSTER)
    queue.start(tie, CLUSTER)


def test_a_run_that_the_gate_defers_does_not_hold_up_the_others() -> None:
    """A paused run waits alone."""
    queue = RunQueue()
    paused = queue.arrive("a/paused", "2026-01-01T00:00:00Z", "ref")
    other = queue.arrive("a/other", "2026-01-01T00:00:01Z", "ref")
    paused.lets_others_pass = True
    queue.start(other, CLUSTER)
    with pytest.raises(LockHeld, match="a/other"):
        queue.start(paused, CLUSTER)


def test_different_clusters_go_in_parallel_up_to_the_limit() -> None:
    queue = RunQueue(limit=2)
    tickets = [queue.arrive(f"a/{i}", "2026-01-01T00:00:00Z", f"ref{i}") for i in range(3)]
    queue.start(tickets[0], 1)
    queue.start(tickets[1], 2)
    with pytest.raises(LockHeld, match="limit"):
        queue.start(tickets[2], 3)
    queue.leave(tickets[0])
    queue.start(tickets[2], 3)
    assert queue.running == 2


def test_a_run_whose_lock_is_taken_by_others_gives_its_turn_back() -> None:
    queue = RunQueue(limit=1)
    waiting = queue.arrive("a/one", "2026-01-01T00:00:00Z", "ref1")
    other = queue.arrive("a/two", "2026-01-01T00:00:00Z", "ref2")
    queue.start(waiting, 1)
    waiting.running = False
    queue.start(other, 2)
    assert queue.running == 1


def test_a_run_that_has_begun_goes_first_until_its_cluster_is_known() -> None:
    """After a restart of the operator nobody knows yet whose members it was at."""
    queue = RunQueue()
    waiting = queue.arrive("a/older", "2026-01-01T00:00:00Z", "ref1")
    begun = queue.arrive("a/begun", "", "ref2")
    with pytest.raises(LockHeld, match="a/begun"):
        queue.check(waiting)
    queue.start(begun, CLUSTER)
    queue.start(waiting, CLUSTER + 1)


def test_runs_of_two_namespaces_never_wait_for_each_other_in_the_queue() -> None:
    """The same cluster ID proves nothing there, and the lock keeps them apart if it is one etcd."""
    queue = RunQueue()
    queue.arrive("a/begun", "", "a/ref")
    for name in ("b/now", "c/now"):
        queue.start(queue.arrive(name, "2026-01-01T00:00:00Z", name), CLUSTER)
    assert queue.running == 2


def test_a_namespace_that_has_every_place_gives_the_next_one_to_another() -> None:
    queue = RunQueue(limit=2)
    first, second, third = (queue.arrive(f"a/{n}", "2026", f"ref{n}") for n in range(3))
    queue.start(first, 1)
    queue.start(second, 2)
    assert (queue.has_room("a", (), full=False), queue.has_room("b", ["a"] * 50, full=False)) == (
        False,
        True,
    )
    other = queue.arrive("b/now", "2027", "ref")
    for waiting in (third, other):
        with pytest.raises(LockHeld, match="limit"):
            queue.check(waiting)
    assert not queue.has_room("c", (), full=False)
    queue.leave(first)
    with pytest.raises(LockHeld, match="limit"):
        queue.start(third, 3)
    queue.start(other, 4)


def test_runs_without_a_lock_take_turns_by_cluster_id_in_all_namespaces() -> None:
    """Nothing else keeps them apart on a full etcd."""
    queue = RunQueue()
    first, second, third = (queue.arrive(f"{each}/now", "2026", each) for each in "abc")
    for ticket, cluster_id in ((first, CLUSTER), (second, CLUSTER), (third, CLUSTER + 1)):
        queue.start(ticket, cluster_id)
    queue.go_without_lock(first)
    queue.go_without_lock(third)
    with pytest.raises(LockHeld, match="without a lock"):
        queue.go_without_lock(second)
    queue.leave(first)
    queue.go_without_lock(second)
