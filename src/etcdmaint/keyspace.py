"""Maps the etcd keys of Kubernetes objects to their resource, namespace and name, and back.

A key is `/registry/`, the resource's prefix, the namespace if there is one, and the name. A built-in resource's
prefix is its plural without the group, apart from a few irregular ones. A custom resource's prefix is
`<group>/<plural>`.

So a built-in's group is not in the key, and comes from a fixed list. A prefix without a dot that is not listed
is reported as unknown, never guessed. A group that ends in `.k8s.io` need not be built in:
`gateway.networking.k8s.io` is not.

A *folder* is a key prefix that ends in a slash. Names that are not UTF-8 survive the round trip. This module
knows nothing of values.
"""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from etcdmaint.errors import InvalidInput

# Kubernetes 1.37, group by group; from its test of every stored resource.
_BUILT_IN: Final = {
    "": "configmaps secrets serviceaccounts pods podtemplates resourcequotas limitranges "
    "persistentvolumeclaims events namespaces persistentvolumes",
    "apps": "daemonsets deployments statefulsets replicasets controllerrevisions",
    "batch": "jobs cronjobs",
    "autoscaling": "horizontalpodautoscalers",
    "policy": "poddisruptionbudgets",
    "coordination.k8s.io": "leases leasecandidates",
    "discovery.k8s.io": "endpointslices",
    "networking.k8s.io": "networkpolicies ingressclasses ipaddresses servicecidrs",
    "certificates.k8s.io": "certificatesigningrequests clustertrustbundles podcertificaterequests",
    "rbac.authorization.k8s.io": "roles rolebindings clusterroles clusterrolebindings",
    "storage.k8s.io": "storageclasses volumeattachments volumeattributesclasses csinodes "
    "csidrivers csistoragecapacities",
    "admissionregistration.k8s.io": "validatingwebhookconfigurations "
    "mutatingwebhookconfigurations validatingadmissionpolicies mutatingadmissionpolicies "
    "validatingadmissionpolicybindings mutatingadmissionpolicybindings",
    "scheduling.k8s.io": "priorityclasses workloads podgroups compositepodgroups",
    "flowcontrol.apiserver.k8s.io": "flowschemas prioritylevelconfigurations",
    "lifecycle.k8s.io": "evictions evictionrequests",
    "node.k8s.io": "runtimeclasses",
    "resource.k8s.io": "deviceclasses devicetaintrules resourceclaims resourceclaimtemplates "
    "resourceslices resourcepoolstatusrequests",
    "internal.apiserver.k8s.io": "storageversions",
    "storagemigration.k8s.io": "storageversionmigrations",
}
_IRREGULAR: Final = {
    "controllers": ("", "replicationcontrollers"),
    "services/endpoints": ("", "endpoints"),
    "services/specs": ("", "services"),
    "minions": ("", "nodes"),
    "ingress": ("networking.k8s.io", "ingresses"),
    "masterleases": ("", "apiServerIPInfo"),
    "peerserverleases": ("", "apiServerPeerIPInfo"),
    "ranges/serviceips": ("", "serviceipallocations"),
    "ranges/secondaryserviceips": ("", "serviceipallocations"),
    "ranges/servicenodeports": ("", "servicenodeportallocations"),
}
# The API server's internal keys, which it never compresses or encrypts.
INTERNAL_RESOURCES: Final = frozenset(
    ("", resource)
    for resource in (
        "apiServerIPInfo",
        "apiServerPeerIPInfo",
        "serviceipallocations",
        "servicenodeportallocations",
    )
)
# Resources that are also served in a second group, with the key prefix that stores them.
_ALIASES: Final = {
    ("events.k8s.io", "events"): "events",
    ("extensions", "ingresses"): "ingress",
}

# The limit of a `ResourceTable`. No cluster has so many resources, but crafted keys could invent them.
_MAX_ROWS: Final = 5_000
# Beyond so many rows, the keys of other applications are grouped by their top-level folder.
_MAX_SUBTREES: Final = 500
# A `ResourceTable` caches the row of this many folders.
_MAX_CACHED_FOLDERS: Final = 20_000
_SUBTREE_DEPTH: Final = 4
_STEM: Final = re.compile(rb".\D{0,63}", re.DOTALL)
# Matches a last folder that looks like an ID: `/7/`, `/a1b2/` or `/job-1/`, but not `/v1/`.
_NUMBERED: Final = re.compile(rb"(/\d[^/]*|\d[^/]*\d[^/]*|[-_]\d)/$")
OTHERS_ROW_NAME: Final = "(others)"
"""The name of the row for all further resources once a `ResourceTable` is full."""


@dataclass(frozen=True, slots=True, order=True)
class Location:
    """The identity of an object, as parsed from its key. A cluster-scoped object has the namespace "".

    Bytes that are not UTF-8 are kept as lone surrogates, so that nothing is lost.
    """

    group: str
    resource: str
    namespace: str
    name: str


