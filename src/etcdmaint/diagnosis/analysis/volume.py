"""Reports a data volume that is full before the quota is, or has no room for an advised command. Pure.

A member whose volume is full exits. A compaction and a defragmentation both need room on the volume before they
free any, so the steps that make room have to come first. `conclusions.py` and `planning/space.py` pass their
findings through here for that. *Leftovers* are the files of a defragmentation that has not finished.

A *rescue* compacts and defragments a full etcd, and disarms its alarm NOSPACE.

A `Disk` is a member's volume. If it is not `measured`, it is estimated from a stated or recorded size.
`facts.data_directory_disk` is the volume of a data directory that was read as a file.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.diagnosis.analysis.step_groups import flatten_steps, group_steps, without_steps
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel, StepPurpose
from etcdmaint.diagnosis.model.calls import AdvisedCommand
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.raft_log import WAL_SEGMENT_BYTES
from etcdmaint.health.backups import BackupState, backup_state
from etcdmaint.health.room.disk import QUOTA_OVERRUN_BYTES, Disk, format_files
from etcdmaint.health.room.fit import max_copied_for_one_revision
from etcdmaint.quantities import format_size
from etcdmaint.storage.value_faults import REQUEST_LIMIT_BYTES

_Volumes = list[tuple[MemberReport, Disk]]
_COPYING = (AdvisedCommand.COMPACT, AdvisedCommand.DEFRAG, AdvisedCommand.RESCUE)
_AGAIN = AdviceStep(
    "Run `diagnose` again after that. Until then, do not compact, defragment or rescue: each needs room on the "
    "volume first.",
    effect=StepEffect.MEASURES,
)
_CANNOT_GROW = AdviceStep(
    "If the volume cannot grow, stop the writer. Then follow the last section of docs/runbooks/VolumeFull.md "
    "instead of the commands that wait for room.",
    role=StepPurpose.ALTERNATIVE,
)
_WAIT_FOR_ROOM = AdviceStep("Wait until the volume has room.", role=StepPurpose.WARNING)


def _known_volumes(facts: DiagnosisFacts) -> _Volumes:
    """Return the members whose disk is known, each with that disk, the one with the least room first."""
    volumes = ((each, each.disk) for each in facts.members_with_sizes if each.disk)
    return sorted(volumes, key=lambda each: each[1].free)


def nearly_full_volumes(facts: DiagnosisFacts) -> _Volumes:
    """Return the volumes that are nearly full, for which the check Space fails."""
    return [
        (member, disk)
        for member, disk in _known_volumes(facts)
        if disk.is_nearly_full(member.quota)
    ]


def _ending_first(facts: DiagnosisFacts) -> _Volumes:
    """Return the volumes that are full before any member reaches its quota."""
    quotas = (each.quota for each in facts.members_with_sizes if each.quota and each.quota > 0)
    quota = min(quotas, default=-1)
    return [
        (member, disk)
        for member, disk in _known_volumes(facts)
        # `db_size_limit_before_quota` is the file's size at which the volume is full, if that comes
        # before this quota.
        if member.quota and disk.db_size_limit_before_quota(quota)
    ]


def limiting_volumes(facts: DiagnosisFacts) -> _Volumes:
    """Return the volumes that are nearly full, or else those that are full before a quota is reached."""
    return nearly_full_volumes(facts) or _ending_first(facts)


def name_members_too_small_for(facts: DiagnosisFacts, quota: int) -> str:
    """Name the members whose volume would end before this quota, but is not nearly full yet."""
    small = (each for each in _known_volumes(facts) if each not in nearly_full_volumes(facts))
    return ", ".join(
        sorted(member.name for member, disk in small if disk.fills_before_quota(quota))
    )


def describe_limiting_volume(facts: DiagnosisFacts) -> str:
    """Return a blank and sentences on the first of the `limiting_volumes`; "" if there is none."""
    for member, disk in limiting_volumes(facts):
        is_first = 0 < member.usage < 1 and disk.fills_before_quota(member.quota)
        first = " The volume is full before the quota is." if is_first else ""
        return f" {member.name} has {disk.free_space_text}.{first} A member whose volume is full exits."
    return ""


def enlarge_volume_instead_of_quota(
    facts: DiagnosisFacts, condition: str, role: StepPurpose
) -> AdviceStep | None:
    """Return the step that enlarges a limiting volume, where a larger quota would gain nothing; else None."""
    if not (volumes := limiting_volumes(facts)):
        return None
    return replace(_enlarge(volumes, f"{condition}, enlarge"), raises_quota=True, role=role)


def _enlarge(volumes: _Volumes, verb: str = "Enlarge") -> AdviceStep:
    names = ", ".join(sorted(member.name for member, _ in volumes))
    size = volumes[0][1].volume
    is_stated = size and size.source is SizeSource.STATED
    also = "and correct spec.volumeSize" if is_stated else "or free space on it"
    return AdviceStep(
        f"{verb} the volume of {names}, {also} (docs/runbooks/VolumeFull.md).",
        role=StepPurpose.PREPARATION,
        effect=StepEffect.FREES_VOLUME,
    )


def describe_other_files(facts: DiagnosisFacts, volumes: _Volumes | None = None) -> str:
    """Say that other files take more of a nearly full volume than etcd's do; "" if they do not."""
    for member, disk in nearly_full_volumes(facts) if volumes is None else volumes:
        etcd_bytes = disk.size - disk.free
        if (other_bytes := facts.other_files_bytes.get(member.name, 0)) > etcd_bytes:
            theirs = f"{format_size(other_bytes)} of {member.name}'s volume"
            return f"other files take {theirs}, and etcd's take {format_size(etcd_bytes)}."
    return ""


