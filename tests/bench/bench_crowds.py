"""The operator with 100 runs at once, and with 100 policies that are due together."""

import os

import pytest

if __name__ == "__main__":
    os.environ.setdefault("ETCDMAINT_CROWD", "100")
    files = [
        "tests/cluster/operator/test_operator_crowd.py",
        "tests/cluster/defrag/test_policy_crowd.py",
    ]
    raise SystemExit(pytest.main(["-qs", "--durations=2", "-m", "", "-k", "test_many", *files]))
