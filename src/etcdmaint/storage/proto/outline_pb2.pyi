# Only `purge/outline.py` reads these messages.
from typing import Any

def __getattr__(name: str) -> Any: ...
