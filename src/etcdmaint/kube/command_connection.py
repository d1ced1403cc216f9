"""What the work of a command needs from the command line, if it also calls the Kubernetes API."""

from contextlib import AbstractAsyncContextManager
from typing import Protocol

from etcdmaint.api.object_name import ObjectName
from etcdmaint.etcd.command_connection import CommandConnection
from etcdmaint.kube.auth.access import ApiAccess
from etcdmaint.kube.client import KubeApi


class ChosenKubernetes(Protocol):
    """The Kubernetes API that a command's options lead to. Its methods raise InvalidInput."""

    async def access(self) -> ApiAccess:
        """Return its address and the credentials. A command logs in only once."""

    def api(self, timeout: float = ...) -> AbstractAsyncContextManager[KubeApi]:
        """Open a client, and close it at the end. `timeout` is in seconds."""


class KubeCommandConnection(CommandConnection, Protocol):
    """The etcd and the Kubernetes API that the user of a command has named."""

    @property
    def kubernetes(self) -> ChosenKubernetes:
        """The API of --kubeconfig and --context, or the default one."""

    @property
    def object_name(self) -> ObjectName | None:
        """The EtcdConnection of --connection."""

    @property
    def source_flag(self) -> str:
        """The flag that names this etcd; "" if etcdctl's flags do."""
