"""The steps for a full member that does not answer, on a host whose installer is known. Pure.

etcd starts while it is full, so its plan is that of a running one. The server of k3s or RKE2 does not start:
it gets a larger quota first, which needs no other program.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdmaint.diagnosis._advice import flatten_steps, group_steps
from etcdmaint.diagnosis._meaning.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis._model.calls import Verb
from etcdmaint.diagnosis._model.effects import Effect
from etcdmaint.diagnosis._model.installer import EtcdInstaller, Server
from etcdmaint.diagnosis._planning import reclaim, space_steps
from etcdmaint.diagnosis._planning.causes import SpaceCause, cause_of
from etcdmaint.diagnosis._planning.rescue_steps import without_alarm
from etcdmaint.diagnosis._remedies import cures, writers
from etcdmaint.diagnosis._remedies.defrag_steps import advised_run
from etcdmaint.diagnosis._remedies.deletion import why_nospace_blocks_deletion
from etcdmaint.diagnosis._remedies.purge_steps import deletion_steps, is_disposable, prefix_in_etcd
from etcdmaint.diagnosis.findings import Facts, Role, Step
from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.health.quota import NEARLY_FULL, has_room
from etcdmaint.quantities import format_size
from etcdmaint.storage.account import OLD

_LOST_HOSTS = Step(
    "If most of their hosts are gone for good, see docs/runbooks/LostMajority.md.", role=Role.NOTE
)
_WHAT_IS_LEFT = "See what is left to do, and how to give the space back:"


def exiting_server(fill: SpaceAnalysis) -> EtcdInstaller | None:
    """Return the installer if this file is what keeps its server from starting."""
    installer = fill.facts.installer
    is_full = fill.facts.is_stopped and fill.member.usage > NEARLY_FULL
    return installer if installer and installer.server and is_full else None


def while_down(fill: SpaceAnalysis) -> tuple[Step, ...]:
    """The steps from the file of the host's member, which is under NOSPACE or will be at its next write."""
    facts = fill.facts
    assert facts.file is not None
    # Once the member runs, its file tells as much as a snapshot does.
    started = SpaceAnalysis(
        replace(facts, file=replace(facts.file, has_checksum=True)), fill.member
    )
    cause = cause_of(started)
    usual = space_steps.while_full(started, cause)
    installer = facts.installer
    if installer and installer.server and has_room(fill.member.db_size, fill.member.quota):
        return tuple(_in_a_row(_start_with_room(fill, installer.name, installer.server), Role.CURE))
    if not (installer and installer.server and exiting_server(fill)):
        return (*_ask_others(facts), *_start(facts), *usual)
    size = max(_quota_that_fits(fill), installer.pending_quota)
    raised = replace(started.facts, alarms=frozenset(), raised_quota=size)
    one_way = (
        *_ask_others(facts),
        *_raise_quota(fill, installer, size),
        *_remove_cause(started, raised, cause),
    )
    other_way = _keep_quota(started, cause, installer, installer.server)
    lasting = (each for each in group_steps(usual) if each.role is Role.PREVENTION)
    return (
        *_in_a_row(one_way, Role.CURE),
        *_in_a_row(other_way, Role.ALTERNATIVE),
        *flatten_steps(lasting),
    )


def _in_a_row(steps: Iterable[Step], role: Role) -> Iterator[Step]:
    """Each of these needs the one before it, so no rule may part them."""
    for step in steps:
        is_numbered = step.role not in (Role.NOTE, Role.WARNING)
        yield replace(step, role=role) if is_numbered else step
        role = Role.SEQUEL if is_numbered else role


def _others(facts: Facts) -> int:
    return max(len(facts.file.members) - 1, 0) if facts.file else 0


def _ask_others(facts: Facts) -> Iterator[Step]:
    """A profile often reaches only this host's member. The others may have been healed while it was down."""
    if _others(facts):
        yield Step(
            f"First run `{facts.command('status')}` on another member's host. If etcd takes writes there, skip "
            "this plan. Then start only this member, with a quota that is larger than its file and no smaller "
            "than theirs, and defragment it.",
            role=Role.WARNING,
        )


def _start(facts: Facts) -> Iterator[Step]:
    who = "this member, and each other that is down" if _others(facts) else "the member"
    yield Step(
        f"Start {who}. A full etcd still starts. If it does not stay up, read its log, and check its liveness "
        "probe: /health fails under NOSPACE, and /health?exclude=NOSPACE&serializable=true does not.",
        role=Role.PREPARATION,
        effect=Effect.RESTORES_MEMBER,
    )
    yield from [_LOST_HOSTS] if _others(facts) else ()


def _missing_room(fill: SpaceAnalysis, quota: int) -> int:
    """The bytes that the volume lacks for a file at this quota and one copy; 0 if that is not known.

    A defragmentation copies the file. At each start, the server also copies the write-ahead log.
    """
    if (disk := fill.facts.directory_disk) is None:
        return 0
    # etcd deletes these when it starts.
    free = disk.free + sum(size for _, size in disk.leftovers)
    return max(2 * quota - fill.size + disk.wal + SEGMENT - free, 0)


