"""The test's own hand on the Kubernetes API: one call at a time, as one user.

Quicker than starting a kubectl, and independent of the client library under test.
"""

import http.client
import json
import ssl
import time
from collections.abc import Mapping
from typing import Any

from .connections import KeptConnections

# While a resource's storage is made ready, or made anew, its requests are answered with these.
_NOT_YET = {404, 429, 503}
# So often client-go sends a request again that was answered with a Retry-After.
_REPEATS = 10
# What kubectl and other clients of today learn the resources from.
_DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


class ApiError(Exception):
    """The API server said no; ``status`` is the HTTP status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"{status}: {message}")
        self.status = status


class KubeApi:
    """The API server at ``url`` as the user whom ``token`` stands for."""

    def __init__(self, url: str, token: str, context: ssl.SSLContext) -> None:
        self._url = url
        self._token = token
        self._context = context
        host, _, port = url.removeprefix("https://").partition(":")
        self._connections = KeptConnections(host, int(port), context)

    def close(self) -> None:
        """Drop the idle connections."""
        self._connections.close()

    def request(
        self,
        method: str,
        path: str,
        body: Mapping[str, Any] | None = None,
        *,
        accept: str = "application/json",
        timeout: float = 60.0,
        patient: bool = True,
    ) -> dict[str, Any]:
        """One call; the answer's JSON object. PATCH sends a merge patch.

        A 429 is followed as kubectl does, within the ``timeout``. A caller that polls, or that expects
        the refusal, is not ``patient``.
        """
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        found = json.loads(self._fetch(method, path, body, content_type, timeout, accept, patient))
        assert isinstance(found, dict)
        return found

    def connection(self) -> tuple[http.client.HTTPSConnection, dict[str, str]]:
        """A connection that stays open, and the headers for its requests."""
        host = self._url.removeprefix("https://")
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json"}
        return http.client.HTTPSConnection(host, context=self._context), headers

    def ready(self, timeout: float = 2.0) -> bool:
        """Whether ``/readyz`` says ok."""
        try:
            return self._fetch("GET", "/readyz", None, "text/plain", timeout) == b"ok"
        except OSError, ApiError:
            return False

    def has_default_namespace(self) -> bool:
        """Whether the namespaces that Kubernetes makes itself are there; ``default`` is the last."""
        try:
            self.request("GET", "/api/v1/namespaces/default")
        except OSError, ApiError:
            return False
        return True

    def established(self, crd: str) -> bool:
        """Whether a CRD (``plural.group``) is established, and each version answers and is listed.

        Each of these comes in its own time: the last is what clients find a kind's path by.
        """
        plural, _, group = crd.partition(".")
        try:
            definition = self.request(
                "GET", f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{crd}"
            )
            served = {each["name"] for each in definition["spec"]["versions"] if each["served"]}
            for version in served:
                self.request("GET", f"/apis/{group}/{version}/{plural}?limit=1", patient=False)
            discovered = self._discovered(group, plural)
        except ApiError as error:
            if error.status in _NOT_YET:
                return False
            raise
        conditions = definition.get("status", {}).get("conditions") or []
        established = any(c["type"] == "Established" and c["status"] == "True" for c in conditions)
        return established and served <= discovered

    def may(
        self,
        user: str,
        verb: str,
        group: str,
        resource: str,
        namespace: str = "",
        name: str = "",
    ) -> bool:
        """Whether the authorizer lets a user do that by now; ``resource`` may have a subresource.

        A right that was just bound is known to it a little later.
        """
        plural, _, subresource = resource.partition("/")
        attributes = {
            "verb": verb,
            "group": group,
            "resource": plural,
            "subresource": subresource,
            "namespace": namespace,
            "name": name,
        }
        body = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SubjectAccessReview",
            "spec": {"user": user, "resourceAttributes": attributes},
        }
        path = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
        return bool(self.request("POST", path, body)["status"]["allowed"])

    def create_namespace(self, name: str) -> None:
        """Make a namespace."""
        self.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})

    def delete_namespace(self, name: str) -> None:
        """Ask for a namespace's end; does not wait for it."""
        self.request("DELETE", f"/api/v1/namespaces/{name}")

    def _discovered(self, group: str, plural: str) -> set[str]:
        """The versions of a group in which discovery lists a resource."""
        return {
            version["version"]
            for found in self.request("GET", "/apis", accept=_DISCOVERY)["items"]
            if found["metadata"]["name"] == group
            for version in found["versions"]
            if any(each["resource"] == plural for each in version.get("resources", ()))
        }

    def _fetch(
        self,
        method: str,
        path: str,
        body: Mapping[str, Any] | None,
        content_type: str,
        timeout: float,
        accept: str = "*/*",
        patient: bool = False,
    ) -> bytes:
        headers = {
            "Authorization": f"Bearer {self._token}",
            "Content-Type": content_type,
            "Accept": accept,
        }
        data = None if body is None else json.dumps(body).encode()
        deadline = time.monotonic() + timeout
        for left in range(_REPEATS * patient, -1, -1):
            status, content, said = self._connections.exchange(method, path, data, headers, timeout)
            pause = said.get("Retry-After", "") if status == 429 and left else ""
            if not pause.isdigit() or time.monotonic() + int(pause) >= deadline:
                break
            time.sleep(int(pause))
        if status >= 300:
            raise ApiError(status, content.decode(errors="replace"))
        return content