def other_files_finding(facts: DiagnosisFacts) -> Finding | None:
    """Return the finding that other programs' files have nearly filled a volume; None if they have not.

    The caller asks only if etcd is neither nearly full nor growing.
    """
    volumes = nearly_full_volumes(facts)
    if not volumes or not all(describe_other_files(facts, [each]) for each in volumes):
        return None
    names = ", ".join(sorted(member.name for member, _ in volumes))
    remove = AdviceStep(
        f"Remove other programs' files from the volume of {names}, such as old backups, or enlarge it. "
        "`du -x` finds them. Delete nothing in etcd's data directory (docs/runbooks/VolumeFull.md).",
        role=StepPurpose.PREPARATION,
        effect=StepEffect.FREES_VOLUME,
    )
    summary = f"a volume is nearly full.{describe_limiting_volume(facts)}"
    steps = (*_delete_leftovers(volumes), remove, _AGAIN)
    return Finding(FindingLevel.AT_RISK, summary, describe_other_files(facts), steps=steps)


def add_steps_to_free_volumes(facts: DiagnosisFacts, finding: Finding) -> Finding:
    """Return the finding on space with first steps that make room on the volumes, where that is needed.

    It is needed on volumes that are nearly full, or too small for the copy that the advised rescue writes.
    """
    volumes = nearly_full_volumes(facts)
    steps = finding.steps
    if not volumes and any(StepEffect.DISARMS in each.effect for each in steps):
        volumes = [
            each for each in _known_volumes(facts) if _min_copy_bytes(facts, each[1]) > each[1].free
        ]
        for member, disk in volumes[:1]:
            copy = format_size(_min_copy_bytes(facts, disk))
            shortage = f"{member.name} has {disk}. A copy of its live data needs {copy}."
            finding = replace(finding, summary=f"{finding.summary} {shortage}")
    if not volumes:
        return finding
    if others := describe_other_files(facts, volumes):
        finding = replace(finding, cause=f"{finding.cause} Besides, {others}")
    steps = without_steps(steps, lambda each: each.effect is StepEffect.FREES_VOLUME)
    # If the copy does not fit next to leftovers, only the writer is stopped, and `diagnose` is run again.
    if any(disk.leftovers and _min_copy_bytes(facts, disk) > disk.free for _, disk in volumes):
        stop = (
            each for each in group_steps(steps) if each.main_step.effect is StepEffect.STOPS_WRITER
        )
        steps = (*flatten_steps(stop), _AGAIN)
    # If the largest possible copy does not fit, the commands that copy have to wait for room.
    elif any(map(_needs_disk, steps)) and any(
        _max_copy_bytes(facts, disk) > disk.free for _, disk in _known_volumes(facts)
    ):
        steps = (_CANNOT_GROW, *_once_there_is_room(steps))
    return replace(finding, steps=(*_delete_leftovers(volumes), _enlarge(volumes), *steps))


def add_steps_after_failed_defrag(facts: DiagnosisFacts, finding: Finding) -> Finding:
    """Make the commands that need disk wait for room, if a defragmentation has filled a member's volume.

    This applies only to a volume that cannot be measured from here.
    """
    unseen = (each for each in facts.members if not (each.disk and each.disk.measured))
    names = ", ".join(
        each.name for each in unseen if each.member_id in facts.member_ids_filled_by_defrag
    )
    if not (names and any(map(_needs_disk, finding.steps))):
        return finding
    first = AdviceStep(
        f"The last defragmentation of {names} has filled the volume. Unless that is mended, delete "
        "member/snap/db.tmp.* in the data directory, and enlarge the volume (docs/runbooks/VolumeFull.md).",
        role=StepPurpose.PREPARATION,
        effect=StepEffect.FREES_VOLUME,
    )
    return replace(finding, steps=(first, *_once_there_is_room(finding.steps)))


