"""Spaces out the attempts of an automatic rescue, each of which may block members. Does no I/O."""

import math
from dataclasses import dataclass

from etcdmaint.protection.phases import GivenUp

LONGEST_BACKOFF_SECONDS = 900.0


@dataclass(slots=True)
class Backoff:
    """The pause between attempts. No rescue begins before the monotonic time `ends_at`."""

    failures: int = 0
    ends_at: float = -math.inf
    has_given_up: bool = False
    """Whether an attempt has shown that another would harm a member. None is then made, whatever the time."""
    why_given_up: GivenUp | None = None
    """What is reported of that. None if the attempt was interrupted, or has ended the outage all the same."""

    def start(self, now: float, *, counts_as_failure: bool) -> None:
        """Pause for 4 s, doubled for each failure, up to 15 minutes."""
        if counts_as_failure:
            self.failures += 1
        self.ends_at = now + min(LONGEST_BACKOFF_SECONDS, 2.0 ** min(self.failures + 2, 10))

    def reset(self) -> None:
        """End the pause, and forget the failures."""
        self.failures = 0
        self.ends_at = -math.inf
