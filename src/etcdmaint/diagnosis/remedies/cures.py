"""Advises the settings that keep etcd from filling up again, with figures for this etcd. Does no I/O.

A compaction or a defragmentation makes room only once. Old revisions (the history) pile up again unless the
retention, the interval between compactions, is short enough for the write rate and the quota.

The file first works out the retention that fits and advises it (`history_steps`). Then come the steps that
raise the quota, that turn on quota protection (etcdmaint's service that compacts early and rescues a full
etcd), and that schedule defragmentations. No setting is advised where it is known to be on already.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from etcdmaint.api.custom_resources.protection import (
    MIN_CRITICAL_HISTORY_SECONDS,
    MIN_HISTORY_SECONDS,
)
from etcdmaint.api.fields import MIN_KUBERNETES_COMPACTION_INTERVAL
from etcdmaint.diagnosis.analysis import volume
from etcdmaint.diagnosis.analysis.quotas import (
    LARGEST_QUOTA,
    TARGET_USAGE,
    all_fit_shared_quota,
    comparable_quota,
    db_sizes_and_quotas,
    raised_quota,
    shared_quota,
)
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, StepPurpose
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.model.pace import USUAL_COMPACTION_SECONDS
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.filling import seconds_that_fit
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE
from etcdmaint.host.installer import EtcdInstaller
from etcdmaint.quantities import format_duration, format_list, format_size, rough_duration

_CONFIG_FILE = (
    "With --config-file, etcd ignores flags: change that file instead. If an ETCD_ variable has the setting, "
    "change the variable: with both, etcd does not start."
)
_RETENTION_CHOICES_SECONDS = (
    MIN_CRITICAL_HISTORY_SECONDS,
    15,
    20,
    30,
    45,
    60,
    120,
    180,
    USUAL_COMPACTION_SECONDS,
)
# History peaks at two intervals. The third is for the compaction itself, and for a rate that varies.
_INTERVALS_OF_HISTORY = 3
_RAISES = StepEffect.RAISES_QUOTA | StepEffect.RECONFIGURES
_HOW_TO_RAISE = "(docs/how-to/raise-the-quota.md)"
_ENABLE_PROTECTION_PATCH = '{"spec":{"quotaProtection":{"earlyCompaction":true,"rescue":true}}}'


def where_flags_are(installer: EtcdInstaller | None) -> str:
    """Say what may keep a flag of etcd from taking effect; "" if nothing does."""
    return installer.flags if installer else _CONFIG_FILE


def how_to_restart(facts: DiagnosisFacts) -> str:
    """Say how a larger quota takes effect; "" if the page that its step links says enough."""
    installer = facts.installer
    if not (installer and installer.restart):
        return ""
    # The command may return at once, and RKE2's old etcd goes on answering for a while.
    restart = f"Then run `{installer.restart}`, and wait until `{facts.command('status')}` shows the new quota."
    is_alone = len(facts.file.members if facts.file else facts.members) == 1
    others = " Do both on the host of each member that needs it, one at a time."
    return restart if is_alone else restart + others


def _prevention(text: str, effect: StepEffect = StepEffect.LIMITS_HISTORY) -> AdviceStep:
    return AdviceStep(text, role=StepPurpose.PREVENTION, effect=effect)


def _history_bytes_per_second(facts: DiagnosisFacts) -> float:
    """Return the bytes of history a second. In a pause or a burst, take the mean since the member's start."""
    if (rates := facts.growth_rates) is None:
        return 0.0
    return (
        rates.history_bytes_per_second
        if rates.history_bytes_per_second and not rates.is_burst
        else rates.mean_bytes_per_second
    )


def _size_limit(facts: DiagnosisFacts) -> int:
    """Return the smallest size at which a quota or a volume is full; without any, that of the largest file."""
    quotas = [limit for each in facts.members_with_sizes if (limit := each.size_limit_bytes)]
    return min(quotas or [each.db_size or 0 for each in facts.members_with_sizes[:1]], default=0)


def _live_bytes(facts: DiagnosisFacts) -> int:
    """Return the most bytes that live data may take, with leases, users and roles."""
    live = facts.live_bytes_range.most if facts.live_bytes_range else facts.live_bytes or 0
    return live + sum(facts.non_key_bytes.values())


def _advised_retention(facts: DiagnosisFacts) -> float:
    """Return the retention to advise, in seconds.

    Kubernetes keeps its usual one beside quota protection, which compacts earlier only while it has to.
    """
    if (
        facts.is_kubernetes
        and facts.has_quota_protection is not False
        and not volume.limiting_volumes(facts)
    ):
        return USUAL_COMPACTION_SECONDS
    return _fitting_retention(facts)


