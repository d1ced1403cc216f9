"""One object through Jobs and patches.

A fake of server-side apply, for single fields. tests/cluster/connect/test_connect_values.py uses the real one.
"""

from etcdmaint.api.names import CHART_MANAGER
from etcdmaint.chart.change import ManagedObject
from etcdmaint.chart.decision import decide
from etcdmaint.chart.fields import flatten, nest
from etcdmaint.chart.last_applied import RECORD_ANNOTATION
from etcdmaint.chart.model import ChartValues
from etcdmaint.chart.rules.previous_record import record_or_default

INTERVAL, CRON = "compaction.interval", "schedule.cron"
EARLY, RESCUE = "quotaProtection.earlyCompaction", "quotaProtection.rescue"
ON = {INTERVAL: "5m", EARLY: True, RESCUE: True}
NIGHTLY = {CRON: "0 3 * * *", "rule.fragmentationAbove": "45%"}
HOST = {"endpoints": ["https://cp.example:2379"]}


class Connection:
    kind, preset, found = "EtcdConnection", ON, HOST

    def __init__(self, *steps):
        self.fields, self.owners, self.record = {}, {}, ""
        for step in steps:
            step(self)

    @property
    def settings(self):
        return {path: value for path, value in self.fields.items() if path not in HOST}

    def stored(self):
        entries = [
            {"manager": manager, "operation": "Apply", "fieldsV1": self._fields_of(manager)}
            for manager in sorted(set().union(*self.owners.values()))
        ]
        metadata = {"managedFields": entries, "annotations": {RECORD_ANNOTATION: self.record}}
        return {"metadata": metadata, "spec": nest(self.fields)} if self.fields else {}

    def _fields_of(self, manager):
        paths = [path for path, who in self.owners.items() if manager in who]
        return nest({"f:spec.f:" + path.replace(".", ".f:"): {} for path in paths})

    def write(self, change):
        for path, who in self.owners.items():
            who -= {CHART_MANAGER, *change.take_over_from.get(path, ())}
        for path, value in change.fields_to_apply.items():
            shared = self.owners[path] if self.fields.get(path) == value else set()
            self.fields[path], self.owners[path] = value, shared | {CHART_MANAGER}
        self.owners |= {
            path: {name for name, _ in who} for path, who in change.restored_owners.items()
        }
        self.fields = {path: value for path, value in self.fields.items() if self.owners[path]}
        self.record = change.record.model_dump_json(exclude_defaults=True)


class Policy(Connection):
    kind, preset, found = "EtcdDefragPolicy", NIGHTLY, None


def job(mode="", values=(), *, policy=True, force=False, flags=()):
    """A step that runs the Job, and returns its change."""

    def step(obj):
        given = ChartValues(mode=mode, policy=policy, forceConflicts=force)
        it = ManagedObject(
            {"kind": obj.kind}, obj.stored(), obj.preset, dict(values), obj.found, dict(flags)
        )
        change = decide(it, given, record_or_default(it, given, None))
        if not change.conflicts:
            obj.write(change)
            assert obj.fields == change.resulting_fields
        return change

    return step


def protected(values=(), **options):
    """A step that installs with protection and drops the mode. That is what 0.12.0 made of a profile alone."""

    def step(obj):
        if not obj.fields:
            job("protect")(obj)
            job()(obj)
        return job("", values, **options)(obj)

    return step


def patch(fields, manager="person"):
    """A step that sets fields, or removes those that are None."""

    def step(obj):
        obj.fields = flatten(obj.fields | fields)
        obj.owners = {p: {manager} if p in fields else obj.owners[p] for p in obj.fields}

    return step


def connect(fields):
    """A step as by `etcdmaint connect`, or by a Job that wrote no record."""
    return patch(fields, "etcdmaint")
