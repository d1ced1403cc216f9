"""What advice must leave open with --statefulset. Pure.

The tunnels end with the command. The user's kubeconfig is that of the cluster that runs the Pods, where a
deletion would hit the wrong objects.
"""

from __future__ import annotations

from collections.abc import Iterator

GUEST_KUBECONFIG = "--kubeconfig=GUEST_KUBECONFIG"
OWN_ENDPOINTS = "--endpoints=URL"


def placeholders(command: str, *, deletes: bool) -> Iterator[str]:
    """Explain the capitals in a command, or where a step without one `deletes` objects."""
    if GUEST_KUBECONFIG in command:
        yield (
            "GUEST_KUBECONFIG is that of the cluster that stores its objects in this etcd. Do not use that "
            "of the cluster that runs etcd's Pods."
        )
    elif deletes and not command:
        yield "These objects are in the cluster that this etcd serves, not in the one that runs its Pods."
    if OWN_ENDPOINTS in command:
        yield (
            "This needs its own way to etcd. Run `kubectl port-forward` to each Pod that it concerns, "
            "and give those addresses as URL, with etcd's credentials."
        )
