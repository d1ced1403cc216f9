"""A fake etcd that holds the Namespace kube-system."""

from types import SimpleNamespace
from typing import Any

UID = "0f62e595-83a5-46f2-86e0-7a09056f92cf"


def field(number: int, octets: bytes) -> bytes:
    """A protobuf field of bytes."""
    length = len(octets)
    assert length < 1 << 14
    size = bytes([length]) if length < 128 else bytes([length & 127 | 128, length >> 7])
    return bytes([number << 3 | 2]) + size + octets


def protobuf(name: str = "kube-system", kind: str = "Namespace", uid: str = UID) -> bytes:
    """A Namespace as kube-apiserver stores it."""
    meta = field(1, name.encode()) + field(5, uid.encode())
    unknown = field(1, field(1, b"v1") + field(2, kind.encode())) + field(2, field(1, meta))
    return b"k8s\x00" + unknown + field(3, b"") + field(4, b"")


class Reachable:
    """A cluster of one member that has a Namespace kube-system."""

    members = (SimpleNamespace(id=1),)

    def client(self, _: int) -> Reachable:
        return self

    async def range(self, key: bytes, **_: Any) -> Any:
        assert key == b"/registry/namespaces/kube-system"
        return SimpleNamespace(kvs=(SimpleNamespace(value=protobuf()),))
