"""Policies, and the API servers that load them."""

from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.policy_file import PolicyEntry, render

V1_37 = {
    "major": "1",
    "minor": "37",
    "emulationMajor": "1",
    "emulationMinor": "37",
    "minCompatibilityMajor": "1",
    "minCompatibilityMinor": "36",
    "gitVersion": "v1.37.2",
}


def policy(min_size):
    entries = [PolicyEntry(("secrets",), "Deflate", min_size)] if min_size else []
    return Policy.load(render(entries), stage=Stage.ALPHA, min_compatibility_version="1.38")
