"""Builds the result of `storage scan`, and prints it: as tables for people, or as JSON or YAML.

A value's *form* is how it is stored: its format or compression, and its encryption. A row of the statistics is
`is_kubernetes_resource` if its keys belong to a Kubernetes resource; the report calls that `known`. A
report without a `cluster_id` is of a file, and not of a running member.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from etcdmaint.cli import console
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.source.scanning import Reading, ScanOptions
from etcdmaint.cli.storage.saved_scan import TopLevelScan
from etcdmaint.compression.resources import OTHERS_ROW_NAME, Keyspace, printable_text
from etcdmaint.compression.stored_value import StorageForm, ValueContent
from etcdmaint.quantities import format_count, format_size
from etcdmaint.storage.account import FREE, UNEXPLAINED, describe, divide, may_hold_leases
from etcdmaint.storage.groups import BoundedCounts, Group, GroupBy, ValueCount
from etcdmaint.storage.history import RevisionHistory
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.statistics import (
    KeyRecord,
    ResourceStatistics,
    StorageStatistics,
)
from etcdmaint.storage.value_faults import ValueFault, fault_of

_FAULTS = {
    ValueFault.DAMAGED: "damaged",
    ValueFault.NEWER: "in the format of a newer release",
    ValueFault.WRONG_KEY: "not decrypted by the key that they name",
    ValueFault.NO_KEY: "without a key in --encryption-config",
}
_MAX_KEY_NAMES = 5
# How much --redact shows of a key that belongs to no resource.
_REDACTED_KEY_LENGTH = 16
# The table shows this many groups. JSON has all.
_MAX_ROWS = 40


@dataclass(frozen=True, slots=True)
class ScannedForm:
    """Values of one form, and what they are encrypted with; bytes as stored, without the keys."""

    content: ValueContent
    provider: str
    key_name: str
    values: int
    bytes: int


@dataclass(frozen=True, slots=True)
class ScannedResource:
    """The counts of a resource, or, if it is not `known`, of other keys with a common beginning.

    `writes`: how often its keys were written since they were created. `near_limit`: values above 1 MiB
    without compression. `stale`: values that the policy would have written differently. `undecided`: values for
    which that is not known. Those two are None without a policy. `newer`: intact values that a newer release
    has compressed.
    """

    resource: str
    known: bool
    values: int
    bytes: int
    writes: int
    damaged: int
    near_limit: int
    stale: int | None
    undecided: int | None
    forms: list[ScannedForm]
    key_bytes: int = 0
    newer: int = 0


@dataclass(frozen=True, slots=True)
class ScannedKey:
    """A damaged, large or often written key; `writes` since it was created.

    `content`, `provider` and `key_name` make up `form`.
    `size` is as the value is stored, and limits apply to its `uncompressed_size`.
    """

    key: str
    size: int
    writes: int
    form: str
    revision: int
    lease: str
    content: str = ""
    provider: str = ""
    key_name: str = ""
    uncompressed_size: int = 0


@dataclass(frozen=True, slots=True)
class OldRevisions:
    """The number and the bytes of a key's revisions, apart from its newest one."""

    name: str
    old_revisions: int
    bytes: int


@dataclass(frozen=True, slots=True)
class ScannedGroup:
    """Objects of one resource, namespace and owner, as far as --by separates them, and their old revisions.

    `grown_bytes` is the growth since an earlier scan. Null for what was not read.
    """

    resource: str
    namespace: str
    owner: str
    values: int
    bytes: int
    old_revisions: int | None = None
    old_bytes: int | None = None
    grown_bytes: int | None = None


