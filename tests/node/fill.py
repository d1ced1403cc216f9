"""Write to the node's etcd: `python -m tests.node.fill LIVE DELETED` (bytes), or `… history`.

The first gives it something to give back. The second writes one key until the quota is full. Run on the node,
whose addresses nobody outside can reach.
"""

import random
import ssl
import sys

from tests.controlplane.filling import fill
from tests.controlplane.gateway import Gateway, GatewayError
from tests.node.kubeadm import ADDRESSES, PKI

_EXHAUSTED = 8
"""gRPC's ResourceExhausted."""


def write_until_full(gateway: Gateway) -> None:
    """Old revisions of one key, until etcd refuses the next one for lack of space."""
    while True:
        try:
            gateway.put(b"fill/history", random.randbytes(1_000_000))
        except GatewayError as error:
            if error.code == _EXHAUSTED:
                return


def main() -> None:
    """Do what the arguments say."""
    random.seed(0)
    context = ssl.create_default_context(cafile=PKI / "etcd" / "ca.crt")
    context.load_cert_chain(
        PKI / "etcd" / "healthcheck-client.crt", PKI / "etcd" / "healthcheck-client.key"
    )
    gateway = Gateway(f"https://{ADDRESSES[0]}:2379", context)
    if sys.argv[1:] == ["history"]:
        write_until_full(gateway)
        return
    live, deleted = map(int, sys.argv[1:])
    fill(gateway, bytes_live=live, bytes_deleted=deleted, value_size=100_000, prefix=b"fill/")


if __name__ == "__main__":
    main()
