"""The shares of a member's quota at which etcdmaint warns and acts."""

from fractions import Fraction

HEADROOM_LIMIT = Fraction(9, 10)
"""From this share of its quota on, a member has no headroom: NOSPACE is not disarmed."""
