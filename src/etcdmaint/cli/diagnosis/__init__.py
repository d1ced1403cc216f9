"""The parts of `diagnose` and `status`: their reports, and what only a command can find out.

Begin with `report.py` for `diagnose`, or `cluster_report.py` for `status`. `html_report.py` writes the HTML
page. Most other files add a fact from the API server, from this host, or from another command's checks.
"""
