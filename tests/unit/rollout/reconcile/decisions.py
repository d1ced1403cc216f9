"""What is decided in a state of a rollout, on the way in and back."""

from dataclasses import replace

from etcdmaint.api.custom_resources.compression import ResourceCount, StorageCompressionStatus
from etcdmaint.rollout.reconcile.actions import RolloutAction
from etcdmaint.rollout.reconcile.decision import decide
from tests.unit.rollout.reconcile.audits import SETTLED, audit
from tests.unit.rollout.states import APPLIED, at, then, with_spec

BACK = with_spec(resources=[])


def decided(facts):
    return decide(replace(APPLIED, **then(facts, RolloutAction.PUBLISH_FILE)))


def back_at(phase, reason="", **fields):
    status = at(phase, reason, **fields)["status_at_start"].migration
    return BACK | stored(status.model_copy(update={"hash": BACK["policy_file"].policy.hash}))


def stored(migration):
    return {"status_at_start": StorageCompressionStatus(migration=migration)}


def with_frame(name, revision=30):
    return audit(revision, resources=(ResourceCount(resource=name, forms={"deflate": 1}),))


COMPLETE = SETTLED | back_at("Complete", "Complete", pending=(), migrated_revision=20)
