"""Advises the rescue of a full etcd, also where members are down, restart or do not vote. Pure.

The command `rescue` compacts, defragments, and disarms the alarm NOSPACE. `space_steps.py` and `space.py` add
these steps to the finding on space.

These fields of the `Facts` decide the steps:

- `silent`: the voters that do not answer. `accept_down`: the flags to go on without them; empty if one is known
  to run, or if half of the voters are missing.
- `restarted` and `statefulset`: members have just restarted, or run in Pods. A missing one may then come back.
- `file`: a database file was read instead of a running etcd. `is_stopped`: it is a stopped member's own.
- `held`: quota protection is *on hold*: it leaves NOSPACE armed, because the members lack room for more raft
  log.
- `raised_quota`: the quota that an earlier step of the plan sets.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis.facts import Evidence, Facts, Role, Step
from etcdmaint.diagnosis.findings.fragmentation import unsafe_warning
from etcdmaint.diagnosis.model.calls import Verb
from etcdmaint.diagnosis.model.effects import Effect
from etcdmaint.diagnosis.remedies.brake import brake_in_rescue
from etcdmaint.diagnosis.remedies.defrag_steps import advised_run, learners_of, shrink_learners
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd import offline_commands
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE, is_well_below_quota

_PROBE = Step(
    "If members restart by themselves, a liveness probe on /health may kill them: it fails under NOSPACE. "
    "Change the probe to /health?exclude=NOSPACE&serializable=true.",
    role=Role.NOTE,
)
_LOCK_IS_HELD = "Another client holds the lock that a rescue takes."


def rescue_steps(facts: Facts, flood: Evidence | None, gain: int | None = None) -> Iterator[Step]:
    """Yield the `rescue` step, with what has to come before and after it.

    `flood` is the group whose writer may need a brake, which denies its new objects. `gain` is the bytes that
    the rescue is expected to free.
    """
    down_flags = facts.accept_down
    learners = full_learners(facts)
    # A member that is named as down, and comes back, would be left full.
    call = advised_run(facts, Verb.RESCUE, accept_down=not _awaits_members(facts))
    if facts.is_stopped:
        yield from _plain_etcd(facts)
    # A learner's file can shrink only once history is dropped. If the bytes in use leave room in the quota,
    # the learners are shrunk first. Otherwise that follows the rescue, which compacts, and is then run again.
    learners_can_shrink = all(
        is_well_below_quota(each.db_size_in_use, each.quota) for each in learners
    )
    yield from shrink_learners(facts, learners if learners_can_shrink else [], Role.PREPARATION)
    lead = "Make etcd accept writes again"
    # A sentence on why a rescue seems to be running, or "". Under NOSPACE, a *ticket* serves as its lock.
    sign_of_rescue = facts.rescuing or _LOCK_IS_HELD * facts.ticket_held
    # Quota protection that is on hold leaves the rescue to a person, so waiting for it would not help.
    if sign_of_rescue and facts.held:
        yield Step(
            f"Make sure that no other person runs a rescue. {sign_of_rescue}", role=Role.WARNING
        )
    elif sign_of_rescue:
        text = f"Look again in a minute: a rescue may be running. {sign_of_rescue}"
        yield Step(text, role=Role.PREPARATION, effect=Effect.WAITS)
        lead = "If etcd is still full then, make it accept writes again"
    if facts.silent and not down_flags:
        yield Step("Make every member reachable from here first.", role=Role.WARNING)
    yield from unsafe_warning(facts)
    lost = "Only old revisions are lost"
    if not facts.kubernetes:
        lost = "Current values stay, but old revisions can no longer be read"
    # The rescue first tries to disarm the alarm, and compacts only if that fails.
    if not facts.file and all(
        is_well_below_quota(each.db_size, each.quota) for each in facts.members
    ):
        lost = (
            "Every member has room, so history is kept. Only if the alarm stays armed, it is dropped, and old "
            "revisions can no longer be read"
        )
    yield replace(facts.step(f"{lead}. {lost}:", call), gain=gain)
    yield from (Step(text, role=Role.NOTE) for text in _notes(facts))
    yield from without_alarm(facts)
    # For Pods, the rescue reads the probe itself.
    if (facts.silent or facts.restarted or facts.is_stopped) and not facts.statefulset:
        yield replace(_PROBE, role=Role.DETAIL) if facts.is_stopped else _PROBE
    if not learners_can_shrink:
        yield from shrink_learners(facts, learners)
        again = "NOSPACE stays armed until that is done. Then:"
        yield facts.step(again, call)
    if facts.is_stopped:
        yield Step("If you have started a plain etcd, stop it. Then start the application.")
    yield from brake_in_rescue(facts, flood, rescue=call) if flood else ()


def without_alarm(facts: Facts) -> Iterator[Step]:
    """Yield a note on what to do if the rescue finds no alarm, for a file that has none stored.

    A rescue begins only under NOSPACE, and a full etcd that nobody writes to does not arm it.
    """
    if facts.file and not any(AlarmKind.NOSPACE in each.alarms for each in facts.members):
        yield Step(
            "If it says that NOSPACE is not armed, it has made no room. Then run the `diagnose` that it "
            "prints, and follow that plan before you go on.",
            role=Role.NOTE,
        )


def _awaits_members(facts: Facts) -> bool:
    """Return whether the missing members may be restarting. One that has never started is not."""
    only_unstarted = {each.role for each in facts.silent} == {"unstarted"}
    return bool(facts.statefulset or (facts.restarted and not only_unstarted))


def _notes(facts: Facts) -> Iterator[str]:
    """Yield the notes that follow the rescue's command: on the writer, on missing members, and on the quota."""
    if facts.held:
        yield "Keep the writer stopped: a rescue does not shorten the raft log."
    if (flags := facts.accept_down) and _awaits_members(facts):
        yield f"The rescue waits for members that restart. If one stays down, add {' '.join(flags)}."
    elif flags:
        yield "Leave out --accept-down for each member that you can bring back first."
    if not (facts.file or all(each.quota for each in facts.measured)):
        yield (
            "The quota is not known. If NOSPACE stays armed for that reason, add --quota-backend-bytes with "
            "the members' own value (2Gi if they set none)."
        )
    elif facts.raised_quota and not facts.is_stopped and "--quota" in " ".join(facts.run_flags):
        yield "If you have not raised the quota, give the present one instead."


