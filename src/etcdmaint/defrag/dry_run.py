"""Predicts the obstacles that a real run would only find by writing, such as a missing role or a held lock.

`RunSteps` calls this at the end of a dry run, after the checks of each member. It only reads from etcd.

*Tickets* are keys that are written in advance, and serve as the lock under NOSPACE. A *rescue* makes a full
etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdmaint.defrag.alarms import why_nospace_must_stay
from etcdmaint.defrag.checks.context import CheckContext
from etcdmaint.defrag.hold import find_hold
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.defrag.record import WOULD_DEFRAGMENT, MemberRow
from etcdmaint.defrag.root_role import require_root
from etcdmaint.errors import AuthenticationRequired, EtcdError, LockHeld, PermissionDenied

NOT_ROOT = "only an etcd user with the role root may defragment"


async def predict_obstacles(
    context: CheckContext, rows: Sequence[MemberRow], skipped: tuple[str, str] | None
) -> None:
    """Add to the record what would stop the real run.

    `skipped` is the reason and message of a member whose skip would fail the run, or None.
    """
    record = context.record_writer
    is_rescue = context.deps.is_rescue
    # The run only checks the alarms, or belongs to a rescue that quota protection has started.
    if not context.deps.request.defragment or context.lock.tickets.automatic:
        return  # No person reads these. An automatic rescue has its own obstacles.

    def add_obstacle(reason: str, what: str, why: str) -> None:
        record.note_once(RunNote(NoteReason.OBSTACLE, f"{what}: {why}", subject=reason))
        record.amend(obstacles={**record.state.obstacles, reason: why})

    due = {row.member_id for row in rows if row.reason == WOULD_DEFRAGMENT}
    full = context.observation.is_full
    client = context.lock.client()
    try:
        await require_root(client, context.deps.timing.rpc_timeout)
        # Quota protection leaves etcd full on purpose, because more writes could harm a member.
        if hold := await find_hold(context.lock, context.observation):
            add_obstacle(hold.reason, "The run could not begin now", str(hold))
        elif not is_rescue:  # Its plan shows the lock.
            await context.lock.require_free(client, full=full)
    except (PermissionDenied, AuthenticationRequired) as error:
        what = "The run would fail" if due else "A run would fail once a member is due"
        add_obstacle(
            error.reason, "The rescue would fail to defragment" if is_rescue else what, NOT_ROOT
        )
    except LockHeld as error:
        add_obstacle(error.reason, "The run could not begin now", str(error))
    except EtcdError as error:
        text = f"The user's role or the lock could not be checked: {error}"
        record.note(RunNote(NoteReason.OTHER, text))
    if skipped:
        what = "The run would skip a member that is due, and then fail"
        if is_rescue:
            what = "Unless dropping history makes it small enough, the rescue skips a member"
        add_obstacle(skipped[0], what, skipped[1])
    if (
        full
        and not (is_rescue or record.state.obstacles)
        and (why_armed := _why_alarm_stays(context, due))
    ):
        text = f"By the sizes in use now, NOSPACE would stay armed after the run: {why_armed}"
        record.note(RunNote(NoteReason.OTHER, text))


def _why_alarm_stays(context: CheckContext, due: set[int]) -> str:
    """Return why NOSPACE would stay armed after the `due` members are defragmented, or ""."""
    observation = context.observation
    target = context.cluster_view.target
    statuses = {
        each.id: status for each in observation.members if (status := observation.status(each.id))
    }
    shrunk = {each: replace(statuses[each], db_size=statuses[each].db_size_in_use) for each in due}
    return why_nospace_must_stay(
        observation.alarms,
        replace(observation, statuses=statuses | shrunk),
        {each: member_sizes(target, observation, each).quota for each in statuses},
        quota_field=target.setting_names.quota,
        full_size=max(status.db_size for status in statuses.values()),
    )
