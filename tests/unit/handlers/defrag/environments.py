"""The environment of a run, beside a fake API server."""

from functools import cache
from pathlib import Path
from typing import Any

import yaml

from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS, EtcdDefrag
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.handlers.defrag.environment import DefragEnvironment
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.events import EventSink
from etcdmaint.kube.resources import EVENTS, ObjectRef
from etcdmaint.kube.targets.clusters import TargetFinder
from tests.unit.handlers.authority import authority_of
from tests.unit.kube.fakes import FakeApi, FakeLeadership

ROOT = Path(__file__).parents[4]
REF = ObjectRef(ETCD_DEFRAGS, "ns", "now", "uid-now")


class Api(FakeApi):
    """With a schema, and Events that are only counted."""

    def __init__(self) -> None:
        super().__init__()
        self.additions = True
        self.posted: list[dict[str, Any]] = []

    async def schema(self, resource: Any) -> dict[str, Any]:
        return document(self.additions)

    async def create(self, resource: Any, namespace: str, body: dict[str, Any], **_: Any) -> Any:
        assert resource is EVENTS
        self.posted.append(body)
        return body


@cache
def document(additions: bool) -> dict[str, Any]:
    """The OpenAPI document of an API server that has our CRDs, or else Cozystack's."""
    files = ROOT.glob("crds/*.yaml") if additions else ROOT.glob("tests/crds/*-older.yaml")
    schemas = {}
    for file in files:
        crd = yaml.load(file.read_bytes(), getattr(yaml, "CSafeLoader", yaml.SafeLoader))["spec"]
        (version,) = crd["versions"]
        kind = crd["names"]["kind"]
        named = {"x-kubernetes-group-version-kind": [{"kind": kind}]}
        schemas[kind] = version["schema"]["openAPIV3Schema"] | named
    return {"components": {"schemas": {"other": {}, **schemas}}}


def deps(api: Api, **changes: Any) -> ControllerDependencies:
    return ControllerDependencies(
        **{
            "api": api,
            "clusters": TargetFinder(api, AddressMap()),
            "coexistence": authority_of(api, api.clock),
            "events": EventSink(api, api.clock, instance="pod-0"),
            "leadership": FakeLeadership(),
            "clock": api.clock,
            **changes,
        }
    )


def asked(kind: str = "EtcdConnection", **changes: Any) -> dict[str, Any]:
    metadata = {
        "name": "now",
        "namespace": "ns",
        "uid": "uid-now",
        "creationTimestamp": "2026-01-01T00:00:00Z",
        **changes.pop("metadata", {}),
    }
    spec = {"clusterRef": {"name": "etcd", "kind": kind}}
    return {"metadata": metadata, "spec": spec, **changes}


def environment(api: Api, obj: dict[str, Any], **changes: Any) -> DefragEnvironment:
    api.put(ETCD_DEFRAGS, obj)
    return DefragEnvironment(deps(api, **changes), REF, EtcdDefrag.parse(obj))
