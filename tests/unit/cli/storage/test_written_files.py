"""An export and an HTML report destroy no other file. The export's objects are fakes."""

import json
from types import SimpleNamespace

import pytest

from etcdmaint.cli.diagnosis.html_report import check_destination
from etcdmaint.cli.storage.export_output import check_folder, print_manifests, write_folder
from etcdmaint.errors import InvalidInput
from etcdmaint.keyspace import Location

LOCATIONS = [Location("", "secrets", "shop", name) for name in ("a", "../b")]
EXPORT = SimpleNamespace(locations=LOCATIONS, manifest=lambda _: {})
NAMES = "1_secrets_shop_a.json", "2_secrets_shop_..-b.json"


def test_an_export_is_private_and_needs_a_new_or_empty_folder(tmp_path):
    check_folder(tmp_path)
    check_folder(folder := tmp_path / "new")
    write_folder(EXPORT, folder, "json")
    modes = {each.name: each.stat().st_mode & 0o777 for each in tmp_path.rglob("*")}
    assert modes == {"new": 0o700} | dict.fromkeys(NAMES, 0o600)
    assert (folder / NAMES[0]).read_text() == "{}\n"
    with pytest.raises(InvalidInput, match="is not empty"):
        check_folder(folder)


def test_an_export_that_meets_another_file_removes_only_its_own(tmp_path):
    (tmp_path / NAMES[1]).write_text("other")
    with pytest.raises(InvalidInput, match="cannot be written"):
        write_folder(EXPORT, tmp_path, "json")
    assert [each.read_text() for each in tmp_path.iterdir()] == ["other"]


def test_a_report_replaces_only_an_html_page(tmp_path):
    check_destination(path := tmp_path / "report")
    with pytest.raises(InvalidInput, match="its directory is missing"):
        check_destination(path / "below")
    path.write_text("<!DOCTYPE html>")
    check_destination(path)
    path.write_text("a snapshot")
    with pytest.raises(InvalidInput, match="is no HTML page"):
        check_destination(path)


def test_a_list_is_printed_while_its_objects_are_made(capsys):
    printed = []

    def manifest(at):
        printed.append(capsys.readouterr().out)
        return {"metadata": {"name": at.name}, "data": {"a": "b\nc"}}

    print_manifests(SimpleNamespace(locations=LOCATIONS, manifest=manifest), "json")
    assert f'"name": "{LOCATIONS[0].name}"' in printed[1]
    text = "".join(printed) + capsys.readouterr().out
    wanted = {"apiVersion": "v1", "kind": "List", "items": list(map(manifest, LOCATIONS))}
    assert text == json.dumps(wanted, indent=2) + "\n"