def _quota_that_fits(fill: SpaceAnalysis) -> int:
    """The usual larger quota, or on a tight disk the least in which the file has room."""
    usual = cures.larger_quota(fill.facts)
    least = -int(-max(fill.size, fill.quota) / NEARLY_FULL // (1 << 20)) << 20
    return min(usual, least) if _missing_room(fill, usual) else usual


def _free_disk(fill: SpaceAnalysis, quota: int) -> Iterator[Step]:
    if missing := _missing_room(fill, quota):
        yield Step(
            f"Free {format_size(missing)} on the volume of etcd's data directory, or enlarge it. "
            "Otherwise it could fill up. Delete nothing in that directory (docs/runbooks/VolumeFull.md).",
            effect=Effect.FREES_VOLUME,
        )


def _raise_quota(fill: SpaceAnalysis, installer: EtcdInstaller, size: int) -> Iterator[Step]:
    facts = fill.facts
    yield from _free_disk(fill, size)
    command = installer.command_for(size)
    yield Step(
        f"Raise the quota to {format_size(size)}, which loses nothing. For {installer.name}, "
        f"{installer.words_for(size)}{':' if command else '.'}",
        command,
        raises_quota=True,
        effect=Effect.RAISES_QUOTA,
        gain=size - int(fill.quota),
    )
    yield Step(f"Restart {installer.name}:", installer.restart, effect=Effect.RESTARTS_MEMBERS)
    if _others(facts):
        yield Step(
            "Take the last two steps on each other server that does not stay up, without waiting for this "
            "one. Once those are back, take them on the rest, one at a time, until each is back with its new "
            f"quota. Each needs {format_size(2 * size)} for etcd's file and a copy. Keep a quota that is "
            "larger already.",
            effect=Effect.RAISES_QUOTA | Effect.RESTARTS_MEMBERS,
        )
        yield _LOST_HOSTS
    yield _rescue_if_armed(replace(facts, raised_quota=size))


def _start_with_room(fill: SpaceAnalysis, name: str, server: Server) -> Iterator[Step]:
    """The file has the alarm and room, as when only this server's quota has been raised so far."""
    facts = fill.facts
    yield from _free_disk(fill, fill.size)  # The server may defragment the file at its start.
    yield Step(
        f"Start {name}, unless it runs. Its file has room now. If it still exits, read its log:",
        server.start,
        effect=Effect.RESTORES_MEMBER,
    )
    if _others(facts):
        yield Step(
            "The other servers may still be full. On each that does not stay up, follow the plan of:",
            facts.command("diagnose"),
            effect=Effect.MEASURES,
        )
        yield _LOST_HOSTS
    yield _rescue_if_armed(facts)
    yield Step(_WHAT_IS_LEFT, facts.command("diagnose"), effect=Effect.MEASURES)


def _rescue_if_armed(facts: Facts) -> Step:
    return facts.step(
        f"Wait until `{facts.command('status')}` shows {'every' if _others(facts) else 'the'} member. Only if "
        "it still shows NOSPACE, rescue etcd. Only old revisions are lost:",
        advised_run(facts, Verb.RESCUE),
    )


def _needed(fill: SpaceAnalysis) -> float:
    """The bytes that a deletion has to free for the present quota to suffice."""
    return fill.unreclaimable_bytes - NEARLY_FULL * fill.quota


def _stop_writer(facts: Facts, cause: SpaceCause) -> Iterator[Step]:
    if cause.part and cause.evidence:
        yield writers.stop_writer_step(
            facts, cause.evidence, Role.FOLLOW_UP, "or etcd fills again."
        )


def _remove_cause(fill: SpaceAnalysis, raised: Facts, cause: SpaceCause) -> Iterator[Step]:
    """`raised` are the facts once etcd takes writes, and the API server runs."""
    yield from _stop_writer(raised, cause)
    if fill.excess and not raised.undeletable:
        yield from deletion_steps(raised, fill.excess, Role.FOLLOW_UP, _needed(fill))
    elif cause.part == OLD:
        yield reclaim.compact_once_step(raised)
    yield Step(_WHAT_IS_LEFT, raised.command("diagnose"), effect=Effect.MEASURES)


def _keep_quota(
    fill: SpaceAnalysis, cause: SpaceCause, installer: EtcdInstaller, server: Server
) -> Iterator[Step]:
    """Without the server, its etcd stays up and can be rescued."""
    facts = fill.facts
    if not server.etcd_config:
        return
    where = " on every server" if _others(facts) else ""
    release = facts.file.release if facts.file else ""
    program = f"etcd {release}" if release else "an etcd of the same minor release"
    only = " Do so only if etcd takes no writes on any server." if _others(facts) else ""
    yield Step(
        f"To keep the quota, take the next steps instead of all those above.{only} You need {program}, "
        f"which etcdmaint does not ship. Stop {installer.name}{where}:",
        server.stop,
    )
    yield Step(
        f"As the owner of etcd's data directory, run that etcd{where} in a second terminal:",
        shlex.join(("etcd", f"--config-file={server.etcd_config}")),
        effect=Effect.RESTORES_MEMBER,
    )
    if server.leaves_etcd:
        yield Step("Skip this where etcd's Pod still runs: it outlives the server.", role=Role.NOTE)
    yield from _make_room(fill)
    yield Step(f"End that etcd with Ctrl-C, and start {installer.name}{where}:", server.start)
    yield from _stop_writer(facts, cause)


def _make_room(fill: SpaceAnalysis) -> Iterator[Step]:
    """No API server runs, so objects can only be deleted in etcd."""
    facts = fill.facts
    excess = fill.excess
    is_purged = bool(
        excess
        and prefix_in_etcd(facts, excess)
        and is_disposable(facts, excess, _needed(fill))
        and not (why_nospace_blocks_deletion(facts, excess) or facts.undeletable)
    )
    if excess and is_purged:
        yield from deletion_steps(facts, excess, Role.CURE, _needed(fill))
    if is_purged or fill.rescue_suffices:
        text = "Make etcd accept writes again. Only old revisions are lost:"
        yield facts.step(text, advised_run(facts, Verb.RESCUE))
        yield from without_alarm(facts)
    else:
        text = "See what can be deleted, and follow that plan up to its rescue:"
        yield Step(text, facts.command("diagnose"), effect=Effect.MEASURES)
