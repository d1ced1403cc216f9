"""Divides the cases of a sweep between `make test-all` and `make soak`.

The sample needs every case that takes its own way through the code. Mark the others:
`parametrize("version", ["3.7", "3.5", *soak("3.6")])`.
"""

import pytest


def soak(*cases):
    """These values of one parameter, for `make soak` only."""
    return [pytest.param(case, marks=pytest.mark.soak) for case in cases]
