"""A flood at real size, with and without a brake: `python -m tests.bench.bench_flood [braked|unbraked]...`.

etcd has a quota of 2 GiB and half a million small objects. One account offers one and a half quotas of a custom
resource through kube-apiserver. Another renews a Lease, and creates a ConfigMap beside the flood and the same
resource in its own namespace. The operator has quota protection in both runs. No peer does this job.
"""

import asyncio
import sys
import tempfile
import time
from pathlib import Path

from etcdmaint.etcd.types import PutOp, prefix_end
from tests.bench.bench_real_size import GIB, MIB, client_of
from tests.bench.page import table
from tests.cluster.flooding import REPORTS, Scene, repeating

QUOTA, KEYS, SIZE, RATE = 2 * GIB, 500_000, 200_000, 30
OFFERED = round(1.5 * QUOTA / SIZE)
WRITERS = 3
LEASES = "/apis/coordination.k8s.io/v1/namespaces/shop/leases"
# Seconds for which a run goes on after another client was first refused.
AFTER_REFUSAL = 30


async def store_objects(member):
    """They are of a resource that is not served, which spares the API server's cache."""
    batches, key = iter(range(0, KEYS, 125)), b"/registry/example.com/items/team-%d/item-%d"

    async def store():
        for first in batches:
            puts = [PutOp(key % (first % 499, first + n), b"x" * 1000) for n in range(125)]
            await client.txn([], puts)

    async with client_of(member) as client:
        await asyncio.gather(*(store() for _ in range(4)))


async def count_reports(member):
    prefix = b"/registry/example.com/reports/scanner/"
    async with client_of(member) as client:
        return (await client.range(prefix, prefix_end(prefix), count_only=True)).count


def flood(scene):
    """Return the flood's clients, the longest write of the other, and when each reason was first seen."""
    shop, lease = scene.shop, {"metadata": {"name": "node"}}
    writers, latencies, seen = [scene.client("scanner") for _ in range(WRITERS)], [], {}
    shop.send("POST", LEASES, lease)
    renewing = scene.client("shop")
    renewing.headers["Content-Type"], renewing.answers = (
        "application/merge-patch+json",
        shop.answers,
    )

    def bystand():
        for write in (
            lambda: renewing.send(
                "PATCH", f"{LEASES}/node", {"spec": {"holderIdentity": str(time.time())}}
            ),
            lambda: shop.create("configmaps"),
            lambda: shop.create(REPORTS, "shop"),
        ):
            began = time.monotonic()
            write()
            latencies.append(time.monotonic() - began)

    scene.enter_context(repeating(bystand, 1))
    for writer in writers:
        scene.enter_context(
            repeating(lambda writer=writer: writer.create(REPORTS, size=SIZE), RATE / WRITERS)
        )
    began = time.monotonic()
    while sum(each.answers.total() for each in writers) < OFFERED:
        now = time.monotonic() - began
        reasons = [
            scene.protected().get("reason"),
            *(["refused"] if set(shop.answers) - {200, 201} else []),
        ]
        for reason in (each for each in reasons if each not in seen):
            seen[reason] = f"{now:.0f} s, at {100 * scene.in_use():.0f} %", now
            print(reason, seen[reason][0], scene.protected().get("message"), file=sys.stderr)
        if now > seen.get("refused", (0, now))[1] + AFTER_REFUSAL:
            break
        time.sleep(1)
    return writers, latencies, seen


def measure(name):
    listed = [f"--set=brake.resources={{{REPORTS}}}"] if name == "braked" else []
    with tempfile.TemporaryDirectory() as folder, Scene(Path(folder), QUOTA, *listed) as scene:
        member = scene.etcd.members[0]
        asyncio.run(store_objects(member))
        print(f"{KEYS} objects take {100 * scene.in_use():.0f} %", file=sys.stderr)
        scene.protect()
        lease = {"lease_duration": 137.0, "renew_deadline": 107.0, "retry_period": 26.0}
        scene.enter_context(scene.operator(**lease, timing={"rpc_timeout": 10.0}))
        scene.wait_protected()
        writers, latencies, seen = flood(scene)
        created, answers = sum(each.answers[201] for each in writers), scene.shop.answers
        return [
            name,
            *(seen.get(reason, ["never"])[0] for reason in ("LiveDataGrows", "Braked", "refused")),
            f"{answers.total() - answers[200] - answers[201]} of {answers.total()}",
            f"{max(latencies):.1f} s",
            f"{created} of {sum(each.answers.total() for each in writers)}",
            str(max(0, created - asyncio.run(count_reports(member)))),
            f"{member.status().db_size / MIB:.0f} MiB",
        ]


if __name__ == "__main__":
    head = ["run", "told after", "braked after", "other client refused after", "its writes refused"]
    head += ["its longest write", "flood admitted", "objects lost", "file"]
    print(table(head, [measure(name) for name in sys.argv[1:] or ("braked", "unbraked")]))
