"""When NOSPACE may be disarmed."""

from functools import partial

from etcdmaint.defrag.disarm_rule import why_nospace_must_stay
from etcdmaint.defrag.rule import UNKNOWN_QUOTA
from etcdmaint.errors import RPCTimeout
from etcdmaint.etcd.types import Alarm, AlarmKind
from tests.unit.health.observations import MIB, member, observation, status, with_status

NOSPACE = Alarm(2, AlarmKind.NOSPACE)
QUOTAS: dict[int, int | None] = dict.fromkeys((1, 2, 3, 4), 1000 * MIB)

why_armed = partial(why_nospace_must_stay, quota_field="quotaBackendBytes", full_size=0)


def test_exactly_nine_tenths_is_enough_and_a_byte_more_is_not() -> None:
    assert not why_armed([NOSPACE], with_status(3, db_size=900 * MIB), QUOTAS)
    assert "m3" in why_armed([NOSPACE], with_status(3, db_size=900 * MIB + 1), QUOTAS)


def test_the_reason_says_which_member_is_over_by_how_much() -> None:
    kept = why_armed([NOSPACE], with_status(3, db_size=950 * MIB), QUOTAS)
    assert "m3" in kept
    assert "50Mi" in kept


def test_an_unreadable_voter_counts_as_over_an_unreadable_learner_does_not() -> None:
    silent = RPCTimeout("no answer")
    voter = observation(statuses={**observation().statuses, 3: silent})
    assert why_armed([NOSPACE], voter, QUOTAS)
    learner = observation(
        members=(*observation().members, member(4, is_learner=True)),
        statuses={**observation().statuses, 4: silent},
    )
    assert not why_armed([NOSPACE], learner, QUOTAS)


def test_a_reachable_learner_over_its_quota_keeps_the_alarm() -> None:
    seen = observation(
        members=(*observation().members, member(4, is_learner=True)),
        statuses={**observation().statuses, 4: status(4, db_size=950 * MIB, is_learner=True)},
    )
    assert why_armed([NOSPACE], seen, QUOTAS)


def test_nothing_is_disarmed_while_corrupt_is_armed() -> None:
    """CORRUPT is never disarmed, and NOSPACE not beside it."""
    assert "CORRUPT" in why_armed(
        [NOSPACE, Alarm(3, AlarmKind.CORRUPT)], observation(), QUOTAS, full_size=0
    )


def test_corrupt_counts_by_whoever_tells_of_it() -> None:
    """The alarm RPC, or a member's Status."""
    seen = with_status(3, errors=("memberID:3 alarm:CORRUPT ",))
    assert why_armed([NOSPACE], seen, QUOTAS)


def test_a_member_without_a_quota_is_never_over() -> None:
    quotas = {**QUOTAS, 3: None}
    assert not why_armed([NOSPACE], with_status(3, db_size=5000 * MIB), quotas)


def test_a_quota_that_nobody_tells_keeps_the_alarm_and_says_where_to_state_it() -> None:
    """2 GiB is a guess, and a healthy cluster may have 8."""
    kept = why_armed([NOSPACE], observation(), {**QUOTAS, 2: UNKNOWN_QUOTA})
    assert "the quota of member m2 is not known: set quotaBackendBytes" in kept
