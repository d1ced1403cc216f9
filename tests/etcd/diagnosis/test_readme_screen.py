"""The README's screen of `diagnose` is what the command prints for the etcd of the report's picture."""

import re
from pathlib import Path

import pytest

from scripts.generate.report_picture import QUOTA, fill_with_history, live_objects
from tests.etcd.commandline import endpoints
from tests.etcd.planting import plant

pytestmark = pytest.mark.etcd

README = Path(__file__).parents[3] / "README.md"


def without_figures(text):
    """The lines without the bar, its legend and any number, which vary between runs."""
    lines = (line for line in text.splitlines() if not re.match(r"   [\[\d]", line))
    return " ".join(re.sub(r"\d[\d.]*", "N", " ".join(lines)).split())


def test_diagnose_prints_the_readmes_screen(etcd_cluster_factory, diagnose):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    plant(cluster, live_objects())
    fill_with_history(cluster)
    printed = without_figures(diagnose(endpoints(cluster)).screen)

    shown = re.search(r"(?s)\$ etcdmaint diagnose .*?\n(.*?)…\n```", README.read_text("utf-8"))[1]
    cause, plan = map(without_figures, shown.split("…\n"))
    assert printed.startswith(cause)
    assert plan in printed
