"""A model of kube-apiserver that keeps its objects in the modelled etcd, and a stand-in for kopf's watches.

So it takes no write under NOSPACE, does not answer without a quorum, and goes back with a restore. A watch
that is ahead of the server waits in silence, as a real one does. It has generations, finalizers and the
status subresource. It leaves out discovery, rights, validation, defaults, pruning, managedFields, and
that an API server stands still while the member beside it is blocked.
"""

import asyncio
import functools
import itertools
import json
import math
from collections import deque
from datetime import UTC, datetime
from email.utils import format_datetime
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import parse_qs, urlsplit

import aiohttp
import yaml
from yarl import URL

from etcdmaint.handlers.process.kopf_setup import EndlessBackoff
from tests.life.story import etcd_pod
from tests.life.virtual.etcd import wait, wake
from tests.life.virtual.loop import PROCESS
from tests.unit.kube.fakes import merged

_NOT_INSTALLED = {"etcdclusters", "etcdmembers", "etcdsnapshots", "storageversionmigrations"}
_FLOOD = 500
"""So many requests in ten seconds come from a loop that does not wait."""
_NAMESPACE = {
    "apiVersion": "v1",
    "kind": "Namespace",
    "metadata": {"name": "kube-system", "uid": "00000000-0000-4000-8000-000000000000"},
}


@functools.cache
def _schemas():
    schemas = {}
    for file in (Path(__file__).parents[3] / "crds").glob("etcddefrag*.yaml"):
        spec = yaml.load(file.read_text(), getattr(yaml, "CSafeLoader", yaml.SafeLoader))["spec"]
        schema, kind = spec["versions"][0]["schema"]["openAPIV3Schema"], spec["names"]["kind"]
        schemas[kind] = {**_shape(schema), "x-kubernetes-group-version-kind": [{"kind": kind}]}
    return {"components": {"schemas": schemas}}


def _shape(schema):
    properties = schema.get("items", schema).get("properties", {})
    return {"properties": {name: _shape(each) for name, each in properties.items()}}


class Failure(Exception):
    """An HTTP status, and its message."""


class _Response:
    def __init__(self, method, status, body, date):
        self.method = method
        self.status, self._body, self.headers = status, body, {"Date": date}

    async def read(self):
        return json.dumps(self._body).encode()


