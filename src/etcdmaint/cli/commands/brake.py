"""`etcdmaint brake`: denies new objects of a resource for a while, and lists and lifts such brakes."""

from __future__ import annotations

import shlex
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import click

from etcdmaint.cli import console
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.options import (
    BRAKE_DURATION,
    KUBERNETES_OPTIONS,
    LABEL,
    TEXT,
    Kubernetes,
    Parsed,
    grouped,
    output_option,
)
from etcdmaint.cli.progress import working
from etcdmaint.cli.signals import run
from etcdmaint.cli.source.resource_names import resource_named
from etcdmaint.errors import InvalidInput, KubeError

if TYPE_CHECKING:
    from etcdmaint.api.brake import Brake, BrakeScope
    from etcdmaint.cli.runs.braking import BrakeRequest
    from etcdmaint.kube.client import KubeApi


@dataclass(frozen=True, slots=True)
class BrakeRow:
    """One brake. Its `state` is InForce, NotEnforced, Ended, Lifted or DryRun."""

    name: str
    resource: str
    namespace: str | None
    user: str | None
    manager: str | None
    until: str
    automatic: bool
    state: str


@dataclass(frozen=True, slots=True)
class Brakes(console.CommandResult):
    """The brakes that the command has set, lifted or listed."""

    brakes: list[BrakeRow]
    messages: list[str]

    def tell(self, *, wide: bool) -> None:
        """The sentences, or else a table."""
        for message in self.messages:
            console.print_line(message)
        if not self.messages:
            console.print_rows(
                self.brakes, "name", "resource", "namespace", "user", "manager", "until", "state"
            )


def _row(brake: Brake, state: str) -> BrakeRow:
    scope = brake.scope
    narrowing = scope.namespace or None, scope.user or None, scope.manager or None
    return BrakeRow(brake.name, scope.resource, *narrowing, brake.ends, brake.automatic, state)


def _line(text: str) -> str:
    if not 0 < len(text) <= 256 or not text.isprintable():
        raise InvalidInput("", "must be one line of 1 to 256 characters")
    return text


@click.command("brake")
@click.argument("resource", type=Parsed("resource", resource_named), required=False)
@grouped("kubernetes", Kubernetes, *KUBERNETES_OPTIONS)
@click.option("-n", "--namespace", type=LABEL, help="Deny only in this namespace.")
@click.option(
    "--user",
    "braked_user",
    type=TEXT,
    help="Deny only this user, such as system:serviceaccount:NAMESPACE:NAME.",
)
@click.option("--manager", type=TEXT, help="Deny only this field manager.")
@click.option("-A", "--all-namespaces", is_flag=True, help="Deny every client, in all namespaces.")
@click.option(
    "--for", "seconds", type=BRAKE_DURATION, default="1h", help="When the brake ends by itself."
)
@click.option(
    "--reason", type=Parsed("text", _line), help="A sentence that a denied client gets to see."
)
@click.option(
    "--lift", is_flag=True, help="Lift the brakes of RESOURCE that match the other flags."
)
@click.option("--dry-run", is_flag=True, help="Only say what would be done.")
@output_option()
def brake(
    resource: tuple[str, str] | None,
    kubernetes: Kubernetes,
    *,
    namespace: str | None,
    braked_user: str | None,
    manager: str | None,
    all_namespaces: bool,
    seconds: float,
    reason: str | None,
    lift: bool,
    dry_run: bool,
    style: str,
) -> int:
    """Deny the creation of objects of a RESOURCE for a while, so that they do not fill etcd.

    Nothing is deleted, and existing objects can still be changed. Run it again to set a new end. Without a
    RESOURCE, it lists the brakes. It needs the chart value brake.enabled, and only the Kubernetes API.
    """
    from etcdmaint.cli.runs.braking import BrakeRequest

    narrowing = namespace, braked_user, manager
    if resource is None and (any(narrowing) or all_namespaces or lift or reason):
        raise InvalidInput("RESOURCE", "is missing. `etcdmaint brake` alone lists the brakes")
    if all_namespaces and namespace:
        raise InvalidInput("--all-namespaces", "cannot be given with --namespace")
    if resource and not (any(narrowing) or all_namespaces or lift):
        raise InvalidInput(
            "RESOURCE",
            "needs --namespace, --user or --manager. To deny every client, add --all-namespaces",
        )

    async def work() -> Brakes:
        async with kubernetes.api() as api:
            if resource is None:
                return await _list(api)
            request = replace(
                BrakeRequest.of(resource, narrowing, seconds, "--"), reason=reason or ""
            )
            if lift:
                return await _lift(api, request.scope, dry_run=dry_run)
            return await _set(api, request, dry_run=dry_run)

    result = run(work())
    console.show(result, style)
    is_void = resource and any(row.state == "NotEnforced" for row in result.brakes)
    return ExitCode.NOT_NOW if is_void else ExitCode.DONE


