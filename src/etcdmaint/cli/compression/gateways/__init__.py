"""The parts of the `gateway` commands.

`gateway status` reads `operator_report.py` and `stored_values.py` into the result of
`status_result.py`.
"""