@dataclass(frozen=True, slots=True)
class ScanReport(console.CommandResult):
    """The result of a scan of one member or one file.

    Several `revisions` mean that the counts are not of a single moment. `db_size` and `db_size_in_use` are of
    the database's file, or None if the member does not report them. `fault`: what could not be read of a file.
    `whole`: all of etcd was read. `history`: a sentence on which old revisions were counted, or "" if none were
    read. `by`: what the `groups` are grouped by.
    """

    source: str
    cluster_id: int | None
    fault: str
    revisions: list[int]
    consistent: bool
    whole: bool
    values: int
    bytes: int
    key_bytes: int
    db_size: int | None
    db_size_in_use: int | None
    resources: list[ScannedResource]
    by: GroupBy
    groups: list[ScannedGroup]
    damaged: list[ScannedKey]
    near_limit: list[ScannedKey]
    largest: list[ScannedKey]
    most_written: list[ScannedKey]
    history: str
    most_old_revisions: list[OldRevisions]
    exit_code: int
    member: str | None = None
    kms_calls: dict[str, int] | None = None
    beside_keys: dict[str, int] = field(default_factory=dict)
    """The bytes of leases and the like, by part. They are estimates for a running etcd."""
    newer: list[ScannedKey] = field(default_factory=list)
    """Intact values that a newer release has compressed."""

    def print_for_people(self, *, wide: bool) -> None:
        """Print the tables. `wide` adds each key's revision and lease."""
        compared = any(row.grown_bytes is not None for row in self.groups)
        if self.by is GroupBy.RESOURCE and not (self.history or compared):
            self._print_resources()
        else:
            self._print_groups(compared=compared)
        console.print_line()
        console.print_line(self._source())
        if self.history:
            console.print_line(self.history)
        if self.db_size is not None and self.db_size_in_use is not None:
            console.print_line(self._file(self.db_size, self.db_size_in_use))
        key_fields = ("key", "size", "writes", "form", *(("revision", "lease") if wide else ()))
        has_compressed = any(row.uncompressed_size > row.size for row in self.near_limit)
        old_fields = ("name", "old_revisions", "bytes")
        for title, rows, fields in (
            ("Damaged values (at most 20 are listed):", self.damaged, key_fields),
            (
                "Intact values that only a newer release of etcdmaint can read (at most 20 are listed):",
                self.newer,
                key_fields,
            ),
            (
                "Values above 1 MiB (etcd takes 1.5 MiB in a request by default; at most 20 are listed):",
                self.near_limit,
                (*key_fields, "uncompressed_size") if has_compressed else key_fields,
            ),
            ("Largest values:", self.largest, key_fields),
            ("Most written keys since their creation:", self.most_written, key_fields),
            ("Keys with the most old revisions:", self.most_old_revisions, old_fields),
        ):
            if rows:
                console.print_line()
                console.print_line(title)
                console.print_rows(rows, *fields)

    def _print_resources(self) -> None:
        columns = ["RESOURCE", "FORM", "VALUES", "BYTES", "SHARE"]
        if any(row.stale is not None for row in self.resources):
            columns.append("STALE")
        rows = []
        for row in told_apart(self.resources):
            name_cell = row.resource
            stale_cell = f"{row.stale}{'?' if row.undecided else ''}"
            for each in sorted(row.forms, key=lambda form: -form.bytes):
                form = str(StorageForm(each.content, each.provider, each.key_name))
                share = f"{100 * each.bytes / max(self.bytes, 1):.1f}%"
                rows.append(
                    [name_cell, form, str(each.values), format_size(each.bytes), share, stale_cell]
                )
                # Only a resource's first form shows these.
                name_cell = stale_cell = ""
        rows.append(["all", "", str(self.values), format_size(self.bytes), "", ""])
        rows = [row[: len(columns)] for row in rows]
        console.print_table(columns, rows, numbers=frozenset(columns[2:]))

    def _print_groups(self, *, compared: bool) -> None:
        columns = ["resource"]
        if self.by is not GroupBy.RESOURCE:
            columns = ["namespace", *columns]
        if self.by in (GroupBy.OWNER, GroupBy.WRITER):
            columns.append("owner")
        columns += ["values", "bytes"]
        if self.history:
            columns += ["old_revisions", "old_bytes"]
        if compared:
            columns.append("grown_bytes")
        console.print_rows(self.groups[:_MAX_ROWS], *columns)
        if more := self.groups[_MAX_ROWS:]:
            console.print_line()
            console.print_line(
                f"{len(more)} more groups have {format_size(sum(row.bytes for row in more))}; -o json has "
                "them."
            )

    def _source(self) -> str:
        read = f"Read {format_count(self.values, 'key')} from {self.source} at revision"
        if len(self.revisions) == 1:
            return f"{read} {self.revisions[0]}."
        return (
            f"{read}s {self.revisions[0]} to {self.revisions[-1]}: etcd compacted during the scan, so the "
            "counts are not of a single moment."
        )

    def _file(self, size: int, in_use: int) -> str:
        """Say what the member's file consists of."""
        live = self.bytes + self.key_bytes
        if not self.whole:
            return f"That is {format_size(live)} of the database's file of {format_size(size)}."
        if self.cluster_id is None:
            # Of a file, `in_use` counts only the pages of keys.
            in_use += sum(self.beside_keys.values())
        # The bytes in use that neither live data nor leases and the like account for are UNEXPLAINED.
        parts = divide(in_use, {"live keys and values": live, **self.beside_keys})
        parts["other"] = parts.pop(UNEXPLAINED)
        listed = describe(parts | {FREE: max(size - in_use, 0)})
        text = f"The database's file has {format_size(size)}: {listed}."
        # Explain the other bytes only if they are over a tenth of the file.
        if 10 * parts["other"] > size:
            users = "" if self.cluster_id is None else ", or users and roles"
            text += (
                f" Other bytes may be history or unused space in pages{users}: `etcdmaint diagnose` "
                "estimates the history."
            )
        return text

    def failure(self) -> str:
        """Say which values the exit code stands for; "" for 0, and for a damaged file, which has its note."""
        if self.fault or self.exit_code == ExitCode.DONE:
            return ""
        numbers = Counter[ValueFault | None]()
        key_names = set[str]()
        for row in self.resources:
            for each in row.forms:
                form = StorageForm(each.content, each.provider, each.key_name)
                # `kms_calls` is None unless --encryption-config was given.
                value_fault = fault_of(
                    form, is_object=row.known, with_keys=self.kms_calls is not None
                )
                numbers[value_fault] += each.values
                if value_fault in (ValueFault.NO_KEY, ValueFault.WRONG_KEY):
                    key_names.add(printable_text(f"{each.provider} {each.key_name}".encode()))
        counts = ", ".join(
            f"{numbers[value_fault]} {words}"
            for value_fault, words in _FAULTS.items()
            if numbers[value_fault]
        )
        keys = f" ({', '.join(sorted(key_names)[:_MAX_KEY_NAMES])})" if key_names else ""
        return (
            f"exit code {int(self.exit_code)}, because values cannot be read: {counts}{keys}. "
            "`etcdmaint diagnose` says what to do"
        )


