"""Two ServiceAccounts on the node that write through the API. Both print as JSON what they saw.

`python -m tests.node.flood scanner BYTES BYTES_A_SECOND` offers Reports, whatever the answers are.
`python -m tests.node.flood shop FILE` writes a little of everything, until that file exists.
"""

import contextlib
import http.client
import json
import random
import ssl
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from tests.cluster.flooding import REPORTS, Client, repeating
from tests.controlplane.processes import wait_until
from tests.node.kubeadm import ADDRESSES, PKI

REPORT_BYTES = 50_000
_LEASE = "/apis/coordination.k8s.io/v1/namespaces/shop/leases/shop"


class Account(Client):
    """One connection to the API server of a host. `created` has the names of its objects."""

    def __init__(self, name, host, content_type="application/json"):
        context = ssl.create_default_context(cafile=PKI / "ca.crt")
        self.link = http.client.HTTPSConnection(ADDRESSES[host], 6443, context=context, timeout=70)
        asking = ("kubectl", "create", "token", f"--namespace={name}", name)
        token = subprocess.check_output(asking, text=True).strip()
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": content_type}
        self.user, self.answers, self.message = name, Counter(), ""
        self.created, self.refusal = [], ""

    def send(self, method, path, body=None):
        status = super().send(method, path, body)
        if status == 201:
            self.created.append(json.loads(self.message)["metadata"]["name"])
        elif status != 200:
            self.refusal = self.message
        return status

    def seen(self):
        return {"answers": self.answers, "created": self.created, "refusal": self.refusal}


def flood(total_bytes, bytes_per_second):
    scanner, due = Account("scanner", 1), time.monotonic()
    for _ in range(-(-total_bytes // REPORT_BYTES)):
        scanner.create(REPORTS, "scanner", REPORT_BYTES)
        due = max(due + REPORT_BYTES / bytes_per_second, time.monotonic() - 1)
        time.sleep(max(0.0, due - time.monotonic()))
    return scanner.seen()


def write_until(end):
    lease = Account("shop", 0, "application/merge-patch+json")
    beside, elsewhere = Account("shop", 1), Account("shop", 2)

    def renew():
        lease.send("PATCH", _LEASE, {"spec": {"holderIdentity": str(time.time())}})

    with contextlib.ExitStack() as writing:
        writing.enter_context(repeating(renew, 2))
        writing.enter_context(repeating(lambda: beside.create("configmaps", "scanner"), 1))
        writing.enter_context(repeating(lambda: elsewhere.create(REPORTS, "shop"), 1))
        wait_until(end.exists, "the end", 1800.0)
    return {"leases": lease.seen(), "configmaps": beside.seen(), REPORTS: elsewhere.seen()}


if __name__ == "__main__":
    who, *arguments = sys.argv[1:]
    random.seed(who)
    seen = flood(*map(int, arguments)) if who == "scanner" else write_until(Path(*arguments))
    print(json.dumps(seen))
