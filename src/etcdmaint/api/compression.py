"""StorageCompressionConfiguration: KEP-6264's configuration file as an object, and what became of it.

Of the entries only the types are checked here: whether they make a policy is judged by the very code
that reads the file, in compression/. The status says what is stored by form, and by design has no place
for what would tell how well a resource compresses.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Final

from pydantic import BeforeValidator, Field

from etcdmaint.api.defrag import ClusterRef
from etcdmaint.api.fields import AS_TUPLE, Count, Int64, MemberId, Time, Word, parse_interval
from etcdmaint.api.metadata import CustomResource, ResourceStatus
from etcdmaint.api.names import ETCDMAINT_GROUP, ETCDMAINT_VERSION, Resource
from etcdmaint.api.schema import Spec, Status, readable
from etcdmaint.api.vocabulary import CompressionStage
from etcdmaint.errors import InvalidInput
from etcdmaint.quantities import kind, parse_bytes, quoted

COMPRESSIONS: Final = Resource(
    ETCDMAINT_GROUP,
    ETCDMAINT_VERSION,
    "storagecompressionconfigurations",
    "StorageCompressionConfiguration",
)


DEFAULT_AUDIT_INTERVAL: Final = 24 * 3600.0
DEFAULT_AUDIT_RATE: Final = 20 << 20
MIN_AUDIT_INTERVAL: Final = 60.0
MAX_AUDIT_INTERVAL: Final = 8760 * 3600.0
MIN_AUDIT_RATE: Final = 64 << 10
MAX_AUDIT_RATE: Final = 1 << 40
MAX_ENTRIES: Final = 256
MAX_SELECTORS: Final = 64
"""… of one entry."""


def _audit_interval(value: object) -> float:
    limits = (MIN_AUDIT_INTERVAL, MAX_AUDIT_INTERVAL)
    return parse_interval(value, limits, "from 1m to 8760h")


def _audit_rate(value: object) -> int:
    rate = parse_bytes(value)  # type: ignore[arg-type]  # it refuses every other type
    if not MIN_AUDIT_RATE <= rate <= MAX_AUDIT_RATE:
        raise InvalidInput("", f"{quoted(value)} is not from 64Ki to 1Ti")
    return rate


def _min_size(value: object) -> object:
    if isinstance(value, bool) or not isinstance(value, int | str):
        raise InvalidInput("", f"must be a number of bytes such as 512 or 1Ki, not {kind(value)}")
    return value


class EntrySpec(Spec):
    """One entry of the file, as it was written: nothing that was left out is filled in."""

    resources: Annotated[tuple[str, ...], AS_TUPLE, Field(min_length=1, max_length=MAX_SELECTORS)]
    algorithm: str
    min_size: Annotated[int | str, BeforeValidator(_min_size)] | None = None
    rewrite: str | None = None


class AuditSpec(Spec):
    """Seconds between two audits, 0 for off, and bytes a second."""

    interval: Annotated[float, BeforeValidator(_audit_interval)] = DEFAULT_AUDIT_INTERVAL
    bytes_per_second: Annotated[int, BeforeValidator(_audit_rate)] = DEFAULT_AUDIT_RATE


class GatewaySpec(Spec):
    """Has gateways verify what the entries select by name, and store `compress` of it compressed."""

    compress: Annotated[tuple[str, ...], AS_TUPLE, Field(max_length=MAX_ENTRIES)] = ()


class MigrationSpec(Spec):
    """Whether stored objects are rewritten once all API servers have loaded the policy."""

    enabled: bool = False


class StorageCompressionSpec(Spec):
    """The policy, for which etcd it is, and how what is stored there is counted."""

    cluster_ref: ClusterRef | None = None
    stage: Word[CompressionStage] = CompressionStage.ALPHA
    resources: Annotated[tuple[EntrySpec, ...], AS_TUPLE, Field(max_length=MAX_ENTRIES)] = ()
    audit: AuditSpec = Field(default_factory=AuditSpec)
    gateway: GatewaySpec | None = None
    migration: MigrationSpec = Field(default_factory=MigrationSpec)


class ApiServerStatus(Status):
    """What the API server says of itself."""

    version: str | None = None
    emulation: str | None = None
    min_compatibility: str | None = None


class FormCount(Status):
    """How many values have a form; bytes where they may be told."""

    form: Annotated[str, Field(min_length=1)]
    values: Count = 0
    bytes: Count | None = None


class EncryptionCount(Status):
    """How many values name this provider and key."""

    provider: str
    key_name: str
    values: Count = 0

    @property
    def names(self) -> tuple[str, str]:
        """Which row it is."""
        return self.provider, self.key_name


class ResourceCount(Status):
    """How many values a resource has, by form; never how large they are."""

    resource: Annotated[str, Field(min_length=1)]
    values: Count = 0
    damaged: Count | None = None
    forms: dict[str, Count] = Field(default_factory=dict)


class AuditStatus(Status):
    """What was found when everything was last counted."""

    cluster_id: MemberId | None = None
    started_at: Time | None = None
    completed_at: Time | None = None
    first_revision: Int64 | None = None
    last_revision: Int64 | None = None
    consistent: bool | None = None
    values: Count | None = None
    damaged: Count | None = None
    reversible: bool | None = None
    saved_bytes: Count | None = None
    saved: str | None = None
    uncompressed: Annotated[tuple[str, ...], AS_TUPLE] | None = None
    forms: Annotated[tuple[FormCount, ...], readable(FormCount, "form")] = ()
    encryption: Annotated[tuple[EncryptionCount, ...], readable(EncryptionCount, "names")] = ()
    resources: Annotated[tuple[ResourceCount, ...], readable(ResourceCount, "resource")] = ()


class GatewayRow(Status):
    """One gateway that runs, and the policy that it applies."""

    name: Annotated[str, Field(min_length=1)]
    version: str | None = None
    policy_revision: Int64 | None = None


class GatewaysStatus(Status):
    """What gateways have been told, and by which ways API servers reach etcd.

    `verified` and `compressed` are the resources in the policy that lies in etcd. `api_servers` counts all that
    run, `through_gateways` those of them that read every selected resource through a gateway. `proven` are the
    resources that all of them do.
    """

    policy_revision: Int64 | None = None
    verified: Annotated[tuple[str, ...], AS_TUPLE] = ()
    compressed: Annotated[tuple[str, ...], AS_TUPLE] = ()
    proven: Annotated[tuple[str, ...], AS_TUPLE] = ()
    api_servers: Count | None = None
    through_gateways: Count | None = None
    checked_at: Time | None = None
    gateways: Annotated[tuple[GatewayRow, ...], readable(GatewayRow, "name")] = ()


class ApiServerRow(Status):
    """One API server, and the hash of the file that it has loaded: "" for none, None if it did not answer."""

    address: Annotated[str, Field(min_length=1)]
    version: str | None = None
    hash: str | None = None
    current: bool | None = None


class MigrationPhase(StrEnum):
    """Where a migration is. The command line can take over from BLOCKED."""

    WAITING = "Waiting"
    MIGRATING = "Migrating"
    BLOCKED = "Blocked"
    COMPACTING = "Compacting"
    DEFRAGMENTING = "Defragmenting"
    COMPLETE = "Complete"
    FAILED = "Failed"


OBJECTS_LEFT: Final = "ObjectsLeft"
"""The reason of a migration that has ended without rewriting every object."""


class MigrationStatus(Status):
    """The whole state of the migration to the file with this `hash`.

    All API servers had loaded it at `revision`, and the last resource was migrated at `migrated_revision`.
    `compressed` outlives a policy: the resources that may have frames, which encryption hides.
    `min_sizes` has those that were migrated whole, with the minSize that they follow. `deferred` resources were
    moved to the end of `pending`. The command line has left some objects of the `incomplete` ones as they were.
    """

    hash: str | None = None
    phase: Word[MigrationPhase] | None = None
    reason: str = ""
    message: str = ""
    progress: str | None = None
    revision: Int64 | None = None
    pending: Annotated[tuple[str, ...], AS_TUPLE] = ()
    migrated: Annotated[tuple[str, ...], AS_TUPLE] = ()
    deferred: Annotated[tuple[str, ...], AS_TUPLE] = ()
    incomplete: Annotated[tuple[str, ...], AS_TUPLE] = ()
    compressed: Annotated[tuple[str, ...], AS_TUPLE] = ()
    min_sizes: dict[str, Count] = Field(default_factory=dict)
    written: Count | None = None
    written_at: Time | None = None
    migrated_revision: Int64 | None = None
    selected: dict[str, bool] | None = None
    """What API servers may have compressed since the last plan: see rollout/_selected.py."""
    unverified: Annotated[tuple[str, ...], AS_TUPLE] | None = None
    """The encrypted resources that this migration stores uncompressed."""

    @property
    def receipt(self) -> str:
        """The value of MIGRATED_ANNOTATION that says that the next resource is done."""
        return f"{self.revision}/{''.join(self.pending[:1])}"

    @property
    def incomplete_receipt(self) -> str:
        """The value of MIGRATED_ANNOTATION that says that objects of the next resource were left."""
        return f"{self.receipt}/incomplete"

    @property
    def retry_request(self) -> str:
        """The value of MIGRATED_ANNOTATION that starts a migration again that has left objects."""
        return f"{self.revision}//retry"

    @property
    def has_ended(self) -> bool:
        """Whether the operator has nothing more to do, although objects may be left."""
        return self.phase is MigrationPhase.COMPLETE or self.reason == OBJECTS_LEFT


class CompressionCondition(StrEnum):
    """Condition types of a StorageCompressionConfiguration."""

    READY = "Ready"
    VALID = "Valid"
    PUBLISHED = "Published"
    AUDITED = "Audited"
    DAMAGED = "Damaged"
    CONVERGED = "Converged"
    REVERSIBLE = "Reversible"
    FITS = "Fits"
    MIGRATED = "Migrated"
    SURVIVES_UPGRADE = "SurvivesUpgrade"
    READABLE = "Readable"


class StorageCompressionStatus(ResourceStatus):
    """What became of the policy, and what is stored."""

    cluster_id: MemberId | None = None
    config_map: str | None = None
    hash: str | None = None
    api_server: ApiServerStatus | None = None
    last_audit: AuditStatus | None = None
    gateways: GatewaysStatus | None = None
    api_servers: Annotated[tuple[ApiServerRow, ...], readable(ApiServerRow, "address")] | None = (
        None
    )
    migration: MigrationStatus | None = None


class StorageCompressionConfiguration(CustomResource):
    """One StorageCompressionConfiguration as the API server has it."""

    spec: StorageCompressionSpec
