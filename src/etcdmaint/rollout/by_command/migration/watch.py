"""Lets a command and the operator talk about a migration, through the object that asks for it.

After the compression policy has changed, a migration writes the stored objects again. The operator
reports its progress in status.migration of the StorageCompressionConfiguration, which the command
polls. The command reports its own part of the work in an annotation, called the receipt.
"""

from collections.abc import Callable

from etcdmaint.api.custom_resources.compression import (
    COMPRESSIONS,
    MigrationPhase,
    MigrationStatus,
    StorageCompressionStatus,
)
from etcdmaint.api.metadata import generation_of
from etcdmaint.api.names import MIGRATED_ANNOTATION
from etcdmaint.errors import CommandFailed
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.rollout.by_command.control_plane import ControlPlane, render_policy_file
from etcdmaint.rollout.reconcile.actions import Actor, next_actor
from etcdmaint.rollout.reconcile.observation import migrate_command_receipt


class MigrationWatch:
    """Watches the migration for one generation of the StorageCompressionConfiguration `obj`."""

    def __init__(self, plane: ControlPlane, obj: Json) -> None:
        self._plane = plane
        self._obj = obj
        self.policy = render_policy_file(obj["spec"]).policy

    async def wait(self, done: Callable[[MigrationStatus], bool]) -> MigrationStatus:
        """Wait until `done` is true of the migration's status, and return that. Print each new message.

        Raises CommandFailed if another client changes the spec, or the operator renders another policy file.
        """
        last_message = ""
        async for current in self._plane.objects.newest(COMPRESSIONS, self._obj):
            status = StorageCompressionStatus.from_object(current or {})
            if current and generation_of(current) != generation_of(self._obj):
                raise CommandFailed("another client has changed the policy: run this again")
            self._obj = current or self._obj
            if current is None:
                message = "the Kubernetes API does not answer"
            elif status.observed_generation != generation_of(current) or status.migration is None:
                message = "waiting for the operator; if this lasts, check that its Pods are ready"
            elif status.migration.hash != self.policy.hash:
                raise CommandFailed(
                    "the operator renders another file for this policy: use the same release of etcdmaint"
                )
            elif done(status.migration):
                return status.migration
            elif status.migration.phase is MigrationPhase.BLOCKED:
                continue
            else:
                message = status.migration.message
            if message != last_message:
                last_message = message
                self._plane.reporter.print_note(message)
        raise AssertionError("`newest` has no end")

    def who_acts_next(self, status: MigrationStatus) -> Actor:
        """Return who has to take the next step, given the status and the last receipt."""
        return next_actor(status, migrate_command_receipt(self._obj))

    async def write_receipt(self, value: str) -> None:
        """Set the annotation by which the operator learns what this command has done."""
        metadata = self._obj["metadata"]
        await self._plane.api.merge(
            ObjectRef(COMPRESSIONS, metadata["namespace"], metadata["name"]),
            {"metadata": {"annotations": {MIGRATED_ANNOTATION: value}}},
        )
