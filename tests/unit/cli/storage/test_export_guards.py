"""When `etcdmaint storage export` writes nothing. etcd is a fake, and has no history."""

import pytest

from etcdmaint.cli.storage.export_reading import ExportReader
from tests.unit.cli.fake_plane import FakePlane


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    async def read(reader, _source):
        reader.export.take(plane.etcd.entries.values())
        return plane.etcd.revision

    monkeypatch.setattr(ExportReader, "read_cluster", read)
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.create("configmaps/shop/a")
    return plane


def test_secrets_are_not_exported_to_standard_output(plane):
    said = plane.run("storage", "export", "cm", "--include=secrets")
    assert (said.code, said.out) == (2, "")
    assert "add --output-dir" in said.err


@pytest.mark.parametrize(("flags", "files"), [((), 0), (("--force",), 1)])
def test_an_incomplete_export_is_written_only_by_force(plane, tmp_path, flags, files):
    plane.create("configmaps/shop/b", encrypted=True)
    said = plane.run("storage", "export", "cm", f"--output-dir={tmp_path}", *flags)
    assert (said.code, len(list(tmp_path.iterdir()))) == (13, files)
