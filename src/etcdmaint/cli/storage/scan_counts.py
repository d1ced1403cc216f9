"""Builds the report of `storage scan` from the counts that the scan has collected.

`ScanCounts` joins the current values with their old revisions and with an earlier scan. `build_report` adds the
lists of notable keys and the exit code. Keys contain the names of objects, so with --redact they are shortened
here, before they get into any form of the report.
"""

from __future__ import annotations

from dataclasses import dataclass

from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.source.scanning import Reading, ScanOptions
from etcdmaint.cli.storage.saved_scan import TopLevelScan
from etcdmaint.cli.storage.scan_report import (
    OldRevisions,
    ScannedForm,
    ScannedGroup,
    ScannedKey,
    ScannedResource,
    ScanReport,
)
from etcdmaint.compression.resources import OTHERS_ROW_NAME, Keyspace, printable_text
from etcdmaint.compression.stored_value import ValueContent
from etcdmaint.storage.account import may_hold_leases
from etcdmaint.storage.groups import BoundedCounts, Group, GroupBy, ValueCount
from etcdmaint.storage.history import RevisionHistory
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.statistics import KeyRecord, ResourceStatistics, StorageStatistics

# How much --redact shows of a key that belongs to no resource.
_REDACTED_KEY_LENGTH = 16


@dataclass(frozen=True, slots=True)
class ScanCounts:
    """The raw counts of a scan."""

    progress: ScanProgress
    statistics: StorageStatistics
    by: GroupBy
    groups: BoundedCounts[Group]
    past: RevisionHistory | None
    """The old revisions, if they were read."""
    since: dict[Group, int] | None
    """Each group's bytes in an earlier scan, if one was given to compare with."""

    def rows(self, *, redact: bool) -> list[ScannedGroup]:
        """Return each group with its history and growth. The one that grew most, or the largest, is first.

        `redact` cuts the name of a key that belongs to no resource.
        """
        live = dict(self.groups.counts)
        if self.by is GroupBy.RESOURCE:
            live = {Group(row.name): row.total for row in self.statistics}
        old = self.past.groups.counts if self.past else {}
        earlier_bytes = self.since or {}
        # A scan that release 0.1.0 has saved groups other applications' keys by top-level folder. Regroup ours,
        # so that the two can be compared.
        if isinstance(earlier_bytes, TopLevelScan):
            live = earlier_bytes.regroup(live)
            old = earlier_bytes.regroup(old)

        foreign_names = {row.name for row in self.statistics if not row.is_kubernetes_resource}
        rows = []
        for group in {**live, **old, **earlier_bytes}:
            live_count = live.get(group, ValueCount())
            old_count = old.get(group, ValueCount())
            growth = live_count.bytes - earlier_bytes.get(group, 0)
            may_be_key = group.resource in foreign_names or "/" in group.resource
            rows.append(
                ScannedGroup(
                    resource=_redact_row_name(group.resource)
                    if redact and may_be_key
                    else group.resource,
                    namespace=group.namespace,
                    owner=group.by,
                    values=live_count.values,
                    bytes=live_count.bytes,
                    old_revisions=old_count.values if self.past else None,
                    old_bytes=old_count.bytes if self.past else None,
                    grown_bytes=None if self.since is None else growth,
                )
            )
        # To bound memory, the smallest groups may have been merged into `others`.
        if self.groups.others.values:
            others = self.groups.others
            rows.append(ScannedGroup(OTHERS_ROW_NAME, "", "", others.values, others.bytes))
        return sorted(
            rows, key=lambda row: (-(row.grown_bytes or 0), -row.bytes - (row.old_bytes or 0))
        )


