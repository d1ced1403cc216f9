"""Advises a brake where new objects of one resource fill etcd.

A *brake* makes the API server deny new objects for a while, by resource, namespace and writer (its *scope*). It
needs etcdmaint's admission policy in the cluster. `measuring/examination.py` looks for that policy, and the
modules of `planning/` add the steps. The `cause` is the group of objects that grows.

`facts.brake_policy` says whether that policy is installed, and is None where no brake could be set. A scope
that `lacks_user` would be too wide without the writer's user name, so its command has the placeholder USER.
`scope.with_user_placeholder` puts that in. `scope.is_exempt` means that the policy never denies this resource or namespace.

`route.for_objects` words a command for the Kubernetes cluster that stores its objects in this etcd.
`route.identity` says whether the user's kubeconfig leads there. A step gets it as `through`, for a warning.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdmaint.api.brake import BRAKE_POLICY_NAME, INSTALL_POLICY_COMMAND, BrakeScope
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.diagnosis.analysis.space_analysis import reported_flood
from etcdmaint.diagnosis.facts import Evidence, Facts, Role, Step
from etcdmaint.diagnosis.model.calls import AdvisedCall, Verb
from etcdmaint.diagnosis.model.effects import Effect
from etcdmaint.diagnosis.remedies.submitters import are_runs_added, many_runs_of, runaways_of
from etcdmaint.diagnosis.remedies.writers import acts_for_others

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

_REPLACE_USER = " Replace USER with the writer's user name, which the audit log shows."


async def has_brake_policy(member: MemberClient, keyspace: Keyspace) -> bool:
    """Whether the cluster of this etcd has the admission policy for brakes. Raises EtcdError."""
    binding = Location(
        "admissionregistration.k8s.io", "validatingadmissionpolicybindings", "", BRAKE_POLICY_NAME
    )
    return bool(
        (await member.range(keyspace.key(binding), count_only=True, serializable=True)).count
    )


def brake_now(facts: Facts, cause: Evidence) -> Iterator[Step]:
    """Advise a brake on the cause while etcd takes writes, or say why none would help."""
    if (scope := _scope_of(facts, cause)) is None:
        return
    is_written = any(each.resource == cause.resource for each in facts.growing[:1])
    # The writes mostly replace values, and are not those of newly submitted workflow runs.
    if facts.rewriting and is_written and not are_runs_added(facts, cause):
        yield Step(
            f"A brake does not help: {cause.resource} are updated or replaced, and it denies only new objects.",
            role=Role.DETAIL,
        )
        return
    route = facts.route
    if not facts.brake_policy:
        yield Step(
            "If you cannot stop the writer, install the admission policy for brakes:",
            route.for_objects(*INSTALL_POLICY_COMMAND.split()),
            role=Role.ALTERNATIVE,
            through=route.identity,
        )
    lead = "If you cannot stop the writer, deny" if facts.brake_policy else "Then deny"
    objects = _describe_denied(cause, scope)
    text = f"{lead} {objects} for an hour.{_REPLACE_USER if scope.lacks_user else ''} Nothing is deleted:"
    # With a `call`, `diagnose` runs the command's checks in advance, and warns if it would refuse to begin.
    # That is possible only if the policy is installed.
    call = AdvisedCall(Verb.BRAKE, brake=scope) if facts.brake_policy else None
    role = Role.ALTERNATIVE if call else Role.SEQUEL
    command = route.for_objects(
        "etcdmaint", "brake", scope.resource, *scope.with_user_placeholder.flags()
    )
    yield Step(text, command, call, role=role, effect=Effect.STOPS_WRITER, through=route.identity)


def _describe_denied(cause: Evidence, scope: BrakeScope) -> str:
    if _run_scope(cause):
        whose = f" that {scope.manager} creates" if scope.manager else ""
        return f"all new {scope.resource}{whose}{' in that namespace' if scope.namespace else ''}"
    if acts_for_others(cause):
        return f"all new {scope.resource} that {cause.writer} creates in that namespace"
    return "its new objects"


def _run_scope(cause: Evidence) -> BrakeScope | None:
    """Return the scope that denies new workflow runs, if many of those are the cause; else None.

    A brake matches the manager that creates a run, and not the controller that writes it later.
    """
    if (runs := many_runs_of(cause)) and (submitter := runs.submitter).resource:
        return BrakeScope.for_writer(submitter.resource, cause.namespace, submitter.manager)
    return None


def brake_in_rescue(facts: Facts, cause: Evidence, *, rescue: AdvisedCall) -> Iterator[Step]:
    """Yield the step for a rescue with a brake, if the policy is there: NOSPACE prevents its installation."""
    cause = reported_flood(facts) or cause  # The largest group may be a bystander.
    # `reaches_both`: one command can reach etcd, and also the API server that sets the brake.
    if facts.brake_policy and facts.route.reaches_both and (scope := _scope_of(facts, cause)):
        text = "If the writer is not stopped, or NOSPACE stays armed, rescue with a brake on its new objects."
        call = replace(rescue, brake=scope)
        command = facts.command(call.verb, *call.run_flags)
        yield Step(
            (text + _REPLACE_USER if scope.lacks_user else text)[:-1] + ":",
            command,
            call,
            role=Role.FOLLOW_UP,
            effect=call.effect,
        )


def _scope_of(facts: Facts, cause: Evidence) -> BrakeScope | None:
    """Return the scope of a brake on the cause; None if no brake can or should be set.

    The cause must be Kubernetes objects of this cluster, and have over half of what was counted.
    """
    # `subtrees` are another application's keys. A "/" follows the prefix of another cluster in this etcd.
    # "(" begins a label such as "(others)". A name that begins with "-" would be a flag in the command.
    is_object = not (
        cause.resource in facts.subtrees
        or "/" in cause.resource
        or cause.resource.startswith(("(", "-"))
    )
    # `runaways_of`: a few existing workflow runs are the cause, which a brake on new runs does not stop.
    if facts.brake_policy is None or not is_object or cause.percent <= 50 or runaways_of(cause):
        return None
    if cause.has_many_writers:  # A brake on all of them could stop the nodes.
        return None
    scope = _run_scope(cause) or BrakeScope.for_writer(
        cause.resource, cause.namespace, cause.writer
    )
    # On a part of Kubernetes, a wider brake would deny the objects of every workload.
    is_wide = acts_for_others(cause) and (scope.lacks_user or not scope.namespace)
    return None if scope.is_exempt or is_wide else scope
