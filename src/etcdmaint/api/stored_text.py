"""Recovers facts from etcdmaint's own messages, where only the text is available.

Such a message comes from a stored status, or from an object that another program has built with plain text. The
phrases here are those that releases have written. Keep them when a message changes.
"""

from __future__ import annotations

import re

_PREDICTION = re.compile(r"; a defragmentation of [^;]+ is expected[^;]*")
_TURN_SECONDS = re.compile(r"; done in (\d{1,9}\.\d) s")
CONTROLLERS_FORECAST = "Controllers may lose their leader election and exit"
_FORECASTS = (
    "Every client stops during the defragmentation",
    CONTROLLERS_FORECAST,
    "Nodes that use one API server alone may become NotReady",
    "etcd may fill up during the defragmentation",
)
_NOTE_REASONS = {
    "NOSPACE stays armed": "AlarmKept",
    "NOSPACE was disarmed": "AlarmDisarmed",
    "its full file arms NOSPACE again": "MemberCutOff",
    "is down and was left out": "MemberDown",
    "cannot be reached and was left out": "MemberUnreachable",
    "has not finished a compaction": "Compacting",
    "NOSPACE": "AlarmArmed",
}


def note_reason(note: str) -> str:
    """Return the reason code, such as AlarmKept, for a note of a defragmentation run, or ""."""
    return next((reason for words, reason in _NOTE_REASONS.items() if words in note), "")


def is_forecast(note: str) -> bool:
    """Whether a run's note predicts what may happen while a member is defragmented."""
    return note.startswith(_FORECASTS)


def is_dry_run(message: str) -> bool:
    """Whether this is the last message of a dry run. Its annotation may have changed since."""
    return message.startswith("dry run:")


def cause_of_refusal(message: str) -> str:
    """Return the message of a run that was refused, without its summary."""
    return message.removesuffix("nothing was touched").rstrip("; ")


def without_prediction(message: str) -> str:
    """Return the message of a member's row without the expected duration."""
    return _PREDICTION.sub("", message)


def seconds_of_turn(message: str) -> float | None:
    """Return how long the member was blocked, if the message of its row says so."""
    found = _TURN_SECONDS.search(message)
    return float(found[1]) if found else None


def is_rescue(action: str) -> bool:
    """Whether the action of an incident is a rescue that has succeeded."""
    return action.startswith("Rescued")


def is_not_braked(outcome: str) -> bool:
    """Whether this says that the brake of a rescue is not in force."""
    return outcome.startswith("The flood is not braked")


def encryption_of(resource: str, message: str) -> str:
    """Return what a condition with the reason Encrypted says of encryption, if it names the resource."""
    first = message.partition(";")[0]
    return first if f" {resource}," in first else ""
