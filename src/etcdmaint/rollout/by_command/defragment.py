"""Has the operator defragment the members for a command of compression."""

from etcdmaint.errors import CommandFailed
from etcdmaint.rollout.by_command.compression_object import REQUEST_TIMEOUT, CompressionObject
lazy from etcdmaint.kube.command_connection import KubeCommandConnection


async def defragment_members(connection: KubeCommandConnection) -> str:
    """Create an EtcdDefrag, wait for its end, and return its name and phase as text.

    Raises CommandFailed unless it is complete.
    """
    async with connection.kubernetes.api(REQUEST_TIMEOUT) as api:
        is_complete, outcome = await CompressionObject(
            api, connection.object_name, connection.reporter
        ).defragment()
    if not is_complete:
        raise CommandFailed(f"{outcome}; see `kubectl describe edf -A`, and run this again")
    return outcome
