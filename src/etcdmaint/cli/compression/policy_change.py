"""The steps that `compression enable`, `disable` and `migrate` share: show the effect, ask, and apply."""

from dataclasses import dataclass
from functools import cached_property

from etcdmaint.cli import console
from etcdmaint.cli.compression.effect import show_effect
from etcdmaint.cli.compression.hosts import print_host_steps, warn_of_restarts
from etcdmaint.kube.client import Json
from etcdmaint.rollout.by_command.control_plane import ControlPlane, render_policy_file
from etcdmaint.rollout.published_policy import PolicyFile
from etcdmaint.rollout.servers.fleet import ApiServerSet


@dataclass(frozen=True)
class PolicyChange:
    """A new `spec` for the StorageCompressionConfiguration, which is `existing` so far."""

    plane: ControlPlane
    fleet: ApiServerSet
    existing: Json | None
    spec: Json

    @cached_property
    def file(self) -> PolicyFile:
        """The API servers' policy file for the new spec. Raises CommandFailed if none would load it."""
        return render_policy_file(self.spec)

    async def show_effect(self, history: float, *, accept_growth: bool) -> None:
        """Print the new sizes and the batches. Without `accept_growth`, raise if the values may not fit."""
        await show_effect(
            self.plane,
            self.existing or {},
            self.file.policy,
            self.fleet,
            force=accept_growth,
            history=history,
        )

    def confirm(self, question: str, *, yes: bool) -> bool:
        """Say how many API servers need a restart, and return whether the user agrees."""
        warn_of_restarts(self.file, self.fleet)
        return yes or console.confirm(question)

    async def apply(self) -> Json:
        """Write the spec, say what each host needs, and return the stored object."""
        obj = await self.plane.objects.replace_spec(self.existing, self.spec)
        await print_host_steps(self.plane.api, self.file, self.fleet)
        return obj
