"""Remembers what the search for deleted keys has shown of a range, and plans its effort there. Pure.

`deleted_keys.py` samples in *rounds*, each of which is one separate estimate. A *visit* counts the range's
keys at one past revision. It is a *hit* if there were *unknown* keys: more than the known live keys explain. A
*search* then finds some of those, and a few are *followed* to their deletion. `old_bytes` sums the old
revisions that were found so. Costs are in requests: a count that takes as long as five quick requests costs 5.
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
# At least this share of a range's requests goes into visits, and the rest into searches.
_VISITS_SHARE = 0.35
_REMEMBERED_LIVES = 24
# A request counts as taking at least this long, so that chance does not make a quick count look slow.
_REQUEST_SECONDS = 0.003


@dataclass(slots=True)
class KeyRange:
    """A range of keys, with what its visits have shown. That only decides how later effort is spent."""

    span: Span
    is_folder: bool = False
    largest_value: int = 0
    old_bytes: float = 0.0
    lives: list[int] = field(default_factory=list)
    """How many revisions the followed keys have lived."""
    has_updates: bool = False
    blocks: WeightedRows[Span] | None = None
    """The parts of a very wide range. Each round then samples only one, which stands for all."""
    visits: int = 0
    hits: int = 0
    """The visits that have shown unknown keys."""
    searches: int = 0
    search_requests: int = 0
    count_seconds: float = math.inf
    """The time of its quickest count, which passes all deleted keys too."""

    @property
    def weight(self) -> int:
        """Its claim to effort, however many bytes have been found in it."""
        return 4 if self.old_bytes else 1

    @property
    def page_keys(self) -> int:
        """The number of its keys that one request may list."""
        if not self.largest_value:
            return _CAREFUL_PAGE_KEYS
        limit = _PAGE_KEYS if self.old_bytes else _UNTRIED_PAGE_KEYS
        return max(min(_PAGE_BYTES // self.largest_value, limit), 2)

    def lives_from(self, age: int) -> list[int]:
        """Return the latest lives that a key of this age may have, or a guess if it is older than those."""
        return [life for life in self.lives[-_REMEMBERED_LIVES:] if life >= age] or [2 * age]

    def visit_cost(self, request_seconds: float) -> float:
        """Return the cost of a count, in requests that take so many seconds."""
        return max(self.count_seconds // max(request_seconds, _REQUEST_SECONDS), 1)

    def count_search(self, requests: int, listed_keys: int) -> None:
        """Add the cost of one search. The values that etcd has loaded for it count as further requests."""
        self.searches += 1
        self.search_requests += requests + listed_keys * self.largest_value // _REQUEST_BYTES

    def search_cost(self, request_seconds: float) -> float:
        """Return the mean cost of a search. The halves that it counts add up to one whole count."""
        requests = self.search_requests / self.searches if self.searches else _SEARCH_REQUESTS
        return requests + self.visit_cost(request_seconds) - 1

    def plan(self, requests: float, request_seconds: float) -> tuple[int, int]:
        """Return the visits and the searches that cost about so many `requests` of so many seconds."""
        visit_cost = self.visit_cost(request_seconds)
        search_cost = self.search_cost(request_seconds)
        # Where few visits show anything, all of those can be searched.
        # With 100 requests, visits that cost 1, searches that cost 4, and hits in a quarter: 50 visits.
        visits = requests / (visit_cost + search_cost * self.hits / self.visits)
        visits = max(visits, _VISITS_SHARE * requests / visit_cost)
        searches = (1 - _VISITS_SHARE) * requests / search_cost
        return math.ceil(visits), math.ceil(searches)
