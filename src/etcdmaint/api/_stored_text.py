"""Reads the sentences of etcdmaint that come without their fields. All other code decides by fields and reasons.

They come from a stored status, or from an object that another program has built with plain text. The words
here are those of the releases. Keep them when a message changes.
"""

from __future__ import annotations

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
    """Return the reason of a run's note, or ""."""
    return next((reason for words, reason in _NOTE_REASONS.items() if words in note), "")
