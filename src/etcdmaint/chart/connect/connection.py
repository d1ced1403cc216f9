"""What `etcdmaint connect` needs from the command line: etcd, the Kubernetes API, and this host's installer."""

from typing import Protocol, Self

from etcdmaint.etcd.target import Target
from etcdmaint.health.control_plane.probes import Probes
from etcdmaint.host.known_places import HostProfile
from etcdmaint.kube.command_connection import KubeCommandConnection


class HostConnection(KubeCommandConnection, Protocol):
    """The connection of a command that may run on a host of etcd."""

    @property
    def host_profile(self) -> HostProfile | None:
        """What an installer such as kubeadm has configured on this host."""

    @property
    def host_probes(self) -> Probes:
        """The liveness probes of this host's member, with a profile; else unknown ones."""

    def with_target(self, target: Target) -> Self:
        """Return a connection with the same options to another etcd."""
