"""Runs the API server of a local control plane from a manifest, as a kubelet runs a static Pod.

This stands in for the kubelet where no node can run: it restarts the process with the manifest's flags whenever
the file changes, and mounts nothing. tests/node has the real kubelet.
"""

import threading
from pathlib import Path
from typing import Self

import yaml

from .apiserver import ControlPlane
from .processes import Startable


class StaticPod(Startable):
    """The manifest of a running API server, below `folder`, which stands for /etc/kubernetes."""

    def __init__(self, plane: ControlPlane, folder: Path) -> None:
        self.manifest = folder / "manifests" / "kube-apiserver.yaml"
        self.manifest.parent.mkdir(parents=True)
        self._server = plane.server
        container = {
            "command": ["kube-apiserver", *plane.server.arguments[1:]],
            "name": "kube-apiserver",
            "volumeMounts": [{"mountPath": str(plane.folder), "name": "files"}],
        }
        volume = {"hostPath": {"path": str(plane.folder)}, "name": "files"}
        spec = {"containers": [container], "volumes": [volume]}
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "kube-apiserver"},
            "spec": spec,
        }
        self._seen = yaml.safe_dump(pod)
        self.manifest.write_text(self._seen)
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    def start(self) -> Self:
        self._thread.start()
        return self

    def stop(self) -> None:
        self._end.set()
        self._thread.join()

    def _watch(self) -> None:
        while not self._end.wait(0.1):
            if (text := self.manifest.read_text()) != self._seen:
                self._seen = text
                self._server.kill()
                (container,) = yaml.safe_load(text)["spec"]["containers"]
                self._server.arguments[1:] = container["command"][1:]
                self._server.start()