class Api:
    """Also stands for the aiohttp session of `KubeApi`. `etcd` is replaced by a restore."""

    def __init__(self, etcd, epoch):
        self.etcd, self._epoch = etcd, epoch
        self.up, self.log, self.watchers = True, [], {}
        self._requests, self.flooded = deque(maxlen=_FLOOD), None
        self._uids = itertools.count(1)
        etcd.change([(b"/registry/namespaces/kube-system", (json.dumps(_NAMESPACE).encode(), 0))])

    def now(self):
        return datetime.fromtimestamp(self._epoch + self.etcd.loop.now, UTC)

    def go_down(self):
        self.up, self.log = False, []
        for futures in self.watchers.values():
            wake(futures)

    async def close(self):
        pass

    async def request(self, method, url, *, json=None, **_):
        self._requests.append(now := self.etcd.loop.now)
        if len(self._requests) == _FLOOD and now - self._requests[0] < 10:
            self.flooded = self.flooded or url
        if self.flooded or method != "GET":
            await asyncio.sleep(0.5 if self.flooded else 0.004)
        await self._answering()
        parts = urlsplit(url)
        try:
            status, body = 200, self.serve(method, parts.path, json, parse_qs(parts.query))
        except Failure as failure:
            status, body = failure.args[0], {"message": failure.args[1]}
        return _Response(method, status, body, format_datetime(self.now(), usegmt=True))

    async def _answering(self):
        while self.up and not self.etcd.door:
            await wait([self.etcd.waiters], self.etcd.loop.now + 5)
        if (process := PROCESS.get()) and process.dead:
            raise asyncio.CancelledError
        if not self.up:
            raise aiohttp.ClientConnectionError("connection refused")

    def serve(self, method, path, body=None, query=None):
        words = path.strip("/").split("/")
        if words[0] == "openapi":
            return _schemas()
        group, words = ("", words[2:]) if words[0] == "api" else (words[1], words[3:])
        namespace = ""
        if len(words) > 2 and words[0] == "namespaces":
            namespace, words = words[1], words[2:]
        plural, name, subresource = (*words, "", "", "")[:3]
        if plural in _NOT_INSTALLED or not plural:
            raise Failure(404, "the server could not find the requested resource")
        if plural == "selfsubjectaccessreviews":
            # The default setup has no brakes, and so no right to read their policy.
            return {**body, "status": {"allowed": False}}
        if plural == "pods" and not name:
            return {
                "items": [etcd_pod(each.name, each.url) for each in self.etcd.members if each.boot]
            }
        name = name or (body["metadata"]["name"] if method == "POST" else "")
        group = "" if group.endswith(".k8s.io") else group
        key = "/".join(filter(None, ("/registry", group, plural, namespace, name))).encode()
        if not name:
            return self._list(key, query or {})
        old = self._decode(kv) if (kv := self.etcd.store.get(key)) else None
        if method == "POST":
            if old:
                raise Failure(409, f"{plural} {name} already exists")
            return self._store(plural, key, None, self._created(body, namespace))
        if not old:
            raise Failure(404, f"{plural} {name} not found")
        if method == "GET":
            return old
        return self._store(plural, key, old, self._changed(method, old, body, subresource))

    def _list(self, key, query):
        items = list(map(self._decode, self.etcd.store.range(key + b"/", key + b"0")[0]))
        for selector in query.get("fieldSelector", ()):
            items = [
                each for each in items if selector == f"metadata.name={each['metadata']['name']}"
            ]
        return {"items": items, "metadata": {"resourceVersion": str(self.etcd.store.revision)}}

    @staticmethod
    def _decode(kv):
        obj = json.loads(kv.value)
        obj["metadata"]["resourceVersion"] = str(kv.mod_revision)
        return obj

    def _stamp(self):
        return self.now().strftime("%Y-%m-%dT%H:%M:%SZ")

    def _created(self, body, namespace):
        uid = f"00000000-0000-4000-8000-{next(self._uids):012}"
        own = {"namespace": namespace, "generation": 1, "creationTimestamp": self._stamp()}
        return {**body, "metadata": {"uid": uid, **body["metadata"], **own}}

    def _changed(self, method, old, body, subresource):
        wanted = body.get("preconditions" if method == "DELETE" else "metadata", {})
        if any(
            wanted.get(k, old["metadata"][k]) != old["metadata"][k]
            for k in ("uid", "resourceVersion")
        ):
            raise Failure(409, "the object has been modified")
        if method == "DELETE":
            return merged(old, {"metadata": {"deletionTimestamp": self._stamp()}})
        if subresource:
            return merged(old, {"status": body["status"]})
        new = merged(old, {**body, "status": old.get("status")}) if method == "PATCH" else body
        generation = old["metadata"]["generation"] + (new.get("spec") != old.get("spec"))
        return {
            **new,
            "metadata": {
                **old["metadata"],
                "finalizers": [],
                **new["metadata"],
                "generation": generation,
            },
        }

    def _store(self, plural, key, old, new):
        etcd, metadata = self.etcd, new["metadata"]
        gone = metadata.get("deletionTimestamp") and not metadata.get("finalizers")
        if new == old:
            return old
        if not gone and etcd.refuses(etcd.door):
            raise Failure(500, "etcdserver: mvcc: database space exceeded")
        if plural == "events":
            return new
        etcd.change([(key, None if gone else (json.dumps(new).encode(), 0))])
        new = {**new, "metadata": {**metadata, "resourceVersion": str(etcd.store.revision)}}
        if plural != "leases":
            kind = "DELETED" if gone else "MODIFIED" if old else "ADDED"
            self.log.append((etcd.store.revision, plural, kind, json.dumps(new)))
            wake(self.watchers.get(plural, []))
        return new

    async def watch(self, path, middlewares, handle):
        """As kopf does: list, and watch from the newest version seen until the server says that it is gone."""
        plural, seen = path.rpartition("/")[2], None
        send = self._answer_kopf
        for middleware in reversed(middlewares):
            send = functools.partial(middleware, handler=send)
        if plural in _NOT_INSTALLED:
            # kopf waits for the kind. The operator restarts all watches if one of kopf's tasks ends.
            await asyncio.Event().wait()
        pauses = iter(EndlessBackoff())
        while True:
            is_watch = seen is not None
            query = {"watch": "true", "resourceVersion": seen} if is_watch else {"limit": 100}
            try:
                answer = await send(SimpleNamespace(url=URL(path).with_query(query)))
            except aiohttp.ClientError:
                await asyncio.sleep(next(pauses))
                continue
            pauses = iter(EndlessBackoff())
            if answer.content and json.loads(await answer.content.read())["object"]["code"] == 410:
                seen = None
                continue
            log, seen = self.log, answer.version
            for obj in answer.items:
                await handle(type=None, body=obj, uid=obj["metadata"]["uid"])
            while is_watch and seen is not None and self.log is log:
                news = [each for each in log if each[0] > seen and each[1] == plural]
                for version, _, kind, text in news:
                    seen, obj = version, json.loads(text)
                    await handle(type=kind, body=obj, uid=obj["metadata"]["uid"])
                if not news:
                    await wait([self.watchers.setdefault(plural, [])], math.inf)
                    await asyncio.sleep(0.005)

    async def _answer_kopf(self, request):
        """The `version` to go on from is None for 410 Gone."""
        await self._answering()
        answer = SimpleNamespace(ok=True, status=200, items=(), version=self.etcd.store.revision)
        # The guard replaces the content to make a watch expire.
        answer.content = None
        answer.close = lambda: None
        if since := request.url.query.get("resourceVersion"):
            answer.version = int(since) if int(since) >= self.etcd.restored_at else None
        else:
            answer.items = self.serve("GET", request.url.path)["items"]
        return answer