def _fitting_retention(facts: DiagnosisFacts) -> float:
    """Return the longest of the usual retentions whose history fits, else the shortest, in seconds.

    For example, a limit of 1,000 MB with 200 MB of live data leaves 600 MB for history. At 3 MB a second that
    lasts 200 seconds, which has to cover three intervals, so the retention is 60 seconds.
    """
    size = _size_limit(facts)
    live = _live_bytes(facts)
    # History may fill etcd up to 80 %. With much live data, it may take half of what is left.
    seconds_of_room = seconds_that_fit(
        max(float(NEARLY_FULL_SHARE * size) - live, (size - live) / 2),
        _history_bytes_per_second(facts),
    )
    return max(
        (
            each
            for each in _RETENTION_CHOICES_SECONDS
            if _INTERVALS_OF_HISTORY * each <= seconds_of_room
        ),
        default=_RETENTION_CHOICES_SECONDS[0],
    )


def _present_retention(facts: DiagnosisFacts) -> float:
    """Estimate the present retention in seconds, as half of the peak of history; infinity if not known."""
    return facts.growth_rates.retention.most / 2 if facts.growth_rates else math.inf


def _needed_bytes(facts: DiagnosisFacts) -> float:
    """Return the bytes of the live data, and of the present writes' history at the retention that fits."""
    rate = (
        _history_bytes_per_second(facts)
        if facts.growth_rates and facts.growth_rates.history_bytes_per_second
        else 0.0
    )
    return (
        _live_bytes(facts)
        + _INTERVALS_OF_HISTORY * min(_fitting_retention(facts), _present_retention(facts)) * rate
    )


def regular_compaction_step(facts: DiagnosisFacts) -> AdviceStep:
    """Return the step that has history compacted at an interval that fits: by the API servers, or by etcd."""
    retention = _advised_retention(facts)
    interval = format_duration(retention)
    rate = _history_bytes_per_second(facts) if retention == _fitting_retention(facts) else 0.0
    mean = (
        ", the mean since etcd started"
        if facts.growth_rates and facts.growth_rates.history_bytes_per_second != rate
        else ""
    )
    explanation = (
        f" That is for {format_size(round(rate))} of history a second{mean}." if rate else ""
    )
    lost = (
        "Clients" if facts.is_kubernetes else "Older revisions can no longer be read, and clients"
    )
    explanation += f" {lost} that are further behind must list again."
    # The present setting is never certain: a full or idle etcd skips compactions, and a mean outlives a change.
    already_short = "have this or less already (0 means never),"
    lead = f"Keep history short. Unless they {already_short}"
    if facts.is_kubernetes:
        if retention < MIN_KUBERNETES_COMPACTION_INTERVAL and (
            facts.connection or facts.has_operator
        ):
            explanation += " The operator's spec.compaction.interval cannot be that short."
        return _prevention(
            f"{lead} start the API servers with --etcd-compaction-interval={interval}.{explanation}"
        )
    # The keys could not be counted, so this may be Kubernetes' etcd all the same.
    if facts.live_bytes is None:
        lead = f"Unless kube-apiserver compacts this etcd, or the members {already_short}"
    return _prevention(
        f"{lead} restart the members one at a time with --auto-compaction-mode=periodic and "
        f"--auto-compaction-retention={interval}.{explanation}",
        StepEffect.LIMITS_HISTORY | StepEffect.RECONFIGURES,
    )


def history_steps(facts: DiagnosisFacts, *, is_pressing: bool) -> Iterator[AdviceStep]:
    """Yield the steps that keep history from filling etcd.

    `is_pressing`: history has filled etcd, or will within minutes. Each step comes only where it applies, in
    this order: a shorter retention, a larger quota, quota protection, and a new diagnosis after the rescue. If
    a volume is the limit, the step that enlarges it replaces the last three.
    """
    rates = facts.growth_rates
    retention = _advised_retention(facts)
    present = _present_retention(facts)
    burst = bool(rates and rates.is_burst)
    # A new retention takes a restart, so it must be over a quarter shorter.
    is_worth_a_restart = 4 * retention < 3 * present
    # If etcd is compacted regularly already, a burst of writes is no reason for a lasting change.
    is_only_a_burst = burst and rates is not None and rates.retention.is_regular
    if is_worth_a_restart and not is_only_a_burst:
        yield regular_compaction_step(facts)
    # Quota protection acts near the quota, which a smaller volume never reaches.
    if enlarge := volume.enlarge_volume_instead_of_quota(
        facts, "If the writes must go on", StepPurpose.PREVENTION
    ):
        yield enlarge
        return
    if (
        rates
        and rates.history_bytes_per_second
        and _needed_bytes(facts) > NEARLY_FULL_SHARE * _size_limit(facts)
    ):
        yield raise_quota_step(facts, "If the writes must go on", StepPurpose.PREVENTION)
    # None means that quota protection has run here once, and may have ended since.
    protection_is_uncertain = facts.has_quota_protection is None
    relies_on_protection = protection_is_uncertain and retention > _fitting_retention(facts)
    if is_pressing or burst or relies_on_protection:
        yield _protection(facts)
    if AlarmKind.NOSPACE in facts.alarms and not facts.file:
        yield _prevention(
            "Run `diagnose` again after the rescue. It can then measure the writes, and says which retention "
            "or quota they need.",
            StepEffect.MEASURES,
        )