def _plain_etcd(facts: Facts) -> Iterator[Step]:
    """Yield the steps that start an etcd on a stopped member's files, so that it can be rescued."""
    lead = "etcd starts while it is full, but an application that embeds it, such as k3s or Milvus, may exit."
    if not facts.file or len(facts.file.members) != 1:
        quota = "the new quota" if facts.raised_quota else "quota"
        yield Step(
            f"Start a majority of the members. {lead} If yours does, on each member's host, stop the "
            "application, and back up etcd's data directory DIR. As root, start a plain etcd of the same "
            f"minor release with `{offline_commands.start_command('FLAGS')}`. FLAGS are that member's name, URLs, "
            f"certificates and {quota}.",
            effect=Effect.RESTORES_MEMBER,
        )
        return
    size = facts.raised_quota or facts.members[0].quota
    url = "http://127.0.0.1:23790"
    # A data directory without a write-ahead log may have it elsewhere.
    has_wal_dir = facts.file.in_directory and facts.file.wal is None
    flags = (
        f"--quota-backend-bytes={size or 'BYTES'} --listen-peer-urls=http://127.0.0.1:23800 "
        f"--listen-client-urls={url} --advertise-client-urls={url}"
    )
    quota_hint = ""
    if not size:
        quota_hint = (
            ". BYTES is the application's quota, or 2147483648 if it sets none. With a larger one, the rescue "
            "may free nothing"
        )
    yield Step(
        f"Start the member. {lead} If yours does, stop it, and back up etcd's data directory DIR, which has "
        f"the folder `member`. As root, start a plain etcd of the same minor release{quota_hint}:",
        offline_commands.start_command(flags, has_wal_dir=has_wal_dir),
        effect=Effect.RESTORES_MEMBER,
    )
    yield Step(
        f"It has no TLS, so other users of the host can reach it. Add --endpoints={url} to the next command.",
        role=Role.NOTE,
    )


def full_learners(facts: Facts) -> list[MemberReport]:
    """Return the learners whose files take over 80 % of their quota."""
    return [each for each in learners_of(facts) if each.usage > NEARLY_FULL_SHARE]
