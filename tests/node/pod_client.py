"""A client of an etcd of statefulsets.py on the node: `FOLDER URLS fill LIVE DELETED | history | count`.

`count` writes numbered keys until FOLDER/stop exists, and prints each that etcd has acknowledged.
"""

import http.client
import itertools
import random
import ssl
import sys
import time
from contextlib import suppress
from pathlib import Path

from tests.controlplane.filling import fill
from tests.controlplane.gateway import Gateway, GatewayError
from tests.node.fill import write_until_full
from tests.node.statefulsets import PASSWORD


def main(folder, urls, action, *sizes):
    random.seed(0)
    context = None
    if folder.name == "tls":
        context = ssl.create_default_context(cafile=folder / "ca.crt")
        context.load_cert_chain(folder / "server.crt", folder / "server.key")
    members = [Gateway(url, context) for url in urls.split(",")]
    for member in members if folder.name == "password" else ():
        member.credentials = ("root", PASSWORD)
    if action == "history":
        write_until_full(members[0])
    elif action == "fill":
        live, deleted = map(int, sizes)
        fill(
            members[0], bytes_live=live, bytes_deleted=deleted, value_size=100_000, prefix=b"fill/"
        )
    else:
        for number, member in enumerate(itertools.cycle(members)):
            if (folder / "stop").exists():
                return
            with suppress(GatewayError, OSError, http.client.HTTPException):
                member.put(f"count/{number}".encode(), b"x")
                print(f"count/{number}", flush=True)
            time.sleep(0.05)


if __name__ == "__main__":
    main(Path(sys.argv[1]), *sys.argv[2:])
