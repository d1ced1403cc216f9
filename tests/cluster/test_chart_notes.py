"""The chart's notes lead to the trial, and warn of the hosts' memory wherever protection is on."""

import pytest
import yaml

from tests.cluster.chart import copy_of_the_chart, helm

pytestmark = pytest.mark.cluster

HOSTS_PAGE = "docs/concepts/raft-log.md#what-a-host-needs"
NO_PROTECTION = {"quotaProtection": ""}


@pytest.fixture
def notes(tmp_path):
    """Render the notes for values below `connect`. `helm template` omits them, so a manifest includes them."""
    chart = copy_of_the_chart(tmp_path)
    (chart / "templates/notes.yaml").write_text(
        'notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}'
    )

    def render(**connect):
        values = tmp_path / "values.yaml"
        values.write_text(yaml.safe_dump({"connect": connect}))
        flags = ("--show-only=templates/notes.yaml", "--kube-version=1.30.0", f"--values={values}")
        done = helm("template", "x", str(chart), *flags, folder=tmp_path)
        return yaml.safe_load(done.stdout)["notes"]

    return render


def test_a_default_install_leads_to_the_trial(notes):
    (advice,) = (each for each in notes().split("\n\n") if "connect.profile" in each)
    assert "Upgrade with a connect.profile" in advice
    assert "trial" in advice


@pytest.mark.parametrize(
    "connect",
    [
        {},
        {"policy": False},
        {"connection": {"quotaProtection": {"minHistory": "1h"}}},
        {"connection": {"quotaProtection": {"rescue": False}}},
        {"connection": {"quotaProtection": {"earlyCompaction": ""}}},
        {"connection": {"quotaProtection": None}},
        {"connection": {"quotaProtection": {"earlyCompaction": None, "rescue": None}}},
        {"connection": None},
        {"eventsConnection": NO_PROTECTION},
        {"connection": NO_PROTECTION, "eventsConnection": {"quotaProtection": {"rescue": True}}},
    ],
    ids=str,
)
def test_they_warn_of_the_hosts_wherever_protection_can_be_on(notes, connect):
    text = notes(profile="kubeadm", mode="protect", **connect)
    assert HOSTS_PAGE in text
    assert "memory" in text.lower()


@pytest.mark.parametrize(
    "connect",
    [
        {},
        {"policy": True},
        {"mode": "observe"},
        {"mode": "off"},
        {"mode": "protect", "connection": NO_PROTECTION},
        {
            "mode": "protect",
            "connection": {"quotaProtection": {"earlyCompaction": False, "rescue": ""}},
        },
    ],
    ids=str,
)
def test_they_claim_no_protection_that_is_off(notes, connect):
    assert "turn on quota protection" not in notes(profile="kubeadm", **connect)


def test_without_a_mode_they_say_that_a_new_connection_is_not_protected(notes):
    assert "does NOT protect" in notes(profile="kubeadm")
    assert "does NOT protect" not in notes(profile="kubeadm", mode="protect")
