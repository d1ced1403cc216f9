"""How long a turn will take, what it may take, and what is kept of it: tables of cases."""

import json
import math
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.defrag.duration.restarts import counts_when_full
from etcdmaint.defrag.duration.turn_limit import (
    PastTurn,
    TurnBudget,
    TurnPrediction,
    budget_of,
    last_restart_of,
    predict,
    recent_turns,
    why_turn_is_refused,
)
from etcdmaint.defrag.member.stored_turns import decode, encode, with_turn
from etcdmaint.etcd.target import ControllerDeadline
from etcdmaint.health.control_plane.probes import Probe, Probes

MB = 10**6
NOW = datetime(2026, 12, 17, 3, 0, tzinfo=UTC)
KUBEADM = Probe(owner="Pod kube-system/etcd-a", period=10, failures=8)


def turn(size: int, seconds: float, **changes: object) -> PastTurn:
    made = PastTurn(member_id=1, size=size, seconds=seconds, finished_at=NOW)
    return replace(made, **changes)


@pytest.mark.parametrize(
    ("probe", "seconds"),
    [
        (KUBEADM, 71),
        (Probe(owner="defaults"), 21),
        (Probe(owner="fragile", period=1, failures=1), 1),
        (Probe(owner="tcp", connects_only=True), math.inf),
    ],
)
def test_a_probe_allows_silence_until_its_last_failure(probe: Probe, seconds: float) -> None:
    """(failureThreshold - 1) x periodSeconds + 1; a tcpSocket probe sets no limit."""
    assert probe.tolerated_seconds == seconds


@pytest.mark.parametrize(
    ("probes", "max_turn", "budget"),
    [
        (Probes(), None, TurnBudget()),
        (Probes(liveness_probes=()), None, TurnBudget(math.inf)),
        (
            Probes(liveness_probes=(KUBEADM,)),
            None,
            TurnBudget(71, "the liveness probe of Pod kube-system/etcd-a"),
        ),
        (
            Probes(
                liveness_probes=(
                    KUBEADM,
                    Probe(owner="Pod kube-system/kube-apiserver-a", failures=3),
                )
            ),
            None,
            TurnBudget(21, "the liveness probe of Pod kube-system/kube-apiserver-a"),
        ),
        (Probes(liveness_probes=(KUBEADM,)), 600.0, TurnBudget(600, "spec.maxTurn")),
        (Probes(), 5.0, TurnBudget(5, "spec.maxTurn")),
    ],
)
def test_the_shortest_probe_counts_and_max_turn_before_it(
    probes: Probes, max_turn: float | None, budget: TurnBudget
) -> None:
    assert budget_of(probes, max_turn, "spec.maxTurn") == budget


SLOW = turn(400 * MB, 100.0)


@pytest.mark.parametrize(
    ("run", "kept", "seconds", "assumed"),
    [
        # 50 MB/s until a turn has shown the rate.
        ([], [], 10, True),
        # This run's own turns go before what is kept.
        ([turn(100 * MB, 4.0), turn(100 * MB, 4.0)], [SLOW], 20, False),
        ([], [SLOW], 125, False),
        # The median of the last five of at least 100 MB.
        ([], [turn(100 * MB, s) for s in (900, 1, 2, 4, 5, 10)], 20, False),
        ([], [turn(99 * MB, 99.0)], 10, True),
        # A member that has restarted in a turn needs at least as long again, whatever the others need.
        ([turn(100 * MB, 1.0)], [turn(500 * MB, 123.0, restarted=True)], 123, False),
        ([turn(100 * MB, 1.0)], [turn(500 * MB, 123.0, restarted=True, member_id=2)], 5, False),
        ([], [turn(50 * MB, 12.0, restarted=True)], 120, False),
        # One that was cut short after a second has not shown 500 MB/s.
        ([], [turn(500 * MB, 1.0, restarted=True, member_id=2)], 10, True),
        ([], [turn(500 * MB, 1.0, restarted=True)], 10, True),
        ([], [SLOW, turn(500 * MB, 20.0, restarted=True, member_id=2)], 125, False),
        ([], [turn(500 * MB, 123.0, restarted=True, member_id=2)], 123, False),
    ],
)
def test_a_turn_is_predicted_from_the_turns_before_it(
    run: list[PastTurn], kept: list[PastTurn], seconds: float, assumed: bool
) -> None:
    """500 MB in use on member 1."""
    assert predict(1, 500 * MB, run, kept) == TurnPrediction(
        pytest.approx(seconds), assumed, is_rate_of_this_run=bool(run)
    )


def test_a_rate_that_is_assumed_is_called_so() -> None:
    assert "assumed 50 MB/s" in str(predict(1, 500 * MB, [], []))
    assert "assumed" not in str(predict(1, 500 * MB, [], [SLOW]))


def test_a_turn_tells_nothing_after_thirty_days() -> None:
    old = turn(1, 1.0, finished_at=NOW - timedelta(days=30))
    wrong = turn(1, 1.0, finished_at=NOW + timedelta(days=365))
    assert recent_turns([old, SLOW, wrong], NOW) == (SLOW,)


