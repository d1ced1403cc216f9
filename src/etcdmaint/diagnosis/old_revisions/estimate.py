"""Estimates the old revisions of a member by sampling, until it is clear who wrote most of them.

etcd cannot list old revisions without loading them all into its memory. But each one belongs either to a live
key (`live_keys.py`) or to a deleted key (`deleted_keys.py`), and both can be sampled. We repeat that in rounds,
each with new random draws, so that the spread of the rounds shows how far their mean can be off.

The search for deleted keys is costly, and holds up etcd's writes. So live keys are tried alone first, if they
may explain the size. Otherwise rounds of both kinds go on until more could hardly change the top writer, or
time is up. After the usual time, a weaker result suffices: that some writer can be named.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from etcdmaint.diagnosis.old_revisions.deleted_keys import DeletionSampler
from etcdmaint.diagnosis.old_revisions.key_history import KeyHistory
from etcdmaint.diagnosis.old_revisions.live_keys import LiveKeys, UpdateSampler
from etcdmaint.diagnosis.old_revisions.rounds import MIN_ROUNDS, Rounds
from etcdmaint.storage.groups import Grouper
from etcdmaint.storage.writes.latest_changes import MAX_CHANGE_BYTES

# The effort of a round: live keys that are drawn, requests that search deleted keys, and those followed.
_LIVE_DRAWS = 24
_SEARCH_REQUESTS = 120
_DELETED_DRAWS = 8
# If finding the prefixes with deleted keys takes longer, as from afar or on a busy machine, rounds get less
# effort.
_SLOW_SECONDS = 0.8
_MIN_EFFORT = 0.3
_LISTING_SECONDS = 1.0
# No round begins after the usual time, unless a slow machine has finished too few for an answer.
_USUAL_SECONDS = 3.0
_USUAL_ROUNDS = 20
_MAX_SECONDS = 9.0
# A machine that is short of processor time may go on until it has sent so many requests.
_LEAST_REQUESTS = 2500
OVERTIME_SECONDS = 15.0
_MAX_ROUNDS = 64
_MAX_VALUE_BYTES = 96 << 20
# Standard errors by which the first writer must lead: to be named, and for the rounds to end early.
_ERRORS_TO_NAME = 2.0
_ERRORS_TO_END = 3.0
# An estimate explains the history if it is within this share of its size. Pages are never quite full.
_TOLERANCE = 0.2
# Deleted keys are not searched for if live keys leave less than this share unexplained. The larger share
# holds where a search is costly: in a large etcd, from afar, or on a member that may be struggling.
_NEGLIGIBLE_SHARE = 0.03
_NEGLIGIBLE_IF_COSTLY = 0.15


class OldRevisionEstimate:
    """Estimates who wrote the `expected_bytes` that live data does not explain.

    Its `rounds` can be used wherever `run` is cut short. If the history's reader may not hold up writes at all,
    deleted keys are not searched for.
    """

    def __init__(
        self, live: LiveKeys, history: KeyHistory, grouper: Grouper, expected_bytes: int
    ) -> None:
        self.rounds = Rounds(grouper)
        self.is_exact = False
        """Whether the rounds have every key with old revisions."""
        self.may_have_missed_keys = True
        """Whether a writer can be missing from the rounds."""
        self.has_skipped_keys = False
        """Whether deleted keys were not searched for where some may be."""
        self._live = live
        self._history = history
        self._grouper = grouper
        self._expected_bytes = expected_bytes
        self._link = history.reader.link
        self._effort = 1.0

    @property
    def has_clear_top_writer(self) -> bool:
        """Whether the first writer's lead is beyond the error of the sample."""
        return self.rounds.has_clear_top_writer(_ERRORS_TO_NAME, self._expected_bytes)

    async def run(self) -> None:
        """Sample until the answer is clear, or the time is over. Raises EtcdError and KmsUnavailable."""
        # More time helps a starved machine, but not a member that is struggling.
        overtime = OVERTIME_SECONDS if self._history.reader.answers_quickly else 0
        with suppress(TimeoutError):
            async with asyncio.timeout(self._link.time_limit_for(_MAX_SECONDS) + overtime):
                await self._sample()

    async def _sample(self) -> None:
        """Add rounds: of live keys alone if those explain the history, and otherwise of deleted keys too."""
        began = asyncio.get_running_loop().time()
        updates = UpdateSampler(self._live, self._history, self._expected_bytes)
        is_costly = self._live.sampled or not self._link.is_known_near
        negligible = _NEGLIGIBLE_IF_COSTLY if is_costly else _NEGLIGIBLE_SHARE
        enough_bytes = (1 - negligible) * self._expected_bytes
        # `max_stall` is the seconds for which the search for deleted keys may hold up etcd's writes.
        may_search = self._history.reader.max_stall > 0
        if updates.guessed_bytes > enough_bytes or not may_search:
            await self._add_rounds(MIN_ROUNDS, updates, None)
            if self._is_certain_enough_to_end_early() and self.rounds.bytes > enough_bytes:
                self.is_exact = updates.is_exact
                self.may_have_missed_keys = False
                return
            if not may_search:
                self.has_skipped_keys = True
                return
            self.rounds = Rounds(self._grouper)
        if self._live.sampled:
            await self._learn_more_live_keys()
            updates = UpdateSampler(self._live, self._history, self._expected_bytes)
        await self._sample_with_deleted_keys(updates, began)

    async def _learn_more_live_keys(self) -> None:
        """Look for busy keys that the sample of a large resource has missed, also in the latest revisions."""
        # Read only as many revisions as hold MAX_CHANGE_BYTES at their mean size, because any further one may
        # be the deletion of a million keys. With 800 MiB in 100,000 revisions, 8 MiB are about 1,000.
        revisions = MAX_CHANGE_BYTES * self._history.kept.length // self._expected_bytes + 1
        revisions = min(revisions, self._history.kept.length)
        seconds = self._link.time_limit_for(_LISTING_SECONDS)
        await self._live.complete(self._history.reader, seconds, revisions)

    async def _sample_with_deleted_keys(self, updates: UpdateSampler, began: float) -> None:
        """Find the key prefixes (folders) with deleted keys, and add rounds until more would not help."""
        clock = asyncio.get_running_loop().time
        deletions = DeletionSampler(self._live, self._history)
        listed = clock()
        await deletions.find_folders()
        self.has_skipped_keys = deletions.has_skipped_keys
        # If finding the folders took 1.6 s instead of up to 0.8 s, each round gets half the effort.
        self._effort = max(_SLOW_SECONDS / max(clock() - listed, _SLOW_SECONDS), _MIN_EFFORT)
        await self._add_rounds(MIN_ROUNDS, updates, deletions)
        while not self._is_certain_enough_to_end_early() and self._may_go_on(clock() - began):
            # Each revision has probably been looked at, so more rounds would hardly find other keys.
            if deletions.has_covered_history and self.has_clear_top_writer:
                break
            # Most old revisions are probably those of the skipped keys, which no further round finds.
            if self.has_skipped_keys and 2 * self.rounds.bytes < self._expected_bytes:
                break
            await self._add_rounds(2, updates, deletions)
        self.may_have_missed_keys = bool(self._live.sampled) or not deletions.has_covered_history
        self.is_exact = updates.is_exact and not deletions.has_found_keys

    def _is_certain_enough_to_end_early(self) -> bool:
        """Whether the rounds explain the history, and the rest could not change who leads."""
        unseen = self._expected_bytes - self.rounds.bytes
        if abs(unseen) > _TOLERANCE * self._expected_bytes:
            return False
        return self.rounds.has_clear_top_writer(
            _ERRORS_TO_END, self._expected_bytes, max(unseen, 0)
        )

    def _may_go_on(self, seconds: float) -> bool:
        """Whether more rounds may begin after so many `seconds`. Past the usual time, only for an answer."""
        if len(self.rounds) >= _MAX_ROUNDS or self.rounds.value_bytes > _MAX_VALUE_BYTES:
            return False
        if seconds < _USUAL_SECONDS:
            return True
        if self._can_name_writer():
            return False
        if self._history.reader.requests < _LEAST_REQUESTS:
            return True
        return len(self.rounds) < _USUAL_ROUNDS and seconds < self._link.time_limit_for(
            _MAX_SECONDS
        )

    def _can_name_writer(self) -> bool:
        """Whether a writer can be named: one clearly leads, and the rounds explain over half of the bytes."""
        return self.has_clear_top_writer and 2 * self.rounds.bytes > self._expected_bytes

    async def _add_rounds(
        self, count: int, updates: UpdateSampler, deletions: DeletionSampler | None
    ) -> None:
        """Add `count` rounds. Without `deletions`, they sample only live keys."""
        effort = self._effort
        # Each of the two samples gets effort by the share that it probably has to explain.
        live_share = min(updates.guessed_bytes / self._expected_bytes, 1)
        live_effort = effort * min(0.25 + live_share, 1)
        deleted_effort = effort * min(1.25 - live_share, 1)
        if len(self.rounds) >= MIN_ROUNDS:
            deleted_effort = effort  # That guess has not settled it.

        async def add_round(number: int) -> None:
            sample = await updates.sample(number, round(_LIVE_DRAWS * live_effort))
            if deletions:
                requests = round(_SEARCH_REQUESTS * deleted_effort)
                sample += await deletions.sample(requests, round(_DELETED_DRAWS * deleted_effort))
            self.rounds.add(sample)

        await self._link.map_concurrently(
            add_round, range(len(self.rounds), len(self.rounds) + count)
        )
