"""Interprets the measured facts, for the findings and the plan.

Begin with `space_analysis.py`: how full etcd is, and with what. `top_writers.py` ranks the writers, and
`time_left.py` estimates when etcd is full.
"""
