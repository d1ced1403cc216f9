"""Names one object of a kind that is known from the context."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ObjectName:
    """An object's namespace and name."""

    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"
