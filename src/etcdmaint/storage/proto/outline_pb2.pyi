# Only `storage._outline` reads these messages.
from typing import Any

def __getattr__(name: str) -> Any: ...
