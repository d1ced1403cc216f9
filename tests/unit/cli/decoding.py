"""Runs `etcdmaint storage` with bytes on its standard input."""

import io
import json
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from etcdmaint.cli import app

# Its key must turn up nowhere.
KEY = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
CONFIG = f"""\
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets, configmaps]
    providers:
      - aesgcm: {{keys: [{{name: key1, secret: {KEY}}}]}}
      - identity: {{}}
"""


@dataclass(frozen=True, slots=True)
class Said:
    code: int
    out: bytes
    err: str

    def document(self) -> Any:
        return json.loads(self.out)

    @property
    def everything(self) -> str:
        return self.out.decode("latin-1") + self.err


Storage = Callable[..., Said]


@pytest.fixture
def storage(capsysbinary: pytest.CaptureFixture[bytes], monkeypatch: pytest.MonkeyPatch) -> Storage:
    """Runs `etcdmaint storage …` with these bytes on standard input."""

    def run(*arguments: str, stdin: bytes = b"", terminal: bool = False) -> Said:
        with monkeypatch.context() as patch:
            patch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin)))
            if terminal:
                patch.setattr(sys.stdout, "isatty", lambda: True, raising=False)
            code = app.run(["storage", *arguments])
        captured = capsysbinary.readouterr()
        assert b"Traceback" not in captured.err
        return Said(code, captured.out, captured.err.decode())

    return run


@pytest.fixture
def config(tmp_path: Path) -> str:
    path = tmp_path / "encryption.yaml"
    path.write_text(CONFIG)
    return f"--encryption-config={path}"
