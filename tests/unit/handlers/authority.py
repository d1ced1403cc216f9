"""An `CoexistenceGuard` for tests."""

from etcdmaint.handlers.runtime.authority import CoexistenceGuard
from etcdmaint.kube.targets.resolver import ClusterResolver


def authority_of(api, clock, *, take_over=False, accept_older_crd=False, resolver=None):
    """Return the authority of an operator that watches all namespaces."""
    return CoexistenceGuard(
        api,
        clock,
        namespaces=(),
        take_over=take_over,
        accept_older_crd=accept_older_crd,
        other_controller_wait=60.0,
        resolver=resolver or ClusterResolver(),
    )
