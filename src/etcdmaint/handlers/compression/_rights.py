"""Explains a denied read of the policy file's ConfigMap, for `CompressionController._observe`.

Either the operator has no rights for compression at all, or it lacks only the right to that one ConfigMap.
"""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus

from etcdmaint.kube._kubeadm_flags import read_kubeadm_settings
from etcdmaint.kube.client import Forbidden, KubeApi, MaybeUnreadable
from etcdmaint.rollout.observation import Observation


async def explain_refusal(api: KubeApi, facts: Observation) -> Observation:
    """Return the observation with what to grant, after the ConfigMap was refused. Raises KubeError.

    A read of kubeadm-config distinguishes the two cases. The chart's features.storageCompression grants it,
    whichever other ConfigMaps the chart lists.
    """
    try:
        await read_kubeadm_settings(api)
    except Forbidden:
        return replace(facts, lacks_rights=True)
    except MaybeUnreadable:
        pass  # The request was authorized.
    name = f"{facts.ref.namespace}/{facts.config_map_name}"
    message = f"{facts.config_map_error}. Add {name} to the chart's value compression.configMaps"
    return replace(facts, config_map_error=Forbidden(message, status=HTTPStatus.FORBIDDEN))
