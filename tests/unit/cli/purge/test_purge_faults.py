"""A fault during `etcdmaint storage purge` does not make it delete more. The servers are fakes."""

import pytest

from etcdmaint.errors import RevisionCompacted
from etcdmaint.kube.client import Unavailable
from tests.unit.cli.fake_plane import FakePlane


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    return FakePlane(etcdmaint, monkeypatch)


def test_an_object_that_a_resumed_count_has_missed_stays(plane):
    plane.create("configmaps/shop/counted")

    def create_and_compact():
        plane.create("configmaps/shop/behind")
        raise RevisionCompacted("compacted")

    plane.etcd.after_first_key(b"/registry/configmaps/", create_and_compact)
    assert "1 of 1 " in plane.run("storage", "purge", "cm", "-A", "--yes").out
    assert plane.deleted == ["counted"]
    assert "configmaps/shop/behind" in plane.objects


def test_under_nospace_an_object_stays_if_its_finalizers_cannot_be_read(plane):
    plane.create("configmaps/shop/a", encrypted=True)
    document = plane.get_json

    async def without_objects(path, *accept):
        if "/namespaces/" in path:
            raise Unavailable("busy")
        return await document(path, *accept)

    plane.get_json, plane.etcd.nospace = without_objects, True
    assert "NOSPACE is armed" in plane.run("storage", "purge", "cm", "-A").out
    assert not plane.deleted
