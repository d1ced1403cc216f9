"""Advice to rescue a full etcd, also beside members that are down, restart or do not vote. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis._calls import Verb
from etcdmaint.diagnosis._defrag_steps import learners_of, run_of, shrink_learners
from etcdmaint.diagnosis.brake import brake_in_rescue
from etcdmaint.diagnosis.findings import Evidence, Facts, Step
from etcdmaint.diagnosis.fragmentation import unsafe_warning
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.health.quota import NEARLY_FULL, has_room

_PROBE = Step(
    "If members restart by themselves, a liveness probe on /health may kill them: it fails under NOSPACE. "
    "Change the probe to /health?exclude=NOSPACE&serializable=true."
)


def rescue_steps(facts: Facts, flood: Evidence | None) -> Iterator[Step]:
    """The command that disarms NOSPACE, and what its flags accept."""
    flags, learners = facts.accept_down, full_learners(facts)
    call = run_of(facts, Verb.RESCUE)
    # A snapshot has a checksum, and comes from an etcd that runs.
    stopped = facts.file is not None and not facts.file.has_checksum
    if facts.silent or facts.restarted or stopped:
        yield _PROBE
    if stopped:
        yield from _plain_etcd(facts)
    if flags and facts.restarted:
        # A member that is named there, and comes back, would be left full.
        yield Step(
            f"The rescue waits for members that restart. If one stays down, add {' '.join(flags)}."
        )
        call = replace(call, accept_down=())
    elif flags:
        yield Step("Leave out --accept-down for each member that you can bring back first.")
    elif facts.silent:
        yield Step("Make every member reachable from here, as their own finding says.")
    # A learner's file can shrink only once history is dropped.
    compacted = all(has_room(each.db_size_in_use, each.quota) for each in learners)
    yield from shrink_learners(facts, learners if compacted else [])
    yield from unsafe_warning(facts)
    again = "Make etcd accept writes again. Only old revisions are lost:"
    if not (facts.file or all(each.quota for each in facts.measured)):
        again = (
            f"{again[:-1]}. The quota is not known. If NOSPACE stays armed for that reason, add "
            "--quota-backend-bytes with the members' own value (2Gi if they set none):"
        )
    yield facts.step(again, call)
    if not compacted:
        yield from shrink_learners(facts, learners)
        again = "NOSPACE stays armed until that is done. Then:"
        yield facts.step(again, call)
    if stopped:
        yield Step("If you have started a plain etcd, stop it. Then start the application.")
    yield from brake_in_rescue(facts, flood, rescue=call) if flood else ()


def _plain_etcd(facts: Facts) -> Iterator[Step]:
    """The steps from a member's files to an etcd that can be rescued."""
    yield Step(
        "The rescue needs a running etcd. etcd starts while it is full, but an application that embeds it, "
        "such as k3s or Milvus, may exit. If yours stays up, skip the next step."
    )
    if not facts.file or len(facts.file.members) != 1:
        yield Step(
            "On each member's host, stop the application, and back up etcd's data directory. As the owner of "
            "that directory, start a plain etcd of the same minor release with that member's --data-dir, "
            "name, URLs, certificates and quota. The rescue needs a majority of them."
        )
        return
    quota, url = facts.members[0].quota, "http://127.0.0.1:23790"
    yield Step(
        "Stop the application, and back up etcd's data directory DIR. As the owner of DIR, start a plain "
        "etcd of the same minor release, with the application's quota: `etcd --data-dir=DIR "
        f"--quota-backend-bytes={quota or 'BYTES'} --listen-peer-urls=http://127.0.0.1:23800 "
        f"--listen-client-urls={url} --advertise-client-urls={url}`. It has no TLS, so other users of the "
        f"host can reach it. Add --endpoints={url} to the next command."
    )


def full_learners(facts: Facts) -> list[MemberReport]:
    """The learners that are nearly full."""
    return [each for each in learners_of(facts) if each.usage > NEARLY_FULL]
