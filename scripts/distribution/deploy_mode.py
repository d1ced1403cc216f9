"""Says what the chart's `connect.mode` lets the operator do, before `make deploy` asks."""

from collections.abc import Mapping

BEFORE_PROTECTION = """\
Before you turn protection on (docs/getting-started.md#end-the-trial), suspend any CronJob that
defragments this etcd."""

_ACTIONS = "compacts, defragments, and drops all history of a full etcd"
_EFFECTS = {
    "observe": "a trial: the operator measures and makes dry runs",
    "protect": f"by default, the operator {_ACTIONS}",
    "off": "no compaction, no quota protection, and the policy is suspended",
}


def describe_mode(connect: Mapping[str, object], earlier: Mapping[str, object]) -> str:
    """The mode and its effect, from the values below `connect` after and before this command."""
    if not connect.get("profile"):
        return "none (without a profile, the chart connects no etcd)"
    mode = _mode(connect)
    if not mode:
        return "not set (a new connection only measures; an installed one keeps what it does)"
    text = f"{mode} ({_EFFECTS[mode]})"
    begins = mode == "protect" and _mode(earlier) != "protect"
    return f"{text}\n{BEFORE_PROTECTION}" if begins else text


def _mode(connect: Mapping[str, object]) -> str:
    """The mode, or "". YAML reads an unquoted off as false."""
    mode = connect.get("mode")
    return "off" if mode is False else str(mode or "")