RESTART = turn(400 * MB, 123.0, restarted=True, budget=71.0)
UNKNOWN = replace(RESTART, budget=None)


@pytest.mark.parametrize(
    ("seconds", "budget", "restart", "reason"),
    [
        (47, 71.0, None, ""),
        (48, 71.0, None, "TurnTooLong"),
        (10_000, None, None, ""),
        (10_000, math.inf, None, ""),
        # Once restarted: not again, before something has changed.
        (123, 71.0, RESTART, "MemberRestarted"),
        (123, None, UNKNOWN, "MemberRestarted"),
        # Whoever may not read the probe does not know of a change.
        (123, None, RESTART, "MemberRestarted"),
        (123, math.inf, replace(RESTART, budget=math.inf), "MemberRestarted"),
        # The expected time fits by now.
        (40, 71.0, RESTART, ""),
        (82, None, UNKNOWN, ""),
        # The probe, or maxTurn, is another: only the expected time counts.
        (123, 600.0, RESTART, ""),
        (123, 600.0, UNKNOWN, ""),
        (123, 80.0, RESTART, "TurnTooLong"),
    ],
)
def test_a_turn_that_is_expected_to_be_too_long_is_refused(
    seconds: float, budget: float | None, restart: PastTurn | None, reason: str
) -> None:
    """1.5 times the expected time must fit."""
    refused = why_turn_is_refused(
        TurnPrediction(seconds), TurnBudget(budget, "the probe"), restart, "spec.maxTurn"
    )
    assert (refused[0] if refused else "") == reason
    if refused:
        assert "spec.maxTurn" in refused[1]
        assert "defragment the member offline" in refused[1]


class TestWhatIsKept:
    def test_the_last_five_that_tell_the_rate_and_one_restart_a_member(self) -> None:
        kept: tuple[PastTurn, ...] = ()
        for day in range(40):
            when = NOW + timedelta(days=day)
            kept = with_turn(kept, turn(200 * MB, 1.0, finished_at=when))
            restart = replace(RESTART, member_id=day % 12 + 100, finished_at=when)
            kept = with_turn(kept, restart)
            kept = with_turn(kept, turn(1 * MB, 1.0, member_id=7, finished_at=when))
        assert sum(not t.restarted for t in kept) == 5
        assert sum(t.restarted for t in kept) == 10
        assert len(encode(kept)) < 3000

    def test_a_member_that_was_defragmented_since_has_no_restart_any_more(self) -> None:
        kept = with_turn(with_turn((), RESTART), turn(MB, 1.0))
        assert last_restart_of(1, kept) is None

    def test_it_is_read_as_it_was_written(self) -> None:
        """A protocol between the operator and the command line."""
        kept = (SLOW, RESTART, UNKNOWN, replace(RESTART, budget=math.inf))
        kept += (replace(RESTART, restart_is_unexplained=True, restart_is_repeated=True),)
        assert decode(encode(kept)) == kept

    @given(
        st.binary()
        | st.recursive(
            st.none() | st.floats() | st.text(max_size=5) | st.integers(),
            lambda inner: (
                st.lists(inner, max_size=3)
                | st.dictionaries(
                    st.sampled_from(
                        ["turns", "member", "inUse", "seconds", "finishedAt", "restarted", "budget"]
                    ),
                    inner,
                    max_size=7,
                )
            ),
        ).map(lambda value: json.dumps({"turns": [value]}).encode())
    )
    def test_what_cannot_be_understood_tells_nothing(self, data: bytes) -> None:
        """Anybody may write the key."""
        for found in decode(data):
            predict(found.member_id, 500 * MB, [], [found])

    @pytest.mark.parametrize(
        "fault",
        [
            {"member": "x"},
            {"inUse": -1},
            {"inUse": 10**400},
            {"seconds": float("nan")},
            {"seconds": -1},
            {"finishedAt": "2026-12-17T03:00:00"},
        ],
    )
    def test_a_row_that_is_wrong_is_left_out(self, fault: dict[str, object]) -> None:
        document = json.loads(encode([SLOW, SLOW]))
        document["turns"][0].update(fault)
        assert decode(json.dumps(document).encode()) == (SLOW,)


RKE2 = Probes(liveness_probes=(Probe(owner="Pod etcd", period=10, failures=8),), api_server=True)


@pytest.mark.parametrize(
    ("doubtful", "probes", "controllers", "counts"),
    [
        (False, RKE2, None, True),
        (True, RKE2, None, False),
        (False, Probes(), None, True),
        (True, Probes(), None, False),
        # k3s
        (False, Probes(), ControllerDeadline(), False),
    ],
)
def test_only_a_restart_that_a_probe_has_caused_keeps_a_full_etcd_read_only(
    doubtful, probes, controllers, counts
):
    assert (
        counts_when_full(replace(RESTART, restart_is_unexplained=doubtful), probes, controllers)
        == counts
    )
