"""Says at a terminal what helps if a member's certificate does not name its address."""

from __future__ import annotations

from etcdmaint.cli._source_flag_advice import is_source_flag
from etcdmaint.etcd.reachability import SET_SERVER_NAME


def for_wrong_name(message: str, step: str) -> tuple[str, str]:
    """Adapt a message and its next step to the command's flags, if a certificate lacks the address.

    Both are returned unchanged for any other fault.
    """
    if SET_SERVER_NAME not in message:
        return message, step
    if is_source_flag("--connection"):
        step = "set the EtcdConnection's spec.tls.serverName to a name that the certificate has"
    elif is_source_flag("--statefulset"):
        step = "issue a certificate for the member's advertised name"
    else:
        step = "list every member in --endpoints by a name that its certificate has"
    return message.replace(SET_SERVER_NAME, ""), step
