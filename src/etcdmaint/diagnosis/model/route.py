"""Adds to each advised command the flags that lead it to the right cluster. Pure.

A pasted command could otherwise reach whatever cluster is the terminal's default. `Facts.route` builds the
`CommandBuilder`. There can be two Kubernetes clusters: the *guest* stores its objects in this etcd,
and the *host* has the EtcdConnection or etcd's Pods.

Each method takes a command's words, and quotes them, because they can come from stored objects.

`identity` says where the user's kubeconfig leads: to this etcd's OWN cluster, to ANOTHER, or that is UNKNOWN.
`connection` and `statefulset` are set if the user has named etcd by --connection or --statefulset. `flags` lead
to etcd, and `api_flags` are --kubeconfig and --context. `run_flags` describe the members, such as their quota.
`key_flags` is --encryption-config, and `pinning_flags` name the default kubeconfig and context, if those have
led to this etcd.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.health.identity import ClusterIdentity

GUEST_KUBECONFIG = "--kubeconfig=GUEST_KUBECONFIG"
UNPROVEN = (
    "It is not proven that your kubeconfig leads to this etcd's cluster, so check that first."
)
_OF_PODS = "Do not use the kubeconfig of the cluster that runs etcd's Pods."
_CERTIFICATES = ("--cacert=CA", "--cert=CERT", "--key=KEY")


def command_with_kube_flags(flags: Iterable[str], *words: str) -> str:
    """Return a command with these flags, --kubeconfig and --context. The first word is the program."""
    if words[0] == "helm":
        flags = (re.sub("^--context", "--kube-context", each) for each in flags)
    return shlex.join((*words, *flags))


@dataclass(frozen=True, slots=True, kw_only=True)
class CommandBuilder:
    """The only place that puts a cluster's flags on a command. `Facts` explains the fields that it shares."""

    flags: str
    run_flags: tuple[str, ...]
    api_flags: tuple[str, ...]
    pinning_flags: tuple[str, ...]
    key_flags: tuple[str, ...]
    host_kubeconfig: str
    connection: str
    statefulset: str
    etcdctl_variables: frozenset[str]
    identity: ClusterIdentity
    member: MemberReport | None
    """A running voter whose data is not in doubt."""

    @property
    def is_guest(self) -> bool:
        """Whether the objects need another kubeconfig than the user's."""
        return self.identity is ClusterIdentity.ANOTHER

    @property
    def reaches_etcd_and_api_server(self) -> bool:
        """Whether one command can reach etcd by the user's flags, and also ask the objects' API server."""
        return not (self.statefulset or (self.connection and self.is_guest))

    def for_resource(self, resource: str) -> CommandBuilder:
        """Return the route for a resource. One with a prefix belongs to another cluster in this etcd."""
        if "/" in resource and self.identity is ClusterIdentity.OWN:
            return replace(self, identity=ClusterIdentity.ANOTHER, key_flags=())
        return self

    def etcdmaint(self, *words: str) -> str:
        """Return an etcdmaint command for this etcd, and for its objects' API server if it asks that.

        A command that asks the API server gets `api_flags`, or for a guest the placeholder GUEST_KUBECONFIG. If
        the user's `flags` cannot reach both, --endpoints and its credentials replace them. With --connection
        and no guest, the user's `flags` suffice.
        """
        etcd_flags = self.flags
        if words[:1] in (("defrag",), ("rescue",), ("diagnose",)):
            words += self.run_flags
        if words[:2] == ("storage", "purge"):
            words += self.key_flags + (self.pinning_flags if "--in-etcd" in words else ())
        if _asks_api_server(words) and not (self.connection and self.reaches_etcd_and_api_server):
            # With a profile, it finds the installer's kubeconfig by itself.
            words += (GUEST_KUBECONFIG,) if self.is_guest else self.api_flags
            etcd_flags = (
                etcd_flags
                if self.reaches_etcd_and_api_server
                else shlex.join(self._endpoint_flags(self.member))
            )
        return f"etcdmaint {shlex.join(words)} {etcd_flags}".rstrip()

    def command_for_stored_cluster(self, *words: str) -> str:
        """Return a command for the cluster that stores its objects here. The first word is the program."""
        return (
            command_with_kube_flags([GUEST_KUBECONFIG], *words)
            if self.is_guest
            else self.command_for_host_cluster(*words)
        )

    def command_for_host_cluster(self, *words: str) -> str:
        """Return a command for the cluster with the EtcdConnection or Pods. The first word is the program."""
        kubeconfig = [f"--kubeconfig={self.host_kubeconfig}"] if self.host_kubeconfig else []
        return command_with_kube_flags([*kubeconfig, *self.api_flags], *words)

    def etcdctl(self, *words: str, at: MemberReport | None = None) -> str:
        """Return an etcdctl command for the member `at`, or else for a voter that answers."""
        flags = self._endpoint_flags(at or self.member)
        # etcdctl refuses a flag whose variable is set.
        unset = [word for name in map(self._set_variable, flags) if name for word in ("-u", name)]
        return shlex.join([*(["env", *unset] if unset else []), "etcdctl", *words, *flags])

    def warnings(
        self, command: str, through: ClusterIdentity | None, *, deletes_objects: bool
    ) -> Iterator[str]:
        """Yield the warnings for a step whose cluster or endpoints a person has to fill in or verify.

        `command` is the step's, or "". `through` says where the kubeconfig leads, if the step changes objects
        with it and does not verify that; else it is None.
        """
        other = _OF_PODS if self.statefulset else "Your present kubeconfig is another cluster's."
        has_placeholder = GUEST_KUBECONFIG in command
        if has_placeholder or through is ClusterIdentity.ANOTHER:
            yield f"GUEST_KUBECONFIG is that of the cluster that stores its objects in this etcd. {other}"
        elif through is ClusterIdentity.UNKNOWN:
            yield UNPROVEN
        elif self.is_guest and deletes_objects and not command:
            yield f"These objects are in the cluster that this etcd serves. {other}"
        if self.statefulset and "--endpoints=URL" in command:
            yield (
                "This needs its own way to etcd. Run `kubectl port-forward` to each Pod that it concerns, "
                "and give those addresses as URL, with etcd's credentials."
            )
        elif self.connection and has_placeholder and "--endpoints=" in command:
            yield "This cannot use the EtcdConnection. If etcd needs credentials, give those that it names."

    def _endpoint_flags(self, member: MemberReport | None) -> list[str]:
        """Return etcdctl's flags for a member. Capitals stand for what is not known."""
        url = (member and member.endpoint) or "URL"
        tls = self._given_flags("--cacert", "--cert", "--key")
        if url.startswith("https:") and not (tls or any(map(self._set_variable, _CERTIFICATES))):
            tls = list(_CERTIFICATES)
        # The tunnels to Pods end with this command.
        return [
            f"--endpoints={'URL' if self.statefulset else url}",
            *tls,
            *self._given_flags("--user"),
        ]

    def _set_variable(self, flag: str) -> str:
        """Return the name of the flag's ETCDCTL_ variable if that is set, else ""."""
        name = f"ETCDCTL_{flag[2:].partition('=')[0].upper()}"
        return name if name in self.etcdctl_variables else ""

    def _given_flags(self, *names: str) -> list[str]:
        return [each for each in shlex.split(self.flags) if each.partition("=")[0] in names]


def _asks_api_server(words: tuple[str, ...]) -> bool:
    if words[:2] == ("storage", "purge"):
        return "--in-etcd" not in words
    return words[:1] == ("gateway",) or any(each.startswith("--brake=") for each in words)
