"""Values as kube-apiserver stores them."""

from tests.unit.compression.objects import field


def stored(kind, rest=b"", version="v1", meta=b""):
    types = field(1, version.encode()) + field(2, kind.encode())
    raw = field(1, field(1, b"x") + field(3, b"shop") + meta) + rest
    return b"k8s\0" + field(1, types) + field(2, raw)
