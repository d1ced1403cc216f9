"""Which answers of the members show a restore. tests/etcd/client/test_restore.py asks real ones."""

from dataclasses import replace

import pytest

from etcdmaint.health.restore_detection import RestoreDetector
from tests.unit.health.observations import status

BUMP = 10**9


def at(revision, index, *, member=1, term=2, **header):
    one = status(member, raft_index=index, raft_applied_index=index, raft_term=term)
    return replace(one, header=replace(one.header, revision=revision, **header))


@pytest.mark.parametrize(
    ("before", "after", "restored"),
    [
        pytest.param(at(900, 1000), at(900, 1000), False, id="idle"),
        pytest.param(at(900, 1000), at(900 + BUMP, 1000 + BUMP), False, id="any burst"),
        pytest.param(at(900, 1050), at(2000, 2100), False, id="the index was read late"),
        pytest.param(at(900, 1000), at(950, 1060, term=9), False, id="elections"),
        pytest.param(at(900, 1000), at(20, 30, member=2, term=1), False, id="a member lags"),
        pytest.param(at(BUMP, 10), at(BUMP + 500, 510), False, id="an earlier restore"),
        pytest.param(at(900, 0), at(5000, 0), False, id="a server without raft"),
        pytest.param(at(900, 1000), at(800, 4), True, id="no bump"),
        pytest.param(at(900, 1000), at(950, 200), True, id="no bump, and the revision is passed"),
        pytest.param(at(BUMP, 10), at(800, 40), True, id="only the revision falls"),
        pytest.param(at(900, 10, term=3), at(910, 40), True, id="only the term falls"),
        pytest.param(at(900, 1000), at(800 + BUMP, 4), True, id="a bump"),
        pytest.param(at(900, 1000), at(5000 + BUMP, 4300), True, id="a bump, seen late"),
        pytest.param(at(900, 1000), at(800 + BUMP, 4, member=2), True, id="at another member"),
        pytest.param(at(900, 1000), at(900, 1000, cluster_id=3), True, id="another cluster"),
    ],
)
def test_only_a_new_raft_log_is_a_restore(before, after, restored):
    detector = RestoreDetector()
    assert [detector.is_restored([each]) for each in (before, after, after)] == [
        False,
        restored,
        False,
    ]


def test_a_restore_counts_once_while_the_members_answer_one_after_the_other():
    detector, old = RestoreDetector(), [at(900, 1000, member=n) for n in (1, 2, 3)]
    new = [at(800, 9, member=n) for n in (1, 2, 3)]
    samples = old, [new[0], *old[1:]], new
    assert [detector.is_restored(each) for each in samples] == [False, True, False]
