"""Builds the finding that etcd is slow or large in memory, with the load that may cause it. Pure.

A *symptom* is a failed check of latency or memory. A *load* is something that stands out in a member's metrics,
such as many watches or large reads. `measuring/examination.py` collects the loads with `loads_behind`, and
`conclusions.py` calls `overload_findings`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel
from etcdmaint.diagnosis.findings.membership import distant_leader_findings
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.health.check_result import Check, CheckName
from etcdmaint.health.checks import symptoms
from etcdmaint.health.checks.load import Load, LoadKind, loads_of, overview
from etcdmaint.health.checks.readings import readings
from etcdmaint.health.room.next_fill import keeps_log_in_memory
from etcdmaint.health.survey import Survey

_SLOWNESS = (CheckName.READ_LATENCY, CheckName.SLOW_REQUESTS)
_DISK_OR_RAFT = (
    *(CheckName.WAL_FSYNC, CheckName.BACKEND_COMMIT, CheckName.PEER_LATENCY),
    *(CheckName.LEADER, CheckName.RAFT_LAG, CheckName.QUORUM),
)
_CONNECTIONS_HINT = "`ss -tn` on the member's host lists the clients' addresses."
_LOG_HINT = (
    'The log lines "apply request took too long" name the keys, and "request stats" the client.'
)
_ADVICE = {
    LoadKind.WATCHES: "If your clients do not need that many, find the one that opens watches and does not "
    f"close them, and restart it. {_CONNECTIONS_HINT} A restart of etcd helps only until that client has "
    "opened them again.",
    LoadKind.CONNECTIONS: f"Find the client that does not close its connections. {_CONNECTIONS_HINT}",
    LoadKind.READS: "Find the client that lists many keys at once. Make it read in pages, or watch instead. "
    f"{_LOG_HINT} Behind an API server, its audit log names who sends the LIST requests.",
    LoadKind.EVENTS: "Let fewer clients watch the keys that change often, or put `etcd grpc-proxy` before "
    "them: it shares one watch among its clients.",
    LoadKind.LOGINS: "Make clients keep their token, or use client certificates. Each login costs etcd a "
    "bcrypt hash.",
    LoadKind.LEASES: "Find the client that grants these leases. Make it reuse them, and attach a bounded "
    "number of keys to each: etcd deletes all keys of a lease in one step, and other writes wait.",
    LoadKind.DELETIONS: f"Find the client that deletes these keys, and limit its rate. {_LOG_HINT}",
    LoadKind.REQUESTS: f"Find the client that sends these requests, and limit its rate. {_CONNECTIONS_HINT}",
    LoadKind.RAFT_LOG: "Write smaller values, or lower --snapshot-count. etcd keeps that many writes in "
    "memory, and 5000 more.",
}
_SHORT_LOG = "Write smaller values. From 3.6 on, etcd keeps the last 5000 writes in memory."


def loads_behind(survey: Survey) -> tuple[tuple[CheckName, str, Load], ...]:
    """Return for each symptom and member the loads that could cause it, or else the member's figures."""
    rows = []
    for member in readings(survey):
        # The member's metrics have no figures on its load.
        if member.latest_metrics.load.watchers is None:
            continue
        slowing = [each for each in loads_of(member) if each.kind is not LoadKind.RAFT_LOG]
        for check, loads in (
            (CheckName.READ_LATENCY, slowing),
            (CheckName.MEMORY, symptoms.memory_loads(member)),
        ):
            rows += [(check, member.name, each) for each in loads or [overview(member)]]
    return tuple(rows)


def overload_findings(facts: DiagnosisFacts) -> Iterator[Finding]:
    """Report a distant leader, slow answers and much memory, as one finding if they have the same cause."""
    failed = {check.name: check for check in facts.checks if check.has_failed}
    slow = [failed[name] for name in _SLOWNESS if name in failed]
    large = [failed[CheckName.MEMORY]] if CheckName.MEMORY in failed else []
    slowing_loads = _loads_for(facts, CheckName.READ_LATENCY)
    memory_loads = _loads_for(facts, CheckName.MEMORY)
    # A failed check of the disk or of raft explains the slowness, and has a finding of its own.
    if not slowing_loads and any(failed[name].urgent for name in _DISK_OR_RAFT if name in failed):
        slow = []
    for distant in distant_leader_findings(facts):
        # No load explains the slowness, so the leader's distance probably does.
        if slow and not slowing_loads:
            yield _finding("etcd is slow.", slow, f"probably that {distant.summary}", distant.steps)
            slow = []
        else:
            yield distant
    if slow and large and set(slowing_loads) & set(memory_loads):
        loads = list(dict.fromkeys(slowing_loads + memory_loads))
        yield _explained("etcd is slow, and large in memory.", slow + large, facts, loads)
        return
    if slow and slowing_loads:
        yield _explained("etcd is slow.", slow, facts, slowing_loads)
    elif slow:
        advice = (
            f"Check whether the member lacks CPU: its limit, its neighbours, and swap. {_LOG_HINT}"
        )
        yield _unexplained("etcd is slow.", slow, facts, CheckName.READ_LATENCY, advice)
    if large and memory_loads:
        yield _explained("etcd is large in memory.", large, facts, memory_loads)
    elif large:
        advice = (
            "Compare it with the member's memory limit. Memory stays high for minutes after large reads. "
            f"{_LOG_HINT} If etcd is embedded in another program, this is the memory of both."
        )
        yield _unexplained("etcd is large in memory.", large, facts, CheckName.MEMORY, advice)


def _loads_for(facts: DiagnosisFacts, symptom: CheckName) -> list[tuple[str, Load]]:
    """Return the loads that stand out for this symptom, each with its member's name."""
    rows = ((name, load) for check, name, load in facts.loads if check is symptom)
    return [(name, load) for name, load in rows if load.kind is not LoadKind.OTHER]


def _finding(lead: str, checks: list[Check], cause: str, steps: Iterable[AdviceStep]) -> Finding:
    state = FindingLevel.AT_RISK if any(each.urgent for each in checks) else FindingLevel.WORKS
    summary = " ".join((lead, *(f"{each.message}." for each in checks)))
    return Finding(state, summary, cause, steps=tuple(dict.fromkeys(steps)))


def _explained(
    lead: str, checks: list[Check], facts: DiagnosisFacts, loads: list[tuple[str, Load]]
) -> Finding:
    """Return the finding that blames these loads, with a step against each."""
    cause = " ".join(f"{name}: {load.text}." for name, load in loads)
    newer = {m.name for m in facts.members if m.version and not keeps_log_in_memory(m.version)}
    steps = [_step(load.kind, has_short_log=name in newer) for name, load in loads]
    return _finding(lead, checks, f"probably the load. {cause}", steps)


def _step(kind: LoadKind, *, has_short_log: bool) -> AdviceStep:
    text = _ADVICE[kind]
    effect = StepEffect.NONE
    if kind is LoadKind.RAFT_LOG:
        text, effect = (_SHORT_LOG, effect) if has_short_log else (text, StepEffect.RECONFIGURES)
    return AdviceStep(text, effect=effect)


def _unexplained(
    lead: str, checks: list[Check], facts: DiagnosisFacts, symptom: CheckName, advice: str
) -> Finding:
    """Return the finding for a symptom that no load explains, with the members' figures."""
    figures = [f"{name}: {load.text}." for check, name, load in facts.loads if check is symptom]
    reason = "No load stands out." if figures else "The members' /metrics cannot be read."
    return _finding(
        lead,
        checks,
        " ".join(("not known.", reason, *figures)),
        [AdviceStep(advice, effect=StepEffect.MEASURES)],
    )
