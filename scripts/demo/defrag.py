"""The demo's third part: the election compacts history, and an EtcdDefrag returns the freed pages."""

import json
from typing import Any

from scripts.demo.client import TTL_SECONDS, Client
from scripts.demo.cluster import Cluster, output_of
from scripts.demo.rescue import VALUE_BYTES, rewrite_prices
from scripts.demo.story import (
    MIB,
    expect,
    mebibytes,
    quote,
    say,
    show_object,
    step,
    table,
)
from tests.cluster.chart import ROOT
from tests.cluster.objects import defragmentations

# examples/etcddefrag.yaml leaves a member alone that has less to give back.
_FREE_SPACE_ABOVE = 32 * MIB
_UPDATES = 44
_EXAMPLE = "examples/etcddefrag.yaml"


def compact(cluster: Cluster) -> None:
    """Tell how a command takes a round of the election. Raises DemoFailed."""
    step("A compaction takes a round of kube-apiserver's own election")
    for number in range(_UPDATES):
        rewrite_prices(cluster, -number)
    leader = cluster.etcd.leader()
    in_use_before = _in_use(cluster)
    say(f"{_UPDATES} more writes leave history behind: {mebibytes(in_use_before)} are in use.")
    say("$ etcdmaint compact --interval=2s")
    with cluster.etcdmaint("compact", "--interval=2s", "--output=json") as process:
        result = json.loads(output_of(process))
    quote(f"The command {result['reason']}: history is compacted to revision {result['revision']}.")
    cluster.wait(
        lambda: in_use_before - _in_use(cluster) > _FREE_SPACE_ABOVE + VALUE_BYTES,
        "on an etcd that has freed its pages",
    )
    say(
        f"In use: {mebibytes(in_use_before)} -> {mebibytes(_in_use(cluster))}. The file still has "
        f"{mebibytes(leader.status().db_size)}."
    )


def _in_use(cluster: Cluster) -> int:
    """Return the most bytes in use of any member. Members count them anew when they write."""
    cluster.etcd.members[0].gateway.put(b"demo/write", b"")
    return max(member.status().db_size_in_use for member in cluster.etcd.members)


def defragment(cluster: Cluster) -> None:
    """Tell how the operator carries out the example's EtcdDefrag. Raises DemoFailed."""
    step("The operator carries out an EtcdDefrag, one member at a time")
    members = cluster.etcd.members
    sizes_before = {member.name: member.status().db_size for member in members}
    counts_before = defragmentations(cluster.etcd)

    def final_status() -> Any:
        status = cluster.get("etcddefrags").get("status", {})
        return status if status.get("phase") in ("Complete", "Failed") else None

    with Client(cluster.etcd) as client:
        say(f"$ kubectl apply -f {_EXAMPLE}")
        cluster.plane.apply(ROOT / _EXAMPLE)
        show_object(cluster.get("etcddefrags"), "clusterRef", "rule")
        status = cluster.wait(final_status, "done with the run")
        lease_is_alive = client.alive
    expect(status["phase"] == "Complete", f"the run failed: {status.get('conditions')}")
    for member, count in zip(members, counts_before, strict=True):
        expect(member.defrag_count() == count + 1, f"{member.name} was not defragmented once")
        reclaimed = sizes_before[member.name] - member.status().db_size
        expect(reclaimed > _FREE_SPACE_ABOVE, f"{member.name} shrank by only {reclaimed} bytes")
    say(f"The run is Complete, and has reclaimed {status['reclaimed']}.")
    table(
        ("MEMBER", "ROLE", "OUTCOME", "BEFORE", "AFTER"),
        *(
            (
                row["name"],
                row["role"],
                row["outcome"],
                mebibytes(row["dbSizeBefore"]),
                mebibytes(row["dbSizeAfter"]),
            )
            for row in sorted(status["members"], key=lambda row: row["name"])
        ),
    )
    expect(lease_is_alive, f"a client lost its lease of {TTL_SECONDS} s")
    say(f"Meanwhile a client wrote {client.writes} times, and kept its lease of {TTL_SECONDS} s.")
