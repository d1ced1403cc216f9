"""Remembers a cluster's members, so that it is found after the machines at its given endpoints are replaced.

An address can be given to another etcd, and etcds from one manifest have the same cluster ID. So an answer
counts as this cluster's only if it comes from a remembered member, or from one that such a member lists.
The *seeds* are the endpoints that the user gave.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from etcdmaint.errors import ClusterNotHealthy, InvalidInput
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.known_cluster import KnownCluster
from etcdmaint.etcd.types import Member, MemberList, format_id

MemberAddresses = frozenset[tuple[int, Endpoint]]
"""Member IDs, each with a client URL."""


def addresses_of(members: Iterable[Member]) -> MemberAddresses:
    """Return the valid URLs that the members advertise."""
    addresses = set()
    for member in members:
        for url in member.client_urls:
            with contextlib.suppress(InvalidInput):
                addresses.add((member.id, Endpoint.parse(url)))
    return frozenset(addresses)


@dataclass(slots=True, eq=False)
class LastSeenMembers:
    """The cluster to which `seeds` have led. All connections through these seeds share it, and update it.

    `outdated_seeds` are the seeds that lead to no member any more. `has_conflict` is whether a seed
    led to another cluster at the last check.
    """

    seeds: tuple[Endpoint, ...]
    cluster_id: int = 0
    members: MemberAddresses = frozenset()
    outdated_seeds: frozenset[Endpoint] = frozenset()
    has_conflict: bool = False
    _stored: object = None

    @property
    def urls(self) -> set[Endpoint]:
        """The addresses of the members."""
        return {url for _, url in self.members}

    def load(self, cluster_id: int, members: MemberAddresses, *, outdated: bool) -> None:
        """Take over a stored record if it has changed. Otherwise this process knows as much, or more.

        The record says only whether any seed is `outdated_seeds`. Unless this process knows which, all
        seeds that no member advertises count as that.
        """
        if (stored := (cluster_id, members, outdated)) != self._stored:
            self._stored = stored
            self.cluster_id = cluster_id
            self.members = members
            unlisted = self.outdated_seeds or frozenset(self.seeds) - self.urls
            self.outdated_seeds = unlisted if outdated else frozenset()

    def remember_members(self, cluster_id: int, members: Collection[Member]) -> None:
        """Remember a member list."""
        if cluster_id != self.cluster_id:
            self.outdated_seeds = frozenset()
        self.cluster_id = cluster_id
        self.members = addresses_of(members)

    def is_member(self, answer: object) -> bool:
        """Whether this is the answer of a remembered member."""
        return isinstance(answer, MemberList) and any(
            (answer.header.cluster_id, answer.header.member_id) == (self.cluster_id, each)
            for each, _ in self.members
        )

    def check_same_cluster(
        self,
        answers: Mapping[Any, object],
        known: KnownCluster | None = None,
        vacant_seeds: Collection[Endpoint] = (),
    ) -> None:
        """Raise ClusterNotHealthy (`MixedClusters`) if the seeds and the memory lead to different clusters.

        `answers` are `discovery.MemberLists`. `known` and `vacant_seeds` are from the `ClusterMemory`. It also
        sets `has_conflict`, and may add to `outdated_seeds`.

        If only another cluster answers, this one may have been restored, which `known.admit` decides. With
        outdated seeds, the other cluster also needs a remembered member's address, or a person's consent.
        A name or a balancer that was moved to another cluster is not outdated: it is no machine's own address.
        """
        lists = {c.endpoint: a for c, a in answers.items() if isinstance(a, MemberList)}
        remembered = [answer for answer in lists.values() if self.is_member(answer)]
        listed = {
            (self.cluster_id, member.id) for answer in remembered for member in answer.members
        }
        strangers = {
            url: answer
            for url, answer in sorted(lists.items())
            if answer not in remembered
            and (answer.header.cluster_id, answer.header.member_id) not in listed
        }
        stranger_urls = {
            url for each in strangers.values() for _, url in addresses_of(each.members)
        }
        other_ids = {each.header.cluster_id for each in strangers.values()} - {self.cluster_id}
        is_accepted = known is not None and other_ids == {known.accepted_id}
        # A stranger is neither remembered nor listed by a remembered member. It is a conflict if our cluster
        # answers too, or if seeds are outdated and the stranger's cluster has none of our addresses.
        is_elsewhere = self.outdated_seeds and not stranger_urls & self.urls
        self.has_conflict = bool(strangers and (remembered or (is_elsewhere and not is_accepted)))
        if self.has_conflict:
            our_urls = self.urls | {
                url for each in remembered for _, url in addresses_of(each.members)
            }
            # A seed is outdated if it is a stranger's own address or was vacant, and no member of ours has it.
            self.outdated_seeds |= (strangers.keys() & stranger_urls.union(vacant_seeds)) - our_urls
            advice = "Set spec.endpoints to the members of the one that is meant"
            if not remembered:
                addresses = ", ".join(map(str, sorted(stranger_urls))) or "no known URL"
                accept = "If it has replaced yours, change spec.endpoints in any way"
                if known is not None and other_ids:
                    accept = known.acceptance_advice(min(other_ids))
                advice = f"Only the new one answers, with members at {addresses}. {accept}"
            elif not self.outdated_seeds:
                advice += ". If the new one replaces the old one, stop the old one first"
            url, answer = next(iter(strangers.items()))
            raise ClusterNotHealthy(
                "MixedClusters",
                f"{url} leads to member {format_id(answer.header.member_id)} of cluster "
                f"{format_id(answer.header.cluster_id)}, which is not the etcd that was last seen (cluster "
                f"{format_id(self.cluster_id)} at {', '.join(map(str, sorted(self.urls)))}). Neither is "
                f"changed. {advice}",
            )