def _only_volume_is_too_small(facts: DiagnosisFacts, history: int) -> bool:
    """Whether a volume ends first, and live data and so much history would have room in the quota."""
    # A quota that is not known counts as too small under NOSPACE, and otherwise as large enough.
    unknown = 0 if AlarmKind.NOSPACE in facts.alarms else math.inf
    quota = min((comparable_quota(each) for _, each in db_sizes_and_quotas(facts)), default=unknown)
    in_use = min((each.db_size_in_use or 0 for each in facts.members_with_sizes), default=0)
    live = in_use if facts.live_bytes is None else _live_bytes(facts)
    return bool(volume.limiting_volumes(facts)) and live + history <= TARGET_USAGE * quota


def _smallest_quota(facts: DiagnosisFacts) -> int:
    return min(
        (each for _, each in db_sizes_and_quotas(facts) if each > 0), default=_size_limit(facts)
    )


def larger_quota(facts: DiagnosisFacts) -> int:
    """Return the quota to advise, or 0 if a member's present quota is not known.

    That is usually twice the present one, or more if data and history would nearly fill that.
    """
    # Without the real quota, any size could be below it: the file may have shrunk.
    if not all(each.quota for each in facts.members_with_sizes):
        return 0
    # The installer's settings may have a larger quota already, which waits for a restart.
    pending = facts.installer.pending_quota if facts.installer else 0
    return max(
        raised_quota(db_sizes_and_quotas(facts), _smallest_quota(facts), _needed_bytes(facts)),
        pending,
    )


def raise_quota_step(
    facts: DiagnosisFacts, condition: str, role: StepPurpose, history: int = 0
) -> AdviceStep:
    """Return the step that sets `larger_quota`, or that enlarges the volume if only that is too small.

    Its text begins with `condition`, such as "To make room" or "If the writes must go on". So many bytes of
    `history` are to be kept.
    """
    if _only_volume_is_too_small(facts, history) and (
        enlarge := volume.enlarge_volume_instead_of_quota(facts, condition, role)
    ):
        return enlarge
    if not (size := larger_quota(facts)):
        # The quota is not known, so the person has to compare.
        live = "the live data" if facts.live_bytes is None else format_size(_live_bytes(facts))
        return AdviceStep(
            f"{condition}, check whether {live} is over 80% of the members' quota. If so, double their "
            f"--quota-backend-bytes {_HOW_TO_RAISE}.",
            raises_quota=True,
            role=role,
            effect=_RAISES,
        )
    how = "and restart the members one at a time. Each needs"
    if facts.is_stopped_members_file:
        how = "in the settings of each member, or of the application that embeds it. Each needs"
    elif len(facts.members) == 1 and not facts.file:
        how = "and restart etcd. It needs"
    text = (
        f"{condition}, raise --quota-backend-bytes to {size} ({format_size(size)}) {how} "
        f"{format_size(2 * size)} on its disk, beside the write-ahead log {_HOW_TO_RAISE}."
    )
    if size > LARGEST_QUOTA:
        text += " etcd warns of a quota above 8Gi."
    if facts.growth_rates and facts.growth_rates.live_bytes_per_second:
        seconds_gained = (size - _size_limit(facts)) / facts.growth_rates.live_bytes_per_second
        gained = rough_duration(60 * math.ceil(seconds_gained / 60))
        text += f" While live data grows as it does now, that gains at most {gained}."
    return _setting_quota(facts, text, size, role)


def same_quota_step(facts: DiagnosisFacts) -> AdviceStep:
    """Return the step that gives all members the same quota."""
    files = db_sizes_and_quotas(facts)
    size = shared_quota(files)
    if not all_fit_shared_quota(files):
        size = raised_quota(files, _smallest_quota(facts), _needed_bytes(facts))
    names = sorted(
        each.name
        for each in facts.members_with_sizes
        if each.quota and comparable_quota(each.quota) != comparable_quota(size)
    )
    how = "" if len(names) == 1 else ", one at a time"
    who = format_list(names or ["the members"])
    text = f"Restart {who} with --quota-backend-bytes={size}{how} {_HOW_TO_RAISE}."
    return _setting_quota(facts, text, size, StepPurpose.CURE)


