"""A custom resource whose versions change, and a webhook that converts and mutates it."""

import base64
import json
import ssl
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.controlplane.certificates import CertificateAuthority
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
TEXT = {"type": "string"}


def version(name, *, storage=False, served=True, required=(), **fields):
    """One version of the CRD, whose spec has these fields."""
    spec = {"type": "object", "properties": fields, "required": list(required)}
    schema = {"type": "object", "properties": {"spec": spec}}
    return {
        "name": name,
        "served": served,
        "storage": storage,
        "schema": {"openAPIV3Schema": schema},
    }


class Databases:
    """The resource `databases` of a group, in one namespace."""

    def __init__(self, plane, group, namespace):
        self.plane, self.group, self.namespace = plane, group, namespace
        self.name = f"databases.{group}"
        self._definitions = 0

    def define(self, *versions, webhook=None):
        """Create or change the CRD, and wait until the API server handles requests by it."""
        self._definitions += 1
        # A table shows which CRD the handler has: discovery is updated by another controller.
        column = {"name": f"c{self._definitions}", "type": "string", "jsonPath": ".kind"}
        spec = {
            "group": self.group,
            "scope": "Namespaced",
            "names": {"kind": "Database", "plural": "databases"},
            "versions": [each | {"additionalPrinterColumns": [column]} for each in versions],
        }
        if webhook:
            settings = {"clientConfig": webhook, "conversionReviewVersions": ["v1"]}
            spec["conversion"] = {"strategy": "Webhook", "webhook": settings}
        kind = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
        # Not by kubectl, for which the API server would build its OpenAPI document again.
        if self._definitions == 1:
            self.plane.api.request(
                "POST", CRDS, kind | {"metadata": {"name": self.name}, "spec": spec}
            )
        else:
            self.plane.api.request("PATCH", f"{CRDS}/{self.name}", {"spec": spec})
        self.plane.wait_established(self.name)
        served = next(each["name"] for each in versions if each["served"])
        wait_until(lambda: column["name"] in self._table(served), "the CRD is in use", 60.0)

    def _table(self, name):
        accept = "application/json;as=Table;g=meta.k8s.io;v=v1"
        try:
            table = self.plane.api.request("GET", self.path(name), accept=accept, patient=False)
        except ApiError:
            return []
        return [column["name"] for column in table.get("columnDefinitions") or ()]

    def delete(self):
        """Delete the CRD and its objects."""

        def is_gone():
            try:
                self.plane.api.request("DELETE", f"{CRDS}/{self.name}")
            except ApiError as error:
                return error.status == 404
            return False

        wait_until(is_gone, "the CRD is gone", 60.0)

    def path(self, name):
        return f"/apis/{self.group}/{name}/namespaces/{self.namespace}/databases"

    def key(self, name):
        return f"/registry/{self.group}/databases/{self.namespace}/{name}".encode()

    def create(self, name, through, **spec):
        kind = {"apiVersion": f"{self.group}/{through}", "kind": "Database"}
        body = kind | {"metadata": {"name": name}, "spec": spec}
        return self.plane.api.request("POST", self.path(through), body)

    def read(self, name, through):
        return self.plane.api.request("GET", f"{self.path(through)}/{name}")

    def dry_run(self, name, through):
        """The object after an empty patch; None if that is refused."""
        try:
            return self.plane.api.request("PATCH", f"{self.path(through)}/{name}?dryRun=All", {})
        except ApiError:
            return None

    def stored(self, name):
        return json.loads(self.plane.etcd.leader().gateway.get_value(self.key(name)))


@contextmanager
def webhook_server(folder, answer):
    """Serve `answer(request) -> response` for reviews on loopback; yield its clientConfig."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            request = review.pop("request")
            body = json.dumps(review | {"response": answer(request) | {"uid": request["uid"]}})
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_):
            pass

    authority = CertificateAuthority()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue("webhook").write(folder, "webhook"))
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield {
                "url": f"https://127.0.0.1:{server.server_port}/",
                "caBundle": base64.b64encode(authority.write(folder).read_bytes()).decode(),
            }
        finally:
            server.shutdown()
            thread.join()
