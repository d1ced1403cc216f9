"""What a relay is given in tests instead of a network and of Prometheus."""

import asyncio
from typing import Any


class Transport(asyncio.Transport):
    """Keeps what is written."""

    def __init__(self) -> None:
        super().__init__()
        self.written = bytearray()
        self.closed = False

    def write(self, data: Any) -> None:
        assert not self.closed, "written after the end"
        self.written += data

    def close(self) -> None:
        self.closed = True

    abort = close

    def is_closing(self) -> bool:
        return self.closed

    def pause_reading(self) -> None: ...

    def resume_reading(self) -> None: ...


class Recorder:
    """Stands for GatewayMetrics."""

    def __init__(self) -> None:
        self.answers: list[tuple[str, str]] = []
        self.proofs: list[tuple[str, bool]] = []

    def observe_message_seconds(self, method: str, seconds: float) -> None: ...

    def count_finished_call(self, method: str, code: str) -> None:
        self.answers.append((method, code))

    def start_series_at_zero(self, resources: object) -> None: ...

    def count_verified_value(self, resource: str, *, intact: bool) -> None:
        self.proofs.append((resource, intact))

    def count(self, *_: object) -> None: ...

    def observe(self, *_: object) -> None: ...
