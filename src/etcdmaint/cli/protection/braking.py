"""Checks a brake that a person asks for, and prepares one as the last step of a rescue.

A *brake* is an EtcdBrake: until it expires, an admission policy denies new objects of one resource. That stops
a client that fills etcd. A *late brake* is set right after a rescue, because a full etcd cannot store it.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms NOSPACE.
"""

from __future__ import annotations

import shlex
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

import click

from etcdmaint.api.brake import INSTALL_POLICY_COMMAND, Brake, BrakeScope
from etcdmaint.api.names import Resource
from etcdmaint.cli.console import print_note
from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import resource_display_name
from etcdmaint.diagnosis.model.route import command_with_kube_flags
from etcdmaint.errors import InvalidInput, KubeError
from etcdmaint.kube.api_servers.gateway_routes import served_resource
from etcdmaint.kube.client import Forbidden, KubeApi, NotFound
from etcdmaint.kube.resources import NAMESPACES
from etcdmaint.protection.brakes.objects import (
    is_in_force,
    list_brakes,
    read_policy,
    set_after_rescue,
    set_brake,
)
from etcdmaint.quantities import quoted

if TYPE_CHECKING:
    from etcdmaint.cli.source.connection import ConnectionOptions
    from etcdmaint.compression.resources import Keyspace
    from etcdmaint.protection.brakes.late_brake import LateBrake

# An API server notices a new policy or CRD within half a minute.
CONFIRM_SECONDS: Final = 40.0
_ACCOUNT_PREFIX: Final = "system:serviceaccount:"
_SERVICE_ACCOUNTS: Final = Resource("", "v1", "serviceaccounts", "ServiceAccount")


@dataclass(frozen=True, slots=True)
class BrakeRequest:
    """A brake as the flags ask for it.

    `prefix` is how those flags begin, so that errors name the right flag.
    """

    scope: BrakeScope
    seconds: float
    reason: str = ""
    prefix: str = "--"
    api_flags: tuple[str, ...] = ()
    """The --kubeconfig and --context for the commands that it advises."""

    @classmethod
    def of(
        cls,
        resource: tuple[str, str],
        narrowing: tuple[str | None, ...],
        seconds: float,
        prefix: str,
    ) -> BrakeRequest:
        """Build a request from a resource, and its namespace, user and field manager."""
        return cls(
            BrakeScope(resource_display_name(*resource), *(each or "" for each in narrowing)),
            seconds,
            prefix=prefix,
        )

    def brake(self, api: KubeApi) -> Brake:
        """Return the brake, beginning now by the API server's clock."""
        until = api.server_now().replace(microsecond=0) + timedelta(seconds=round(self.seconds))
        return Brake(self.scope.name, self.scope, until, self.reason)

    async def check(self, api: KubeApi, *, warn_of_helm: bool = True) -> None:
        """Raise unless such a brake would deny something. Raises KubeError too."""
        scope = self.scope
        # Without the namespace, this asks whether the resource itself is exempt from all brakes.
        if replace(scope, namespace="").is_exempt:
            raise InvalidInput(
                "RESOURCE",
                f"{scope.resource} cannot be braked, because a cluster needs them to run",
            )
        served = await served_resource(api, *scope.group_and_plural)
        if served is None:
            raise InvalidInput(
                "RESOURCE",
                f"{scope.resource} is not served by the API server. `kubectl api-resources` lists the plurals",
            )
        if scope.namespace and not served.namespaced:
            raise InvalidInput(
                f"{self.prefix}namespace", f"cannot be used: {scope.resource} are in no namespace"
            )
        policy = await read_policy(api)
        if policy is None:
            raise click.ClickException(
                "the admission policy for brakes is not installed. While etcd takes writes, run "
                f"`{command_with_kube_flags(self.api_flags, *INSTALL_POLICY_COMMAND.split())}`"
            )
        if not policy.covers(scope.resource):
            raise InvalidInput(
                "RESOURCE",
                f"{scope.resource} cannot be braked, because the chart value brake.policyResources "
                "does not list them",
            )
        if policy.exempts(scope):
            raise InvalidInput(f"{self.prefix}namespace", f"no brake applies in {scope.namespace}")
        await self._check_names(api)
        includes_helm = not scope.user and scope.manager in ("", "helm")
        if warn_of_helm and scope.resource == "secrets" and includes_helm:
            where = f"in namespace {scope.namespace}" if scope.namespace else "in all namespaces"
            print_note(
                f"this brake also blocks `helm rollback`, `upgrade` and `install` {where}. Helm stores "
                f"each revision in a new Secret. To spare Helm, name the writer with {self.prefix}user"
            )

    async def _check_names(self, api: KubeApi) -> None:
        """Refuse a misspelt namespace or ServiceAccount, as far as this user may read them."""
        names_to_check = [("namespace", NAMESPACES, "", self.scope.namespace)]
        # Printed advice has the placeholder USER. Refuse it if it was pasted unchanged.
        if self.scope.user == "USER" or self.scope.user.startswith(_ACCOUNT_PREFIX):
            namespace, _, name = self.scope.user.removeprefix(_ACCOUNT_PREFIX).partition(":")
            if not (namespace and name):
                raise InvalidInput(f"{self.prefix}user", f"is not {_ACCOUNT_PREFIX}NAMESPACE:NAME")
            names_to_check.append(("user", _SERVICE_ACCOUNTS, namespace, name))
        elif self.scope.user:
            print_note(
                f"this user is no ServiceAccount. Those are named {_ACCOUNT_PREFIX}NAMESPACE:NAME"
            )
        for flag, resource, namespace, name in (each for each in names_to_check if each[-1]):
            try:
                await api.get(resource, namespace, name)
            except NotFound:
                raise InvalidInput(
                    f"{self.prefix}{flag}", f"there is no {resource.kind} {quoted(name)}"
                ) from None
            except Forbidden:
                continue


