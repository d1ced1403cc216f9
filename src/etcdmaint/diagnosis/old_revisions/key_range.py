"""Divides the requests that the search for deleted keys may spend on one range of keys. Pure.

`deleted_keys.py` counts a range's keys at random past revisions. Where a count shows extra keys, which the
known live keys do not explain, it searches for their names. Counts alone name no key, and searches are of no
use until a count shows extra keys. So each range records what both have cost and found, to plan the next ones.

Costs are measured in quick requests: a count that takes as long as five of them costs 5.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field

from etcdmaint.diagnosis.old_revisions.draws import WeightedRows
from etcdmaint.storage.scan import Span

# What a search is taken to cost, until one has shown it.
_SEARCH_REQUESTS = 4
# Before 3.7, etcd loads the value of each key that it lists. Pages stay small until sizes are known.
_CAREFUL_PAGE_KEYS = 8
# Live keys may be far smaller than the deleted ones beside them.
_UNTRIED_PAGE_KEYS = 16
_PAGE_KEYS = 64
_PAGE_BYTES = 8 << 20
_REQUEST_BYTES = 1 << 20
# At least this share of a range's requests goes into counts, and the rest into searches.
_MIN_COUNTS_SHARE = 0.35
_REMEMBERED_LIFETIMES = 24
# A request counts as taking at least this long, so that chance does not make a quick count look slow.
_REQUEST_SECONDS = 0.003


@dataclass(slots=True)
class KeyRange:
    """A range of keys, with what its counts and searches have shown. That only steers later effort."""

    span: Span
    is_folder: bool = False
    largest_value: int = 0
    old_bytes: float = 0.0
    """The sum of all estimates so far of the old revisions in this range."""
    lifetimes: list[int] = field(default_factory=list)
    """The revisions from creation to deletion, for each followed key that was created after the compaction."""
    has_updates: bool = False
    blocks: WeightedRows[Span] | None = None
    """The parts of a very wide range. Each estimate then samples only one, which stands for all."""
    counts: int = 0
    counts_with_extra_keys: int = 0
    searches: int = 0
    search_requests: int = 0
    quickest_count_seconds: float = math.inf
    """The time of its quickest count, for which etcd walks through the deleted keys too."""

    @property
    def effort_weight(self) -> int:
        """Its weight when requests are divided among ranges: more once it has shown old revisions."""
        return 4 if self.old_bytes else 1

    @property
    def page_keys(self) -> int:
        """The number of its keys that one request may list."""
        if not self.largest_value:
            return _CAREFUL_PAGE_KEYS
        limit = _PAGE_KEYS if self.old_bytes else _UNTRIED_PAGE_KEYS
        return max(min(_PAGE_BYTES // self.largest_value, limit), 2)

    def likely_lifetimes(self, age: int) -> list[int]:
        """Return the recent lifetimes that are at least `age` revisions, since a key that old may have them.

        If no sampled key got so old, guess that the key is halfway through its life.
        """
        long_enough = [life for life in self.lifetimes[-_REMEMBERED_LIFETIMES:] if life >= age]
        return long_enough or [2 * age]

    def count_cost(self, request_seconds: float) -> float:
        """Return the cost of a count, in requests that take so many seconds."""
        return max(self.quickest_count_seconds // max(request_seconds, _REQUEST_SECONDS), 1)

    def record_search(self, requests: int, listed_keys: int) -> None:
        """Add the cost of one search. The values that etcd has loaded for it count as further requests."""
        self.searches += 1
        self.search_requests += requests + listed_keys * self.largest_value // _REQUEST_BYTES

    def search_cost(self, request_seconds: float) -> float:
        """Return the mean cost of a search: its requests, and the time for which etcd walks through keys.

        A search counts a half of the range, then a quarter, and so on, which adds up to one whole count. So
        that count's cost is added, less the 1 that any request costs.
        """
        requests = self.search_requests / self.searches if self.searches else _SEARCH_REQUESTS
        return requests + self.count_cost(request_seconds) - 1

    def plan(self, requests: float, request_seconds: float) -> tuple[int, int]:
        """Return how many counts, and at most how many searches, to make for about so many `requests`.

        A count that shows extra keys leads to a search. If counts cost 1, searches cost 4, and a quarter of the
        counts show extra keys, each count costs 1 + 4 / 4 = 2 in all, so 100 requests pay for 50 counts.
        If most counts show extra keys, that would leave few counts. They then keep a minimum share of the
        requests, and only some of them lead to a search.
        """
        count_cost = self.count_cost(request_seconds)
        search_cost = self.search_cost(request_seconds)
        counts = requests / (count_cost + search_cost * self.counts_with_extra_keys / self.counts)
        counts = max(counts, _MIN_COUNTS_SHARE * requests / count_cost)
        searches = (1 - _MIN_COUNTS_SHARE) * requests / search_cost
        return math.ceil(counts), math.ceil(searches)
