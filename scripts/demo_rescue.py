"""The opening of the demo: an etcd fills up with history, is diagnosed, and heals. It needs only etcd."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.gateway import GatewayError
from tests.controlplane.processes import Server

QUOTA = 32 << 20
KEY = b"/shop/catalog/prices"


def fill_and_heal(
    folder: Path, step: Callable[[str], None], say: Callable[[str], None]
) -> list[str]:
    """Tell the story, and return what did not come true."""
    step("An etcd with three members and a quota of 32 MiB, under quota protection")
    with EtcdCluster(folder / "full", quota_backend_bytes=QUOTA) as cluster:
        where = f"--endpoints={cluster.client_urls[0]}"
        program, gateway = [sys.executable, "-m", "etcdmaint"], cluster.members[0].gateway
        protect = ["protect", "--keep=75s", "--dial-timeout=10s", where]
        say(f"$ etcdmaint {' '.join(protect)}")
        with Server("protect", [*program, *protect], folder / "protect.log") as service:
            service.wait_until(lambda: "The rescue is on" in service.log_text(), "ready", 120.0)
        step("The service is stopped, so that we can look. A client rewrites one large value")
        written = 0
        try:
            while True:
                gateway.put(KEY, b"%06d" % (written + 1) + b"x" * 200_000)
                written += 1
        except GatewayError as error:
            say(f"After {written} writes: {error}")
        say(f"$ etcdmaint diagnose {where}")
        subprocess.run([*program, "diagnose", where], check=False, timeout=120)
        step("The service starts again, and heals etcd with no person acting")
        with Server("protect", [*program, *protect], folder / "healing.log") as service:
            service.wait_until(lambda: "Rescued:" in service.log_text(), "has healed etcd", 120.0)
        for line in service.log_text().splitlines():
            if "reason=Rescue " in line or "reason=NoSpace " in line:
                say(line.split(" ", 3)[3].partition(" reason=")[0])
        with contextlib.suppress(GatewayError):
            gateway.put(b"/shop/open", b"yes")
            if int((gateway.get_value(KEY) or b"0")[:6]) >= written:
                say("etcd accepts writes again, and the last acknowledged value is there.")
                return []
    return ["the full etcd was not healed"]