@dataclass(frozen=True, slots=True)
class ScanCounts:
    """The raw counts of a scan. `past` has the old revisions and `since` an earlier scan, if read."""

    progress: ScanProgress
    statistics: StorageStatistics
    by: GroupBy
    groups: BoundedCounts[Group]
    past: RevisionHistory | None
    since: dict[Group, int] | None

    def rows(self, *, redact: bool) -> list[ScannedGroup]:
        """Return each group with its history and growth. The one that grew most, or the largest, is first.

        `redact` cuts the name of a key that belongs to no resource.
        """
        unknown = {row.name for row in self.statistics if not row.is_kubernetes_resource}
        # By group: `live` counts the current values, `old` their old revisions, and `earlier_bytes` has the
        # sizes in the earlier scan.
        live = dict(self.groups.counts)
        if self.by is GroupBy.RESOURCE:
            live = {Group(row.name): row.total for row in self.statistics}
        old = self.past.groups.counts if self.past else {}
        earlier_bytes = self.since or {}
        # Release 0.1.0 grouped other applications' keys by top-level folder. Regroup ours, so that the two
        # compare.
        if isinstance(earlier_bytes, TopLevelScan):
            live = earlier_bytes.regroup(live)
            old = earlier_bytes.regroup(old)
        none = ValueCount()
        rows = []
        for group in {**live, **old, **earlier_bytes}:
            live_count = live.get(group, none)
            old_count = old.get(group, none)
            rows.append(
                ScannedGroup(
                    _cut(group.resource)
                    if redact and (group.resource in unknown or "/" in group.resource)
                    else group.resource,
                    *group[1:],
                    live_count.values,
                    live_count.bytes,
                    old_revisions=old_count.values if self.past else None,
                    old_bytes=old_count.bytes if self.past else None,
                    grown_bytes=None
                    if self.since is None
                    else live_count.bytes - earlier_bytes.get(group, 0),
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
        return _redacted(key, scope.keyspace) if redact else printable_text(key)

    def keys(records: list[KeyRecord]) -> list[ScannedKey]:
        return [
            ScannedKey(
                name(key),
                size,
                writes,
                str(form),
                revision,
                f"{lease:x}",
                *form,
                uncompressed_size=uncompressed,
            )
            for key, size, writes, revision, lease, form, uncompressed in records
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
        beside_keys = await etcd.beside_keys()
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
        exit_code=ExitCode.CORRUPT
        if origin.fault
        else _exit_code(statistics, with_keys=scope.chain is not None),
    )


def _redacted(key: bytes, keyspace: Keyspace) -> str:
    """Cut a key after its namespace."""
    location = keyspace.locate(key)
    if location is None:
        return (
            printable_text(key[:_REDACTED_KEY_LENGTH]) + "…"
            if len(key) > _REDACTED_KEY_LENGTH
            else printable_text(key)
        )
    namespace = (
        f"{location.namespace}/".encode("utf-8", "surrogateescape") if location.namespace else b""
    )
    return printable_text(keyspace.prefix(location.group, location.resource) + namespace) + "…"


def _cut(name: str) -> str:
    """Redact the name of a row that is no known resource, because it may be a whole key."""
    # The first folder, such as /app/ of /app/users/42.
    folder = name[: name.find("/", 1) + 1]
    if folder not in ("", name, "/registry/"):
        return folder + "…"
    return (
        name
        if name.endswith("/") or len(name) <= _REDACTED_KEY_LENGTH
        else name[:_REDACTED_KEY_LENGTH] + "…"
    )


def told_apart(rows: Sequence[ScannedResource]) -> list[ScannedResource]:
    """Number the rows whose names look the same because they were cut, for a table."""
    totals = Counter(row.resource for row in rows)
    numbers = Counter[str]()
    numbered = []
    for row in rows:
        numbers[row.resource] += 1
        number = f"#{numbers[row.resource]}" if totals[row.resource] > 1 else ""
        numbered.append(replace(row, resource=row.resource + number))
    return numbered


def resource_row(row: ResourceStatistics, *, redact: bool) -> ScannedResource:
    """Build the row of a resource; `redact` cuts the name of a key that belongs to no resource."""
    return ScannedResource(
        resource=row.name if row.is_kubernetes_resource or not redact else _cut(row.name),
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
