"""Stored objects, and the reason for which the rules of disposable objects keep one."""

import json

from etcdmaint.keyspace import Keyspace
from etcdmaint.purge.outline import deletion_metadata_of
from etcdmaint.purge.safety import disposable

CREATED, LATER = "2027-01-01T00:00:00Z", "2027-01-01T00:05:00Z"
ENDED = {
    "phase": "Succeeded",
    "conditions": [{"type": each, "status": "True"} for each in ("Complete", "Succeeded")],
}
SPEC = {"f:spec": {"f:template": {"f:spec": {"f:containers": {}}}}}


def manager(name, fields=SPEC, time=CREATED, **more):
    return {"manager": name, "fieldsV1": fields, "time": time} | more


def stored(folder, name="a", status=ENDED, owner="", controller=True, **metadata):
    """`owner` is GROUP/KIND."""
    metadata = {"creationTimestamp": CREATED, "managedFields": [manager("flood")]} | metadata
    if owner:
        group, kind = owner.split("/")
        version = f"{group}/v1".lstrip("/")
        reference = {"apiVersion": version, "kind": kind, "name": "o", "controller": controller}
        metadata["ownerReferences"] = [reference]
    at = Keyspace().locate(f"/registry/{folder}/shop/{name}".encode())
    value = json.dumps({"kind": "Job", "metadata": metadata, "status": status}).encode()
    return at, deletion_metadata_of(at, value)


def reason(obj, in_etcd=False, **owners):
    found = disposable.why_it_stays(
        *obj, lambda _, owner: owners[owner.kind], creator="flood", in_etcd=in_etcd
    )
    return found and found.reason
