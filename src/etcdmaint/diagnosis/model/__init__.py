"""The types and calculations of which `Facts` and steps are made. The growth rates are in `pace.py`."""