async def _list(api: KubeApi) -> Brakes:
    from etcdmaint.kube.brakes import list_brakes, read_policy

    brakes, policy = await list_brakes(api), await read_policy(api)
    rows = []
    for each in brakes:
        state = "InForce" if policy and not policy.exempts(each.scope) else "NotEnforced"
        rows.append(_row(each, state if api.server_now() < each.until else "Ended"))
    messages = [] if rows else ["There are no brakes."]
    if policy is None:
        console.print_note(
            "the admission policy for brakes is not installed: set the chart value brake.enabled"
        )
    return Brakes(rows, messages)


async def _set(api: KubeApi, request: BrakeRequest, *, dry_run: bool) -> Brakes:
    from etcdmaint.cli.runs.braking import CONFIRM_SECONDS
    from etcdmaint.clock import SystemClock
    from etcdmaint.kube.brakes import is_in_force, list_brakes, set_brake

    await request.check(api)
    new, scope = request.brake(api), request.scope
    try:
        await set_brake(api, new, dry_run=dry_run)
    except KubeError as error:
        if "database space exceeded" not in str(error):
            raise
        flags = shlex.join(
            [
                f"--brake={scope.resource}",
                *(scope.flags("--brake-") or scope.advised.flags("--brake-")),
            ]
        )
        raise click.ClickException(
            "etcd is full, so no brake can be stored. On a control-plane host, run "
            f"`etcdmaint rescue {flags} --profile=PROFILE`"
        ) from None
    if dry_run:
        return Brakes(
            [_row(new, "DryRun")],
            [f"A brake would deny new {scope} until {new.ends}. Nothing was changed."],
        )
    with working("waiting until the API server enforces the brake"):
        confirmed = await is_in_force(
            api, new, SystemClock(), min(CONFIRM_SECONDS, request.seconds)
        )
    if not confirmed:
        message = f"EtcdBrake {new.name} is stored, but the API server does not enforce it. Run this again."
        return Brakes([_row(new, "NotEnforced")], [message])
    lifting = shlex.join(["etcdmaint", "brake", scope.resource, *scope.flags(), "--lift"])
    messages = [
        f"EtcdBrake {new.name} denies new {scope} until {new.ends}.",
        f"To lift it earlier: {lifting}",
    ]
    if scope.lacks_user:
        messages.append(
            f"This denies every client that creates {scope.resource} there. --user narrows a brake."
        )
    others = (each for each in await list_brakes(api) if each.name != new.name)
    messages += (
        f"EtcdBrake {other.name} also denies new {other.scope}."
        for other in others
        if other.scope.resource == scope.resource and api.server_now() < other.until
    )
    return Brakes([_row(new, "InForce")], messages)


async def _lift(api: KubeApi, wanted: BrakeScope, *, dry_run: bool) -> Brakes:
    from etcdmaint.kube.brakes import lift_brake, list_brakes

    async def matching() -> list[Brake]:
        brakes = (each for each in await list_brakes(api) if each.scope.resource == wanted.resource)
        return [each for each in brakes if set(wanted.flags()) <= set(each.scope.flags())]

    brakes = await matching()
    if dry_run:
        rows = [_row(each, "DryRun") for each in brakes]
        messages = [f"The brake on {each.scope} would be lifted." for each in brakes]
    else:
        if not all([await lift_brake(api, each.name) for each in brakes]):
            # The operator has just renewed one, under another name.
            for each in await matching():
                await lift_brake(api, each.name)
        rows = [_row(each, "Lifted") for each in brakes]
        messages = [f"The brake on {each.scope} is lifted." for each in brakes]
    return Brakes(rows, messages or [f"There is no brake on {wanted}."])
