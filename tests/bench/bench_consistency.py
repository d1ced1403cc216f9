"""How often a cluster under load is called damaged: a healthy one, and one with a member that lost writes."""

import asyncio
import sys
import tempfile
from dataclasses import astuple, fields
from pathlib import Path

from tests.controlplane.etcd import EtcdCluster
from tests.etcd.diverging import lose_writes
from tests.etcd.turbulence import Outcome, survey_under_load

from .page import table


def main():
    """Print the table; fail if the healthy cluster was called damaged."""
    found = {}
    for name, surveys, lost in (("healthy", 200, 0), ("30 entries skipped", 20, 30)):
        with tempfile.TemporaryDirectory() as folder, EtcdCluster(Path(folder)) as cluster:
            if lost:
                lose_writes(cluster, cluster.members[-1], lost)
            found[name] = asyncio.run(survey_under_load(cluster, surveys))
    head = ["cluster", *(field.name.replace("_", " ") for field in fields(Outcome))]
    print(table(head, ([name, *map(str, astuple(each))] for name, each in found.items())))
    return bool(found["healthy"].damaged)


if __name__ == "__main__":
    sys.exit(main())
