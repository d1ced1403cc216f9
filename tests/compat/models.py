"""The models that read each recorded kind and its status."""

from etcdmaint.api.compression import StorageCompressionConfiguration, StorageCompressionStatus
from etcdmaint.api.connection import EtcdConnection, EtcdConnectionStatus
from etcdmaint.api.defrag import EtcdDefrag, EtcdDefragStatus
from etcdmaint.api.defrag_policy import EtcdDefragPolicy, EtcdDefragPolicyStatus

MODELS = {
    "EtcdConnection": (EtcdConnection, EtcdConnectionStatus),
    "EtcdDefrag": (EtcdDefrag, EtcdDefragStatus),
    "EtcdDefragPolicy": (EtcdDefragPolicy, EtcdDefragPolicyStatus),
    "StorageCompressionConfiguration": (StorageCompressionConfiguration, StorageCompressionStatus),
}
