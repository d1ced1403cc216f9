"""Spaces out the attempts of an automatic rescue, each of which may block members. Does no I/O."""

import math
from dataclasses import dataclass

LONGEST_BACKOFF_SECONDS = 900.0


@dataclass(slots=True)
class Backoff:
    """The pause between attempts. No rescue begins before the monotonic time `ends_at`."""

    failures: int = 0
    ends_at: float = -math.inf

    def start(self, now: float, *, counts_as_failure: bool) -> None:
        """Pause for 4 s, doubled for each failure, up to 15 minutes."""
        if counts_as_failure:
            self.failures += 1
        self.ends_at = now + min(LONGEST_BACKOFF_SECONDS, 2.0 ** min(self.failures + 2, 10))

    def give_up(self) -> None:
        """Allow no further attempt until `reset`."""
        self.ends_at = math.inf

    @property
    def has_given_up(self) -> bool:
        """Whether `give_up` was called since the last `reset`."""
        return self.ends_at == math.inf

    def reset(self) -> None:
        """Allow an attempt at once, and forget the failures."""
        self.failures = 0
        self.ends_at = -math.inf