async def prepare_late_brake(
    request: BrakeRequest, connection: ConnectionOptions, keyspace: Keyspace
) -> tuple[LateBrake, str]:
    """Check that a rescue can end with this brake. Return the brake, and a step of the rescue's plan.

    The late brake has a function that sets it, and the share of the quota up to which NOSPACE may be disarmed.
    That share can be higher than usual, because the brake stops the client that has filled etcd.
    """
    from etcdmaint.cli.source.apiserver import check_etcd
    from etcdmaint.etcd.cluster import ask_any_voter
    from etcdmaint.health.room.members import quota_of
    from etcdmaint.health.room.quota import HEADROOM_LIMIT
    from etcdmaint.protection.brakes.late_brake import (
        BrakeOutcome,
        LateBrake,
        disarm_limit,
        not_braked,
        read_flood_size,
    )

    timeout = connection.command_timeout
    request = replace(request, api_flags=connection.kubernetes.flags)
    async with connection.kubernetes.api() as api, await connection.open() as cluster:
        # First, so that nothing is advised for another cluster.
        await check_etcd(connection, cluster, api, keyspace)
        await request.check(api)
        await set_brake(api, request.brake(api), dry_run=True)
        # The late brakes of earlier rescues that are still in force.
        earlier_brakes = [
            each
            for each in await list_brakes(api)
            if each.after_rescue and api.server_now() < each.until
        ]
        _, status = await ask_any_voter(cluster, lambda voter: voter.status(timeout=timeout))
        member_id = status.header.member_id
        size = await read_flood_size(cluster, member_id, keyspace, request.scope)
        metrics = await cluster.metrics(member_id, timeout=timeout)
    quota = quota_of(status, metrics, connection.target.quota_bytes)
    step = f"deny new {request.scope} at once"
    # The usual share, which leaves the quota's last tenth free.
    limit = HEADROOM_LIMIT
    if earlier_brakes:
        step += f". etcd has filled up under the brake {earlier_brakes[0].name}, so it needs the usual room"
    elif quota > 0:
        limit = disarm_limit(size, metrics, quota, SystemClock().now().timestamp())
        if limit == HEADROOM_LIMIT:
            step += ". The other clients write so much that etcd needs the usual room"

    async def set_late() -> BrakeOutcome:
        async with connection.kubernetes.api() as api:
            brake = replace(request.brake(api), after_rescue=True)
            try:
                await set_after_rescue(api, brake, SystemClock())
                confirmed = await is_in_force(api, brake, SystemClock(), CONFIRM_SECONDS)
            except KubeError as error:
                command = command_with_kube_flags(
                    request.api_flags, *shlex.split(request.scope.command)
                )
                return not_braked(f"{error}. Run `{command}` now.")
        if not confirmed:
            return not_braked(f"the API server does not enforce EtcdBrake {brake.name}.")
        message = f"EtcdBrake {brake.name} denies new {brake.scope} until {brake.until_rfc3339}."
        return BrakeOutcome(is_in_force=True, message=message)

    return LateBrake(limit, set_late), step
