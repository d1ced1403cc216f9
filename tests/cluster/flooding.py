"""A cluster whose own etcd is flooded: the chart's brakes, the accounts that write, and the operator."""

import base64
import contextlib
import http.client
import json
import random
import select
import threading
import time
from collections import Counter

import yaml

from tests.cluster import chart
from tests.cluster.objects import condition, connect, crd_of, path_of
from tests.cluster.operators import OperatorProcess, bind, until
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.quota import fill_exactly

BRAKES = "/apis/etcdmaint.io/v1alpha1/etcdbrakes"
REPORTS = "reports.example.com"
OPERATOR = "system:serviceaccount:sys:x-etcdmaint"
PATHS = {
    REPORTS: "/apis/example.com/v1/namespaces/{}/reports",
    "secrets": "/api/v1/namespaces/{}/secrets",
    "configmaps": "/api/v1/namespaces/{}/configmaps",
    "events": "/api/v1/namespaces/{}/events",
}
_USERS = {"scanner": (), "shop": (), OPERATOR: ()}
_CRD = crd_of("Report", "example.com")
_CRD["spec"]["versions"][0]["subresources"] = {"status": {}}


def body_of(resource, namespace, size, **metadata):
    """A new object of about so many bytes."""
    text, metadata = random.randbytes(size // 2).hex(), metadata or {"generateName": "scan-"}
    fields = {
        REPORTS: {"apiVersion": "example.com/v1", "kind": "Report", "results": text},
        "secrets": {"data": {"text": base64.b64encode(text.encode()).decode()}},
        "configmaps": {"data": {"text": text}},
        "events": {
            "involvedObject": {"namespace": namespace},
            "message": text,
            "source": {"component": "scan"},
        },
    }
    return {"metadata": metadata, **fields[resource]}


class Client:
    """One user on one connection. `answers` counts the statuses, of which 0 is no answer."""

    def __init__(self, plane, user):
        self.link, self.headers = plane.api.connection()
        token = yaml.safe_load(plane.kubeconfig(user).read_text())["users"][0]["user"]
        self.headers["Authorization"] = f"Bearer {token['token']}"
        self.user, self.answers, self.message = user, Counter(), ""

    def send(self, method, path, body=None, content_type=""):
        """Return the status; `message` has the answer."""
        headers = self.headers | ({"Content-Type": content_type} if content_type else {})
        # The API server closes a connection that has been idle for 90 seconds.
        if self.link.sock and select.select([self.link.sock], [], [], 0)[0]:
            self.link.close()
        try:
            self.link.request(method, path, body and json.dumps(body), headers)
            answer = self.link.getresponse()
            status, self.message = answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            self.link.close()
            status, self.message = 0, repr(error)
        self.answers[status] += 1
        return status

    def create(self, resource, namespace="scanner", size=100, manager="", **metadata):
        """Create an object, by default with the user's name as field manager."""
        path = f"{PATHS[resource].format(namespace)}?fieldManager={manager or self.user}"
        return self.send("POST", path, body_of(resource, namespace, size, **metadata))


@contextlib.contextmanager
def repeating(action, rate):
    """Call an action so many times a second, in a thread."""
    stop = threading.Event()

    def repeat():
        due = time.monotonic()
        while not stop.wait(max(0, due - time.monotonic())):
            action()
            due = max(due + 1 / rate, time.monotonic() - 0.2)

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class Scene(contextlib.ExitStack):
    """An API server on its own etcd, with the chart's manifests, and the users `scanner` and `shop`."""

    _has_churn = False

    def __init__(self, folder, quota, *values, etcd_options=None, **plane_options):
        super().__init__()
        self._etcd_options = etcd_options or {"size": 1}
        self.folder, self.quota, self._values, self._plane_options = (
            folder,
            quota,
            values,
            plane_options,
        )

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.etcd = stack.enter_context(
                EtcdCluster(
                    self.folder / "etcd", quota_backend_bytes=self.quota, **self._etcd_options
                )
            )
            self.prepare_etcd()
            self.plane = stack.enter_context(
                ControlPlane(
                    self.folder / "plane", etcd=self.etcd, users=_USERS, **self._plane_options
                )
            )
            self._install()
            self.push(stack.pop_all())
        return self

    def prepare_etcd(self):
        """A subclass can change etcd here, before the API server starts."""

    def _install(self):
        plane = self.plane
        for namespace in ("sys", "scanner", "shop"):
            plane.api.create_namespace(namespace)
        manifests = chart.rendered(
            self.folder, "--no-hooks", "--set=brake.enabled=true", *self._values
        )
        # A policy whose CRD is served from the start is in force without the half minute of delay.
        crds = [*chart.of_kind(manifests, "CustomResourceDefinition"), _CRD]
        plane.apply("\n---\n".join(map(json.dumps, crds)))
        for crd in crds:
            plane.wait_established(crd["metadata"]["name"])
        plane.apply("\n---\n".join(json.dumps(each) for each in manifests if each not in crds))
        rules = [
            {
                "apiGroups": ["*"],
                "resources": ["*"],
                "verbs": ["get", "update", "patch", "delete", "create"],
            }
        ]
        for user in ("scanner", "shop"):
            for namespace in ("scanner", "shop", "kube-system", "sys"):
                bind(plane, user, rules, user, namespace)
        self.scanner, self.shop = self.client("scanner"), self.client("shop")
        self.kubeconfig = f"--kubeconfig={plane.kubeconfig()}"

    def client(self, user):
        """Another connection."""
        client = Client(self.plane, user)
        self.callback(client.link.close)
        return client

    def protect(self, namespace="kube-system", *, early=True):
        """Describe the etcd, as `connect --protect` does."""
        protection = {"earlyCompaction": early, "rescue": True}
        connect(self.plane, namespace, self.etcd, kubernetesStorage={}, quotaProtection=protection)

    def operator(self, **options):
        """The operator, with the chart's rights."""
        lease = {"lease_namespace": "sys", "lease_name": "x-etcdmaint", "pod": "a"}
        return OperatorProcess(self.folder, self.plane, user=OPERATOR, **lease | options)

    def connection(self):
        """The EtcdConnection."""
        return self.plane.api.request("GET", path_of("etcdconnections", "kube-system", "etcd"))

    def protected(self):
        """Its condition Protected."""
        return condition(self.connection(), "Protected")

    def wait_protected(self, reason="Protected"):
        """Wait until that has a reason, and return its message."""
        return until(
            lambda: (now := self.protected()).get("reason") == reason and now["message"], reason
        )

    def brakes(self):
        """The EtcdBrakes."""
        return self.plane.api.request("GET", BRAKES)["items"]

    def events(self, reason):
        """The messages of the operator's Events with this reason."""
        events = self.plane.api.request("GET", "/api/v1/namespaces/kube-system/events")["items"]
        return [each["message"] for each in events if each["reason"] == reason]

    def in_use(self):
        """The share of the quota that is in use."""
        return self.etcd.members[0].status().db_size_in_use / self.quota

    def fill_quickly(self, share):
        """Take up room with another client's large objects, and leave no free pages."""
        for _ in range(round((share - self.in_use()) * self.quota / 205_000)):
            assert self.shop.create("configmaps", "shop", 200_000) == 201
        self.etcd.etcdctl("defrag")

    def fill(self, share, resource=REPORTS, size=16_000):
        """Fill the file to this share with the scanner's objects. Like `fill_exactly`, it restarts etcd."""
        self._fill(share, self.scanner, lambda: self.scanner.create(resource, size=size))

    def fill_with_history(self, share=1.0):
        """Do so with revisions of one ConfigMap of the shop."""
        self._fill(share, self.shop, self.churn)

    def churn(self):
        """Write 100 kB of history, and return the status."""
        path = PATHS["configmaps"].format("shop")
        body = body_of("configmaps", "shop", 100_000, name="churn")
        is_new, self._has_churn = not self._has_churn, True
        return self.shop.send(*(("POST", path) if is_new else ("PUT", f"{path}/churn")), body)

    def _fill(self, share, client, send):
        def write(_):
            if (status := send()) not in (200, 201):
                raise ApiError(status, client.message)

        fill_exactly(self.etcd, write, share)
