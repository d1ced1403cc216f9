"""When a migration writes an object. The API server is a fake; tests/cluster has a real one."""

from dataclasses import dataclass, field, replace

import pytest

from etcdmaint.api.names import Resource
from etcdmaint.keyspace import Location
from etcdmaint.kube.client import Conflict
from etcdmaint.objects.definition import CrdVersions
from etcdmaint.rollout.migration.checked_write import ChangedByWrite, CheckedWrite, WouldChange

FIELDS = {"v1": "a", "v2": "ab", "v3": "abc", "v4": "abc"}
SCHEMAS = {
    version: {
        "x-kubernetes-embedded-resource": True,
        "properties": {n: {"type": "integer"} for n in names},
    }
    for version, names in FIELDS.items()
}


def crd(storage, served, stored="", *, webhook=False):
    return CrdVersions(
        storage, tuple(served.split()), tuple(stored.split()), SCHEMAS, webhook, True
    )


def document(version, fields, revision="7"):
    head = {"apiVersion": f"example.com/{version}", "metadata": {"resourceVersion": revision}}
    return head | dict.fromkeys(fields, 1)


@dataclass
class Api:
    """Holds one object with these `fields`. Each version shows and keeps only the fields that it has."""

    definition: CrdVersions | None = None
    fields: str = "a"
    readable_as: str = ""
    revision: str = "7"
    admission: tuple[str, str] = ("", "")
    """The fields that it adds in a write, and in a dry run."""
    written: list[str] = field(default_factory=list)

    async def get(self, resource, *_):
        return document(
            resource.version, {*self.fields} & {*FIELDS[resource.version]}, self.revision
        )

    async def merge(self, ref, patch, *, dry_run=False):
        assert patch == {"metadata": {"resourceVersion": "7"}}
        version = ref.resource.version
        self.written += [] if dry_run else [version]
        storage = self.definition.storage_version if self.definition else version
        kept = {*self.fields} & {*FIELDS[version]} & {*FIELDS[storage]}
        return document(version, [*kept, *self.admission[dry_run]])

    async def migrate(self, **options):
        stored = document(self.readable_as, self.fields) if self.readable_as else None
        resource, at = (
            Resource("example.com", "v1", "x", "X"),
            Location("example.com", "x", "", "a"),
        )
        await CheckedWrite(self, resource, self.definition, at, 7, stored).run(**options)


@pytest.mark.parametrize(
    ("api", "version"),
    [
        (Api(), "v1"),
        (Api(crd("v2", "v4 v2"), "ab"), "v2"),
        (Api(crd("v3", "v1 v4"), "abc"), "v4"),
        (Api(crd("v3", "v1 v2"), "ab", "v3"), "v2"),
        (Api(crd("v2", "v2", "v1 v2", webhook=True)), "v2"),
    ],
)
async def test_it_is_written_once_through_a_version_that_has_its_fields(api, version):
    api = replace(api, written=[])
    await api.migrate()
    assert api.written == [version]


@pytest.mark.parametrize(
    ("api", "why"),
    [
        (Api(admission=("z", "z")), "would change z"),
        (Api(crd("v1", "v1"), "ab", "v1"), "would lose b"),
        (Api(crd("v1", "v1 v2", "v1 v2"), "ab"), "would lose b"),
        (Api(crd("v1", "v1 v2", webhook=True), "ab", "v2"), "would lose b"),
        (Api(crd("v2", "v1")), "does not serve v2"),
        (Api(crd("v3", "v4", webhook=True)), "does not serve v3"),
        (Api(crd("v2", "v2", webhook=True), "a", "v1"), "does not serve v1"),
    ],
)
async def test_a_write_that_may_change_it_needs_consent(api, why):
    api = replace(api, written=[])
    with pytest.raises(WouldChange, match=why):
        await api.migrate()
    assert not api.written
    await api.migrate(accept_changes=True)
    assert len(api.written) == 1


async def test_another_revision_is_not_written():
    with pytest.raises(Conflict):
        await Api(revision="8").migrate()


async def test_a_change_that_the_dry_run_did_not_show_is_reported():
    with pytest.raises(ChangedByWrite, match="changed z"):
        await Api(admission=("z", "")).migrate()
