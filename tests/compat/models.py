"""The models that read each recorded kind and its status."""

from etcdmaint.api.custom_resources.compression import (
    StorageCompressionConfiguration,
    StorageCompressionStatus,
)
from etcdmaint.api.custom_resources.connection import EtcdConnection, EtcdConnectionStatus
from etcdmaint.api.custom_resources.defrag import EtcdDefrag, EtcdDefragStatus
from etcdmaint.api.custom_resources.defrag_policy import EtcdDefragPolicy, EtcdDefragPolicyStatus

MODELS = {
    "EtcdConnection": (EtcdConnection, EtcdConnectionStatus),
    "EtcdDefrag": (EtcdDefrag, EtcdDefragStatus),
    "EtcdDefragPolicy": (EtcdDefragPolicy, EtcdDefragPolicyStatus),
    "StorageCompressionConfiguration": (StorageCompressionConfiguration, StorageCompressionStatus),
}
