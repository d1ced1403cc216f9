"""Tells an operator without the rights for compression from one that lacks only the right to one ConfigMap."""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus

from etcdmaint.kube._kubeadm_flags import read_kubeadm_settings
from etcdmaint.kube.client import Forbidden, KubeApi, MaybeUnreadable
from etcdmaint.rollout.observation import Observation


async def explain_refusal(api: KubeApi, seen: Observation) -> Observation:
    """Add what to grant, after the object's ConfigMap was refused. Raises KubeError.

    The chart's features.storageCompression grants kubeadm-config, whichever ConfigMaps it lists.
    """
    try:
        await read_kubeadm_settings(api)
    except Forbidden:
        return replace(seen, lacks_rights=True)
    except MaybeUnreadable:
        pass  # The request was authorized.
    name = f"{seen.ref.namespace}/{seen.config_map_name}"
    message = f"{seen.config_map_error}. Add {name} to the chart's value compression.configMaps"
    return replace(seen, config_map_error=Forbidden(message, status=HTTPStatus.FORBIDDEN))
