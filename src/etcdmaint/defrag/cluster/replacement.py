"""Decides whether the etcd of a run was replaced by another, as by a restore under a new cluster ID.

A run waits for its member in flight until that is idle. A member of an etcd that is gone never says so, and
the wait would keep quota protection and the policy from the new etcd for an hour. But one address can also
lead to another etcd by mistake, while the member is only cut off and goes on defragmenting.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from etcdmaint.defrag.cluster.view import ClusterView
from etcdmaint.errors import ClusterNotHealthy, EtcdError, WrongMember
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.transport.calls import MemberIdentity
from etcdmaint.etcd.types import Member
from etcdmaint.health.defragmenting import may_be_blocked
from etcdmaint.task_group import TaskGroup

_CONCLUSIVE = (None, UnreachableReason.OTHER_CLUSTER)
"""The results of a probe that show who is at an address: the member itself, or another etcd."""


async def is_replaced(view: ClusterView, failure: BaseException | None, timeout: float) -> bool:
    """Return whether the endpoints lead to another etcd, and the run's own is gone.

    `failure` is why the member in flight could not be asked. `timeout` is in seconds.
    """
    if not view.connected or not (view.is_redirected or isinstance(failure, WrongMember)):
        return False
    # As long as a member answers on the run's connection, its etcd is not gone.
    with suppress(EtcdError, ClusterNotHealthy):
        await view.cluster.refresh()
        return False
    # A renewed certificate also changes the target, but nobody has chosen another etcd by that.
    is_redirected = view.is_redirected and not view.has_endpoints_of(view.target)
    return is_gone(await _probe_voters(view, timeout), is_redirected=is_redirected)


def is_gone(voters: Collection[UnreachableReason | None], *, is_redirected: bool) -> bool:
    """Return whether an etcd is gone, given that its endpoints lead to another.

    `voters` has what was found at each voter's address, with None where the voter itself may be.
    `is_redirected` is whether a person has changed the endpoints to those of the other etcd.
    """
    if None in voters:
        return False
    taken_over = sum(found is UnreachableReason.OTHER_CLUSTER for found in voters)
    stopped = sum(found is UnreachableReason.REFUSED for found in voters)
    # A silent host may be dead or only cut off. It is given up for a person's choice, or for a majority.
    return is_redirected or 2 * taken_over > len(voters) or taken_over + stopped == len(voters)


async def _probe_voters(view: ClusterView, timeout: float) -> list[UnreachableReason | None]:
    """Dial the last address of each voter anew, and return what is found for each voter.

    The connection only knows why each member was lost, and not what is at its address by now.
    An address counts for one voter only: with k0s, all members advertise the same loopback address.
    """
    voters = [member for member in view.cluster.members if not member.is_learner]
    voter_at: dict[Endpoint, Member] = {}
    for member in voters:
        with suppress(EtcdError):
            voter_at.setdefault(view.cluster.last_endpoint(member.id), member)
    async with TaskGroup() as group:
        probes = [
            group.create_task(_probe(view, member, endpoint, timeout))
            for endpoint, member in voter_at.items()
        ]
    not_probed = [UnreachableReason.UNKNOWN] * (len(voters) - len(probes))
    return [*(probe.result() for probe in probes), *not_probed]


async def _probe(
    view: ClusterView, member: Member, endpoint: Endpoint, timeout: float
) -> UnreachableReason | None:
    """Return why the member does not answer at this address, or None if it does.

    If the credentials have changed during the run, both are tried. The member may accept only the old
    ones, and a restored etcd only the new ones.
    """
    identity = MemberIdentity(view.cluster.cluster_id, member.id)
    found = await _ask(endpoint, identity, view.connected_access, timeout)
    if found in _CONCLUSIVE or view.target.access == view.connected_access:
        return found
    found_anew = await _ask(endpoint, identity, view.target.access, timeout)
    return found_anew if found_anew in _CONCLUSIVE else found


async def _ask(
    endpoint: Endpoint, identity: MemberIdentity, access: Access, timeout: float
) -> UnreachableReason | None:
    """Make one call with these credentials. Return why it fails, or None if the member may be there."""
    async with MemberClient(endpoint, access, timeout=timeout, identity=identity) as client:
        try:
            await client.member_list(linearizable=False)
        except EtcdError as error:
            # A member answers that call also while it defragments, but not the login before it.
            may_be_at_work = client.logs_in and client.connected and may_be_blocked(error)
            return None if may_be_at_work else why_unreachable(error)
    return None
