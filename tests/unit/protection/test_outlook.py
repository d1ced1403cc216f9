"""What the status says would limit quota protection. The quota is 2Gi, and the file has about 300Mi."""

from dataclasses import replace

import pytest

from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import ControllerDeadline, Target
from etcdmaint.protection.outlook import describe_outlook
from tests.unit.health.observations import observation, status

GIB = 1 << 30


def said(memory=64, volume=64, *, member=(), heap=None, **fields):
    sizes = {"memory_size": memory and memory * GIB, "volume_size": volume and volume * GIB}
    seen = observation(
        statuses={
            i: status(i, alike=True, **{"version": "3.6.0"} | dict(member)) for i in (1, 2, 3)
        },
        metrics=dict.fromkeys((1, 2, 3), MemberMetrics(keys=10_000, heap_goal_bytes=heap)),
    )
    return describe_outlook(replace(Target(seeds=(), **sizes), **fields), seen)


@pytest.mark.parametrize(
    ("hosts", "value"),
    [
        # 10,000 values of 128Ki are less than NOSPACE alone lets in, so any host bears them.
        ({"memory": 1}, "128Ki"),
        # 5,100 values of 256Ki take 3.1Gi of heap, which is less than half of the memory.
        ({"memory": 8}, "256Ki"),
        ({"memory": 8, "controllers": ControllerDeadline()}, "256Ki"),
        ({}, "1Mi"),
        # The log of 10,000 values of 512Ki takes 4.9Gi, beside a file of 2Gi.
        ({"volume": 7}, "256Ki"),
        # etcd 3.5 keeps 100,000 entries in memory.
        ({"memory": 4, "member": {"version": "3.5.21"}}, "16Ki"),
    ],
)
def test_it_names_the_largest_value_that_the_hosts_bear_for_good_and_no_rate(hosts, value):
    assert said(**hosts) == (
        f"On these hosts, quota protection would make room for values of up to {value}. "
        "A client that writes larger ones, or writes fast, can still fill etcd."
    )


def test_a_heap_that_has_room_for_one_more_fill_promises_nothing():
    assert said(12, heap=50 << 20) == said(12)


@pytest.mark.parametrize(
    ("hosts", "words"),
    [
        ({"memory": None}, "memory is not known: set --memory-size."),
        ({"memory": None, "volume": None}, "set --volume-size and --memory-size."),
        ({"member": {"db_size_quota": 0}}, "set --quota-backend-bytes."),
        ({"volume": 1}, "no room for a file at its quota."),
        ({"memory": 1, "snapshot_count": 10**7}, "no lasting burst, because member m1 could"),
    ],
)
def test_it_says_what_is_lacking(hosts, words):
    assert words in said(**hosts)


def test_it_says_nothing_of_an_etcd_without_a_quota():
    assert said(member={"db_size_quota": -1}) == ""
