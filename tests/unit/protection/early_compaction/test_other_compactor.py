"""What compact_rev_key shows of a regular compactor that nobody has stated."""

from datetime import UTC, datetime
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.compression.stored_value import PROTOBUF_MAGIC
from etcdmaint.etcd.types import KeyValue
from etcdmaint.protection.early_compaction import other_compactor
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.early_compaction.timeline import Timeline
from etcdmaint.storage.proto import outline_pb2 as pb


def key(announced, written_at, version=2):
    return KeyValue(COMPACT_REV_KEY, b"%d" % announced, version, 1, written_at)


async def noticed(monkeypatch, *keys, kubernetes=False, stated=0, own=0):
    """etcd writes ten revisions a second. kube-system is of second 30, and the key's last write of 100."""
    monkeypatch.setattr(other_compactor, "may_store_kubernetes", AsyncMock(return_value=kubernetes))
    timeline, member = Timeline(), AsyncMock()
    for second in range(50, 1000, 5):
        timeline.record(second, 10 * second, 0)
    namespace = pb.Stored()
    namespace.raw.metadata.creation_timestamp.seconds = 5030
    stored = KeyValue(b"", PROTOBUF_MAGIC + namespace.SerializeToString(), 1, 1, 1)
    member.range.side_effect = lambda name, **_: Mock(
        kvs=[key(0, 1005) if name == COMPACT_REV_KEY else stored]
    )
    clock = Mock(monotonic=lambda: 1000, now=lambda: datetime.fromtimestamp(6000, UTC))
    other = other_compactor.OtherCompactor(clock, timeline, timeout=5)
    other.own_key_version = own
    for each in keys:
        retention = await other.added_to(
            Retention(75, 10, stated), member, "/registry", each, 10_000
        )
    return retention.known_regular_interval, retention.assumed_regular_interval


@pytest.mark.parametrize(
    ("keys", "given", "known", "assumed"),
    [
        pytest.param([key(1005, 1405)], {}, 35, 300, id="a short interval relaxes nothing"),
        pytest.param([key(1005, 7005)], {}, 595, 595, id="a long interval"),
        pytest.param([key(1005, 7005)], {"kubernetes": True}, 300, 300, id="after an outage"),
        pytest.param([key(1005, 1405)], {"own": 2}, 0, 300, id="our own write"),
        pytest.param([key(1005, 1405), key(1500, 2300)], {}, 35, 300, id="our write follows"),
        pytest.param([key(1500, 2300)], {}, 0, 300, id="only early compactions"),
        pytest.param([key(100, 2300)], {"kubernetes": True}, 300, 300, id="before the samples"),
        pytest.param([key(0, 705, version=1)], {}, 40, 300, id="a new cluster's first round"),
        pytest.param([None], {"kubernetes": True}, 0, 300, id="no API server compacts"),
        pytest.param([key(1005, 1405)], {"stated": 60}, 60, 60, id="a stated interval"),
    ],
)
async def test_the_interval_is_noticed(monkeypatch, keys, given, known, assumed):
    assert await noticed(monkeypatch, *keys, **given) == (known, assumed)
