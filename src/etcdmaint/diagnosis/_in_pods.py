"""What advice must leave open with --statefulset. Pure.

The tunnels end with the command. The user's kubeconfig is that of the cluster that runs the Pods, where a
deletion would hit the wrong objects.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdmaint.diagnosis._effects import Effect

GUEST_KUBECONFIG = "--kubeconfig=GUEST_KUBECONFIG"
OWN_ENDPOINTS = "--endpoints=URL"


def caveats(command: str, effect: Effect, *, kubernetes: bool) -> Iterator[str]:
    """Yield the warnings for one step. `kubernetes`: this etcd stores a cluster's objects."""
    if Effect.LIMITS_HISTORY in effect and not kubernetes:
        yield "First check how long the application needs old revisions."
    if GUEST_KUBECONFIG in command:
        yield (
            "GUEST_KUBECONFIG is that of the cluster that stores its objects in this etcd. Do not use that "
            "of the cluster that runs etcd's Pods."
        )
    elif kubernetes and Effect.DELETES in effect and not command:
        yield "These objects are in the cluster that this etcd serves, not in the one that runs its Pods."
    if OWN_ENDPOINTS in command:
        yield (
            "This needs its own way to etcd. Run `kubectl port-forward` to each Pod that it concerns, "
            "and give those addresses as URL, with etcd's credentials."
        )
