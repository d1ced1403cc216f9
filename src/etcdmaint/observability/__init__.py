"""Serves what the operator and the gateway show of themselves: metrics, health endpoints and logs.

Begin with `metrics`, which declares the operator's metrics. Nothing here decides anything: the other packages
call in through Protocols that they own.
"""
