"""Asks one cluster through the user's own kubectl and helm, so that every login of a kubeconfig works."""

import json
import os
import re
import shutil
import subprocess
from dataclasses import dataclass
from typing import Any

from scripts.distribution.deploy_progress import CONNECTION, Object, Reading, lease_name

_TOOLS = {
    "kubectl": "https://kubernetes.io/docs/tasks/tools/",
    "helm": "https://helm.sh/docs/intro/install/",
}


class CannotDeploy(Exception):
    """The installation stops; the text says why and what would help."""


@dataclass(frozen=True, slots=True)
class Release:
    """A Helm release of the chart."""

    name: str
    namespace: str
    installed: bool
    version: str = ""
    status: str = ""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class Cluster:
    """Every command names the context: `kubectl config use-context` in another terminal changes nothing.

    Helm is told the server too. It may read another kubeconfig than kubectl: that of k3s has its own default.
    """

    context: str
    server: str
    tls_server_name: str

    @classmethod
    def find(cls, context: str | None) -> Cluster:
        """The cluster of this context of the kubeconfig, or of its current one."""
        for tool, page in _TOOLS.items():
            if shutil.which(tool) is None:
                raise CannotDeploy(f"{tool} is not on the PATH; see {page}")
        chosen = [f"--context={context}"] if context else []
        try:
            config = json.loads(_run("kubectl", "config", "view", "--minify", "-ojson", *chosen))
        except CannotDeploy as error:
            raise CannotDeploy(
                f"no cluster is selected. Set KUBECONFIG to a kubeconfig with administrator rights, "
                f"and CONTEXT to one of its contexts.\n{error}"
            ) from None
        name, cluster = config["contexts"][0]["name"], config["clusters"][0]["cluster"]
        return cls(name, cluster["server"], cluster.get("tls-server-name", ""))

    def __str__(self) -> str:
        return f"{self.context} ({self.server})"

    def kubectl(self, *arguments: str) -> str:
        """What kubectl prints. Raises CannotDeploy."""
        return _run("kubectl", f"--context={self.context}", "--request-timeout=20s", *arguments)

    def helm(self, *arguments: str) -> str:
        """What helm prints. Raises CannotDeploy."""
        where = (f"--kube-context={self.context}", f"--kube-apiserver={self.server}")
        # --kube-apiserver clears the kubeconfig's tls-server-name.
        return _run("helm", *where, f"--kube-tls-server-name={self.tls_server_name}", *arguments)

    def get(self, *arguments: str) -> Any:
        """`kubectl get`; None for an object that does not exist."""
        return json.loads(self.kubectl("get", *arguments, "--ignore-not-found", "-ojson") or "null")

    def items(self, *arguments: str) -> list[Object]:
        """`kubectl get` for a list."""
        return list((self.get(*arguments) or {}).get("items", ()))

    def release(self, name: str | None, namespace: str | None) -> Release:
        """The release to upgrade, under whatever name it was installed; else the one to install."""
        states = ("--deployed", "--failed", "--pending", "--uninstalling")
        listed = json.loads(self.helm("list", "--all-namespaces", *states, "--max=9999", "-ojson"))
        wanted = Release(name or "etcdmaint", namespace or "etcdmaint", installed=False)
        matching = []
        for entry in listed:
            version = entry["chart"].removeprefix("etcdmaint-")
            release = Release(entry["name"], entry["namespace"], True, version, entry["status"])
            if not re.match(r"etcdmaint-\d", entry["chart"]):
                if str(release) == str(wanted):
                    raise CannotDeploy(f"release {release} is of the chart {entry['chart']}")
            elif name in (None, release.name) and namespace in (None, release.namespace):
                matching.append(release)
        if len(matching) > 1:
            raise CannotDeploy(
                f"the chart is installed as {' and '.join(map(str, matching))}: "
                "choose one with NAMESPACE and RELEASE"
            )
        return matching[0] if matching else wanted

    def values(self, release: Release) -> Object:
        """The values of the installed release, with the defaults that it was installed with."""
        if not release.installed:
            return {}
        where = f"--namespace={release.namespace}"
        return json.loads(self.helm("get", "values", release.name, where, "--all", "-ojson")) or {}

    def workloads(self, release: Release) -> tuple[Object | None, Object | None, list[Object]]:
        """The release's Deployment, its connect Job, and their Pods."""
        selector = f"--selector=app.kubernetes.io/instance={release.name}"
        objects = self.items("deployments,jobs,pods", "--all-namespaces", selector)

        def component(name: str) -> Object | None:
            # A failed upgrade leaves its Job behind, so the newest counts.
            for each in sorted(objects, key=lambda it: it["metadata"]["creationTimestamp"])[::-1]:
                metadata = each["metadata"]
                owner = metadata.get("annotations", {}).get("meta.helm.sh/release-namespace")
                own = owner == release.namespace and "deletionTimestamp" not in metadata
                if own and metadata["labels"].get("app.kubernetes.io/component") == name:
                    return each
            return None

        deployment = component("operator")
        places = ("kube-system", deployment and deployment["metadata"]["namespace"])
        pods = [each for each in objects if each["kind"] == "Pod"]
        pods = [pod for pod in pods if pod["metadata"]["namespace"] in places]
        return deployment, component("connect"), pods

    def connect_log(self, release: Release) -> str:
        """The log of the connect Job's successful Pod; "" without a Job. Raises CannotDeploy."""
        _, job, pods = self.workloads(release)
        if job is None:
            return ""
        # Of several attempts, `kubectl logs job/NAME` may choose a failed one.
        for pod in pods:
            owners = [each["uid"] for each in pod["metadata"].get("ownerReferences", ())]
            if job["metadata"]["uid"] in owners and pod["status"].get("phase") == "Succeeded":
                name = pod["metadata"]["name"]
                return self.kubectl("logs", "--namespace=kube-system", name, "--container=connect")
        raise CannotDeploy(f"the Pod of Job kube-system/{job['metadata']['name']} is gone")

    def read(self, release: Release) -> Reading:
        """Everything that tells how far the release is."""
        deployment, job, pods = self.workloads(release)
        if deployment is None:
            raise CannotDeploy(f"release {release} has no Deployment")
        own = f"--namespace={deployment['metadata']['namespace']}"
        lease = self.get("lease", own, lease_name(deployment)) or {}
        warnings = [
            event
            for where in {own, "--namespace=kube-system"}
            for event in self.items("events", where, "--field-selector=type=Warning")
        ]
        kind = "etcdconnections.etcdmaint.io"
        connection = job and self.get(kind, "--namespace=kube-system", CONNECTION)
        leader = lease.get("spec", {}).get("holderIdentity", "")
        return Reading(deployment, job, pods, warnings, leader, connection)


def _run(*command: str) -> str:
    # With these, Helm would take a login or an authority that is meant for another cluster.
    env = {name: value for name, value in os.environ.items() if not name.startswith("HELM_KUBE")}
    # The standard input is kept for the answer to the question.
    with subprocess.Popen(
        command,
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            output, errors = process.communicate()
        except KeyboardInterrupt:
            # The terminal has interrupted Helm too. Killed now, it would leave the release pending.
            process.communicate()
            raise
    if process.returncode:
        # kubectl logs each attempt before it says the same once more.
        lines = [line for line in errors.splitlines() if not re.match(r"[EIW]\d{4} ", line)]
        raise CannotDeploy(f"{command[0]}: " + "\n".join(lines).strip())
    return output
