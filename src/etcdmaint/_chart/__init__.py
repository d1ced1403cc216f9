"""Applies the chart's values to the objects of `connect`, and leaves the fields of other owners alone."""
