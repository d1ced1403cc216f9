"""The shares of a member's quota at which etcdmaint warns and acts."""

from fractions import Fraction

HEADROOM_LIMIT = Fraction(9, 10)
"""From this share of its quota on, a member has no headroom: NOSPACE is not disarmed."""

NEARLY_FULL = Fraction(4, 5)
"""Above this share the check Space fails, early enough to act while etcd still accepts writes."""
