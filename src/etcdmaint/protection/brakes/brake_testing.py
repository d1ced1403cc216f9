"""Tests whether a guessed user is the one whose new objects flood etcd. Pure.

Stored objects do not name their user. So the first brake on a guessed one, the *test brake*, is short and ends
by itself. A flood can also stop by chance, so the user counts as its writer only if the flood stops under that
brake and comes back after it. The operator updates a `BrakeTest`, and `decision` acts on its result.

A *window* is the time in which the flood would show if it went on: at least 10 s, and long enough for two of
its largest objects. A *scope* is what a brake denies: a resource, narrowed to a namespace, a field manager or a
user.

A *brake* makes the API server deny new objects.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from etcdmaint.api.brake import Brake
from etcdmaint.protection.brakes.flood import Flood

TEST_BRAKE_SECONDS: Final = 20
TEST_BRAKE_REASON: Final = "etcdmaint tests whether this user fills etcd."
_WINDOW: Final = TEST_BRAKE_SECONDS / 2


class BrakeTestResult(Enum):
    """What the flood has done since a brake was set."""

    RUNNING = auto()
    WENT_ON = auto()
    STOPPED = auto()
    CAME_BACK = auto()


def is_test_brake(brake: Brake) -> bool:
    """Whether this is the short first brake on a user."""
    return brake.automatic and brake.reason == TEST_BRAKE_REASON


def _window(flood: Flood) -> float:
    """Return the seconds within which this flood shows, if it goes on."""
    return max(_WINDOW, 2 * flood.largest_object_bytes / flood.bytes_per_second)


def can_test(flood: Flood) -> bool:
    """Whether a wrong guess would show within the first half of a test brake."""
    return _window(flood) <= _WINDOW


@dataclass(slots=True)
class BrakeTest:
    """Follows the growth of a braked scope, which had `gained_bytes_at_start` so many bytes at the monotonic
    time `window_began_at`.
    """

    flood: Flood
    window_began_at: float
    gained_bytes_at_start: float
    is_user_unproven: bool = False
    """Whether there is no evidence yet that this user is the writer."""
    result: BrakeTestResult = BrakeTestResult.RUNNING
    _braked: bool = True
    _enforced: bool = False

    def has_grown(self, now: float, gained: float) -> bool:
        """Whether the scope has grown at a third of the flood's rate, for at least one window.

        Once the brake has ended, the growth of one window is enough, however long it took.
        """
        seconds = max(_window(self.flood), now - self.window_began_at if self._braked else 0)
        return gained - self.gained_bytes_at_start >= self.flood.bytes_per_second * seconds / 3

    def update(self, now: float, gained: float, *, braked: bool, enforced: bool) -> None:
        """Update the result. Growth counts against a brake only if it was `enforced` before and after."""
        self._braked = braked
        if self.has_grown(now, gained):
            if braked:
                self.result = (
                    BrakeTestResult.WENT_ON
                    if enforced and self._enforced
                    else BrakeTestResult.RUNNING
                )
            elif self.result is BrakeTestResult.STOPPED:
                self.result = BrakeTestResult.CAME_BACK
        elif braked and now - self.window_began_at >= _window(self.flood):
            self.result = BrakeTestResult.STOPPED
        else:
            return
        # Begin the next window.
        self.window_began_at = now
        self.gained_bytes_at_start = gained
        self._enforced = enforced
