"""The types and calculations of which `DiagnosisFacts` and steps are made.

Begin with `pace.py` for the growth rates, or `effects.py` for what a step can do. `route.py` leads each advised
command to the right cluster.
"""
