"""Interprets the group and resource that a caller gives to the library, such as `("v1", "Secret")`.

Policies and encryption configurations are looked up by exact names. Under any other spelling a Secret would be
stored unencrypted, and a wildcard would select it for compression. The names within those files do not pass
through here: they match exactly, as in Kubernetes.
"""

from __future__ import annotations

import re

from etcdmaint.compression.kubectl_names import BUILT_IN_GROUPS, built_in_named
from etcdmaint.compression.policy_selectors import Selector, is_well_formed
from etcdmaint.compression.resources import INTERNAL_RESOURCES, alias_target
from etcdmaint.errors import InvalidInput

# `v1`, or the version of `apps/v1`.
_API_VERSION = re.compile(r"(^|/)v\d+((alpha|beta)\d+)?$")


def canonical_resource(group: str, resource: str) -> Selector:
    """Return the group and plural that these names stand for, or the names themselves if that is not known.

    The group may be `core` or an apiVersion. A built-in resource may have its kind, or any name that kubectl
    accepts. Raises TypeError unless both are text.
    """
    if not (isinstance(group, str) and isinstance(resource, str)):
        given = f"{type(group).__name__} and {type(resource).__name__}"
        raise TypeError(f'group and resource must be str, not {given}. The core group is "".')
    if _is_custom_group(group) and group not in BUILT_IN_GROUPS:
        return group, resource
    group = _API_VERSION.sub("", group.lower())
    if group == "core":
        group = ""
    return built_in_named(resource.lower(), group) or (group, resource)


def checked_resource(group: str, resource: str) -> Selector:
    """Return `canonical_resource`. Raises InvalidInput for names that no resource can have.

    A resource of a newer Kubernetes passes. The kind of a custom resource does not: its plural is not known.
    """
    meant = canonical_resource(group, resource)
    group, resource = meant
    if (
        meant in INTERNAL_RESOURCES
        or alias_target(*meant)
        or (_is_custom_group(group) and is_well_formed(meant))
    ):
        return meant
    # For example, ("apps", "secrets") has the wrong group, and ("secrets", "v1") the wrong order.
    has_wrong_group = built_in_named(resource, "") not in (None, meant)
    is_swapped = built_in_named(group, "") is not None
    if has_wrong_group or is_swapped or not is_well_formed(meant):
        raise InvalidInput(
            "resource",
            f"the group {group!a} has no resource {resource!a}. "
            'Give a group and a plural, such as ("", "secrets") or ("apps", "deployments").',
        )
    return meant


def _is_custom_group(group: str) -> bool:
    """Whether a custom resource can have this group in its etcd keys."""
    return "." in group and "/" not in group