def _setting_quota(facts: DiagnosisFacts, text: str, size: int, role: StepPurpose) -> AdviceStep:
    """Return a step that sets the quota to `size`, with the installer's command and a word on small volumes.

    A quota that a volume has no room for would trade NOSPACE for a member that exits.
    """
    effect = _RAISES
    if size > 0 and (names := volume.name_members_too_small_for(facts, size)):
        text += f" First enlarge the volume of {names}: it is too small for that quota."
        effect |= StepEffect.FREES_VOLUME
    gain = size - _smallest_quota(facts) if size > 0 else None
    command = ""
    # Where a member restarts by itself, the step's own words suffice.
    if (installer := facts.installer) and installer.restart:
        command = installer.set_quota_command(size)
        text += f" For {installer.name}, {installer.describe_setting_quota(size)}{':' if command else '.'}"
    return AdviceStep(
        text, command, raises_quota=True, role=role, effect=effect, expected_bytes_gained=gain
    )


def _protection(facts: DiagnosisFacts) -> AdviceStep:
    """Return the step that turns on quota protection, by the means that fit how this etcd was reached."""
    # True if it was set up. None if etcd only shows that it has run here once.
    if facts.has_quota_protection:
        return _prevention(
            "Quota protection was set up for this etcd. Check that it runs: its log says what holds it back.",
            StepEffect.MEASURES,
        )
    lead = "Turn on quota protection"
    if facts.has_quota_protection is None:
        lead = "Quota protection has run here before. If it no longer runs, turn it on"
    lead += ". It compacts early when etcd nears its quota, and drops all history if it is full."
    if not facts.is_kubernetes:
        lead += " Old revisions can no longer be read after that."
    chart = "If the chart made this connection, set its value connect.mode=protect instead."
    sizes = _sizes_to_state(facts)
    if facts.connection:
        namespace, _, name = facts.connection.partition("/")
        patch = (
            "patch",
            "--namespace",
            namespace,
            "ec",
            name,
            "--type",
            "merge",
            "--patch",
            _ENABLE_PROTECTION_PATCH,
        )
        return _prevention(
            f"{lead} Run `{facts.command_builder.command_for_host_cluster('kubectl', *patch)}`. {chart}{sizes}"
        )
    if facts.statefulset:
        return _prevention(
            f"{lead} Install the operator, run "
            f"`{facts.command('connect')}`, and set spec.quotaProtection of that EtcdConnection.{sizes}"
        )
    if facts.has_operator:
        fields = "earlyCompaction and rescue in spec.quotaProtection"
        return _prevention(f"{lead} Set {fields} of this etcd's EtcdConnection. {chart}{sizes}")
    keep = (
        f"--keep={MIN_HISTORY_SECONDS:g}s",
        f"--keep-when-critical={MIN_CRITICAL_HISTORY_SECONDS:g}s",
    )
    operator = ", or set spec.quotaProtection of its EtcdConnection" if facts.is_kubernetes else ""
    return _prevention(
        f"{lead} Run `{facts.command('protect', *keep)}` as a service{operator}.{sizes}"
    )


def _sizes_to_state(facts: DiagnosisFacts) -> str:
    """Return a blank and a sentence on the sizes without which protection is limited; "" if all are known."""
    if not facts.unknown_sizes:
        return ""
    if facts.connection:
        fields = " and ".join(f"spec.{each}Size" for each in facts.unknown_sizes)
        return f" Also set {fields} of the EtcdConnection, or protection is limited."
    if facts.statefulset or facts.has_operator:
        return " The condition Protected then names any size that you have to state."
    flags = " and ".join(f"--{each}-size" for each in facts.unknown_sizes)
    return f" Give the service {flags}, unless it runs on a member's host as etcd's user."


def defrag_policy_step(facts: DiagnosisFacts) -> AdviceStep:
    """Return the step that has etcd defragmented regularly, or that reports on the policy that it has."""
    if facts.defrag_policy:
        unread = (
            f"EtcdDefragPolicy {facts.defrag_policy} covers this etcd. Its condition Active says why it "
            "makes no run now."
        )
        return _prevention(" ".join(facts.policy_reports) or unread, StepEffect.MEASURES)
    return _prevention(
        "If free pages keep returning and nothing defragments regularly, run `defrag` from a timer, or give "
        "the operator an EtcdDefragPolicy (`etcdmaint connect --policy`). If the chart made the connection, "
        "set its value connect.mode=protect instead, which also turns on quota protection.",
        StepEffect.NONE,
    )
