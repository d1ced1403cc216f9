"""Whether a reader has to wait for a run."""

from types import SimpleNamespace
from typing import Any

import pytest

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.defrag.locking.lock import ClusterLockObserver, LockValue, process_holder
from etcdmaint.errors import EtcdError, RPCTimeout
from etcdmaint.etcd.types import Header, KeyValue, Member, RangeResult

OPERATOR = LockValue(holder="operator etcdmaint-0", epoch="1", run="r").encode()
# A process number that no kernel gives out.
DEAD = process_holder().rpartition(" pid=")[0] + " pid=999999999 start=1"
GONE = LockValue(holder=DEAD, epoch="1", run="r").encode()


def cluster(*answers: bytes | EtcdError | None) -> Any:
    """The first member is a learner, and is not to be asked."""

    def client(member_id: int) -> Any:
        assert member_id > 0
        answer = answers[member_id - 1]

        async def read(key: bytes, **_: object) -> RangeResult:
            assert key == LOCK_KEY
            if isinstance(answer, EtcdError):
                raise answer
            kvs = () if answer is None else (KeyValue(key, answer, 1, 1, 1),)
            return RangeResult(Header(7, member_id, 1, 1), kvs, False, len(kvs))

        return SimpleNamespace(range=read)

    members = [Member(0, "learner", is_learner=True)]
    members += [Member(number + 1, f"m{number}") for number in range(len(answers))]
    return SimpleNamespace(members=members, client=client)


@pytest.mark.parametrize(
    ("answers", "holder"),
    [
        ([OPERATOR], "operator etcdmaint-0"),
        ([None], ""),
        ([GONE], ""),
        ([b"rubbish"], "an unknown client"),
        ([RPCTimeout("defragmenting"), OPERATOR], "operator etcdmaint-0"),
        ([RPCTimeout("defragmenting"), None], ""),
        ([RPCTimeout("late"), RPCTimeout("late")], ""),
    ],
    ids=["held", "free", "dead", "unknown", "one does not answer", "… and free", "nobody answers"],
)
async def test_whoever_may_be_at_work_is_told(
    answers: list[bytes | EtcdError | None], holder: str
) -> None:
    """Only who is proven dead is nobody."""
    assert await ClusterLockObserver(cluster(*answers)).holder() == holder