async def build_report(
    etcd: Reading, scope: ScanOptions, scanned: ScanCounts, *, redact: bool
) -> ScanReport:
    """Build the report of a scan."""
    statistics = scanned.statistics
    progress = scanned.progress
    past = scanned.past
    origin = await etcd.origin()

    def name(key: bytes) -> str:
        return _redact_key(key, scope.keyspace) if redact else printable_text(key)

    def keys(records: list[KeyRecord]) -> list[ScannedKey]:
        return [
            ScannedKey(
                key=name(record.key),
                size=record.size,
                writes=record.version,
                form=str(record.form),
                revision=record.mod_revision,
                lease=f"{record.lease:x}",
                content=record.form.content,
                provider=record.form.provider,
                key_name=record.form.key_name,
                uncompressed_size=record.uncompressed_size,
            )
            for record in records
        ]

    total = statistics.total
    key_bytes = sum(row.key_bytes for row in statistics)
    of_file = origin.cluster_id is None
    beside_keys = {}
    # After a scan of all keys, count leases and the like too. A running etcd lists all its leases in one
    # answer, so it is asked only if over a tenth of the bytes in use is not live data.
    if not scope.resources and (
        of_file or may_hold_leases(origin.db_size_in_use or 0, total.bytes + key_bytes)
    ):
        beside_keys = await etcd.non_key_bytes()
    exit_code_of_values = _exit_code(statistics, with_keys=scope.chain is not None)
    return ScanReport(
        beside_keys=beside_keys,
        source=origin.name,
        member=origin.member,
        kms_calls=scope.chain.kms_calls if scope.chain else None,
        cluster_id=origin.cluster_id,
        fault=origin.fault,
        revisions=progress.revisions,
        consistent=progress.consistent and not origin.fault,
        whole=not scope.resources,
        values=total.values,
        bytes=total.bytes,
        key_bytes=key_bytes,
        db_size=origin.db_size,
        db_size_in_use=origin.db_size_in_use,
        resources=[resource_row(row, redact=redact) for row in statistics],
        by=scanned.by,
        groups=scanned.rows(redact=redact),
        damaged=keys(statistics.damaged),
        newer=keys(statistics.newer),
        near_limit=keys(statistics.near_limit),
        largest=keys(statistics.largest),
        most_written=keys(statistics.most_written),
        history=_describe_history(past) if past else "",
        most_old_revisions=[
            OldRevisions(name(key), number, size)
            for number, key, size in (past.most_old_revisions if past else ())
        ],
        exit_code=ExitCode.CORRUPT if origin.fault else exit_code_of_values,
    )


def _redact_key(key: bytes, keyspace: Keyspace) -> str:
    """Cut a key after its namespace."""
    location = keyspace.locate(key)
    if location is None:
        ellipsis = "…" if len(key) > _REDACTED_KEY_LENGTH else ""
        return printable_text(key[:_REDACTED_KEY_LENGTH]) + ellipsis
    namespace = (
        f"{location.namespace}/".encode("utf-8", "surrogateescape") if location.namespace else b""
    )
    return printable_text(keyspace.prefix(location.group, location.resource) + namespace) + "…"


def _redact_row_name(name: str) -> str:
    """Redact the name of a row that is no known resource, because it may be a whole key."""
    # The first folder, such as /app/ of /app/users/42.
    folder = name[: name.find("/", 1) + 1]
    if folder not in ("", name, "/registry/"):
        return folder + "…"
    if name.endswith("/") or len(name) <= _REDACTED_KEY_LENGTH:
        return name
    return name[:_REDACTED_KEY_LENGTH] + "…"


def resource_row(row: ResourceStatistics, *, redact: bool) -> ScannedResource:
    """Build the row of a resource; `redact` cuts the name of a key that belongs to no resource."""
    return ScannedResource(
        resource=row.name
        if row.is_kubernetes_resource or not redact
        else _redact_row_name(row.name),
        known=row.is_kubernetes_resource,
        values=row.total.values,
        bytes=row.total.bytes,
        writes=row.writes,
        damaged=row.damaged,
        newer=row.newer,
        near_limit=row.near_limit,
        stale=row.stale.values if row.rule else None,
        undecided=row.undecided if row.rule else None,
        forms=[ScannedForm(*form, count.values, count.bytes) for form, count in row.forms.items()],
        key_bytes=row.key_bytes,
    )


def _describe_history(history: RevisionHistory) -> str:
    """Say which old revisions were counted."""
    if history.exact:
        return (
            f"Old revisions from {history.oldest} to {history.newest}, with all that were deleted."
        )
    part = (
        "" if history.complete else " etcd compacted during the scan, so the counts are incomplete."
    )
    return (
        f"Old revisions from {history.oldest} to {history.newest}. Sizes are estimates, and keys that were "
        f"created and deleted in that time are not counted.{part}"
    )


def _exit_code(statistics: StorageStatistics, *, with_keys: bool) -> int:
    """Return the lowest exit code of what was found. Without keys, an encrypted value is no fault."""
    contents = {form.content for row in statistics for form in row.forms}
    # A key of Kubernetes must have an object, so there an unrecognized or empty value is damage.
    has_damaged_object = any(
        row.is_kubernetes_resource
        and row.count_with_content(ValueContent.OPAQUE, ValueContent.EMPTY)
        for row in statistics
    )
    if has_damaged_object or contents & {
        ValueContent.CHECKSUM,
        ValueContent.ENVELOPE,
        ValueContent.UNDECRYPTABLE,
    }:
        return ExitCode.CORRUPT
    if ValueContent.NEWER in contents:
        return ExitCode.NEWER
    if ValueContent.MALFORMED in contents:
        return ExitCode.MALFORMED
    return ExitCode.NO_KEY if with_keys and ValueContent.ENCRYPTED in contents else ExitCode.DONE
