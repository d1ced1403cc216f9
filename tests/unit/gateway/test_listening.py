"""What a gateway removes from the path of its unix socket."""

from pathlib import Path

import pytest

from etcdmaint.errors import InvalidInput
from etcdmaint.gateway import server


def test_only_an_earlier_socket_is_replaced(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the path of a socket must be short
    for _ in range(2):
        server._listening(server.Listener(None, Path("socket"))).close()
    assert Path("socket").stat().st_mode & 0o777 == 0o600
    Path("file").write_text("kept")
    with pytest.raises(InvalidInput):
        server._listening(server.Listener(None, Path("file"))).close()
    assert Path("file").read_text() == "kept"
