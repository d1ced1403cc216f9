"""The parts of `rescue`, `brake` and `protect`.

For `rescue`, begin with `rescue_plan.py` and `rescue_report.py`, which show its plan and its result.
`crash_loop.py` handles Pods that restart meanwhile. For `brake`, begin with `braking.py`, and
for `protect` with `protecting.py`.
"""
