"""What a dry run foresees beyond the checklist, because a real run finds it out by writing. It only reads."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdmaint.defrag._checks.context import CheckContext
from etcdmaint.defrag._dry_run_result import WOULD_DEFRAGMENT
from etcdmaint.defrag._hold import find_hold
from etcdmaint.defrag._root import require_root
from etcdmaint.defrag.alarms import why_kept
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.record import MemberRow
from etcdmaint.errors import AuthenticationRequired, EtcdError, LockHeld, PermissionDenied

NOT_ROOT = "only an etcd user with the role root may defragment"


async def predict_obstacles(
    it: CheckContext, rows: Sequence[MemberRow], skipped: tuple[str, str] | None
) -> None:
    """Record what would stop the run. `skipped` is the reason and the message of a member that fails it."""
    record, rescue = it.record, it.deps.is_rescue
    if not it.deps.request.defragment or it.lock.tickets.automatic:
        return  # No person reads these. An automatic rescue has its own obstacles.

    def stops(reason: str, what: str, why: str) -> None:
        record.note_once(what, why)
        record.amend(obstacles={**record.state.obstacles, reason: why})

    due = {row.member_id for row in rows if row.reason == WOULD_DEFRAGMENT}
    full = it.seen.is_full
    client = it.lock.client()
    try:
        await require_root(client, it.deps.timing.rpc_timeout)
        if hold := await find_hold(it.lock, it.seen):
            stops(hold.reason, "The run could not begin now", str(hold))
        elif not rescue:  # Its plan shows the lock.
            await it.lock.require_free(client, full=full)
    except (PermissionDenied, AuthenticationRequired) as error:
        what = "The run would fail" if due else "A run would fail once a member is due"
        stops(error.reason, "The rescue would fail to defragment" if rescue else what, NOT_ROOT)
    except LockHeld as error:
        stops(error.reason, "The run could not begin now", str(error))
    except EtcdError as error:
        record.note_once("The user's role or the lock could not be checked", str(error))
    if skipped:
        what = "The run would skip a member that is due, and then fail"
        if rescue:
            what = "Unless dropping history makes it small enough, the rescue skips a member"
        stops(skipped[0], what, skipped[1])
    if full and not (rescue or record.state.obstacles) and (kept := _why_alarm_stays(it, due)):
        record.note_once("By the sizes in use now, NOSPACE would stay armed after the run", kept)


def _why_alarm_stays(it: CheckContext, due: set[int]) -> str:
    """Judge the alarm as if the members that are due had given back their free pages."""
    seen, target = it.seen, it.view.target
    now = {each.id: status for each in seen.members if (status := seen.status(each.id))}
    shrunk = {each: replace(now[each], db_size=now[each].db_size_in_use) for each in due}
    return why_kept(
        seen.alarms,
        replace(seen, statuses=now | shrunk),
        {each: member_sizes(target, seen, each).quota for each in now},
        quota_field=target.fields.quota,
        full_size=max(status.db_size for status in now.values()),
    )
