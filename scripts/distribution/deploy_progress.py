"""Decides from one reading of the cluster whether an installation is done, waits, or has failed.

Pure functions of what `kubectl get --output=json` prints. Standard library only.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from scripts.distribution.deploy_mode import BEFORE_PROTECTION

Object = dict[str, Any]
CONNECTION = "kube-etcd"
_PAUSED = "etcdmaint.io/paused"
_PULL_FAILURES = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName")
# The kubelet repeats these, and starts the Pod all the same.
_HARMLESS = ("MissingClusterDNS", "DNSConfigForming", "FailedToRetrieveImagePullSecret")


class Outcome(Enum):
    """What the command does next."""

    DONE = auto()
    WAIT = auto()
    FAIL = auto()
    SETTLE = auto()
    """It is done, unless the operator reports something else within a minute."""


Progress = tuple[Outcome, str]


@dataclass(frozen=True, slots=True)
class Reading:
    """The objects of a release. Without a profile there is no Job."""

    deployment: Object
    job: Object | None
    pods: Sequence[Object]
    warnings: Sequence[Object]
    leader: str
    connection: Object | None


def progress(reading: Reading, image: str, earlier_pods: Collection[str]) -> Progress:
    """The first thing that is missing. `earlier_pods` has the UIDs from before the upgrade."""
    # By tag or digest alone: an admission webhook may have put a mirror into the name.
    content = image.rpartition(":")[2]
    pods = [pod for pod in reading.pods if content in _container(pod)["image"]]
    for pod in pods:
        # An earlier Pod shows its last attempt for minutes after the cause has been mended.
        if _waiting(pod).get("reason") in _PULL_FAILURES and _uid(pod) not in earlier_pods:
            return Outcome.FAIL, (
                f"node {pod['spec'].get('nodeName')} cannot pull {image}: "
                f"{_waiting(pod).get('message') or _waiting(pod)['reason']}\n"
                "The nodes must reach the registry under this name, and trust its certificate. If it "
                "needs a login, create a Secret of type docker-registry in the namespaces "
                f"{reading.deployment['metadata']['namespace']} and kube-system, and add PULL_SECRET=NAME."
            )
    replicas = [pod for pod in pods if _owner(pod).get("kind") == "ReplicaSet"]
    return (
        _job(reading, pods, Outcome.FAIL)
        or _rollout(reading, replicas)
        or _job(reading, pods, Outcome.WAIT)
        or _leader(reading, replicas)
        or _connection(reading)
    )


def lease_name(deployment: Object) -> str:
    """The Lease that the Deployment's replicas compete for."""
    flags = [flag.partition("=") for flag in _container(deployment["spec"]["template"])["args"]]
    return str({name: value for name, _, value in flags}["--lease-name"])


def has_failed(job: Object) -> bool:
    """Whether a Job has given up."""
    return _condition(job, "Failed").get("status") == "True"


def _rollout(reading: Reading, replicas: Sequence[Object]) -> Progress | None:
    deployment = reading.deployment
    status, wanted = deployment.get("status", {}), deployment["spec"]["replicas"]
    if not wanted:
        return Outcome.FAIL, "replicaCount is 0, so no operator runs"
    counts = {status.get(name) for name in ("replicas", "updatedReplicas", "availableReplicas")}
    if counts == {wanted} and status["observedGeneration"] == deployment["metadata"]["generation"]:
        return None
    causes = [_condition(deployment, "ReplicaFailure").get("message")]
    causes += _causes(replicas, reading.warnings)
    return _wait("the operator's Pods are not ready", causes)


def _job(reading: Reading, pods: Sequence[Object], outcome: Outcome) -> Progress | None:
    """The Job's state, if that is `outcome`."""
    job = reading.job
    if job is None or _condition(job, "Complete").get("status") == "True":
        return None
    attempts = [pod for pod in pods if _owner(pod).get("uid") == _uid(job)]
    attempts.sort(key=lambda pod: pod["metadata"]["creationTimestamp"], reverse=True)
    causes = _causes(attempts, reading.warnings) or [_last_warning(job, reading.warnings)]
    name = f"Job kube-system/{job['metadata']['name']}"
    if has_failed(job):
        cause = next(filter(None, causes), _condition(job, "Failed").get("message"))
        return Outcome.FAIL, f"{name} has failed: {cause}"
    return _wait(f"{name} has not connected etcd", causes) if outcome is Outcome.WAIT else None


def _leader(reading: Reading, replicas: Sequence[Object]) -> Progress | None:
    """Until a new replica leads, the connection's conditions are the old operator's."""
    staying = [pod["metadata"] for pod in replicas if "deletionTimestamp" not in pod["metadata"]]
    if reading.leader in [metadata["name"] for metadata in staying]:
        return None
    return Outcome.WAIT, "no new replica holds the Lease"


