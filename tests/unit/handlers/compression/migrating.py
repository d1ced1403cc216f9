"""The operator's migration, with fakes for the API server and etcd."""

from dataclasses import replace
from unittest.mock import Mock

from etcdmaint.api.custom_resources.compression import MigrationStatus
from etcdmaint.api.names import Resource
from etcdmaint.handlers.compression.rollout import RolloutExecutor
from etcdmaint.rollout.migration import by_api as migrations
from etcdmaint.rollout.migration.by_api import MIGRATIONS
from etcdmaint.rollout.reconcile.observation import migration_child_name
from tests.unit.handlers.compression.world import V1_38, Api
from tests.unit.rollout.states import APPLIED
from tests.unit.storage.fake_etcd import FakeEtcd


class MigrationsApi(Api):
    def __init__(self):
        super().__init__()
        self.version, self.migrations = V1_38, {}

    async def create(self, resource, namespace, body):
        if resource != MIGRATIONS:
            return await super().create(resource, namespace, body)
        assert self.migrations.setdefault(body["metadata"]["name"], body) is body
        return body

    async def list(self, resource, *where, **how):
        if resource == MIGRATIONS:
            return [*self.migrations.values()]
        return await super().list(resource, *where, **how)

    async def delete(self, ref):
        del self.migrations[ref.name]


WIDGETS = Resource("example.com", "v1", "widgets", "Widget")
STATUS = MigrationStatus(revision=10, pending=("widgets.example.com",), migrated_revision=20)


class Scene(MigrationsApi):
    def __init__(self):
        super().__init__()
        self.etcd, self.deps = (
            FakeEtcd(),
            Mock(api=self, clock=self.clock, leadership=Mock(unsafe=True)),
        )
        self.cache, self.seen = (
            RolloutExecutor(self.deps, 600),
            replace(APPLIED, may_create_migrations=True),
        )

    async def act(self, action, **status):
        return await self.cache.act(action, self.seen, STATUS.model_copy(update=status), self.etcd)

    def add(self, plural, generation=1, **body):
        metadata = {"name": "a", "generation": generation}
        self.put(Resource("", "", plural, ""), {"metadata": metadata, **body})

    def start(self, *resources):
        for each in resources:
            name = migration_child_name(APPLIED.obj, STATUS, each)
            self.migrations[name] = migrations.migration_manifest(name, "", each)

    @property
    def running(self):
        return [each["spec"]["resource"]["resource"] for each in self.migrations.values()]