def _text(octets: bytes) -> str:
    return octets.decode("utf-8", "surrogateescape")


def _octets(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


_RESOURCES: Final[dict[bytes, tuple[str, str]]] = {
    _octets(plural): (group, plural)
    for group, plurals in _BUILT_IN.items()
    for plural in plurals.split()
} | {_octets(prefix): resource for prefix, resource in _IRREGULAR.items()}
_PREFIXES: Final[dict[tuple[str, str], bytes]] = {
    # Reversed, so that the first prefix wins if a resource has two.
    **{resource: prefix for prefix, resource in reversed(_RESOURCES.items())},
    **{resource: _octets(prefix) for resource, prefix in _ALIASES.items()},
}
BUILT_IN_RESOURCES: Final = {resource: (group, resource) for group, resource in _RESOURCES.values()}
"""Group and resource of each resource that is known, by its plural alone."""
# The first part of each two-part prefix, such as `services` of `services/specs`.
_TWO_PARTS: Final = frozenset(prefix.partition(b"/")[0] for prefix in _RESOURCES if b"/" in prefix)


def alias_target(group: str, resource: str) -> tuple[str, str] | None:
    """Return the resource whose keys store this alias, or None if it is stored under its own name.

    For example, `events.events.k8s.io` is stored as the core group's `events`. The resource `*` matches the
    alias of its group.
    """
    for (alias_group, alias), prefix in _ALIASES.items():
        if group == alias_group and resource in ("*", alias):
            return _RESOURCES[_octets(prefix)]
    return None


def printable_text(octets: bytes) -> str:
    """Decode bytes for display. Unprintable characters are escaped, so they cannot control a terminal."""
    text = octets.decode("utf-8", "backslashreplace")
    if text.isprintable():
        return text
    return "".join(
        character if character.isprintable() else character.encode("unicode_escape").decode()
        for character in text
    )


def resource_display_name(group: str, resource: str) -> str:
    """Return a resource's display name, such as `deployments.apps` or `pods`, escaped like `printable_text`."""
    return printable_text(_octets(f"{resource}.{group}" if group else resource))


def key_folders(key: bytes, most: int) -> list[bytes]:
    """Return up to `most` folders of a key, the outermost first: `/a/` and `/a/b/` for `/a/b/c`."""
    prefixes: list[bytes] = []
    end = 1
    while len(prefixes) < most and (end := key.find(b"/", end) + 1):
        prefixes.append(key[:end])
    return prefixes


def key_stem(key: bytes) -> bytes:
    """Return the start of a key up to its first digit, to group keys by: `job-` for `job-17`."""
    return match[0] if (match := _STEM.match(key)) else key


def grouping_folder(key: bytes) -> bytes:
    """Return the folder by which another application's key is grouped: `/app/jobs/` for `/app/jobs/17/x`.

    That is the deepest of its first four folders above one that looks like an ID. A key without a folder is
    grouped by its `key_stem`.
    """
    deepest, *inner = key_folders(key[:128], _SUBTREE_DEPTH) or [key_stem(key)]
    for folder in inner:
        if _NUMBERED.search(folder):
            break
        deepest = folder
    return deepest


class Keyspace:
    """Parses and builds the keys below one storage prefix (`--etcd-prefix`; OpenShift has /kubernetes.io).

    `tenants` are the prefixes of other Kubernetes clusters in the same etcd.
    """

    __slots__ = ("root", "tenants")

    def __init__(self, prefix: bytes = b"/registry", *, tenants: Iterable[bytes] = ()) -> None:
        self.tenants: tuple[Keyspace, ...] = tuple(map(Keyspace, tenants))
        inner = prefix.strip(b"/")
        self.root = b"/" + inner + b"/" if inner else b"/"
        """What every key begins with, with a slash at both ends."""

    def owner(self, key: bytes) -> Keyspace:
        """Return the keyspace of the tenant that a key belongs to, or else this keyspace."""
        for tenant in self.tenants:
            if key.startswith(tenant.root) and not key.startswith(self.root):
                return tenant
        return self

    def locate(self, key: bytes) -> Location | None:
        """Parse an object's key. Return None if it is outside the prefix, malformed or of an unknown resource.

        Takes time in proportion to the length of the key alone.
        """
        resource, rest = self._split_resource(key)
        if resource is None:
            return None
        namespace, slash, name = rest.partition(b"/")
        if not slash:
            return Location(*resource, "", _text(namespace)) if namespace else None
        if not namespace or not name or b"/" in name:
            return None
        return Location(*resource, _text(namespace), _text(name))

    def resource(self, key: bytes) -> tuple[str, str] | None:
        """Return a key's group and resource, or None if it is outside the prefix or they are unknown."""
        return self._split_resource(key)[0]

    def _split_resource(self, key: bytes) -> tuple[tuple[str, str] | None, bytes]:
        """Return a key's group and resource, or None, and the part of the key after their prefix."""
        if not key.startswith(self.root):
            return None, b""
        first, _, rest = key[len(self.root) :].partition(b"/")
        resource = _RESOURCES.get(first)
        if resource is not None:
            return resource, rest
        second, slash, below = rest.partition(b"/")
        if first in _TWO_PARTS:
            resource = _RESOURCES.get(first + b"/" + second)
            if first == b"ranges":
                # An allocation range is a single key, so the prefix's second part is also its name.
                return (None, b"") if slash else (resource, second)
            return resource, below
        # A custom resource: its group always contains a dot.
        if b"." in first and second:
            return (_text(first), _text(second)), below
        return None, b""

    def prefix(self, group: str, resource: str) -> bytes:
        """Return the prefix of a resource's keys, with its final slash, such as `/registry/pods/`.

        Raises InvalidInput for a core resource, or one of a group without a dot, that is not known.
        """
        relative_prefix = _PREFIXES.get((group, resource))
        if relative_prefix is None:
            if "." not in group:
                name = resource_display_name(group, resource)
                raise InvalidInput("resource", f"{name} is no resource of Kubernetes")
            relative_prefix = _octets(f"{group}/{resource}")
        return self.root + relative_prefix + b"/"

    def built_in_prefixes(self) -> list[bytes]:
        """Return the key prefixes of all built-in resources, sorted."""
        return sorted({self.root + prefix + b"/" for prefix in _PREFIXES.values()})

    def beginning(self, key: bytes) -> bytes:
        """Return the prefix of the key's resource.

        If the resource is unknown, return the key's first folder below `root`, or its first folder at all if it
        is outside `root`.
        """
        if resource := self.resource(key):
            prefix = self.prefix(*resource)
            return prefix if key.startswith(prefix) else key
        lead = len(self.root) if key.startswith(self.root) else 1
        return key[: key.find(b"/", lead) + 1] or key

    def key(self, location: Location) -> bytes:
        """Return the etcd key of an object. This is the reverse of `locate`."""
        prefix = self.prefix(location.group, location.resource)
        if prefix.startswith(self.root + b"ranges/"):
            return self.root + b"ranges/" + _octets(location.name)
        namespace = _octets(location.namespace) + b"/" if location.namespace else b""
        return prefix + namespace + _octets(location.name)


class ResourceTable[R]:
    """Groups keys by resource, and keeps one row of the caller's type for each in `rows`, by name.

    `make` creates a row from its name, such as `deployments.apps`, and its group and resource. Keys of no known
    resource are grouped by their folder, and `make` gets None as their resource.
    """

    def __init__(
        self, keyspace: Keyspace, make: Callable[[str, tuple[str, str] | None], R]
    ) -> None:
        self.rows: dict[str, R] = {}
        self._keyspace = keyspace
        self._make = make
        self._row_by_folder: dict[bytes, R] = {}

    def row(self, key: bytes) -> R:
        """Return the row for a key, and create it if the key is the first of its resource."""
        # Cache by the folder above the namespace, so that many namespaces share one entry. A cluster-scoped
        # object has no such folder within its resource, and is cached by its own folder.
        above = key.rsplit(b"/", 2)[0]
        if (row := self._row_by_folder.get(above)) is not None:
            return row
        folder = key.rpartition(b"/")[0]
        if (row := self._row_by_folder.get(folder)) is not None:
            return row
        resource = self._keyspace.resource(key)
        name = resource_display_name(*resource) if resource else self._name_for_unknown_key(key)
        prefix = self._keyspace.prefix(*resource) if resource else None
        if name not in self.rows:
            if len(self.rows) >= _MAX_ROWS:
                name = OTHERS_ROW_NAME
                resource = None
            self.rows.setdefault(name, self._make(name, resource))
        if prefix and key.startswith(prefix):
            if len(self._row_by_folder) >= _MAX_CACHED_FOLDERS:
                self._row_by_folder.clear()
            # Use `above` only if it lies within the resource's prefix. Otherwise other resources would share
            # it.
            self._row_by_folder[above if len(above) + 1 >= len(prefix) else folder] = self.rows[
                name
            ]
        return self.rows[name]

    def _name_for_unknown_key(self, key: bytes) -> str:
        """Return the row name for a key that is not of a known resource of this keyspace."""
        owner = self._keyspace.owner(key)
        # An object of another cluster in this etcd: its row is named by that cluster's prefix and the resource.
        if tenant_resource := owner.resource(key):
            return printable_text(owner.root) + resource_display_name(*tenant_resource)
        if not key.startswith(owner.root):
            name = printable_text(grouping_folder(key))
            if name in self.rows or len(self.rows) < _MAX_SUBTREES:
                return name
        return printable_text(owner.beginning(key)[:64])