def _connection(reading: Reading) -> Progress:
    if reading.job is None:
        return Outcome.DONE, "The operator runs. No connection was checked: there is no PROFILE."
    name = f"EtcdConnection kube-system/{CONNECTION}"
    connection = reading.connection
    if connection is None:
        job = reading.job["metadata"]["name"]
        return Outcome.FAIL, (
            f"{name} does not exist. To have it made again, run "
            f"`kubectl delete job --namespace kube-system {job}`, and repeat this command."
        )
    protection = connection["spec"].get("quotaProtection", {})
    protected = protection.get("earlyCompaction") or protection.get("rescue")
    observed = connection.get("status", {}).get("observedGeneration")
    if observed != connection["metadata"]["generation"]:
        return Outcome.WAIT, f"the operator has not reported on {name}"
    # No wait ends a pause, and etcd may be down for the maintenance that it is for.
    if _is_paused(connection):
        return Outcome.DONE, _paused(name, connection)
    for kind in ("Reachable", "Protected") if protected else ("Reachable",):
        condition = _condition(connection, kind)
        # The operator may not have read the Job's measurements yet, or the hosts cannot be measured.
        if condition.get("reason") == "SizeUnknown":
            return Outcome.SETTLE, (
                f"{name} is Reachable. {condition['message']}\n"
                "To state a size, set connect.connection.volumeSize or connect.connection.memorySize, "
                "with VALUES=FILE."
            )
        if condition.get("status") != "True":
            cause = condition and f"{condition['reason']}: {condition.get('message', '')}"
            return _wait(f"{name} is not {kind}", [cause or None])
    if protected:
        return Outcome.DONE, f"{name} is Protected. {condition.get('message', '')}".strip()
    return Outcome.DONE, (
        f"{name} is Reachable, but NOT protected, as its settings ask. To protect it, repeat this "
        "command with MODE=protect. If you have turned connect.connection.quotaProtection off, turn it on too."
        f"\n{_condition(connection, 'Ready').get('message', '')}\n{BEFORE_PROTECTION}"
    )


def _is_paused(connection: Object) -> bool:
    """Whether the annotation stops the operator: any value but `false` does."""
    value = connection["metadata"].get("annotations", {}).get(_PAUSED, "false")
    return str(value).strip().lower() != "false"


def _paused(name: str, connection: Object) -> str:
    """The last words for a paused connection."""
    text = (
        f"The operator runs. {name} is paused, so etcd is NOT protected. To resume, run "
        f"`kubectl annotate --namespace kube-system etcdconnection {CONNECTION} {_PAUSED}-`."
    )
    reachable = _condition(connection, "Reachable")
    if reachable.get("status") == "False":
        text += f"\nIt is not Reachable: {reachable['reason']}: {reachable.get('message', '')}"
    return text


def _wait(state: str, causes: Sequence[str | None]) -> Progress:
    cause = next(filter(None, causes), None)
    return Outcome.WAIT, f"{state}: {cause}" if cause else state


def _trouble(pod: Object, warnings: Sequence[Object]) -> str | None:
    """Why a Pod does not run, in the words of its container, the scheduler or the kubelet."""
    if _condition(pod, "Ready").get("status") == "True":
        return None
    status = _container_status(pod)
    for state in (status.get("state", {}), status.get("lastState", {})):
        if (ended := state.get("terminated")) and ended["exitCode"]:
            last_words = ended.get("message", "").strip() or ended.get("reason")
            return f"Pod {pod['metadata']['name']} exited with {ended['exitCode']}: {last_words}"
    if message := _waiting(pod).get("message"):
        return str(message)
    ignored = (*_HARMLESS, "FailedScheduling") if pod["spec"].get("nodeName") else _HARMLESS
    return _last_warning(pod, [each for each in warnings if each["reason"] not in ignored])


def _causes(pods: Sequence[Object], warnings: Sequence[Object]) -> list[str | None]:
    """The trouble of any Pod comes before one that is only slow."""
    return [_trouble(pod, warnings) for pod in pods] + [
        f"node {pod['spec']['nodeName']} is still pulling the image or creating the container"
        for pod in pods
        if _waiting(pod).get("reason") == "ContainerCreating"
    ]


def _last_warning(subject: Object, warnings: Sequence[Object]) -> str | None:
    own = [event for event in warnings if event["involvedObject"].get("uid") == _uid(subject)]
    own.sort(key=lambda event: event.get("lastTimestamp") or event.get("eventTime") or "")
    return f"{own[-1]['reason']}: {own[-1]['message']}" if own else None


def _condition(subject: Object, kind: str) -> Object:
    conditions = subject.get("status", {}).get("conditions", ())
    return next((each for each in conditions if each["type"] == kind), {})


def _container(pod: Object) -> Object:
    """The chart's container; a service mesh may have put its own first."""
    containers = pod["spec"]["containers"]
    own = (each for each in containers if each["name"] in ("operator", "connect"))
    return dict(next(own, containers[0]))


def _container_status(pod: Object) -> Object:
    statuses = pod.get("status", {}).get("containerStatuses", ())
    return next((each for each in statuses if each["name"] == _container(pod)["name"]), {})


def _waiting(pod: Object) -> Object:
    return dict(_container_status(pod).get("state", {}).get("waiting", {}))


def _owner(pod: Object) -> Object:
    return next(iter(pod["metadata"].get("ownerReferences", ())), {})


def _uid(subject: Object) -> str:
    return str(subject["metadata"]["uid"])
