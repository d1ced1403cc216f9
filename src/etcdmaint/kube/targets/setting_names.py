"""Says where a person changes the settings of an EtcdConnection, for the messages that advise one.

The Helm chart's Job refuses a value for a field that another manager has set differently. So a patch of the
chart's connection leads into a failed upgrade, and so does a value for a field that was patched before.
"""

from etcdmaint.api.names import CHART_MANAGER, RECORD_ANNOTATION
from etcdmaint.api.raw_objects import nested_mapping
from etcdmaint.etcd.target import SettingNames
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import FIELD_MANAGER

_CHART_VALUES = {"kube-etcd": "connect.connection", "kube-etcd-events": "connect.eventsConnection"}


def setting_names_of(connection: Json) -> SettingNames:
    """Name the chart's values for a connection that its Job has written, and else the fields of the spec."""
    metadata = connection["metadata"]
    is_charts = RECORD_ANNOTATION in nested_mapping(metadata, "annotations")
    values = _CHART_VALUES.get(metadata["name"]) if is_charts else None
    set_by_others = {
        key.removeprefix("f:")
        for entry in metadata.get("managedFields") or ()
        if entry.get("manager") not in (CHART_MANAGER, FIELD_MANAGER)
        for key in nested_mapping(entry, "fieldsV1", "f:spec")
    }

    def name(field: str) -> str:
        if values and field not in set_by_others:
            return f"{values}.{field} in Helm's values"
        return f"spec.{field} of the EtcdConnection"

    return SettingNames(
        max_turn=name("maxTurn"),
        metrics=name("metricsPort"),
        quota=name("quotaBackendBytes"),
        volume_size=name("volumeSize"),
        memory_size=name("memorySize"),
    )
