"""What `storage rewrite` does with a frame of a newer release. The servers are fakes."""

import json

from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, MARKER, POD
from tests.unit.cli.fake_plane import FakePlane
from tests.unit.compression.objects import NEWER


def test_it_is_not_damaged_and_the_rewrite_is_not_complete(etcdmaint, monkeypatch):
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.etcd.write(MARKER, b"")
    plane.etcd.write(KEY, FRAME)
    plane.etcd.write(POD, NEWER)
    said = plane.run("storage", "rewrite", "--to=bare", "--yes", "-ojson")
    result = json.loads(said.out)
    assert (said.code, result["complete"], result["damaged"], result["newer"]) == (1, False, 0, 1)
    assert (plane.etcd.value(KEY), plane.etcd.value(POD)) == (BARE, NEWER)
    said = plane.run("storage", "rewrite", "--to=bare", "--yes")
    assert "1 intact value, which this one cannot read. Upgrade etcdmaint" in said.out
    assert "other clients" not in said.out
