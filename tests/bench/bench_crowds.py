"""The operator with 100 runs at once, and with 100 policies that are due together."""

import os

import pytest

if __name__ == "__main__":
    os.environ.setdefault("ETCDMAINT_CROWD", "100")
    files = [f"tests/cluster/test_{name}_crowd.py" for name in ("operator", "policy")]
    raise SystemExit(pytest.main(["-qs", "--durations=2", "-m", "", "-k", "test_many", *files]))
