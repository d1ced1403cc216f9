"""Carries the client's requests to one address: settings, channels, deadlines, logins and errors.

Begin with `access.py`, the settings, and `calls.py`, which sends every gRPC call. `faults.py` translates the
errors, and `connect_failure.py` finds out why no connection was made. `metrics_request.py` reads /metrics over
HTTP.
"""
