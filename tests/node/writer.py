"""A controller that rewrites one large ConfigMap: `python -m tests.node.writer BYTES_A_SECOND SECONDS`.

It uses $KUBECONFIG, watches its own writes, and prints as JSON what both saw. With `--outages N` it ends when
writes work again for the Nth time.
"""

import argparse
import json
import threading
import time

from kubernetes import client, config
from urllib3.exceptions import HTTPError

SIZE = 250_000
NAME = "rewritten"


class Watcher(threading.Thread):
    """Keeps up with the changes; `ended` counts how often the server ended the watch."""

    def __init__(self, version):
        super().__init__(daemon=True)
        self.version, self.events, self.ended = version, 0, 0

    def run(self):
        while True:
            stream = client.CoreV1Api().list_namespaced_config_map(
                "default", watch=True, resource_version=self.version, _preload_content=False
            )
            for line in stream:
                self.events += line.startswith(b'{"type":"MODIFIED"')
            self.version, self.ended = "", self.ended + 1


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("rate", type=float)
    parser.add_argument("seconds", type=float)
    parser.add_argument("--outages", type=int, default=1000)
    options = parser.parse_args()
    config.load_kube_config()
    api, body = client.CoreV1Api(), {"metadata": {"name": f"{NAME}-{time.time_ns()}"}}
    body["data"] = {"text": ""}  # an object that is created empty never gets a field manager
    watcher = Watcher(api.create_namespaced_config_map("default", body).metadata.resource_version)
    watcher.start()
    began = due = time.monotonic()
    written, refused, failed, outages, refused_at = 0, 0, 0, [], None
    while time.monotonic() - began < options.seconds and len(outages) < options.outages:
        body["data"] = {"text": f"{due} " + "x" * SIZE}
        try:
            api.replace_namespaced_config_map(
                body["metadata"]["name"],
                "default",
                body,
                field_manager="syncer",
                _request_timeout=10,
            )
        except (client.ApiException, HTTPError) as error:
            if "database space exceeded" in str(error):
                refused, refused_at = refused + 1, refused_at or time.monotonic()
            else:
                failed += 1
            due = time.monotonic() + 0.25
        else:
            written, due = written + 1, max(due + SIZE / options.rate, time.monotonic() - 2)
            outages += [round(time.monotonic() - refused_at, 1)] if refused_at else []
            refused_at = None
        time.sleep(max(0.0, due - time.monotonic()))
    seen = {"written": written, "refused": refused, "failed": failed, "outages": outages}
    seen |= {
        "events": watcher.events,
        "watchesEnded": watcher.ended,
        "watching": watcher.is_alive(),
    }
    print(json.dumps(seen | {"fullSince": refused_at and round(refused_at - began)}))


if __name__ == "__main__":
    main()
