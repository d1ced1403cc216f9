"""What is said of an --active-deadline below the minimum."""

import subprocess
import sys

import pytest

from etcdmaint.cli.commands.operator import operator
from etcdmaint.defrag.run import Timing, short_deadline_warning


def test_the_operator_warns_at_its_start_before_it_reaches_a_cluster(tmp_path):
    (empty := tmp_path / "kubeconfig").write_text("{}")
    flags = ["--active-deadline=1m", f"--kubeconfig={empty}"]
    done = subprocess.run(
        [sys.executable, "-m", "etcdmaint", "operator", *flags],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert "--active-deadline=1m is raised to 33m" in done.stdout + done.stderr


@pytest.mark.parametrize(("minutes", "warns"), [(32, True), (33, False), (60, False)])
def test_only_a_deadline_that_three_members_raise_gets_one(minutes, warns):
    assert bool(short_deadline_warning(60 * minutes)) == warns


def test_the_help_states_the_minimum_that_runs_get():
    timing = Timing(deadline_floor=60)
    least = timing.deadline([])
    each = timing.deadline([timing.member_timeout(0)]) - least
    (told,) = (option.help for option in operator.params if option.name == "active_deadline")
    assert f"minimum is {least / 60:.0f}m" in told
    assert f"{each / 60:.0f}m for each voting member" in told
