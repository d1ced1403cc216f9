"""A StorageCompressionConfiguration's status with every field."""

from datetime import UTC, datetime

from etcdmaint.api.custom_resources.compression import (
    ApiServerStatus,
    AuditStatus,
    EncryptionCount,
    FormCount,
    ResourceCount,
    StorageCompressionStatus,
)

NOON = datetime(2026, 11, 30, 12, tzinfo=UTC)
FULL_COMPRESSION = StorageCompressionStatus(
    observed_generation=3,
    cluster_id=0xAC0DCDECDB11ADAA,
    config_map="policy-storage-compression",
    hash="sha256:" + "ab" * 32,
    api_server=ApiServerStatus(version="v1.38.0", emulation="1.38", min_compatibility="1.37"),
    last_audit=AuditStatus(
        cluster_id=0xAC0DCDECDB11ADAA,
        started_at=NOON,
        completed_at=NOON,
        first_revision=7,
        last_revision=9,
        consistent=False,
        values=130,
        damaged=1,
        saved_bytes=65536,
        saved="64Ki",
        uncompressed=("pods",),
        forms=(
            FormCount(form="deflate", values=129, bytes=4096),
            FormCount(form="checksum", values=1),
        ),
        encryption=(EncryptionCount(provider="kms:v2", key_name="vault", values=2),),
        resources=(ResourceCount(resource="pods", values=130, damaged=1, forms={"deflate": 129}),),
    ),
    conditions=({"type": "Valid", "status": "True"},),
)