def data_directory_findings(facts: DiagnosisFacts) -> Iterator[Finding]:
    """Report a data directory on a full volume, or with the copy of a defragmentation."""
    if (disk := facts.data_directory_disk) is None:
        return
    summary = f"the volume of this directory has {format_size(disk.free_bytes)} free."
    steps = []
    if is_full := _directory_is_full(facts):
        summary += (
            " If the member runs on this volume, that can stop it, and keep it from starting."
        )
    if disk.failed_defrag_copies:
        summary += (
            f" A defragmentation that has not finished has written "
            f"{format_files(disk.failed_defrag_copies)}."
        )
        # A locked database is not read, but not every file system has locks.
        text = "Unless etcd or etcdutl is running on this directory, delete member/snap/db.tmp.* in it."
        steps.append(AdviceStep(text, role=StepPurpose.PREPARATION, effect=StepEffect.FREES_VOLUME))
    if is_full or steps:
        text = "If the member's own volume is full, make room on it (docs/runbooks/VolumeFull.md)."
        yield Finding(
            FindingLevel.AT_RISK if is_full else FindingLevel.CHECKED,
            summary,
            steps=(*steps, AdviceStep(text, effect=StepEffect.FREES_VOLUME)),
        )


def add_step_for_full_directory(facts: DiagnosisFacts, finding: Finding) -> Finding:
    """Put room before the commands that copy, if the volume of a data directory is full."""
    if not (_directory_is_full(facts) and any(map(_needs_disk, finding.steps))):
        return finding
    first = AdviceStep(
        "If the member runs on this volume, make room on it first (docs/runbooks/VolumeFull.md).",
        role=StepPurpose.PREPARATION,
        effect=StepEffect.FREES_VOLUME,
    )
    return replace(finding, steps=(first, *finding.steps))


def _directory_is_full(facts: DiagnosisFacts) -> bool:
    disk = facts.data_directory_disk
    # With a write-ahead log on it, the volume needs room for one more file of that log; otherwise for 2 MiB.
    return disk is not None and disk.free_bytes < (
        WAL_SEGMENT_BYTES if disk.wal_bytes else QUOTA_OVERRUN_BYTES
    )


def _delete_leftovers(volumes: _Volumes) -> Iterator[AdviceStep]:
    for member, disk in volumes:
        if disk.leftovers:
            yield AdviceStep(
                f"Delete {disk.leftover_names}, which a failed defragmentation of {member.name} has left. "
                "etcd does not use it.",
                role=StepPurpose.PREPARATION,
                effect=StepEffect.FREES_VOLUME,
            )


def _min_copy_bytes(facts: DiagnosisFacts, disk: Disk) -> int:
    """Return the least bytes that a defragmentation writes after a compaction."""
    live = facts.live_bytes_range.least if facts.live_bytes_range else facts.live_bytes or 0
    return disk.space_for_copy(min(live, disk.status.db_size_in_use))


def _max_copy_bytes(facts: DiagnosisFacts, disk: Disk) -> int:
    """Return the most bytes that a compaction writes, or the defragmentation after it."""
    copied = disk.status.db_size_in_use
    # A sample can miss large values. While a snapshot is read, no copy takes the place of an earlier one.
    if (
        facts.live_bytes_range
        and not facts.live_bytes_are_sampled
        and backup_state(disk.metrics) is BackupState.NO
    ):
        # The page at which a batch of deletions ends is copied with the old values that are still on it.
        live = facts.live_bytes_range.most + sum(facts.non_key_bytes.values())
        copied = min(copied, live + max_copied_for_one_revision(REQUEST_LIMIT_BYTES))
    return disk.space_for_copy(copied)


def _needs_disk(step: AdviceStep) -> bool:
    return step.call is not None and step.call.verb in _COPYING


def _once_there_is_room(steps: Iterable[AdviceStep]) -> Iterator[AdviceStep]:
    """Yield the steps, with a warning to wait for room before each command that needs disk."""
    for step in (each for each in steps if each != _WAIT_FOR_ROOM):
        yield from (_WAIT_FOR_ROOM, step) if _needs_disk(step) else (step,)
